//! Truncates the log's tail. The recorded end is lowered durably before any byte changes, and truncated bytes are
//! zeroed so that they can never reappear.

use std::io::{self, IoSlice};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use model::{FilePosition, LogId, LogIndex, Offset};

use super::locate::{LocatedSegment, SeekTarget};
use super::state::LogMemoryState;
use super::write::{LogWriter, WritableSegment};
use super::{Log, LogInner};
use crate::disk::durable::remove_if_there;
use crate::disk::{Disk, DiskFile};
use crate::error::{ReadLogError, SyncFailed, TruncateError};
use crate::journal::JournalError;
use crate::recorded_ends::EndPosition;
use crate::segment::scan::{ScanCursor, ScanDepth};
use crate::segment::{ActiveSegment, SegmentFile, SegmentName, SegmentSummary, SparseIndex};

static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

/// The truncation point within a segment, and the metadata of the remaining part.
struct TruncationPoint {
    end: EndPosition,
    summary: SegmentSummary,
    index: SparseIndex,
    file: Option<Arc<dyn DiskFile>>,
}

/// The disk work that remains for a truncation.
pub(super) struct PendingTruncation {
    removed: Vec<Arc<SegmentFile>>,
    kept: Option<ShortenedSegment>,
}

/// The segment that holds the truncation point.
struct ShortenedSegment {
    segment: Arc<SegmentFile>,
    file: Arc<dyn DiskFile>,
    /// The end position of the remaining batches, from which the file must be zeroed.
    end: u64,
}

impl Log {
    /// Keeps entries up to and including `last` (`None` keeps none). Drops the callbacks of truncated appends. Blocks.
    ///
    /// # Errors
    /// A [`TruncateError::Failed`] that is not final can be retried.
    pub fn truncate_after(&self, last: Option<LogIndex>) -> Result<(), TruncateError> {
        let _cut = self.inner.cutting.lock();
        let _flushing = self.inner.flushing.lock();
        let mut writer = self.inner.writer.lock();
        self.inner.truncate(&mut writer, last).inspect_err(|error| {
            if let TruncateError::Failed(failed) = error {
                self.inner.latch(failed);
            }
        })
    }
}

impl LogInner {
    fn truncate(
        &self,
        writer: &mut LogWriter,
        last: Option<LogIndex>,
    ) -> Result<(), TruncateError> {
        self.reopen_file(writer)?;
        let written = self.write_staged(writer, true);
        if let (Err(failed), Some(_)) = (&written, &writer.leftovers) {
            return Err(failed.clone().into());
        }
        let located = {
            let state = self.state.lock();
            let end = last.map_or(state.first.index, LogIndex::next);
            if end < state.first.index {
                let first = state.first.index;
                return Err(TruncateError::BelowPurge {
                    wanted: last,
                    first,
                });
            }
            if end >= state.end.index {
                return Ok(());
            }
            // Entries waiting for space can be truncated without being written.
            let is_passed = written.is_ok() || end <= state.written.index;
            written.or_else(|failed| match is_passed && !failed.is_final {
                true => Ok(Vec::new()),
                false => Err(failed),
            })?;
            state
                .locate(SeekTarget::Index(end), Offset::ZERO)
                .zip(Some(end))
        };
        let Some((at, end)) = located else {
            return Ok(());
        };
        let cut = self.find_cut(&at, end);
        let cut = cut.inspect_err(|error| at.mark_damaged(error))?;
        self.lower_recorded_end(writer, Some(cut.end))?;
        writer.leftovers = Some(self.state.lock().cut(cut, writer));
        self.count_file(writer);
        Ok(self.finish_cut(writer)?)
    }

    /// Completes a pending truncation on disk, before any other write.
    pub(super) fn finish_cut(&self, writer: &mut LogWriter) -> Result<(), SyncFailed> {
        if let Some(leftovers) = &writer.leftovers {
            self.clear(leftovers)?;
            writer.leftovers = None;
        }
        Ok(())
    }

    /// Durably lowers the recorded end and invalidates the log's append journal records, before bytes above it change.
    pub(super) fn lower_recorded_end(
        &self,
        writer: &LogWriter,
        end: Option<EndPosition>,
    ) -> Result<(), SyncFailed> {
        let shared = &self.shared;
        if shared.appends.has_records_of(&self.path) {
            self.sync_written(writer)?;
            shared.invalidate_appends(&self.path)?;
        }
        let lowered = shared.recorded_ends.lower(&self.path, end);
        let lowered = match lowered {
            Err(JournalError::Failed(failed)) if !failed.is_final && shared.release_ballast() => {
                shared.recorded_ends.lower(&self.path, end)
            }
            lowered => lowered,
        };
        lowered.map_err(|error| match error {
            JournalError::Failed(failed) => failed,
            error => self.failure(&self.path, io::Error::other(error)),
        })
    }

    fn find_cut(
        &self,
        at: &LocatedSegment,
        end: LogIndex,
    ) -> Result<TruncationPoint, ReadLogError> {
        let base = at.summary.name;
        let mut cut = TruncationPoint {
            end: base.base(),
            summary: SegmentSummary {
                first_append: at.summary.first_append,
                last_append: at.summary.last_append,
                ..SegmentSummary::empty(base)
            },
            index: SparseIndex::default(),
            file: None,
        };
        if base.base_index == end {
            return Ok(cut);
        }
        let Some(mut opened) = self.open(at, SeekTarget::Index(end))? else {
            return Ok(cut);
        };
        // Scan from the start, to recompute the summary and the index of the remaining entries.
        opened.from = ScanCursor::start_of(base);
        // A damaged header could hide an abort marker.
        let depth = match at.summary.aborted_from {
            Some(_) => ScanDepth::Checked(&at.segment.verified),
            None => ScanDepth::Headers,
        };
        let walked = at.walk(&opened, depth, |visited| {
            if visited.index >= end {
                return ControlFlow::Break(());
            }
            cut.index.count(
                &mut cut.summary,
                &visited.header,
                visited.aborted(),
                at.interval,
            );
            ControlFlow::Continue(())
        })?;
        if walked.at.index < end {
            return Err(at.damage_that_ended(walked));
        }
        cut.end = cut.summary.end();
        cut.file = Some(opened.file);
        Ok(cut)
    }

    /// Removes whole segments, newest first, then zeroes the tail of the truncated one.
    fn clear(&self, leftovers: &PendingTruncation) -> Result<(), SyncFailed> {
        let disk = &*self.shared.disk;
        let sync_names = || {
            let synced = disk.sync_directory(&self.path);
            synced.map_err(|error| SyncFailed::of_directory_sync(&self.path, error))
        };
        if self.state.lock().summaries().next().is_none() {
            // No segment remains whose name would mark earlier ones as purged, so delete the purged ones now.
            let finished = self.shared.deletions.finish(&self.path);
            finished.map_err(|error| SyncFailed::of_directory_sync(&self.path, error))?;
            sync_names()?;
        }
        for segment in leftovers.removed.iter().rev() {
            self.remove_segment(segment)?;
            segment.close();
            // Sync after each removal: a crash must not leave a later segment without the ones before.
            sync_names()?;
        }
        if let Some(ShortenedSegment { segment, .. }) = &leftovers.kept {
            remove_if_there(disk, &segment.index_path())
                .map_err(|error| self.failure(&segment.index_path(), error))?;
        }
        // Sync the removals before zeroing: a crash must not leave a later segment after a shortened one.
        sync_names()?;
        if let Some(ShortenedSegment { segment, file, end }) = &leftovers.kept {
            let zeroed = zero(&**file, *end).and_then(|()| file.sync());
            zeroed.map_err(|error| self.failure(&segment.path, error))?;
        }
        Ok(())
    }

    /// As [`remove_segment_files`]; a failure is final.
    pub(super) fn remove_segment(&self, segment: &SegmentFile) -> Result<(), SyncFailed> {
        let removed = remove_segment_files(&*self.shared.disk, &self.path, segment.name);
        removed.map_err(|error| self.failure(&segment.path, error))
    }
}

impl LogMemoryState {
    /// Drops all in-memory state at and above the truncation point.
    fn cut(&mut self, cut: TruncationPoint, writer: &mut LogWriter) -> PendingTruncation {
        self.cuts += 1;
        self.staged.clear();
        self.waiting
            .retain(|waiting| waiting.end_index <= cut.end.index);
        self.tail.truncate(cut.end.index);
        self.terms_dirty |= Arc::make_mut(&mut self.terms).truncate(cut.end.index);
        self.end = cut.end;
        self.written = self.written.min(cut.end);
        self.durable = self.durable.min(cut.end);
        self.synced = self.synced.min(cut.end);
        self.journaled = self.journaled.min(cut.end);
        self.last = self.last_before(cut.end.index);
        let mut removed = Vec::new();
        if let Some(active) = self
            .active
            .take_if(|active| active.summary.name.base_index >= cut.end.index)
        {
            removed.push(active.file);
        }
        while let Some(sealed) = self
            .sealed
            .pop_back_if(|sealed| sealed.summary.name.base_index >= cut.end.index)
        {
            removed.insert(0, sealed.file);
        }
        let kept = self.shorten(cut);
        // Keep `current` unless it is removed: a full segment whose successor was never created must still be sealed.
        writer.current.take_if(|current| {
            let mut removed = removed.iter();
            removed.any(|removed| Arc::ptr_eq(removed, &current.segment))
        });
        let kept_segment = kept.iter().map(|kept| &kept.segment);
        writer.unsealed.forget(removed.iter().chain(kept_segment));
        if let Some(ShortenedSegment { segment, file, .. }) = &kept
            && writer.current.is_none()
        {
            writer.current = Some(WritableSegment::new(segment.clone(), file.clone()));
        }
        self.debug_check();
        PendingTruncation { removed, kept }
    }

    /// Shortens the segment containing the truncation point, if any. A sealed one becomes active again.
    fn shorten(&mut self, cut: TruncationPoint) -> Option<ShortenedSegment> {
        let file = cut.file?;
        if self.active.is_none() {
            let sealed = self.sealed.pop_back()?;
            sealed.file.drop_index();
            // The file may have been closed since, to free a handle.
            sealed.file.attach(file.clone());
            self.active = Some(ActiveSegment {
                summary: sealed.summary,
                index: SparseIndex::default(),
                file: sealed.file,
            });
        }
        let active = self.active.as_mut()?;
        active.summary = cut.summary;
        active.index = cut.index;
        active.file.set_written(cut.summary.bytes);
        active.file.verified.lock().forget_from(cut.summary.bytes);
        Some(ShortenedSegment {
            segment: active.file.clone(),
            file,
            end: cut.summary.bytes,
        })
    }

    /// The id of the entry before `end`.
    pub(super) fn last_before(&self, end: LogIndex) -> Option<LogId> {
        if end == self.first.index {
            return self.start.map(|start| start.purged);
        }
        let index = end.previous()?;
        let term = self.terms.term_at(index)?;
        Some(LogId { term, index })
    }
}

/// Unlinks a segment, its index and its checkpoint. The directory is not synced.
pub(crate) fn remove_segment_files(
    disk: &dyn Disk,
    directory: &Path,
    name: SegmentName,
) -> io::Result<()> {
    let checkpoint = super::checkpoint::file_name(name.base_index);
    let files = [name.log_file(), name.index_file(), checkpoint];
    files
        .iter()
        .try_for_each(|file| remove_if_there(disk, &directory.join(file)))
}

/// Writes zeros from `position` to the file's end.
fn zero(file: &dyn DiskFile, mut position: u64) -> io::Result<()> {
    let end = file.length();
    while position < end {
        let length = (end - position).min(ZEROS.len() as u64) as usize;
        let zeros = ZEROS.get(..length).unwrap_or(&ZEROS);
        file.write_at(FilePosition::new(position), &[IoSlice::new(zeros)])?;
        position += length as u64;
    }
    Ok(())
}
