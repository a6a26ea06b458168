//! P11: time from killing the leader to the next acknowledged batch.

use std::time::{Duration, Instant};

use anyhow::Result;

use super::Setup;
use super::durable::BATCH_BYTES;
use crate::broker::Durability;
use crate::cluster::Cluster;
use crate::harness::{Bound, Figure, Latencies, Scratch, Spread};
use crate::load::{acknowledged, encoded_batch, produce_frame};

const KILLS_PER_ROUND: usize = 3;
/// The broker's default `election_timeout`.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(600);
const GIVEN_UP_AFTER: Duration = Duration::from_secs(30);

const TOPIC: &str = "failover";

/// P11: the median as a multiple of the election timeout, and the p99.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let message = produce_frame(TOPIC, 0, encoded_batch(BATCH_BYTES, 1)?)?;
    let mut cluster = Cluster::start(&setup.broker, scratch.path())?;
    cluster.create_topic(TOPIC, 1, Durability::Fsync)?;
    let (mut taken, mut latencies) = (Vec::new(), Latencies::default());
    for kill in 0..setup.rounds * KILLS_PER_ROUND {
        // Make sure that a leader is serving before the kill.
        acknowledged(&cluster.addresses(), &message, GIVEN_UP_AFTER)?;
        let leader = cluster.leader(TOPIC)?;
        let killed = Instant::now();
        cluster.kill(leader)?;
        acknowledged(&cluster.addresses(), &message, GIVEN_UP_AFTER)?;
        let silence = killed.elapsed();
        eprintln!("  kill {kill}: broker {leader}, {silence:?}");
        latencies.record(silence);
        taken.push(silence.as_secs_f64() / ELECTION_TIMEOUT.as_secs_f64());
        cluster.restart(leader)?;
    }
    let timeout = Spread::single(ELECTION_TIMEOUT.as_secs_f64() * 1e3);
    let figure =
        |what: &str, percent| Figure::once("P11", what, latencies.percentile(percent) / 1e3, "ms");
    let what = "leader of three brokers killed, until the next acknowledge, median";
    Ok(vec![
        figure(what, 50.0)
            .over("the election timeout", timeout, Spread::of(taken))
            .with_bound(Bound::AtMost(1.5))
            .with_note("a follower starts an election after 1 to 4/3 election timeouts"),
        figure("the same, p99", 99.0)
            .beside("the election timeout", timeout)
            .with_bound(Bound::AtMost(1_000.0))
            .with_note(format!("of {} kills", setup.rounds * KILLS_PER_ROUND)),
    ])
}
