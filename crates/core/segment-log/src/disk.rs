//! The filesystem abstraction: files under a root directory, with explicit durability.
//!
//! Two implementations pass one conformance suite ([`conformance`]). [`RealDisk`] uses the filesystem, with `pread`,
//! `pwritev` and memory mappings. [`SimulatedDisk`] is in memory: it tracks *written* and *synced* data separately, and
//! simulates power cuts, failing syncs, full disks and flipped bits from a seed.
//!
//! This module knows nothing of batches, segments or logs.
//!
//! ```text
//! Disk ─────── create, open, list, rename, remove, sync_directory     names below one root
//!   └─ DiskFile ─ write_at, read_at, slice, reserve, set_length, sync  one open file
//! durable ──── crash-safe actions made of these                       replace, create, remove
//! ```

#[cfg(feature = "testing")]
pub mod conformance;
pub mod durable;
mod inner_path;
mod linux;
mod mapped_ranges;
mod mapping;
pub(crate) mod pace;
mod real;
#[cfg(feature = "testing")]
mod simulated;
mod traits;

pub use crate::space::with_start_ballast;
pub use durable::{
    create_file_durably, read_small_file, remove_file_durably, replace_file_durably,
};
pub use mapping::{BUS_ERROR_EXIT_CODE, install_bus_error_handler, unmap_free_heap};
pub use real::RealDisk;
#[cfg(feature = "testing")]
pub use simulated::SimulatedDisk;
pub use traits::{CacheId, DirectoryEntry, Disk, DiskFile};
