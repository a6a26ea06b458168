//! The log's positions in memory, and the invariant among them. No I/O.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::batch::Batch;
use model::{Durability, LogId, LogIndex, Offset, Term};

use super::{LogEnds, LogSettings, OnDurable, OnFailure, SegmentInfo};
use crate::error::SyncFailed;
use crate::recorded_ends::EndPosition;
use crate::segment::{ActiveSegment, SealedSegment, SegmentFile, SegmentSummary};
use crate::space::Unwritten;
use crate::start_file::StoredLogStart;
use crate::tail_cache::TailCache;
use crate::term_table::TermTable;

/// The largest flush that goes through the append journal. Larger flushes sync their own file, because writing the
/// bytes twice would cost more than a sync.
pub(super) const JOURNALED_BYTES_MAX: usize = 64 << 10;

/// An entry that has a position but is not written yet.
pub(super) struct StagedEntry {
    pub(super) segment: Arc<SegmentFile>,
    pub(super) position: u64,
    pub(super) batch: Batch,
    /// The log's end after this entry.
    pub(super) end: EndPosition,
    /// Counts the bytes as used space until they are written, or the log stops.
    pub(super) unwritten: Option<Unwritten>,
}

/// A callback waiting for `end_index` to become durable. Truncating its entries drops it.
pub(super) struct FlushWaiter {
    pub(super) end_index: LogIndex,
    pub(super) call: OnDurable,
}

pub(super) struct LogMemoryState {
    pub(super) settings: LogSettings,
    pub(super) start: Option<StoredLogStart>,
    pub(super) first: EndPosition,
    pub(super) sealed: VecDeque<SealedSegment>,
    pub(super) active: Option<ActiveSegment>,
    /// The last written segment, while its file is [closed](super::close_file). Changed under the `writer` lock.
    pub(super) closed: Option<Arc<SegmentFile>>,
    /// Whether the file is being synced for closing. Appends go through a sync thread meanwhile; otherwise the sync
    /// would never catch up with a busy log.
    pub(super) is_closing: bool,
    pub(super) end: EndPosition,
    pub(super) last: Option<LogId>,
    pub(super) written: EndPosition,
    /// Entries below this survive a power cut or are purged.
    pub(super) durable: EndPosition,
    /// Entries below this are synced in the segment files.
    pub(super) synced: EndPosition,
    /// Entries below this are synced in the segment files or in the append journal. This, and not `durable`, becomes
    /// the recorded end, because a purge raises `durable` without a sync.
    pub(super) journaled: EndPosition,
    pub(super) terms: Arc<TermTable>,
    /// Whether the term table must be written before the next batch.
    pub(super) terms_dirty: bool,
    pub(super) tail: TailCache,
    pub(super) staged: Vec<StagedEntry>,
    pub(super) waiting: VecDeque<FlushWaiter>,
    /// Whether the log is in the flush queue or being flushed.
    pub(super) queued: bool,
    /// Counts truncations and purges. A read that fails concurrently with one does not indicate damage.
    pub(super) cuts: u64,
    /// Whether it is durably recorded that the log may acknowledge before syncing. Until then, every append is synced
    /// before it is acknowledged.
    pub(super) may_ack_before_sync: bool,
    /// The bytes written since the last sync began.
    pub(super) unsynced_bytes: u64,
    pub(super) failed: Option<SyncFailed>,
    pub(super) on_failure: Option<OnFailure>,
}

impl LogMemoryState {
    pub(super) fn ends(&self) -> LogEnds {
        LogEnds {
            first_index: self.first.index,
            purged: self.start.map(|start| start.purged),
            first_offset: self.first.offset,
            last: self.last,
            end_index: self.end.index,
            end_offset: self.end.offset,
            durable_index: self.durable.index,
            durable_offset: self.durable.offset,
        }
    }

    pub(super) fn term_at(&self, index: LogIndex) -> Option<Term> {
        match self.start {
            Some(start) if start.purged.index == index => Some(start.purged.term),
            _ if index < self.first.index || index >= self.end.index => None,
            _ => self.terms.term_at(index),
        }
    }

    /// The summaries of all segments, ascending.
    pub(super) fn summaries(&self) -> impl DoubleEndedIterator<Item = &SegmentSummary> {
        let sealed = self.sealed.iter().map(|segment| &segment.summary);
        sealed.chain(self.active.as_ref().map(|active| &active.summary))
    }

    pub(super) fn segment_infos(&self) -> Vec<SegmentInfo> {
        let sealed = self.sealed.iter().map(|s| (&s.summary, &s.file, true));
        let active = self.active.iter().map(|a| (&a.summary, &a.file, false));
        sealed
            .chain(active)
            .map(|(summary, file, sealed)| SegmentInfo {
                base_offset: summary.name.base_offset,
                base_index: summary.name.base_index,
                end_offset: summary.end_offset,
                end_index: summary.end_index,
                bytes: summary.bytes,
                max_timestamp: summary.max_timestamp,
                first_append: summary.first_append,
                last_append: summary.last_append,
                sealed,
                damaged: file.damaged.load(Ordering::Relaxed),
            })
            .collect()
    }

    /// Returns the failure that stopped the log, if any.
    pub(super) fn check(&self) -> Result<(), SyncFailed> {
        self.failed.clone().map_or(Ok(()), Err)
    }

    /// Asserts the order of the log's positions.
    pub(super) fn debug_check(&self) {
        debug_assert!(self.first <= self.durable || self.first.index >= self.end.index);
        debug_assert!(
            self.durable <= self.written,
            "durable end above the written one"
        );
        debug_assert!(
            self.synced <= self.durable,
            "synced end above the durable one"
        );
        debug_assert!(
            self.synced <= self.journaled && self.journaled <= self.durable,
            "journaled end not between the synced and the durable one"
        );
        debug_assert!(self.written <= self.end, "written end above the end");
        debug_assert!(
            self.summaries()
                .next_back()
                .is_none_or(|f| f.end_index == self.end.index && f.end_offset == self.end.offset),
            "the last segment ends elsewhere than the log"
        );
    }

    /// Whether a flush only has to write a few batches to the last segment.
    pub(super) fn has_small_write(&self) -> bool {
        let bytes = self.staged.iter().map(|staged| staged.batch.total_bytes());
        self.settings.durability == Durability::Fsync
            && self.written == self.journaled
            && !self.terms_dirty
            && !self.staged.is_empty()
            && bytes.sum::<usize>() <= JOURNALED_BYTES_MAX
    }

    /// The minimum term of the next appended entry.
    pub(super) fn last_term(&self) -> Term {
        self.last.map_or(Term::ZERO, |last| last.term)
    }

    pub(super) fn offset_after_start(&self) -> Offset {
        self.start.map_or(self.first.offset, |start| start.offset)
    }
}
