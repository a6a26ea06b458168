//! The result of a read by offset, and a filter that removes markers and aborted batches from it.

use std::mem;
use std::ops::Range;

use bytes::Bytes;
use model::batch::{Batch, BatchHeader};
use model::{AbortedRange, Offset};

use crate::file_part::FilePart;
use crate::settled::file::FILLER;

/// Record batches and transaction markers as they are stored, without Raft's internal entries.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchedBatches {
    /// Spans of whole, contiguous batches.
    pub batches: Vec<Bytes>,
    /// The file location of each span; `None` if it is only in memory.
    pub files: Vec<Option<FilePart>>,
    /// The offset for the next read.
    pub next_offset: Offset,
    pub bytes: usize,
    /// Whether any batch is transactional or a marker.
    pub has_transactions: bool,
    /// The aborted ranges that a reader of committed records must skip: see
    /// [`Log::aborted_ranges`](crate::Log::aborted_ranges).
    pub aborted: Vec<AbortedRange>,
}

impl FetchedBatches {
    /// An empty result for a read that starts at this offset.
    pub(crate) fn empty_at(next_offset: Offset) -> Self {
        Self {
            next_offset,
            ..Self::default()
        }
    }

    /// Removes the transaction markers and the batches in `aborted`. `next_offset` is unchanged, even if no batch
    /// remains.
    pub fn retain_records(&mut self) {
        if !self.has_transactions {
            return;
        }
        let mut aborted = mem::take(&mut self.aborted);
        aborted.sort_unstable_by_key(|range| (range.producer, range.marker_offset));
        let spans = mem::take(&mut self.batches)
            .into_iter()
            .zip(mem::take(&mut self.files));
        self.bytes = 0;
        for (span, file) in spans {
            let mut kept = 0..0;
            while let Some(Ok(header)) = span.get(kept.end..).map(BatchHeader::parse) {
                let next = span.len().min(kept.end + header.total_bytes());
                if header.is_marker() || is_aborted(&header, &aborted) {
                    self.push_part(&span, file.as_ref(), kept.clone());
                    kept.start = next;
                }
                kept.end = next;
            }
            self.push_part(&span, file.as_ref(), kept);
        }
    }

    /// Removes the filler, a marker that takes the last settled offset when that offset has no record. Returns whether
    /// there was one. `next_offset` is unchanged.
    pub fn remove_filler(&mut self) -> bool {
        let is_filler = |header: &BatchHeader| {
            header.is_marker() && header.producer().map(|it| it.id) == Some(FILLER.producer.id)
        };
        // Only settled files have a filler. A span with a file location is from a segment, and may not be paged in.
        let may_have = self.has_transactions && matches!(self.files.last(), Some(None));
        let span = self.batches.last().filter(|_| may_have);
        let last = span.and_then(|span| Batch::split_all(span.clone()).last());
        let has_filler = last.is_some_and(|batch| is_filler(batch.header()));
        // A read of settled files has no other marker and no aborted batch, so this removes only the filler.
        if has_filler {
            self.retain_records();
        }
        has_filler
    }

    fn push_part(&mut self, span: &Bytes, file: Option<&FilePart>, part: Range<usize>) {
        if !part.is_empty() {
            self.bytes += part.len();
            self.files.push(file.map(|file| FilePart {
                position: file.position + part.start as u64,
                ..file.clone()
            }));
            self.batches.push(span.slice(part));
        }
    }
}

/// Whether a batch lies in an aborted range of its producer. `aborted` must be sorted by producer and marker offset.
fn is_aborted(header: &BatchHeader, aborted: &[AbortedRange]) -> bool {
    header.producer().is_some_and(|stamp| {
        let offset = header.base_offset();
        let next =
            aborted.partition_point(|it| (it.producer, it.marker_offset) < (stamp.id, offset));
        aborted
            .get(next)
            .is_some_and(|it| it.producer == stamp.id && it.first_offset <= offset)
    })
}
