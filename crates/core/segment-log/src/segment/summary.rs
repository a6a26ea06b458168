//! The metadata of a segment that is kept in memory, about 100 bytes.

use model::{LogIndex, Offset, Timestamp, batch::BatchHeader};

use super::SegmentName;
use crate::recorded_ends::EndPosition;

/// A segment's bounds in offsets, indexes, bytes and time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SegmentSummary {
    pub(crate) name: SegmentName,
    pub(crate) end_offset: Offset,
    pub(crate) end_index: LogIndex,
    /// The total size of the segment's batches. The file may be longer, because of preallocated zeros.
    pub(crate) bytes: u64,
    /// The largest record timestamp; `None` if the segment holds only control batches.
    pub(crate) max_timestamp: Option<Timestamp>,
    /// When this process, or the one that sealed it, made the first append.
    pub(crate) first_append: Option<Timestamp>,
    pub(crate) last_append: Option<Timestamp>,
    /// The lowest offset that the segment's markers abort, which may lie in an earlier segment.
    pub(crate) aborted_from: Option<Offset>,
}

impl SegmentSummary {
    pub(crate) fn empty(name: SegmentName) -> Self {
        Self {
            name,
            end_offset: name.base_offset,
            end_index: name.base_index,
            bytes: 0,
            max_timestamp: None,
            first_append: None,
            last_append: None,
            aborted_from: None,
        }
    }

    /// Accounts for an appended batch.
    pub(super) fn count(&mut self, header: &BatchHeader) {
        self.end_offset = header.end_offset();
        self.end_index = self.end_index.next();
        self.bytes += header.total_bytes() as u64;
        if !header.is_control() {
            self.max_timestamp = self.max_timestamp.max(Some(header.max_timestamp()));
        }
    }

    pub(crate) fn end(&self) -> EndPosition {
        EndPosition {
            index: self.end_index,
            offset: self.end_offset,
        }
    }
}
