//! P7: durable produce on three brokers, against a round trip and a local durable commit, and against one broker.

use std::time::Duration;

use anyhow::Result;

use super::Setup;
use super::durable::{BATCH_BYTES, MEASURED, WARM_UP};
use crate::broker::{Broker, Durability};
use crate::cluster::Cluster;
use crate::floor::{FloorServer, group_commit};
use crate::harness::metric::{CPU_EACH, P50};
use crate::harness::{Bound, Figure, Latencies, Pass, Scratch, Subject, alternate};
use crate::load::{ClosedLoop, Until, encoded_batch, produce_frame, raw_ping_pong};

/// Batches per pass with one in flight (`ALONE`) and with 64 (`TOGETHER`).
pub(super) const ALONE: u64 = 400;
pub(super) const TOGETHER: u64 = 6_000;
pub(super) const IN_FLIGHT: usize = 64;

const TOPIC: &str = "quorum";

/// P7: the median of one in flight, and the CPU time of 64 in flight.
pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let batch = encoded_batch(BATCH_BYTES, 1)?;
    let cluster = Cluster::start(&setup.broker, scratch.path())?;
    cluster.create_topic(TOPIC, 1, Durability::Fsync)?;
    let one = Broker::start(&setup.broker, &scratch.path().join("one"))?;
    one.create_topic(TOPIC, 1, Durability::Fsync)?;
    let (_echo, echo) = FloorServer::RawEcho.start(scratch.path())?;
    let message = produce_frame(TOPIC, 0, batch.clone())?;
    let load = |in_flight, batches| ClosedLoop {
        streams: vec![vec![message.clone()]],
        in_flight,
        until: Until::Batches(batches),
        batch_bytes: BATCH_BYTES,
    };
    let (alone, together) = (load(1, ALONE), load(IN_FLIGHT, TOGETHER));
    let rounds = alternate(
        setup.rounds,
        vec![
            Subject::new("three brokers, one in flight", || {
                cluster.measure_at_leader(TOPIC, |leader| alone.run(leader))
            }),
            Subject::new("floor: round trip + local commit", || {
                let there = raw_ping_pong(echo, &batch, ALONE)?;
                let commit = group_commit(scratch.path(), &batch, 1, WARM_UP, MEASURED)?;
                Ok(one_latency(there.p50() + commit.p50()))
            }),
            Subject::new("one broker, one in flight", || {
                one.measure(|address| alone.run(address))
            }),
            Subject::new("three brokers, 64 in flight", || {
                cluster.measure_at_leader(TOPIC, |leader| together.run(leader))
            }),
            Subject::new("one broker, 64 in flight", || {
                one.measure(|address| together.run(address))
            }),
        ],
    )?;
    let what = "durable produce on three brokers, 1 KiB, one in flight, p50";
    let latency = rounds
        .compared("P7", what, P50, 0, (1, "TCP round trip + write and sync"))
        .with_bound(Bound::AtMost(1.5))
        .with_note("the leader and a follower sync at once, on one disk and on shared processors");
    let what = "the same, against one broker";
    let against_one = rounds.compared("P7", what, P50, 0, (2, "one broker"));
    let what = "CPU of three brokers, durable produce, 1 KiB, 64 in flight";
    let cpu = rounds
        .compared("P7", what, CPU_EACH, 3, (4, "one broker"))
        .with_bound(Bound::AtMost(3.3))
        .with_note("all three together: each writes and syncs, the leader sends twice");
    Ok(vec![latency, against_one, cpu])
}

/// A pass with only one latency sample.
fn one_latency(microseconds: f64) -> Pass {
    let mut latencies = Latencies::default();
    latencies.record(Duration::from_secs_f64(microseconds / 1e6));
    Pass {
        latencies,
        ..Pass::default()
    }
}
