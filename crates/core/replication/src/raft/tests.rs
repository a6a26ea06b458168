//! What openraft demands of a store, tried on the store itself, without Raft around it.

mod conformance;
mod contradicted;
mod harness;
mod pacing;
mod racing;
mod sending;
mod slow_disk;
mod traps;
