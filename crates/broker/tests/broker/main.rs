//! The use cases of a broker, over real groups, on a real directory and on the simulated disk.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test ends where it fails"
)]

mod cluster;
mod faults;
mod fetch;
mod groups;
mod harness;
mod mixed_groups;
#[allow(dead_code, reason = "it serves the groups' own tests, too")]
#[path = "../../../replication/tests/groups/network.rs"]
mod network;
mod offsets;
mod produce;
mod queue_logs;
mod queues;
mod restart;
mod retention;
mod security;
mod topics;
