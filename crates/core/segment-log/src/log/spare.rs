//! The spare file: the next segment, preallocated by a sync thread. Without it, the append that starts a segment waits
//! for block allocation.

use std::path::Path;
use std::sync::Arc;

use model::Durability;

use super::LogInner;
use super::write::LogWriter;
use crate::disk::DiskFile;
use crate::disk::durable::remove_if_there;

/// The file's name until it becomes a segment. Recovery deletes a leftover.
pub(super) const SPARE_FILE: &str = "spare";
/// Maximum number of spare files per directory; the most recently busy logs get them.
const SPARES_MAX: usize = 16;

impl LogInner {
    /// Creates the spare file if it will be needed soon and space is plentiful. The caller holds the `flushing` lock.
    /// Blocks.
    pub(super) fn prepare_spare(self: &Arc<Self>) {
        let wanted = {
            let state = self.state.lock();
            let bytes = state.settings.segment_bytes;
            let active = state
                .active
                .as_ref()
                .map_or(0, |active| active.summary.bytes);
            // Only `page-cache` appends write on the caller's thread, so only they need a spare. A log that has never
            // filled a segment gets none, because it may never fill one.
            let is_busy = state.settings.durability == Durability::PageCache
                && !state.sealed.is_empty()
                && active >= bytes / 2;
            is_busy.then_some(bytes)
        };
        let shared = &self.shared;
        let Some(bytes) = wanted.filter(|bytes| *bytes <= shared.budget.step_bytes_max()) else {
            return;
        };
        if self.writer.lock().has_spare {
            return;
        }
        let quiet = {
            let mut spares = shared.spares.lock();
            spares.push_back(Arc::downgrade(self));
            (spares.len() > SPARES_MAX).then(|| spares.pop_front())
        };
        if let Some(quiet) = quiet.flatten().and_then(|log| log.upgrade()) {
            quiet.drop_spare(&mut quiet.writer.lock());
        }
        let path = self.file_path(SPARE_FILE);
        let made = shared
            .budget
            .take_ahead(&*shared.disk, bytes)
            .then(|| shared.disk.create(&path)?.allocate(bytes));
        match made {
            Some(Ok(())) => self.writer.lock().has_spare = true,
            made => {
                tracing::debug!(file = %path.display(), ?made, "spare segment file not created");
                self.remove_spare();
            }
        }
    }

    /// Turns the spare file into a segment; `None` if there is none.
    pub(super) fn begin_in_spare(
        &self,
        writer: &mut LogWriter,
        path: &Path,
    ) -> Option<Arc<dyn DiskFile>> {
        if !std::mem::take(&mut writer.has_spare) {
            return None;
        }
        self.forget_spare();
        let disk = &*self.shared.disk;
        let spare = self.file_path(SPARE_FILE);
        // Opened under its new name, so that errors name it.
        let opened = disk.rename(&spare, path).and_then(|()| disk.open(path));
        if opened.is_err() {
            // The name must be free for a new file.
            let _ = disk.remove_file(path);
            let _ = disk.remove_file(&spare);
        }
        opened.ok()
    }

    /// Deletes the spare file, if any.
    pub(super) fn drop_spare(&self, writer: &mut LogWriter) {
        if std::mem::take(&mut writer.has_spare) {
            self.remove_spare();
        }
    }

    fn remove_spare(&self) {
        self.forget_spare();
        let path = self.file_path(SPARE_FILE);
        if let Err(error) = remove_if_there(&*self.shared.disk, &path) {
            tracing::debug!(file = %path.display(), %error, "deleting the spare file failed, the next open retries");
        }
    }

    fn forget_spare(&self) {
        let mut spares = self.shared.spares.lock();
        spares.retain(|log| !std::ptr::eq(log.as_ptr(), self));
    }
}
