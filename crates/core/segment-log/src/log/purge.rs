//! Purges the front of the log. The new start is durable before any file is deleted. A purge beyond the end resets the
//! log.

use std::sync::Arc;

use model::{LogId, Offset};

use super::seal::Unsealed;
use super::write::LogWriter;
use super::{Log, LogInner};
use crate::error::{PurgeError, SyncFailed, lacks_handle};
use crate::segment::SegmentFile;
use crate::start_file::{START_FILE, StoredLogStart};
use crate::term_table::TermTable;

impl Log {
    /// Purges entries up to and including `upto`, and deletes segments that hold no others. `offset_after` is that
    /// entry's end offset. If `upto` is beyond the end, the log is emptied and continues after it; if it is already
    /// purged, nothing happens. Blocks.
    ///
    /// # Errors
    /// A final failure stops the log; after any other, nothing has changed.
    pub fn purge(&self, upto: LogId, offset_after: Offset) -> Result<(), PurgeError> {
        let start = StoredLogStart {
            purged: upto,
            offset: offset_after,
        };
        let _cut = self.inner.cutting.lock();
        let outcome = self.inner.move_start(start);
        if let Err(failed) = &outcome {
            self.inner.latch(failed);
        }
        outcome?;
        self.inner.keep_for_cleaner(&self.inner.state.lock(), 0);
        Ok(())
    }
}

impl LogInner {
    /// Moves the log start. Appends, writes and syncs continue concurrently, unless the log ends below it.
    fn move_start(&self, start: StoredLogStart) -> Result<(), SyncFailed> {
        let (is_done, is_written) = {
            let state = self.state.lock();
            state.check()?;
            let index = start.purged.index;
            // A log that began above index zero has no start file yet. This purge tells it the id of the preceding
            // entry.
            let says_start = state.start.is_none() && state.first.index == index.next();
            let is_done = state.first.index > index && !says_start;
            (is_done, index < state.written.index)
        };
        if is_done {
            return Ok(());
        }
        if !is_written {
            return self.move_start_beyond(start);
        }
        self.write_start(start)?;
        self.trim(&mut self.writer.lock(), start);
        Ok(())
    }

    fn write_start(&self, start: StoredLogStart) -> Result<(), SyncFailed> {
        self.shared
            .with_ballast(|| start.write(&*self.shared.disk, &self.path))
            .map_err(|error| SyncFailed::of_write(&self.file_path(START_FILE), error))
    }

    /// Moves the start to or beyond the written end. Writes staged entries first; beyond the log's end, drops
    /// everything.
    fn move_start_beyond(&self, start: StoredLogStart) -> Result<(), SyncFailed> {
        let _flushing = self.flushing.lock();
        let mut writer = self.writer.lock();
        let written = self.write_staged(&mut writer, true);
        let is_reset = start.purged.index >= self.state.lock().end.index;
        // A reset frees space, so it does not wait for entries that lack space and will be dropped.
        if let Err(failed) = written
            && (failed.is_final || !is_reset)
        {
            return Err(failed);
        }
        if !is_reset {
            self.write_start(start)?;
            self.trim(&mut writer, start);
            return Ok(());
        }
        // Delete purged segments before a later end is recorded: they are not part of the new log.
        let finished = self.shared.deletions.finish(&self.path);
        finished.map_err(|error| SyncFailed::of_directory_sync(&self.path, error))?;
        self.lower_recorded_end(&writer, None)?;
        self.write_start(start)?;
        writer.current = None;
        writer.unsealed = Unsealed::default();
        let purged_files = self.reset(start);
        // Delete them now: no later segment name marks them as purged.
        for segment in &purged_files {
            self.remove_segment(segment)?;
            segment.close();
        }
        if !purged_files.is_empty() {
            match self.shared.disk.sync_directory(&self.path) {
                // If a power cut restores them, recovery deletes them, because the start is durable.
                Err(error) if lacks_handle(&error) => {}
                synced => synced.map_err(|error| self.failure(&self.path, error))?,
            }
        }
        Ok(())
    }

    fn reset(&self, start: StoredLogStart) -> Vec<Arc<SegmentFile>> {
        let mut state = self.state.lock();
        let end = start.first();
        state.cuts += 1;
        state.start = Some(start);
        state.closed = None;
        state.staged.clear();
        state.waiting.clear();
        state.tail.restart(end.index);
        state.terms = Arc::new(TermTable::default());
        state.terms_dirty = false;
        state.last = Some(start.purged);
        state.first = end;
        state.end = end;
        state.written = end;
        state.durable = end;
        state.synced = end;
        state.journaled = end;
        let mut purged_files: Vec<_> = state.sealed.drain(..).map(|sealed| sealed.file).collect();
        purged_files.extend(state.active.take().map(|active| active.file));
        purged_files
    }

    /// Drops the segments below a start that is durable.
    fn trim(&self, writer: &mut LogWriter, start: StoredLogStart) {
        let mut state = self.state.lock();
        let first = start.first();
        state.cuts += 1;
        state.start = Some(start);
        state.first = first;
        // Purged entries are committed and need no local sync.
        state.durable = state.durable.max(first);
        let count = state
            .sealed
            .partition_point(|sealed| sealed.summary.end_index <= first.index);
        let purged_files = state.sealed.drain(..count).map(|sealed| sealed.file);
        let purged_files: Vec<_> = purged_files.collect();
        let is_purged = |closed: &mut _| purged_files.iter().any(|file| Arc::ptr_eq(file, closed));
        state.closed.take_if(is_purged);
        // Keep the terms from the first segment's base on: scans still pass over its entries below the log start.
        let kept = state
            .summaries()
            .next()
            .map_or(first.index, |summary| summary.name.base_index);
        Arc::make_mut(&mut state.terms).trim(kept);
        state.debug_check();
        // Purged segments need no sealing if a later segment's name marks them as purged. Otherwise they must still be
        // sealed, because a file that survives a power cut must be complete.
        if state.summaries().next().is_some() {
            writer.unsealed.forget(purged_files.iter());
        }
        drop(state);
        self.shared.delete_later(purged_files);
    }
}
