//! A log's methods that span its segments and its settled files, which hold the compacted records.

use std::io;
use std::sync::Arc;

use model::{LogIndex, Offset};

use super::state::LogMemoryState;
use super::{Log, LogInner, SegmentInfo};
use crate::segment::SegmentName;
use crate::space::CleanedFile;
use crate::{JournalGeneration, SettledFiles};

impl Log {
    /// The log's settled files; `None` unless the log has been compacted.
    pub fn settled(&self) -> Option<&Arc<SettledFiles>> {
        self.inner.settled.get()
    }

    /// Like [`Log::settled`], but creates an empty set if there is none, so that a writer can add the first file.
    pub fn settled_or_empty(&self) -> &Arc<SettledFiles> {
        self.inner.settled_or_empty()
    }

    /// The end of the settled offsets. Reads from here on use the segments, unless the log start is higher.
    pub fn settled_end(&self) -> Offset {
        self.settled().map_or(Offset::ZERO, |it| it.offsets().end)
    }

    /// The segments that are not wholly settled. If the first one is partly settled, it is clipped to its remaining
    /// offsets and a proportional share of its bytes.
    pub fn unsettled_segments(&self) -> Vec<SegmentInfo> {
        let segments = self.segments();
        clipped(segments, self.settled_end())
    }

    /// The files that serve the log's offsets, ascending: the settled files, described as sealed segments without log
    /// indexes, and then [`Log::unsettled_segments`].
    pub fn extents(&self) -> Vec<SegmentInfo> {
        // List the segments first. A segment is purged only after it is settled, so this order misses no offset.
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

    /// The total size of the log's segment batches and settled files, in bytes.
    pub fn stored_bytes(&self) -> u64 {
        let files = self.settled().into_iter().flat_map(|it| it.entries());
        let segments = self.segments().into_iter().map(|it| it.bytes);
        files.map(|it| it.bytes).chain(segments).sum()
    }

    /// Whether the segments that begin below `offset` and the append journal files that existed at `generation` are all
    /// durably deleted. Also makes the journal free those files, and deletes what an interrupted repair has left of
    /// those segments. Blocks.
    pub fn has_deleted_below(
        &self,
        offset: Offset,
        generation: JournalGeneration,
    ) -> io::Result<bool> {
        let LogInner { shared, path, .. } = &*self.inner;
        let mut is_deleted = shared.appends.free_before(generation)?;
        // Without sync threads, this prompts the owner to call `record_ends`, which frees the files.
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

    /// Identifies the append journal's current files, which may hold copies of this log's synced entries. Blocks.
    pub fn journal_generation(&self) -> JournalGeneration {
        self.inner.shared.appends.generation()
    }
}

impl LogInner {
    pub(super) fn settled_or_empty(&self) -> &Arc<SettledFiles> {
        self.settled
            .get_or_init(|| SettledFiles::empty(&self.shared, &self.path))
    }

    /// If the log is compacted, keeps enough space free to settle its largest segment, or a segment of `bytes` if that
    /// is larger.
    pub(super) fn keep_for_cleaner(&self, state: &LogMemoryState, bytes: u64) {
        let largest = match state.settings.is_compacted {
            true => state
                .summaries()
                .map(|summary| summary.bytes)
                .fold(bytes, u64::max),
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
        first.base_offset = from;
        first.bytes = (first.bytes as f64 * share) as u64;
    }
    segments
}
