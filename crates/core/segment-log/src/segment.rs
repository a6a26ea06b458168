//! One segment: a file of contiguous batches, and its metadata. Independent of the log and its readers.

mod aborted;
pub(crate) mod file;
pub(crate) mod name;
pub(crate) mod scan;
pub(crate) mod sparse_index;
pub(crate) mod summary;
pub(crate) mod verified;

use std::sync::Arc;

use model::{AbortedRange, Timestamp, batch::Batch};

pub(crate) use file::SegmentFile;
pub(crate) use name::SegmentName;
pub(crate) use sparse_index::{IndexEntry, SparseIndex};
pub(crate) use summary::SegmentSummary;

/// The segment being appended to. Only truncation reverses [`ActiveSegment::seal`].
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub(crate) summary: SegmentSummary,
    pub(crate) index: SparseIndex,
    pub(crate) file: Arc<SegmentFile>,
}

/// A full segment: nothing is ever added to it.
#[derive(Clone, Debug)]
pub(crate) struct SealedSegment {
    pub(crate) summary: SegmentSummary,
    pub(crate) file: Arc<SegmentFile>,
}

impl ActiveSegment {
    /// Accounts for a batch appended at the end, and returns its position.
    pub(crate) fn record_append(&mut self, batch: &Batch, now: Timestamp, interval: u64) -> u64 {
        let position = self.summary.bytes;
        let aborted = AbortedRange::ended_by(batch);
        self.index
            .count(&mut self.summary, batch.header(), aborted, interval);
        self.summary.first_append = self.summary.first_append.or(Some(now));
        // Internal entries, such as those of elections or of a queue over this topic, must not keep records from
        // ageing.
        let has_offsets = self.summary.end_offset > self.summary.name.base_offset;
        if !has_offsets || !batch.header().is_internal() {
            self.summary.last_append = Some(now);
        }
        position
    }

    /// Ends the segment. Its index stays in memory while the file is open.
    pub(crate) fn seal(self) -> SealedSegment {
        self.file.keep_index(self.index);
        SealedSegment {
            summary: self.summary,
            file: self.file,
        }
    }
}
