//! Finds the segment and the index entry that a read starts from.

use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use model::{LogIndex, Offset, Timestamp};

use super::LogInner;
use super::state::LogMemoryState;
use crate::disk::DiskFile;
use crate::error::{ReadLogError, is_transient};
use crate::segment::file::OpenedHandle;
use crate::segment::scan::{ScanCursor, ScanDepth, ScanOutcome, ScannedBatch, walk};
use crate::segment::{IndexEntry, SegmentFile, SegmentSummary, SparseIndex};
use crate::term_table::TermTable;

#[derive(Clone, Copy, Debug)]
pub(super) enum SeekTarget {
    Index(LogIndex),
    Offset(Offset),
    Timestamp(Timestamp),
}

impl SeekTarget {
    fn entry(self, index: &SparseIndex) -> Option<IndexEntry> {
        match self {
            Self::Index(wanted) => index.at_or_before_index(wanted),
            Self::Offset(wanted) => index.at_or_before_offset(wanted),
            Self::Timestamp(wanted) => index.before_timestamp(wanted),
        }
    }
}

/// A segment selected under the state lock, to be read outside it.
pub(super) struct LocatedSegment {
    pub(super) summary: SegmentSummary,
    pub(super) segment: Arc<SegmentFile>,
    /// `Some` if the segment is active. It then holds the sparse index entry to start from, if there is one.
    active_entry: Option<Option<IndexEntry>>,
    pub(super) terms: Arc<TermTable>,
    pub(super) interval: u64,
    cuts: u64,
}

/// An open segment and the position to read from.
pub(super) struct SegmentReadRange {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) from: ScanCursor,
    /// End position of the written batches.
    pub(super) limit: u64,
}

impl LocatedSegment {
    /// Whether the segment can be read without opening anything.
    pub(super) fn is_open(&self) -> bool {
        self.segment.is_open(self.active_entry.is_some())
    }

    /// Scans the opened segment up to the first invalid batch.
    pub(super) fn walk(
        &self,
        opened: &SegmentReadRange,
        depth: ScanDepth<'_>,
        visit: impl FnMut(ScannedBatch) -> ControlFlow<()>,
    ) -> Result<ScanOutcome, ReadLogError> {
        let SegmentReadRange { file, from, limit } = opened;
        walk(&**file, *from, *limit, &self.terms, depth, visit).map_err(|error| self.io(error))
    }

    pub(super) fn io(&self, source: io::Error) -> ReadLogError {
        let file = self.segment.path.clone();
        let source = Arc::new(source);
        ReadLogError::Io { file, source }
    }

    pub(super) fn damage(&self, byte: u64, reason: String) -> ReadLogError {
        let file = self.segment.path.clone();
        ReadLogError::Damaged { file, byte, reason }
    }

    /// The error for a scan that stopped before the end of the segment's batches.
    pub(super) fn damage_that_ended(&self, walked: ScanOutcome) -> ReadLogError {
        let reason = walked.bad.unwrap_or_else(|| "zeros".to_owned());
        self.damage(walked.at.position, reason)
    }

    /// Marks the segment as damaged after a failed read. A repair starts with the marked segments.
    pub(super) fn mark_damaged(&self, error: &ReadLogError) {
        match error {
            ReadLogError::Damaged { file, byte, reason } => {
                // The bytes may have been valid on an earlier read; verify them again from now on.
                self.segment.verified.lock().forget_from(*byte);
                tracing::error!(file = %file.display(), byte, reason, "read found a damaged segment");
            }
            ReadLogError::Io { source, .. } if is_transient(source) => return,
            ReadLogError::Io { file, source } => {
                tracing::error!(file = %file.display(), error = %source, "a file cannot be read");
            }
        }
        self.segment.damaged.store(true, Ordering::Relaxed);
    }
}

impl LogMemoryState {
    /// Finds the last segment that begins at or before `wanted`. For a timestamp, finds the first segment that may hold
    /// it and ends above the offset `above`.
    pub(super) fn locate(&self, wanted: SeekTarget, above: Offset) -> Option<LocatedSegment> {
        let before = |summary: &SegmentSummary| match wanted {
            SeekTarget::Index(index) => summary.name.base_index <= index,
            SeekTarget::Offset(offset) => summary.name.base_offset <= offset,
            SeekTarget::Timestamp(wanted) => {
                summary.max_timestamp < Some(wanted) || summary.end_offset <= above
            }
        };
        let at = if let SeekTarget::Timestamp(_) = wanted {
            self.sealed
                .iter()
                .position(|s| !before(&s.summary))
                .unwrap_or(self.sealed.len())
        } else if self
            .active
            .as_ref()
            .is_some_and(|active| before(&active.summary))
        {
            self.sealed.len()
        } else {
            self.sealed
                .partition_point(|s| before(&s.summary))
                .checked_sub(1)?
        };
        let located =
            |summary: &SegmentSummary, segment: &Arc<SegmentFile>, active_entry| LocatedSegment {
                summary: *summary,
                segment: segment.clone(),
                active_entry,
                terms: self.terms.clone(),
                interval: self.settings.index_interval_bytes,
                cuts: self.cuts,
            };
        match (self.sealed.get(at), &self.active) {
            (Some(sealed), _) => Some(located(&sealed.summary, &sealed.file, None)),
            (None, Some(active)) => {
                let entry = wanted.entry(&active.index);
                Some(located(&active.summary, &active.file, Some(entry)))
            }
            (None, None) => None,
        }
    }
}

impl LogInner {
    /// Opens the located segment; `None` if nothing is written to it yet.
    pub(super) fn open(
        &self,
        at: &LocatedSegment,
        wanted: SeekTarget,
    ) -> Result<Option<SegmentReadRange>, ReadLogError> {
        let io = |error| at.io(error);
        let limit = at.segment.written().min(at.summary.bytes);
        if limit == 0 {
            return Ok(None);
        }
        self.shared.used(&at.segment);
        let disk = &*self.shared.disk;
        let (OpenedHandle { file, is_new }, entry) = match at.active_entry {
            Some(entry) => (at.segment.open_active(disk).map_err(io)?, entry),
            None => {
                let open = at
                    .segment
                    .open_sealed(disk, &at.summary, &at.terms, at.interval)
                    .map_err(io)?;
                (open.handle, wanted.entry(&open.index))
            }
        };
        if is_new {
            self.shared.opened(&at.segment);
        }
        let from = entry.map_or(ScanCursor::start_of(at.summary.name), IndexEntry::cursor);
        // The scan would not detect a file that is shorter than its batches.
        if file.length() < limit {
            let reason = "the file ends before its batches do".to_owned();
            return Err(at.damage(file.length(), reason));
        }
        Ok(Some(SegmentReadRange { file, from, limit }))
    }

    /// Returns an empty result if a truncation or purge raced with the read. Otherwise returns `outcome`, marking the
    /// segment on error.
    pub(super) fn unless_cut<T: Default>(
        &self,
        at: &LocatedSegment,
        outcome: Result<T, ReadLogError>,
    ) -> Result<T, ReadLogError> {
        match self.is_cut(at) {
            true => Ok(T::default()),
            false => outcome.inspect_err(|error| at.mark_damaged(error)),
        }
    }

    /// Whether a truncation or purge happened since `at` was located.
    pub(super) fn is_cut(&self, at: &LocatedSegment) -> bool {
        self.state.lock().cuts != at.cuts
    }

    /// The path of a file in the log's directory.
    pub(super) fn file_path(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }
}
