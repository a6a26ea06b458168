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
mod many_producers;
mod offsets;
mod produce;
mod restart;
mod retention;
mod security;
mod topics;

use broker::BrokerSettings;
use broker_fixture::{Node, settings, start_with};
use segment_log::disk::SimulatedDisk;

/// A standalone broker on a new disk.
async fn node() -> Node {
    node_with(|_| {}).await
}

async fn node_with(adjust: impl FnOnce(&mut BrokerSettings)) -> Node {
    let mut settings = settings();
    adjust(&mut settings);
    let disk = SimulatedDisk::new(1).mount();
    start_with(disk, settings).await.unwrap()
}
