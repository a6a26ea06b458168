//! Producers and consumers that keep running through broker faults and record a history.

mod members;
mod payload;
mod producers;
mod readers;
mod stage;
mod verify;
mod workload;

pub use members::take_part;
pub use payload::value_of;
pub use readers::read_to_end;
pub use stage::{PARTITIONS, Stage};
pub use verify::{judge, verify};
pub use workload::Workload;
