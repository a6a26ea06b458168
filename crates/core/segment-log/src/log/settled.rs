//! A log together with its settled files.

use std::io;
use std::sync::Arc;

use model::{LogIndex, Offset};

use super::state::LogMemoryState;
use super::{Log, LogInner, SegmentInfo};
use crate::segment::SegmentName;
use crate::space::CleanedFile;
use crate::{JournalMark, SettledFiles};

impl Log {
    /// `None` unless it has been compacted.
    pub fn settled(&self) -> Option<&Arc<SettledFiles>> {
        self.inner.settled.get()
    }

    /// Like [`Log::settled`], for a writer.
    pub fn settled_or_empty(&self) -> &Arc<SettledFiles> {
        self.inner.settled_or_empty()
    }

    /// The first offset that is read from segments, unless the log start is higher.
    pub fn settled_end(&self) -> Offset {
        self.settled().map_or(Offset::ZERO, |it| it.offsets().end)
    }

    /// The segments that are not wholly settled. The first counts only the rest of its offsets, and their share of its bytes.
    pub fn unsettled_segments(&self) -> Vec<SegmentInfo> {
        let segments = self.segments();
        clipped(segments, self.settled_end())
    }

    /// Where each offset is read from, ascending: the settled files, as sealed segments without log indexes, and then
    /// [`Log::unsettled_segments`].
    pub fn extents(&self) -> Vec<SegmentInfo> {
        // First: a segment is purged after it is settled.
        let segments = self.segments();
        let files = self.settled().map(|it| it.entries()).unwrap_or_default();
        let end = files.last().map_or(Offset::ZERO, |last| last.end.offset);
        let files = files.into_iter().map(|file| SegmentInfo {
            base_offset: file.first_offset,
            base_index: LogIndex::ZERO,
            end_offset: file.end.offset,
            end_index: LogIndex::ZERO,
            bytes: file.bytes,
            max_timestamp: file.max_timestamp,
            first_append: None,
            last_append: Some(file.last_append),
            sealed: true,
            damaged: false,
        });
        files.chain(clipped(segments, end)).collect()
    }

    /// The bytes of its segments' batches and of its settled files.
    pub fn stored_bytes(&self) -> u64 {
        let files = self.settled().into_iter().flat_map(|it| it.entries());
        let segments = self.segments().into_iter().map(|it| it.bytes);
        files.map(|it| it.bytes).chain(segments).sum()
    }

    /// Whether the segments that begin below `offset` are durably deleted, and so are the files of the append journal that
    /// existed at `mark`. Has the journal free those, and deletes what an interrupted repair has left. Blocks.
    pub fn has_deleted_below(&self, offset: Offset, mark: JournalMark) -> io::Result<bool> {
        let LogInner { shared, path, .. } = &*self.inner;
        let mut is_deleted = shared.appends.free_before(mark)?;
        // Without threads, the owner frees files when it syncs the recorded ends.
        shared.queue.ends_moved();
        let _cut = self.inner.cutting.lock();
        self.inner.state.lock().check().map_err(io::Error::other)?;
        for file in shared.disk.list(path)? {
            let Some((stem, suffix)) = file.name.split_once(".log") else {
                continue;
            };
            match SegmentName::parse(&format!("{stem}.log")).filter(|it| it.base_offset < offset) {
                Some(_) if suffix.is_empty() => is_deleted = false,
                Some(_) => shared.disk.remove_file(&path.join(file.name))?,
                None => {}
            }
        }
        if is_deleted {
            shared.disk.sync_directory(path)?;
        }
        Ok(is_deleted)
    }

    /// Names the files that the append journal has now. They may hold copies of this log's synced entries. Blocks.
    pub fn journal_mark(&self) -> JournalMark {
        self.inner.shared.appends.mark()
    }
}

impl LogInner {
    pub(super) fn settled_or_empty(&self) -> &Arc<SettledFiles> {
        self.settled
            .get_or_init(|| SettledFiles::empty(&self.shared, &self.path))
    }

    /// Keeps the space to settle the largest segment, or one of `bytes`, if the log is compacted.
    pub(super) fn keep_for_cleaner(&self, state: &LogMemoryState, bytes: u64) {
        let largest = match state.settings.is_compacted {
            true => state.facts().map(|facts| facts.bytes).fold(bytes, u64::max),
            false => 0,
        };
        self.shared
            .budget
            .keep_for_cleaner(&self.path, CleanedFile::Segment, largest);
    }
}

fn clipped(mut segments: Vec<SegmentInfo>, from: Offset) -> Vec<SegmentInfo> {
    segments.retain(|it| it.end_offset > from || it.base_offset >= from);
    if let Some(first) = segments.first_mut().filter(|it| it.base_offset < from) {
        let share =
            first.end_offset.since(from) as f64 / first.end_offset.since(first.base_offset) as f64;
        (first.base_offset, first.bytes) = (from, (first.bytes as f64 * share) as u64);
    }
    segments
}
