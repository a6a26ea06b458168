//! The measurement harness: alternating passes, per-process CPU time, and ratios with their spread.

mod alternation;
mod child;
mod cpu_time;
mod figure;
mod hops;
mod latency;
mod machine;
mod markdown;
pub(crate) mod metric;
mod pass;
mod pin;
mod resident;
mod scratch;
mod slow_disk;
mod statistics;
mod threads;
mod wait;
mod warm_pages;

pub(crate) use alternation::{Floor, Rounds, Subject, alternate, take_turns};
pub(crate) use child::{Child, announce, exit_with_parent, measure_processes};
pub(crate) use cpu_time::{children_of, compiler_seconds, cpu_seconds};
pub(crate) use figure::{Bound, Figure, print_json, print_table};
pub(crate) use hops::{HOPS, profile, profile_every_pass, profile_if_asked};
pub(crate) use latency::Latencies;
pub(crate) use machine::Machine;
pub(crate) use markdown::print_markdown;
pub(crate) use pass::Pass;
pub(crate) use pin::{OneProcessor, unpinned_and_pinned};
pub(crate) use resident::{Resident, peak_mebibytes};
pub(crate) use scratch::{Scratch, disk_bytes, target_directory};
pub(crate) use slow_disk::SlowDisk;
pub(crate) use statistics::{SplitMix64, Spread};
pub(crate) use threads::{concurrently, joined};
pub(crate) use wait::wait_for;
pub(crate) use warm_pages::WarmPages;
