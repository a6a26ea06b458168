//! Warms a broker up before measuring: a JVM needs far less CPU time once it has compiled the hot code.

use std::io;

use anyhow::{Result, bail};
use bytes::Bytes;

use super::life::{Batches, IN_FLIGHT};
use super::server::Server;
use crate::harness::{Pass, compiler_seconds};
use crate::load::{CatchUp, Producer, Protocol};

/// A broker is warm after this many consecutive passes that do not beat the best one by `BETTER_BY`.
const STEADY_PASSES: usize = 6;
const BETTER_BY: f64 = 0.03;
/// A minimum is needed because noise can look like a steady state.
const PASSES_MIN: usize = 12;
const PASSES_MAX: usize = 400;
/// A JVM that spends more of its CPU time on compiling still gets faster, though by less than the noise between passes.
const COMPILING_MAX: f64 = 0.05;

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
    until_steady(server, "1 KiB batches", || {
        produce(&batches.small, SMALL_BATCHES)
    })?;
    until_steady(server, "64 KiB batches", || {
        produce(&batches.large, LARGE_BATCHES)
    })?;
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

/// Repeats a pass until the server is warm.
pub(super) fn until_steady(
    server: &Server,
    what: &str,
    mut pass: impl FnMut() -> Result<Pass>,
) -> Result<()> {
    let compiled =
        || -> io::Result<f64> { server.processes().into_iter().map(compiler_seconds).sum() };
    let mut progress = Progress::default();
    for number in 1..=PASSES_MAX {
        let before = compiled()?;
        let pass = pass()?;
        let cost = pass.cpu_microseconds_per_batch();
        // A compiler thread may have ended.
        let compiling = (compiled()? - before).max(0.0) / pass.server_cpu_seconds;
        if progress.is_warm_after(cost, pass.batches_per_second(), compiling) {
            eprintln!("    warm after {number} passes: {what} at {cost:.0} cpu-us");
            return Ok(());
        }
    }
    bail!("the broker is not warm after {PASSES_MAX} passes of {what}; is the machine busy?")
}

#[derive(Default)]
struct Progress {
    cheapest: Option<f64>,
    fastest: f64,
    steady: usize,
    /// The compilers' share of the CPU time in each pass.
    compiling: Vec<f64>,
}

impl Progress {
    /// Whether neither the CPU time per batch nor the rate improves, and little is left to compile.
    fn is_warm_after(&mut self, cost: f64, rate: f64, compiling: f64) -> bool {
        let cheapest = self.cheapest.unwrap_or(f64::INFINITY);
        let is_better =
            cost < cheapest * (1.0 - BETTER_BY) || rate > self.fastest * (1.0 + BETTER_BY);
        self.steady = if is_better { 0 } else { self.steady + 1 };
        (self.cheapest, self.fastest) = (Some(cheapest.min(cost)), self.fastest.max(rate));
        self.compiling.push(compiling);
        let recent: f64 = self.compiling.iter().rev().take(STEADY_PASSES).sum();
        self.compiling.len() >= PASSES_MIN
            && self.steady >= STEADY_PASSES
            && recent <= COMPILING_MAX * STEADY_PASSES as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jvm_with_a_steady_rate_is_not_warm_while_it_compiles() {
        let mut progress = Progress::default();
        assert!(!(0..50).any(|_| progress.is_warm_after(1.0, 1.0, 0.3)));
        assert!((0..STEADY_PASSES).any(|_| progress.is_warm_after(1.0, 1.0, 0.01)));
    }
}
