//! The log on the simulated disk: against a model through crashes, cut and flipped at every byte, with failing syncs
//! and full disks; and on a real disk for a smoke test.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod aborted;
mod append_journal;
mod damage;
mod disk_conformance;
mod faults;
mod full_disk;
mod handles;
mod harness;
mod model_based;
mod power_cuts;
mod purged;
mod reads;
mod real_disk;
mod repair;
mod salvage;
mod sent;
mod settled;
mod skip;
mod small_files;
mod snapshots;
mod terms;
