//! Compares this build with a peer, and with the builds that `--before` names. Each runs alone on the machine.

use std::path::Path;

use anyhow::{Result, ensure};

use super::Setup;
use crate::harness::metric::Metric;
use crate::harness::{Bound, Figure, Pass, Rounds, Subject, take_turns};

/// The target's id, the name of a load, a metric of its pass, and the bound on the ratio to the peer.
pub(crate) type Comparison = (&'static str, &'static str, Metric, Bound);

/// A comparison with another load of this build, instead of with the peer.
pub(crate) type OwnComparison = (Comparison, &'static str);

/// A pass of each load, by the load's name.
pub(crate) type Turn = Vec<(&'static str, Pass)>;

/// A name, and a build of Strandline or `None` for the peer.
pub(crate) type NamedServer<'a> = (&'static str, Option<&'a Path>);

impl Setup {
    /// Whether `--only` leaves this load in.
    pub(crate) fn runs(&self, load: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|text| load.contains(text))
    }

    /// This build, the peer unless it is left out, and the other builds.
    pub(crate) fn servers(&self, peer: &'static str) -> Vec<NamedServer<'_>> {
        let mut servers = vec![("strand", Some(self.broker.as_path()))];
        servers.extend((!self.without_peer).then_some((peer, None)));
        servers.extend(self.before.iter().map(|program| {
            let name = match self.before.len() {
                1 => "the broker before",
                _ => program.display().to_string().leak(),
            };
            (name, Some(program.as_path()))
        }));
        servers
    }
}

/// Takes turns. `turn` starts a server, warms it up and runs the loads: on a build of Strandline, or with `None` on the peer.
pub(crate) fn compare(
    setup: &Setup,
    peer: &'static str,
    rows: &[Comparison],
    turn: &dyn Fn(Option<&Path>) -> Result<Turn>,
) -> Result<Vec<Figure>> {
    compare_also_with_own(setup, peer, rows, &[], turn)
}

/// Like `compare`, with more rows. A turn must run the other load of each of these that `--only` leaves in.
pub(crate) fn compare_also_with_own(
    setup: &Setup,
    peer: &'static str,
    rows: &[Comparison],
    own_rows: &[OwnComparison],
    turn: &dyn Fn(Option<&Path>) -> Result<Turn>,
) -> Result<Vec<Figure>> {
    ensure!(
        rows.iter().any(|row| setup.runs(row.1)),
        "--only matches no load"
    );
    let servers = setup.servers(peer);
    let subjects = servers
        .iter()
        .map(|&(name, program)| Subject::new(name, move || turn(program)));
    let turns = take_turns(setup.long_rounds, subjects.collect(), |turn| {
        let lines = turn
            .iter()
            .map(|(load, pass)| format!("\n    {load}: {}", pass.summary()));
        lines.collect()
    })?;
    let mut figures = Vec::new();
    let of_load = |turns: &[Turn], load: &str| -> Vec<Pass> {
        let passes = turns.iter().flatten().filter(|(name, _)| *name == load);
        passes.map(|(_, pass)| pass.clone()).collect()
    };
    for &row in rows.iter().filter(|row| setup.runs(row.1)) {
        let rounds = Rounds::new(turns.iter().map(|its| of_load(its, row.1)).collect());
        figures.extend(ratios(&servers, &rounds, row, false));
    }
    for &(row, other) in own_rows.iter().filter(|(row, _)| setup.runs(row.1)) {
        let rounds = Rounds::new([row.1, other].map(|load| of_load(&turns[0], load)).into());
        figures.extend(ratios(&[servers[0], (other, None)], &rounds, row, false));
    }
    Ok(figures)
}

/// This build against each other server, then the other builds against the peer. With `has_rate`, a server can fall behind.
pub(crate) fn ratios(
    servers: &[NamedServer<'_>],
    rounds: &Rounds,
    (target, load, metric, bound): Comparison,
    has_rate: bool,
) -> Vec<Figure> {
    let what = |one: usize| match one {
        0 => format!("{load}, {}", metric.name),
        _ => format!("{load}, {}, of {}", metric.name, servers[one].0),
    };
    if servers.len() == 1 {
        return vec![rounds.alone(target, what(0), metric, 0)];
    }
    let peer = servers.iter().position(|(_, program)| program.is_none());
    let ours = (1..servers.len()).map(|other| (0, other));
    let theirs = (2..servers.len()).filter_map(|one| Some((one, peer?)));
    let ratio = |(one, other): (usize, usize)| {
        let has_target = one == 0 && Some(other) == peer;
        rounds
            .compared(target, what(one), metric, one, (other, servers[other].0))
            .with_bound(if has_target { bound } else { Bound::None })
            .unless_fell_behind(has_rate && rounds.fell_behind(other))
    };
    ours.chain(theirs).map(ratio).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::metric::RATE;

    #[test]
    fn every_build_is_compared_with_the_peer_and_only_this_one_has_the_target() {
        let build = Some(Path::new("strand"));
        let servers = [("strand", build), ("peer", None), ("old", build)];
        let passes = [12, 2, 4].map(|batches| {
            vec![Pass {
                batches,
                seconds: 1.0,
                ..Pass::default()
            }]
        });
        let target = Bound::AtLeast(3.0);
        let row = ("H1", "keyed", RATE, target);
        let figures = ratios(&servers, &Rounds::new(passes.into()), row, false);
        let shown: Vec<_> = (figures.iter())
            .map(|it| (&*it.what, it.floor_is, it.compared.median, it.bound))
            .collect();
        let expected = [
            ("keyed, rate", "peer", 6.0, target),
            ("keyed, rate", "old", 3.0, Bound::None),
            ("keyed, rate, of old", "peer", 2.0, Bound::None),
        ];
        assert_eq!(shown, expected);
    }
}
