//! Closes the last segment's file when [too many](crate::writable_files) are open, and opens it again for the next
//! write.
//!
//! A file is closed only once it is synced to its end, because the kernel may not report a failed write-back to a
//! handle that is opened later.

use std::sync::Arc;

use super::LogInner;
use super::write::{LogWriter, WritableSegment};
use crate::error::SyncFailed;

impl LogInner {
    /// Counts the log among those with a file open for writing.
    pub(super) fn count_file(&self, writer: &mut LogWriter) {
        if !std::mem::replace(&mut writer.is_counted, true) {
            self.shared.writable.add(self.this.clone());
        }
    }

    /// Syncs and closes the file. Returns false if it could not be synced to its end; the log then still counts as
    /// having an open file. Blocks.
    pub(crate) fn close_file(self: &Arc<Self>) -> bool {
        let _flushing = self.flushing.lock();
        self.state.lock().is_closing = true;
        // A failure is visible in the state below.
        let _ = self.flush_locked(true);
        let mut writer = self.writer.lock();
        let mut state = self.state.lock();
        state.is_closing = false;
        let is_synced = state.synced == state.written
            && writer.unsealed.is_empty()
            && writer.leftovers.is_none();
        if !is_synced && state.failed.is_none() && writer.current.is_some() {
            return false;
        }
        // A failed log keeps its handle. So does a full segment, which may be purged and must still be sealed.
        if let (Some(current), Some(active), None) = (&writer.current, &state.active, &state.failed)
            && Arc::ptr_eq(&current.segment, &active.file)
        {
            let segment = current.segment.clone();
            state.closed = Some(segment.clone());
            drop(state);
            segment.detach();
            writer.current = None;
        }
        writer.is_counted = false;
        true
    }

    /// Reopens a closed file before a write, truncation or seal.
    pub(super) fn reopen_file(&self, writer: &mut LogWriter) -> Result<(), SyncFailed> {
        let state = self.state.lock();
        let Some(segment) = state.closed.clone() else {
            return Ok(());
        };
        state.check()?;
        drop(state);
        let file = segment.open_to_write(&*self.shared.disk);
        let file = file.map_err(|error| SyncFailed::of_write(&segment.path, error))?;
        writer.current = Some(WritableSegment::new(segment, file));
        self.state.lock().closed = None;
        self.count_file(writer);
        Ok(())
    }
}
