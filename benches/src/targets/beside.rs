//! Compares this build with a peer, and with the build that `--before` names. Each runs alone on the machine.

use std::path::Path;

use anyhow::{Result, ensure};

use super::Setup;
use crate::harness::{Bound, Figure, Pass, Rounds, Subject, take_turns};

/// A value derived from a pass.
#[derive(Clone, Copy)]
pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) unit: &'static str,
    pub(crate) of: fn(&Pass) -> f64,
}

pub(crate) const fn metric(name: &'static str, unit: &'static str, of: fn(&Pass) -> f64) -> Metric {
    Metric { name, unit, of }
}

pub(crate) const THROUGHPUT: Metric = metric("throughput", "GB/s", Pass::gigabytes_per_second);
pub(crate) const CPU: Metric = metric("broker CPU", "cpu-s/GB", Pass::cpu_seconds_per_gigabyte);
pub(crate) const RATE: Metric = metric("rate", "batches/s", Pass::batches_per_second);
pub(crate) const CPU_EACH: Metric =
    metric("broker CPU", "us/batch", Pass::cpu_microseconds_per_batch);
pub(crate) const P50: Metric = metric("p50", "us", Pass::p50);
pub(crate) const P99: Metric = metric("p99", "us", Pass::p99);
pub(crate) const P999: Metric = metric("p99.9", "us", Pass::p999);
pub(crate) const MEMORY: Metric = metric("memory afterwards", "MiB", |pass| {
    pass.server_memory.anonymous
});
/// Includes mapped files, whose pages belong to the page cache.
pub(crate) const RESIDENT: Metric = metric("memory and mapped files", "MiB", |pass| {
    pass.server_memory.all
});

/// The target's id, the name of a load, a metric of its pass, and the bound on the ratio to the peer.
pub(crate) type Comparison = (&'static str, &'static str, Metric, Bound);

/// A pass of each load, by the load's name.
pub(crate) type Turn = Vec<(&'static str, Pass)>;

impl Setup {
    /// Whether `--only` leaves this load in.
    pub(crate) fn runs(&self, load: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|text| load.contains(text))
    }
}

/// Takes turns. `turn` starts a server, warms it up and runs the loads: on a build of Strandline, or with `None` on the peer.
pub(crate) fn compare(
    setup: &Setup,
    peer: &'static str,
    rows: &[Comparison],
    turn: &dyn Fn(Option<&Path>) -> Result<Turn>,
) -> Result<Vec<Figure>> {
    ensure!(
        rows.iter().any(|row| setup.runs(row.1)),
        "--only matches no load"
    );
    let mut servers = vec![("strand", Some(setup.broker.as_path()))];
    servers.extend((!setup.without_peer).then_some((peer, None)));
    servers.extend(
        setup
            .before
            .as_deref()
            .map(|it| ("the broker before", Some(it))),
    );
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
    for &(target, load, metric, bound) in rows.iter().filter(|row| setup.runs(row.1)) {
        let of_load = |turns: &Vec<Turn>| {
            let passes = turns.iter().flatten().filter(|(name, _)| *name == load);
            passes.map(|(_, pass)| pass.clone()).collect()
        };
        let rounds = Rounds::new(turns.iter().map(of_load).collect());
        let ours = || {
            let what = format!("{load}, {}", metric.name);
            Figure::plain(target, what, rounds.values(0, metric.of), metric.unit)
        };
        figures.extend((servers.len() == 1).then(ours));
        for (other, (name, _)) in servers.iter().enumerate().skip(1) {
            figures.push(Figure {
                bound: if *name == peer { bound } else { Bound::None },
                ..ours().over(
                    name,
                    rounds.values(other, metric.of),
                    rounds.ratio(0, other, metric.of),
                )
            });
        }
    }
    Ok(figures)
}
