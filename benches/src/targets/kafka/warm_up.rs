//! Warms a broker up before measuring: a JVM needs far less CPU time once it has compiled the hot code.

use anyhow::Result;
use bytes::Bytes;

use super::life::{Batches, IN_FLIGHT};
use super::server::Server;
use crate::harness::Pass;
use crate::load::{CatchUp, Producer, Protocol};

/// A broker is warm after this many consecutive passes that do not beat the best one by `BETTER_BY`.
const STEADY_PASSES: usize = 6;
const BETTER_BY: f64 = 0.03;
/// A minimum is needed because noise can look like a steady state.
const PASSES_MIN: usize = 12;
const PASSES_MAX: usize = 60;

const SMALL_BATCHES: u64 = 10_000;
const LARGE_BATCHES: u64 = 2_000;

/// Produces batches of both sizes until the broker's CPU time per batch stops falling, then reads them.
pub(super) fn warm_up(server: &Server, topic: &str, batches: &Batches) -> Result<()> {
    let produce = |batch: &Bytes, batches| {
        let load = Producer {
            topic,
            batch,
            in_flight: IN_FLIGHT,
            batches,
        };
        server.measure(|address| load.run(Protocol::Kafka, address))
    };
    until_steady("1 KiB batches", || produce(&batches.small, SMALL_BATCHES))?;
    until_steady("64 KiB batches", || produce(&batches.large, LARGE_BATCHES))?;
    let load = CatchUp {
        topic,
        partitions: 1,
        bytes: LARGE_BATCHES * batches.large.len() as u64,
    };
    for _ in 0..PASSES_MIN {
        server.measure(|address| load.run(Protocol::Kafka, address))?;
    }
    Ok(())
}

/// Repeats a pass until neither its CPU time per batch nor its rate improves.
pub(super) fn until_steady(what: &str, mut pass: impl FnMut() -> Result<Pass>) -> Result<()> {
    let (mut cheapest, mut fastest, mut steady) = (f64::INFINITY, 0.0, 0);
    let mut first = None;
    for number in 1..=PASSES_MAX {
        let pass = pass()?;
        let (cost, rate) = (pass.cpu_microseconds_per_batch(), pass.batches_per_second());
        let first = *first.get_or_insert(cost);
        steady = if cost < cheapest * (1.0 - BETTER_BY) || rate > fastest * (1.0 + BETTER_BY) {
            0
        } else {
            steady + 1
        };
        (cheapest, fastest) = (cheapest.min(cost), rate.max(fastest));
        if number >= PASSES_MIN && steady >= STEADY_PASSES {
            eprintln!(
                "    warm after {number} passes: {what} from {first:.0} to {cheapest:.0} cpu-us"
            );
            return Ok(());
        }
    }
    eprintln!("    not steady after {PASSES_MAX} passes of {what}: {cheapest:.0} cpu-us at best");
    Ok(())
}
