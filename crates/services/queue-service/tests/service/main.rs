//! The use cases of queues, on real brokers over the simulated disk.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test ends where it fails"
)]

mod cluster;
mod queue_logs;
mod queues;
