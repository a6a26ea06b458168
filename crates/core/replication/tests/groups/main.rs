//! Groups through the crate's public interface, on real files and on the simulated disk.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod attached;
mod basics;
mod catching_up;
mod chance;
mod crashes;
mod damaged_states;
mod doubts;
mod failing_disks;
mod faults;
mod follower_reads;
mod handovers;
mod hard_repairs;
mod harness;
mod hibernation;
mod hibernation_alone;
mod large_states;
mod late_responses;
mod lost_snapshots;
mod lost_votes;
mod members;
#[allow(unreachable_pub, reason = "`broker-fixture` exports it")]
mod network;
mod obstacles;
mod producers;
mod quiet;
mod refusals;
mod repairs;
mod replicated;
mod service;
mod shaken;
mod shutdowns;
mod slow_syncs;
mod sole;
mod states;
mod succession;
mod trio;
