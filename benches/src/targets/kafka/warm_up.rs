//! Warms a broker up before measuring: a JVM needs far less CPU time once it has compiled the hot code.

use anyhow::Result;
use bytes::Bytes;

use super::life::{Batches, IN_FLIGHT};
use super::server::Server;
use crate::harness::Pass;
use crate::load::{CatchUp, Producer, Protocol};

/// A broker is warm after this many consecutive passes that do not beat the cheapest one by `CHEAPER_BY`.
const STEADY_PASSES: usize = 6;
const CHEAPER_BY: f64 = 0.03;
/// A minimum is needed because noise can look like a steady state.
const PASSES_MIN: usize = 12;
const PASSES_MAX: usize = 40;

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

fn until_steady(what: &str, pass: impl Fn() -> Result<Pass>) -> Result<()> {
    let (mut cheapest, mut steady) = (f64::INFINITY, 0);
    let mut first = None;
    for number in 1..=PASSES_MAX {
        let cost = pass()?.cpu_microseconds_per_batch();
        let first = *first.get_or_insert(cost);
        steady = if cost < cheapest * (1.0 - CHEAPER_BY) {
            0
        } else {
            steady + 1
        };
        cheapest = cheapest.min(cost);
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
