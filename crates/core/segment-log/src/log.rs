//! One partition's log: append, read, truncate, purge and crash recovery.
//!
//! Four locks, always taken in this order:
//! - `cutting`: held during a truncation or purge.
//! - `flushing`: held during a flush, truncation or reset.
//! - `writer`: held while writing; never across a sync while appends may arrive.
//! - `state`: in-memory positions; held briefly, never across I/O. Readers take only this lock.

mod aborted;
mod append;
mod checkpoint;
mod close_file;
mod flush;
mod group_flush;
mod locate;
mod purge;
mod read_by_index;
mod read_by_offset;
mod read_by_time;
mod read_to_send;
mod recover;
mod reserve;
mod roll;
mod seal;
mod settled;
mod spare;
mod state;
mod truncate;
mod verify;
mod write;

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use model::batch::BatchHeader;
use model::{Durability, LogId, LogIndex, Offset, Term, Timestamp};
use parking_lot::Mutex;

use crate::SettledFiles;
use crate::directory::DirectoryContext;
use crate::error::SyncFailed;
use crate::fetched::FetchedBatches;
use crate::journal::JournalError;
use crate::term_table::{TermEnd, TermStart};
use state::LogMemoryState;
use write::LogWriter;

pub use checkpoint::CHECKPOINT_BYTES_MAX;
pub(crate) use checkpoint::{
    SNAPSHOT_FILE, STATE_FILE_BYTES_MAX, decode_state, encode_state, file_name as checkpoint_file,
    read_state_file, write_state_file,
};
pub(crate) use group_flush::flush_group;
pub(crate) use truncate::remove_segment_files;
pub use verify::SegmentDamage;

/// Called once the log up to an append is durable (`fsync`) or written (`page-cache`), or with an error if it never
/// will be. Dropped without a call if the entries are truncated.
pub type OnDurable = Box<dyn FnOnce(Result<(), SyncFailed>) + Send>;

/// Called when a log fails permanently.
pub type OnFailure = Box<dyn FnOnce() + Send>;

/// Per-log settings, which can change while the log is open.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// A segment is full at this size, in bytes. A larger batch gets a segment of its own.
    pub segment_bytes: u64,
    /// A segment is full this long after its first append; `None` disables rolling by age.
    pub segment_age: Option<Duration>,
    /// Approximate distance between sparse index entries, in bytes.
    pub index_interval_bytes: u64,
    /// Whether an append is acknowledged after it is synced, or as soon as it is written.
    pub durability: Durability,
    /// Maximum bytes zero-filled ahead in one step. The appends of that flush wait until the zeros are synced.
    pub reserve_step_max: u64,
    /// The most bytes of written batches that the tail cache keeps until [`Log::release_cached`] drops them.
    pub tail_cache_bytes: u64,
    /// Whether the log is compacted. Its segments then stay small compared with the free space, and enough space is
    /// kept free to move one of them into a settled file.
    pub is_compacted: bool,
}

impl Default for LogSettings {
    fn default() -> Self {
        Self {
            segment_bytes: 128 << 20,
            segment_age: None,
            index_interval_bytes: 4096,
            durability: Durability::Fsync,
            reserve_step_max: 512 << 10,
            tail_cache_bytes: 1 << 20,
            is_compacted: false,
        }
    }
}

/// Where the log ends after an append; both are exclusive.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppendedEnd {
    pub end_index: LogIndex,
    pub end_offset: Offset,
}

/// The log's bounds; ends are exclusive. `purged < first_index <= durable_index <= end_index`.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEnds {
    /// The index of the first entry, even if the log is empty.
    pub first_index: LogIndex,
    /// The last entry that was purged.
    pub purged: Option<LogId>,
    /// The first offset after the purged entries.
    pub first_offset: Offset,
    /// The last entry, purged or not.
    pub last: Option<LogId>,
    pub end_index: LogIndex,
    pub end_offset: Offset,
    /// End index of the synced entries.
    pub durable_index: LogIndex,
    /// End offset of the synced records.
    pub durable_offset: Offset,
}

/// An entry's index and header, without its records.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct HeaderAt {
    pub index: LogIndex,
    pub header: BatchHeader,
    /// The payload of an internal entry or a marker; `None` for record batches.
    pub payload: Option<Bytes>,
}

/// Describes a segment, for retention and operators. Ends are exclusive.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentInfo {
    pub base_offset: Offset,
    pub base_index: LogIndex,
    pub end_offset: Offset,
    pub end_index: LogIndex,
    /// The total size of the segment's batches, in bytes.
    pub bytes: u64,
    /// The largest record timestamp; `None` if the segment holds only control batches.
    pub max_timestamp: Option<Timestamp>,
    /// Time of the first append. For the last segment after a restart: the first entry's timestamp, capped at the time
    /// the log was opened.
    pub first_append: Option<Timestamp>,
    /// When this replica appended the segment's last record or marker, or its last entry if it has neither. If that is
    /// unknown, as for the last segment after a restart or for one whose index was rebuilt, this is the time when the
    /// log was opened.
    pub last_append: Option<Timestamp>,
    pub sealed: bool,
    /// Whether a read or scrub found damage in the segment.
    pub damaged: bool,
}

/// A handle to an open log. Clones share it.
#[derive(Clone)]
pub struct Log {
    pub(crate) inner: Arc<LogInner>,
}

pub(crate) struct LogInner {
    pub(crate) shared: Arc<DirectoryContext>,
    pub(crate) path: PathBuf,
    this: Weak<Self>,
    was_left_unsynced: bool,
    cutting: Mutex<()>,
    flushing: Mutex<()>,
    writer: Mutex<LogWriter>,
    state: Mutex<LogMemoryState>,
    settled: OnceLock<Arc<SettledFiles>>,
}

impl Drop for LogInner {
    fn drop(&mut self) {
        self.drop_spare(&mut self.writer.lock());
        if let Some(settled) = self.settled.get() {
            settled.close();
        }
        // A stopped log has already recorded its unsynced state, and another handle may have reopened it since.
        if self.state.get_mut().failed.is_none() {
            self.record_unsynced();
        }
        self.shared.budget.log_closed(&self.path);
    }
}

impl Log {
    /// The log's directory, relative to the data directory.
    pub fn path(&self) -> &Path {
        &self.inner.path
    }

    /// The log's current bounds.
    pub fn ends(&self) -> LogEnds {
        self.inner.state.lock().ends()
    }

    /// The term of the record at `offset`, or of the next record; `None` if that term was purged.
    pub fn term_of(&self, offset: Offset) -> Option<Term> {
        self.inner.state.lock().terms.term_of(offset)
    }

    /// The end offset of `term`, or of the last earlier term with entries; `None` if `term` is newer than all known
    /// terms.
    pub fn term_end(&self, term: Term) -> Option<TermEnd> {
        let state = self.inner.state.lock();
        state.terms.end_of(term, state.end.offset)
    }

    /// The failure that stopped the log, if one has.
    pub fn failed(&self) -> Option<SyncFailed> {
        self.inner.state.lock().failed.clone()
    }

    /// Registers a callback for a final write or sync failure. It runs on the thread that detects the failure, or
    /// immediately if the log has already failed.
    pub fn on_failure(&self, callback: OnFailure) {
        let mut state = self.inner.state.lock();
        if state.failed.is_none() {
            state.on_failure = Some(callback);
            return;
        }
        drop(state);
        callback();
    }

    /// Drops the written entries below `end` from the tail cache. Reading them by index then needs the file, and
    /// blocks.
    pub fn release_cached(&self, end: LogIndex) {
        let mut state = self.inner.state.lock();
        let end = end.min(state.written.index);
        state.tail.release(end);
    }

    /// Frees the tail cache of an idle log, if all entries are written.
    pub fn drop_tail_cache(&self) {
        let mut state = self.inner.state.lock();
        if state.written == state.end {
            let end = state.end.index;
            state.tail.restart(end);
            state.waiting.shrink_to_fit();
        }
    }

    /// The current settings.
    pub fn settings(&self) -> LogSettings {
        self.inner.state.lock().settings.clone()
    }

    /// The run (an opening of the data directory) since which the log is in doubt: a power cut may have lost entries
    /// that were acknowledged but not synced. `None` if it holds everything it acknowledged.
    pub fn doubt(&self) -> Option<u64> {
        self.inner.shared.runs.doubt_of(&self.inner.path)
    }

    /// Whether the log had acknowledged unsynced entries when it was closed or its process died. The page cache has
    /// kept those entries, unless a sync failed or [`Log::doubt`] reports a power cut.
    pub fn was_left_unsynced(&self) -> bool {
        self.inner.was_left_unsynced
    }

    /// Makes [`Log::was_left_unsynced`] true for the next open of the log as well.
    pub fn leave_unsynced(&self) {
        self.inner.shared.runs.leave_unsynced(&self.inner.path);
    }

    /// Syncs the log and durably clears its doubt, because it holds all acknowledged entries or their loss is accepted.
    /// On error the doubt remains. Blocks.
    pub fn end_doubt(&self) -> Result<(), JournalError> {
        self.sync()?;
        let is_lax = self.settings().durability == Durability::PageCache;
        self.inner
            .shared
            .runs
            .mark_complete(&self.inner.path, is_lax)
    }

    /// Changes the settings for later appends.
    pub fn update_settings(&self, settings: LogSettings) {
        let mut state = self.inner.state.lock();
        state.settings = settings;
        self.inner.keep_for_cleaner(&state, 0);
    }

    /// The term of the entry at `index`; `None` where there is no such entry. The last purged one still has one.
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        self.inner.state.lock().term_at(index)
    }

    /// Each term that has entries in the log, with its first index and offset.
    pub fn terms(&self) -> Vec<TermStart> {
        self.inner.state.lock().terms.starts().to_vec()
    }

    /// All segments, ascending. The last one is appended to, unless it is sealed.
    pub fn segments(&self) -> Vec<SegmentInfo> {
        self.inner.state.lock().segment_infos()
    }

    /// The files in which a read or scrub found damage, relative to the data directory.
    pub fn damaged_files(&self) -> Vec<PathBuf> {
        let state = self.inner.state.lock();
        let sealed = state.sealed.iter().map(|sealed| &sealed.file);
        let all = sealed.chain(state.active.iter().map(|active| &active.file));
        let damaged = all.filter(|file| file.damaged.load(Ordering::Relaxed));
        damaged.map(|file| file.path.clone()).collect()
    }

    /// The first index of each segment, ascending.
    pub fn segment_bases(&self) -> Vec<LogIndex> {
        let state = self.inner.state.lock();
        state
            .summaries()
            .map(|summary| summary.name.base_index)
            .collect()
    }

    /// The first index of the last segment; `None` where there is no segment.
    pub fn last_base(&self) -> Option<LogIndex> {
        let state = self.inner.state.lock();
        state
            .summaries()
            .next_back()
            .map(|summary| summary.name.base_index)
    }
}
