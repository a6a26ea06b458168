//! Brokers with many partitions or consumers. These tests run one at a time: unoptimised brokers that share the processors
//! with other tests lose their elections and sessions faster than they win them.
//!
//! `STRAND_FAULT_CYCLES` multiplies the faults that the consumers meet.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod groups;
mod many;

use std::sync::{Mutex, MutexGuard, PoisonError};

use strandline_tests::harness::Cluster;

/// Starts three brokers. At the default interval, the heartbeats of hundreds of partitions saturate unoptimised ones.
fn start_cluster() -> Cluster {
    let timers = ["--heartbeat-interval=300ms", "--election-timeout=1200ms"];
    Cluster::start_with(3, &timers)
}

/// Waits until no other test of this suite runs.
fn take_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().unwrap_or_else(PoisonError::into_inner)
}
