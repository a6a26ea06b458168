//! Brokers with many partitions or consumers. These tests run one at a time.
//!
//! `STRAND_FAULT_CYCLES` multiplies the faults that the consumers meet.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod groups;
mod many;

use strandline_tests::harness::Cluster;

/// Starts three brokers. At the default interval, the heartbeats of hundreds of partitions saturate unoptimised ones.
fn start_cluster() -> Cluster {
    let timers = ["--heartbeat-interval=300ms", "--election-timeout=1200ms"];
    Cluster::start_with(3, &timers)
}
