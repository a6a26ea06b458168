//! The flush of a single log: writes the staged batches, calls `fdatasync`, and runs the callbacks in log order. This
//! module also handles write and sync failures.
//!
//! Group flushes of logs with small writes are in [`super::group_flush`].

use std::sync::Arc;
use std::time::Instant;

use model::Durability;
use model::planted::Bug;

use super::append::BACKGROUND_SYNC_BYTES;
use super::state::FlushWaiter;
use super::write::LogWriter;
use super::{Log, LogInner};
use crate::error::SyncFailed;
use crate::recorded_ends::EndPosition;

/// The end that a flush made durable.
pub(super) struct FlushedEnd {
    pub(super) end: EndPosition,
    /// Whether the entries are durable in the segment files, without relying on the append journal.
    pub(super) in_files: bool,
}

/// The result of a flush whose sync succeeded.
struct FlushOutcome {
    durable: FlushedEnd,
    /// The result of the write before the sync. After a transient failure, the entries written until then are durable.
    write: Result<(), SyncFailed>,
}

impl Log {
    /// Makes everything appended so far durable, regardless of the log's durability. Blocks.
    ///
    /// # Errors
    /// After a [final](SyncFailed::is_final) failure, every later call fails too.
    pub fn sync(&self) -> Result<(), SyncFailed> {
        self.inner.sync()
    }
}

impl LogInner {
    /// Flushes a queued log on a sync thread.
    pub(crate) fn run_queued_flush(self: &Arc<Self>) {
        // `sync` reports a final failure to all waiters.
        let outcome = self.sync();
        self.leave_queue(outcome);
    }

    /// After a flush, queues the log again if work remains.
    pub(super) fn leave_queue(self: &Arc<Self>, outcome: Result<(), SyncFailed>) {
        let mut state = self.state.lock();
        state.queued = false;
        let has_more = !state.staged.is_empty()
            || !state.waiting.is_empty()
            || state.unsynced_bytes >= BACKGROUND_SYNC_BYTES;
        if state.failed.is_some() || !has_more {
            return;
        }
        match outcome {
            Ok(()) => self.schedule_flush(&mut state),
            Err(error) => {
                tracing::warn!(log = %self.path.display(), %error, "write failed, retrying in 100 ms");
                state.queued = true;
                self.shared.queue.push_later(self.clone());
            }
        }
    }

    /// Makes everything appended so far durable, in the segment files or the append journal.
    pub(crate) fn sync(self: &Arc<Self>) -> Result<(), SyncFailed> {
        self.sync_as(false)
    }

    /// Like [`LogInner::sync`], but does not rely on the append journal.
    pub(crate) fn sync_files(self: &Arc<Self>) -> Result<(), SyncFailed> {
        self.sync_as(true)
    }

    /// Whether all written entries are synced in the segment files, so that none relies on the append journal. Compares
    /// with the written end, because a journal frame may hold entries that are not acknowledged yet.
    pub(crate) fn is_in_files(&self) -> bool {
        let state = self.state.lock();
        state.synced == state.written
    }

    fn sync_as(self: &Arc<Self>, without_journal: bool) -> Result<(), SyncFailed> {
        let _flushing = self.flushing.lock();
        self.flush_locked(without_journal)
    }

    /// Writes and syncs the staged entries, and runs their callbacks. The caller holds the `flushing` lock.
    pub(super) fn flush_locked(self: &Arc<Self>, without_journal: bool) -> Result<(), SyncFailed> {
        self.record_ack_before_sync();
        let flushed = self.write_and_sync(without_journal);
        let outcome = flushed.and_then(|flushed| {
            if let Some(end) = self.complete(flushed.durable) {
                self.record_end(end);
            }
            flushed.write
        });
        match &outcome {
            Ok(()) if !without_journal => self.prepare_spare(),
            Ok(()) => {}
            Err(failed) => self.latch(failed),
        }
        outcome
    }

    /// Makes everything durable and refuses further appends.
    pub(crate) fn close(self: &Arc<Self>) -> Result<(), SyncFailed> {
        self.settled_or_empty().close();
        let outcome = self.sync_files();
        self.drop_spare(&mut self.writer.lock());
        let closed = std::io::Error::other("the data directory was closed");
        let closed = self.failure(&self.path, closed);
        self.state.lock().failed.get_or_insert(closed.clone());
        // Fail the appends staged since the sync.
        let waiting = std::mem::take(&mut self.state.lock().waiting);
        for waiting in waiting {
            (waiting.call)(Err(closed.clone()));
        }
        outcome
    }

    /// Writes the staged entries and syncs them. The caller holds the `flushing` lock.
    fn write_and_sync(&self, without_journal: bool) -> Result<FlushOutcome, SyncFailed> {
        let mut writer = self.writer.lock();
        let write = self.write_staged(&mut writer, true).map(|_| ());
        if let Err(failed) = &write
            && failed.is_final
        {
            return Err(failed.clone());
        }
        let mut state = self.state.lock();
        state.unsynced_bytes = 0;
        let unsealed = std::mem::take(&mut writer.unsealed);
        let current = writer.current.as_ref();
        let current = current.map(|c| (c.file.clone(), c.segment.path.clone()));
        let synced = match without_journal {
            true => state.synced,
            false => state.journaled,
        };
        let end = state.written;
        drop(state);
        drop(writer);
        self.seal_all(unsealed)?;
        let mut in_files = without_journal || current.is_none();
        if let Some((file, path)) = current
            && synced < end
        {
            let began = Instant::now();
            let synced = file.sync();
            if !Bug::IgnoreFailedSync.is_planted() {
                synced.map_err(|error| self.failure(&path, error))?;
            }
            self.shared.meters.sync_seconds.record(began.elapsed());
            in_files = true;
        }
        let durable = FlushedEnd { end, in_files };
        Ok(FlushOutcome { durable, write })
    }

    /// Runs the callbacks of appends that are now durable. The caller holds the `flushing` lock, and must record the
    /// returned end before it releases the lock.
    #[must_use]
    pub(super) fn complete(&self, FlushedEnd { end, in_files }: FlushedEnd) -> Option<EndPosition> {
        let done: Vec<FlushWaiter> = {
            let mut state = self.state.lock();
            // A write on another thread may have failed; then no append completes.
            if state.failed.is_some() {
                return None;
            }
            if in_files {
                state.synced = state.synced.max(end);
            }
            state.journaled = state.journaled.max(end);
            state.durable = state.durable.max(end);
            state.debug_check();
            let count = state.waiting.partition_point(|w| w.end_index <= end.index);
            state.waiting.drain(..count).collect()
        };
        for waiting in done {
            (waiting.call)(Ok(()));
        }
        Some(end)
    }

    /// Syncs the written segment files while the caller's locks exclude a flush.
    pub(super) fn sync_written(&self, writer: &LogWriter) -> Result<(), SyncFailed> {
        let current = writer.current.iter().map(|c| (&c.segment, &c.file));
        for (segment, file) in writer.unsealed.files().chain(current) {
            let synced = file.sync();
            synced.map_err(|error| self.failure(&segment.path, error))?;
        }
        let mut state = self.state.lock();
        state.synced = state.journaled;
        Ok(())
    }

    /// Durably records that the log will acknowledge before syncing. Until that succeeds, every append is synced.
    fn record_ack_before_sync(&self) {
        let is_to_be = {
            let state = self.state.lock();
            state.settings.durability == Durability::PageCache && !state.may_ack_before_sync
        };
        // A log in doubt already has such a record, and writing it again would clear the doubt.
        if !is_to_be || self.shared.runs.doubt_of(&self.path).is_some() {
            return;
        }
        match self.shared.runs.mark_complete(&self.path, true) {
            Ok(()) => self.state.lock().may_ack_before_sync = true,
            Err(error) => {
                tracing::warn!(log = %self.path.display(), %error, "recording page-cache mode failed, syncing every append");
            }
        }
    }

    /// Records that a released log has unsynced bytes, which a power cut may lose even after a clean shutdown.
    pub(crate) fn record_unsynced(&self) {
        let is_unsynced = {
            let state = self.state.lock();
            state.durable < state.written || !state.staged.is_empty()
        };
        if is_unsynced {
            self.shared.runs.leave_unsynced(&self.path);
        }
    }

    /// Records the end of what is synced, in the segment files or the append journal.
    pub(crate) fn record_synced_end(&self) {
        let synced = self.state.lock().journaled;
        self.record_end(synced);
    }

    /// Records the durable end. The journal of recorded ends is synced later.
    pub(super) fn record_end(&self, end: EndPosition) {
        if self.shared.recorded_ends.of(&self.path) == Some(end) {
            return;
        }
        match self.shared.recorded_ends.record(&self.path, end) {
            Ok(()) => self.shared.queue.ends_moved(),
            Err(error) => {
                tracing::error!(log = %self.path.display(), %error, "durable end not journaled, the next flush retries")
            }
        }
    }

    /// On a final failure, stops the log and notifies all waiters. The first failure is kept.
    pub(super) fn latch(&self, failed: &SyncFailed) {
        if failed.is_final {
            self.stop(failed, || self.report_stop(failed));
            let on_failure = self.state.lock().on_failure.take();
            if let Some(callback) = on_failure {
                callback();
            }
        }
    }

    /// Reports the failure that stops the log, and marks the run as unclean.
    pub(super) fn report_stop(&self, failed: &SyncFailed) {
        tracing::error!(log = %self.path.display(), error = %failed, "the log has stopped");
        self.shared.runs.sync_failed(&self.path);
        self.shared.meters.failed_syncs.increment(1);
    }

    /// Stops the log and fails its waiters. Calls `first` unless it was already stopped.
    fn stop(&self, failed: &SyncFailed, first: impl FnOnce()) {
        let waiting = {
            let mut state = self.state.lock();
            if state.failed.is_none() {
                first();
                state.failed = Some(failed.clone());
            }
            for staged in &mut state.staged {
                staged.unwritten = None;
            }
            std::mem::take(&mut state.waiting)
        };
        for waiting in waiting {
            (waiting.call)(Err(failed.clone()));
        }
    }

    /// Stops a log whose files are about to be deleted or repaired.
    pub(crate) fn retire(&self, reason: &'static str) {
        self.settled_or_empty().close();
        let _cut = self.cutting.lock();
        let _flushing = self.flushing.lock();
        let mut writer = self.writer.lock();
        self.drop_spare(&mut writer);
        // Clear any out-of-space state: no retried write will clear it, and readers may keep this log alive for a long
        // time.
        self.shared.budget.record_write(&self.path, &Ok(()));
        let error = std::io::Error::new(std::io::ErrorKind::NotFound, reason);
        self.stop(&self.failure(&self.path, error), || {
            tracing::debug!(log = %self.path.display(), reason, "the log is retired");
        });
    }
}
