//! Compaction: keeps the last record of each key, as a service beside the broker.
//!
//! ```text
//! leader      policy ──▶ orders ──`Clean` entries──▶ every replica's cleaner ──▶ pass ──▶ settled files
//! operators   actions ──calls──▶ leaders (orders, tombstones) and replicas (progress)
//! ```
//! The service stores nothing. `replication` has the orders and copies between replicas, and `segment-log` the files.

mod actions;
mod background;
mod calls;
mod cleaner;
mod erasures;
mod handover;
mod key_map;
mod layout;
mod leftovers;
mod meters;
mod orders;
mod pass;
mod policy;

use std::sync::Arc;

use broker::StartingBroker;

pub use actions::{
    CompactionError, OrderedCleaning, ReplicaCleaning, ReplicaProgress, check_erasable, compact,
    describe, erase, erase_errors, high_watermarks,
};
pub use leftovers::{ReplicaLeftovers, leftovers};

/// Adds the service to a starting broker.
pub fn register(starting: &mut StartingBroker) {
    let (broker, wake) = (starting.broker().clone(), Arc::default());
    let calls = calls::CompactionPeerService::new(&broker, &wake);
    starting.add_peer_calls(calls::FORMATS, Arc::new(calls));
    starting.add_task(Box::pin(async move {
        tokio::select! {
            biased;
            () = broker.wait_for_shutdown() => {}
            () = orders::run(&broker, &wake) => {}
            () = cleaner::run(&broker, &wake) => {}
            () = handover::run(&broker) => {}
        }
    }));
}
