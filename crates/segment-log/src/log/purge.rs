//! Cutting the log at its front: the new start is durable before a file goes. Beyond the end it is a reset.

use std::sync::Arc;

use model::{LogId, Offset};

use super::seal::Unsealed;
use super::write::Writer;
use super::{Log, LogInner};
use crate::error::{PurgeError, SyncFailed, lacks_handle};
use crate::noted_ends::End;
use crate::segment::SegmentFile;
use crate::start_file::{LogStart, START_FILE};
use crate::term_table::TermTable;

impl Log {
    /// Forgets entries up to and including `upto`, and deletes segments that hold no others. `offset_after` is the
    /// offset behind that entry. Beyond the log's end, everything goes and the log continues there. Blocks.
    /// At or below what is purged already, nothing happens.
    ///
    /// # Errors
    /// [`PurgeError::Failed`]: the log has stopped, if it says so, else nothing was done.
    pub fn purge(&self, upto: LogId, offset_after: Offset) -> Result<(), PurgeError> {
        let start = LogStart {
            purged: upto,
            offset: offset_after,
        };
        let _cut = self.inner.cutting.lock();
        let outcome = self.inner.move_start(start);
        if let Err(failed) = &outcome {
            self.inner.latch(failed);
        }
        Ok(outcome?)
    }
}

impl LogInner {
    /// Moves the log's start. Appends, writes and syncs go on meanwhile, unless the log ends below it.
    fn move_start(&self, start: LogStart) -> Result<(), SyncFailed> {
        let (is_done, is_written) = {
            let state = self.state.lock();
            state.check()?;
            let index = start.purged.index;
            // A log that did not begin at zero learns what stood before it.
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

    fn write_start(&self, start: LogStart) -> Result<(), SyncFailed> {
        self.shared
            .with_ballast(|| start.write(&*self.shared.disk, &self.path))
            .map_err(|error| SyncFailed::of_write(&self.beside(START_FILE), error))
    }

    /// Moves the start to or beyond the end of what is written: what is staged is written first; beyond the log's end
    /// everything goes.
    fn move_start_beyond(&self, start: LogStart) -> Result<(), SyncFailed> {
        let _round = self.round.lock();
        let mut writer = self.writer.lock();
        let written = self.write_staged(&mut writer);
        let is_reset = start.purged.index >= self.state.lock().end.index;
        // A reset frees space: it does not wait for entries that wait for space and are dropped.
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
        // Before any end beyond them is noted: they are no part of what follows.
        let finished = self.shared.deletions.finish(&self.path);
        finished.map_err(|error| SyncFailed::of_names(&self.path, error))?;
        self.lower_noted(&writer, None)?;
        self.write_start(start)?;
        writer.current = None;
        writer.unsealed = Unsealed::default();
        let gone = self.reset(start);
        // At once: no later name says that they are purged.
        for segment in &gone {
            self.remove_segment(segment)?;
            segment.close();
        }
        if !gone.is_empty() {
            match self.shared.disk.sync_directory(&self.path) {
                // A power cut may bring them back, and then they go when the log is opened: its start is durable.
                Err(error) if lacks_handle(&error) => {}
                synced => synced.map_err(|error| self.failure(&self.path, error))?,
            }
        }
        Ok(())
    }

    fn reset(&self, start: LogStart) -> Vec<Arc<SegmentFile>> {
        let mut state = self.state.lock();
        let end = behind(start);
        state.cuts += 1;
        state.start = Some(start);
        state.closed = None;
        state.staged.clear();
        state.waiting.retain_mut(|waiting| {
            waiting.end_index = end.index;
            !waiting.is_append
        });
        state.tail.restart(end.index);
        state.terms = Arc::new(TermTable::default());
        state.terms_dirty = false;
        state.last = Some(start.purged);
        (state.first, state.end, state.written) = (end, end, end);
        (state.durable, state.synced, state.journaled) = (end, end, end);
        let mut gone: Vec<_> = state.sealed.drain(..).map(|sealed| sealed.file).collect();
        gone.extend(state.active.take().map(|active| active.file));
        gone
    }

    /// Drops the segments below a start that is durable.
    fn trim(&self, writer: &mut Writer, start: LogStart) {
        let mut state = self.state.lock();
        let first = behind(start);
        state.cuts += 1;
        state.start = Some(start);
        state.first = first;
        // What is purged was committed: it needs no sync of ours any more.
        state.durable = state.durable.max(first);
        let count = state
            .sealed
            .partition_point(|sealed| sealed.facts.end_index <= first.index);
        let gone = state.sealed.drain(..count).map(|sealed| sealed.file);
        let gone: Vec<_> = gone.collect();
        let is_gone = |closed: &mut _| gone.iter().any(|gone| Arc::ptr_eq(gone, closed));
        state.closed.take_if(is_gone);
        // Entries below the start are still in the first segment, and walked over.
        let kept = state
            .facts()
            .next()
            .map_or(first.index, |facts| facts.name.base_index);
        Arc::make_mut(&mut state.terms).trim(kept);
        state.debug_check();
        // After a power cut a file that is still there must be whole, unless the name of a later one says that it is purged.
        if state.facts().next().is_some() {
            writer.unsealed.forget(gone.iter());
        }
        drop(state);
        self.shared.doom(gone);
    }
}

fn behind(start: LogStart) -> End {
    End {
        index: start.purged.index.next(),
        offset: start.offset,
    }
}
