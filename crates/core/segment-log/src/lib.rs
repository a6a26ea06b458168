//! One partition's durable log: segments, sparse indexes, recovery, trimming and the flusher.
//!
//! This crate handles files and the 61-byte headers of record batches, never their records. It does not depend on Raft,
//! topics or the network. All of its `unsafe` code is in `disk::mapping`.
//!
//! ```text
//! LogDirectory ── disk, clock, sync threads, append journal, recorded ends, runs, space budget
//!   ├─ Log ────── append, read, truncate, purge, recover     <log>/start, terms, snapshot
//!   ├─ LogRepair  a damaged log: finds missing entries and restores them
//!        ├─ SettledFiles  compacted records             <log>/settled, <id>.settled
//!        └─ segments  <20-digit base offset>.<base log index>.log  (+ .index, + .checkpoint)
//! salvage ────── offline: rewrites the damaged logs of a sole replica
//! ```

mod append_journal;
mod deletions;
mod directory;
pub mod disk;
pub mod dump;
pub mod error;
mod fetched;
mod file_part;
mod flipped_bit;
mod flusher;
#[doc(hidden)]
#[cfg(feature = "testing")]
pub mod fuzzing;
pub mod journal;
pub mod log;
mod meters;
mod recorded_ends;
mod repair;
mod runs;
pub mod salvage;
mod segment;
mod settled;
mod small_file;
mod space;
mod start_file;
mod tail_cache;
mod term_table;
mod writable_files;

pub use append_journal::{AppendJournalSettings, JournalGeneration};
pub use directory::{LogDirectory, LogDirectorySettings};
pub use dump::{DumpError, DumpedBatch, dump};
pub use error::{
    AppendError, CheckpointError, OpenError, OpenLogError, PurgeError, REPAIR_ADVICE,
    ReadFromError, ReadLogError, SyncFailed, TruncateError, is_transient,
};
pub use fetched::FetchedBatches;
pub use file_part::FilePart;
pub use flusher::{FlushWork, OnFlushWork};
pub use journal::{JournalDamaged, JournalError, KeyedJournal};
pub use log::{
    AppendedEnd, CHECKPOINT_BYTES_MAX, HeaderAt, Log, LogEnds, LogSettings, OnDurable,
    SegmentDamage, SegmentInfo,
};
pub use repair::{AdoptError, FillError, Filled, LogRepair, MissingRange, RepairError};
pub use settled::{
    SettleError, SettledCopy, SettledEnd, SettledEntry, SettledFiles, SettledPart, SettledWriter,
    WantedPart,
};
pub use space::{NoSpace, SpaceReservation};
pub use term_table::{TermEnd, TermStart};
