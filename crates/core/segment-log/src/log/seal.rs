//! Seals full segments: truncates, syncs and writes the index, while appends continue in the next segment.

use std::sync::Arc;

use super::LogInner;
use super::append::BACKGROUND_SYNC_BYTES;
use super::state::LogMemoryState;
use crate::disk::DiskFile;
use crate::disk::durable::remove_if_there;
use crate::error::SyncFailed;
use crate::segment::file::write_index;
use crate::segment::{SegmentFile, SegmentSummary};

/// Full segments that are not synced yet, ascending. No end above them may be recorded until they are sealed.
#[derive(Default)]
pub(super) struct Unsealed {
    segments: Vec<(Arc<SegmentFile>, Arc<dyn DiskFile>)>,
    /// Whether a new segment's directory entry is not durable yet.
    names: bool,
}

impl Unsealed {
    pub(super) fn is_empty(&self) -> bool {
        self.segments.is_empty() && !self.names
    }

    /// Adds a completely written segment.
    pub(super) fn push(&mut self, segment: Arc<SegmentFile>, file: Arc<dyn DiskFile>) {
        self.segments.push((segment, file));
    }

    /// Records that the directory needs a sync.
    pub(super) fn name_created(&mut self) {
        self.names = true;
    }

    pub(super) fn files(&self) -> impl Iterator<Item = (&Arc<SegmentFile>, &Arc<dyn DiskFile>)> {
        self.segments.iter().map(|(segment, file)| (segment, file))
    }

    /// Removes segments that were truncated, purged or made active again.
    pub(super) fn forget<'a>(
        &mut self,
        removed: impl Iterator<Item = &'a Arc<SegmentFile>> + Clone,
    ) {
        self.segments
            .retain(|(segment, _)| !removed.clone().any(|it| Arc::ptr_eq(it, segment)));
    }
}

impl LogInner {
    /// Syncs the directory for new segments, then seals full ones in log order. The caller holds the `flushing` lock
    /// but not `writer`. After a transient failure, the next flush does the rest.
    pub(super) fn seal_all(&self, mut unsealed: Unsealed) -> Result<(), SyncFailed> {
        if unsealed.names {
            let synced = self.shared.disk.sync_directory(&self.path);
            if let Err(error) = synced {
                let failed = SyncFailed::of_directory_sync(&self.path, error);
                if !failed.is_final {
                    let mut writer = self.writer.lock();
                    unsealed.segments.append(&mut writer.unsealed.segments);
                    writer.unsealed = unsealed;
                    self.state.lock().unsynced_bytes = BACKGROUND_SYNC_BYTES;
                }
                return Err(failed);
            }
        }
        for (segment, file) in &unsealed.segments {
            self.seal(segment, &**file)?;
        }
        Ok(())
    }

    fn seal(&self, segment: &Arc<SegmentFile>, file: &dyn DiskFile) -> Result<(), SyncFailed> {
        let length = segment.written();
        // Truncate even if the length matches, because blocks may be allocated past the end.
        let cut = file.set_length(length);
        cut.and_then(|()| file.sync())
            .map_err(|error| self.failure(&segment.path, error))?;
        let summary = {
            let mut state = self.state.lock();
            let summary = state.sealed_summary(segment);
            if let Some(summary) = &summary {
                state.synced = state.synced.max(summary.end()).min(state.written);
                state.journaled = state.journaled.max(state.synced);
                state.durable = state.durable.max(state.synced);
            }
            summary
        };
        if let (Some(summary), Some(index)) = (summary, segment.index()) {
            let disk = &*self.shared.disk;
            write_index(disk, &segment.index_path(), &index.encode(&summary));
            // A purge may have deleted the segment's files meanwhile.
            if self.state.lock().sealed_summary(segment).is_none() {
                let _ = remove_if_there(disk, &segment.index_path());
            }
        }
        segment.release();
        self.shared.opened(segment);
        Ok(())
    }
}

impl LogMemoryState {
    fn sealed_summary(&self, segment: &Arc<SegmentFile>) -> Option<SegmentSummary> {
        let mut sealed = self.sealed.iter().rev();
        sealed
            .find(|known| Arc::ptr_eq(&known.file, segment))
            .map(|known| known.summary)
    }
}
