//! Appends. An entry gets its position immediately; writing and syncing follow.

use std::sync::Arc;

use model::batch::Batch;
use model::{Durability, LogId, LogIndex, Timestamp};

use super::state::{FlushWaiter, LogMemoryState, StagedEntry};
use super::{AppendedEnd, Log, LogInner, OnDurable};
use crate::error::AppendError;
use crate::recorded_ends::EndPosition;
use crate::segment::{ActiveSegment, SegmentFile, SegmentName, SegmentSummary, SparseIndex};
use crate::term_table::TermStart;

/// A log starts a background sync after this many written bytes.
pub(super) const BACKGROUND_SYNC_BYTES: u64 = 32 << 20;
/// Appends wait once this many bytes were written since the last sync began. This limits the loss
/// in a power cut, and keeps the kernel from throttling the writing thread.
const UNSYNCED_BYTES_MAX: u64 = 256 << 20;
/// In a log that holds queue messages or is compacted, the active segment's size is compared with the free space at
/// each multiple of this size, so that the segment can be sealed early.
const SMALL_SEGMENT_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
enum AppendMode {
    Plain,
    Unsynced,
    Synced,
    SyncedInNewSegment,
}

impl Log {
    /// Appends entries at `first_index`, all or none. The batches must already carry their offsets and terms, and are
    /// readable by index on return. An empty log that was never purged accepts any first index.
    ///
    /// Callbacks run in append order. In `page-cache` mode `on_durable` runs before this returns, unless the entries
    /// start the log or a term, or the file must be opened; a sync thread handles those cases. On a full disk, both
    /// modes wait for space.
    ///
    /// # Errors
    /// `on_durable` is dropped without a call, except after a failed write, which is passed to it.
    pub fn append(
        &self,
        first_index: LogIndex,
        batches: Vec<Batch>,
        on_durable: OnDurable,
    ) -> Result<AppendedEnd, AppendError> {
        self.append_as(first_index, batches, on_durable, AppendMode::Plain)
    }

    /// Like [`Log::append`], but calls `on_durable` only after a sync, regardless of the log's durability.
    pub fn append_synced(
        &self,
        first_index: LogIndex,
        batches: Vec<Batch>,
        on_durable: OnDurable,
    ) -> Result<AppendedEnd, AppendError> {
        self.append_as(first_index, batches, on_durable, AppendMode::Synced)
    }

    /// Like [`Log::append`], but for entries whose loss in a power cut does not put the log in doubt. `on_written` runs
    /// as in `page-cache` mode.
    pub fn append_unsynced(
        &self,
        first_index: LogIndex,
        batches: Vec<Batch>,
        on_written: OnDurable,
    ) -> Result<AppendedEnd, AppendError> {
        self.append_as(first_index, batches, on_written, AppendMode::Unsynced)
    }

    /// Like [`Log::append_synced`], but the entries begin a segment, so that all earlier ones can be purged.
    pub fn append_in_new_segment(
        &self,
        first_index: LogIndex,
        batches: Vec<Batch>,
        on_durable: OnDurable,
    ) -> Result<AppendedEnd, AppendError> {
        self.append_as(
            first_index,
            batches,
            on_durable,
            AppendMode::SyncedInNewSegment,
        )
    }

    fn append_as(
        &self,
        first_index: LogIndex,
        batches: Vec<Batch>,
        on_durable: OnDurable,
        mode: AppendMode,
    ) -> Result<AppendedEnd, AppendError> {
        let now = self.inner.shared.clock.now();
        let mut state = self.inner.state.lock();
        state.check()?;
        check(&state, first_index, &batches)?;
        if state.end.index != first_index {
            begin_at(&mut state, first_index);
        }
        let is_first = state.summaries().next().is_none();
        if mode == AppendMode::SyncedInNewSegment && !batches.is_empty() {
            seal_active(&mut state);
        }
        for batch in batches {
            self.inner.stage(&mut state, batch, now);
        }
        let begins = state.terms_dirty || is_first;
        let is_open = state.closed.is_none() && !state.is_closing;
        state.debug_check();
        let appended = AppendedEnd {
            end_index: state.end.index,
            end_offset: state.end.offset,
        };
        let is_lax = match mode {
            AppendMode::Plain => {
                state.settings.durability == Durability::PageCache && state.may_ack_before_sync
            }
            // Leave a new segment to a sync thread: without a spare file, creating it would block the caller.
            AppendMode::Unsynced => state.staged.iter().all(|it| it.position > 0),
            AppendMode::Synced | AppendMode::SyncedInNewSegment => false,
        };
        let keeps_up = state.unsynced_bytes < UNSYNCED_BYTES_MAX;
        if is_lax && state.waiting.is_empty() && !begins && is_open && keeps_up {
            drop(state);
            self.inner.write_inline(appended.end_index, on_durable);
        } else {
            state.waiting.push_back(FlushWaiter {
                end_index: appended.end_index,
                call: on_durable,
            });
            self.inner.schedule_flush(&mut state);
        }
        Ok(appended)
    }
}

/// Checks that the batches continue the log's indexes, offsets and terms.
fn check(
    state: &LogMemoryState,
    first_index: LogIndex,
    batches: &[Batch],
) -> Result<(), AppendError> {
    let untouched = state.start.is_none() && state.first.index == state.end.index;
    if first_index != state.end.index && !untouched {
        return Err(AppendError::WrongIndex {
            end: state.end.index,
            first: first_index,
        });
    }
    let mut index = first_index;
    let mut offset = state.end.offset;
    let mut least = state.last_term();
    for batch in batches {
        let header = batch.header();
        let found = header.base_offset();
        if found != offset {
            return Err(AppendError::WrongOffset {
                index,
                expected: offset,
                found,
            });
        }
        match header.term() {
            Some(term) if term >= least => least = term,
            found => {
                return Err(AppendError::WrongTerm {
                    index,
                    least,
                    found,
                });
            }
        }
        offset = header.end_offset();
        index = index.next();
    }
    Ok(())
}

/// Ends the active segment unless it is empty. The caller must stage an entry before it releases the state lock.
fn seal_active(state: &mut LogMemoryState) {
    if let Some(active) = state.active.take_if(|active| active.summary.bytes > 0) {
        state.sealed.push_back(active.seal());
    }
}

/// Lets an empty log begin at any index.
fn begin_at(state: &mut LogMemoryState, index: LogIndex) {
    let end = EndPosition {
        index,
        offset: state.end.offset,
    };
    state.first = end;
    state.end = end;
    state.written = end;
    state.durable = end;
    state.tail.restart(index);
}

impl LogInner {
    /// Stages a batch: assigns its segment and position, and updates the index and the term table.
    fn stage(&self, state: &mut LogMemoryState, batch: Batch, now: Timestamp) {
        let header = *batch.header();
        let index = state.end.index;
        self.roll_for(state, batch.total_bytes() as u64);
        let interval = state.settings.index_interval_bytes;
        let base = SegmentName::at(state.end);
        let active = state.active.get_or_insert_with(|| ActiveSegment {
            summary: SegmentSummary::empty(base),
            index: SparseIndex::default(),
            file: Arc::new(SegmentFile::new(&self.path, base, 0)),
        });
        let position = active.record_append(&batch, now, interval);
        let total = batch.total_bytes() as u64;
        // Bytes written by this process need no verification while they stay in the page cache.
        active.file.verified.lock().add(position..position + total);
        let segment = active.file.clone();
        if let Some(term) = header.term() {
            if state.terms.last().is_none_or(|last| last.term < term) {
                let start = TermStart {
                    term,
                    index,
                    offset: header.base_offset(),
                };
                Arc::make_mut(&mut state.terms).push(start);
                state.terms_dirty = true;
            }
            state.last = Some(LogId { term, index });
        }
        state.tail.push(batch.clone());
        state.end = EndPosition {
            index: index.next(),
            offset: header.end_offset(),
        };
        state.staged.push(StagedEntry {
            segment,
            position,
            batch,
            end: state.end,
            unwritten: Some(self.shared.budget.unwritten(total)),
        });
    }

    /// Seals the active segment if a batch of `bytes` does not fit it.
    fn roll_for(&self, state: &mut LogMemoryState, bytes: u64) {
        let before = state
            .active
            .as_ref()
            .map_or(0, |active| active.summary.bytes);
        let after = before + bytes;
        let budget = &self.shared.budget;
        let is_compacted = state.settings.is_compacted;
        let is_checked = after / SMALL_SEGMENT_BYTES > before / SMALL_SEGMENT_BYTES;
        if is_checked && is_compacted {
            self.keep_for_cleaner(state, after);
        }
        // Queue messages and compacted records are copied out of a segment before it is deleted. The copy must still
        // fit on a full disk, so such segments stay small.
        let is_large = is_checked
            && after > budget.step_bytes_max()
            && (is_compacted || budget.holds_messages(&self.path));
        let is_full =
            after > state.settings.segment_bytes && !budget.lets_segment_grow(&self.path, after);
        if is_full || is_large {
            seal_active(state);
        }
    }

    /// Writes the staged entries and runs the callback on the caller's thread. A sync thread syncs later.
    fn write_inline(self: &Arc<Self>, end_index: LogIndex, on_durable: OnDurable) {
        let outcome = self.write_staged(&mut self.writer.lock(), false);
        if let Err(failed) = &outcome {
            self.latch(failed);
        }
        match outcome {
            Err(failed) if !failed.is_final => {
                let mut state = self.state.lock();
                state.waiting.push_back(FlushWaiter {
                    end_index,
                    call: on_durable,
                });
                return self.schedule_flush(&mut state);
            }
            outcome => on_durable(outcome.map(|_| ())),
        }
        let mut state = self.state.lock();
        if state.unsynced_bytes >= BACKGROUND_SYNC_BYTES {
            self.schedule_flush(&mut state);
        }
    }

    /// Adds the log to the flush queue, unless it is queued already.
    pub(super) fn schedule_flush(self: &Arc<Self>, state: &mut LogMemoryState) {
        if !state.queued {
            state.queued = true;
            self.shared
                .queue
                .push(self.clone(), state.has_small_write());
        }
    }
}
