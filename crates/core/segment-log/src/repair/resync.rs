//! Finds the next valid batch after damaged bytes.

use std::io;

use model::batch::{BatchHeader, HEADER_BYTES};
use model::{LogIndex, Offset};

use super::spans::{SpanSearch, SpanStart, SpanStop};
use crate::segment::IndexEntry;
use crate::segment::scan::ScanBuffer;

/// Position of the magic byte in a batch header.
const MAGIC_AT: usize = 16;
/// Bytes searched per read.
const CHUNK_BYTES: u64 = 64 << 10;

/// Searches after one damaged range.
pub(super) struct Resync<'a> {
    pub(super) search: &'a SpanSearch<'a>,
    /// End offset of the records before the damage. No later batch can begin below it.
    pub(super) offset_min: Offset,
}

impl Resync<'_> {
    /// The start of the next span; `None` if no valid batch follows.
    pub(super) fn next_span(
        &self,
        buffer: &mut ScanBuffer,
        stop: &SpanStop,
    ) -> io::Result<Option<SpanStart>> {
        let mut from = stop.position + 1;
        let length = self.search.file.length();
        loop {
            let anchor = self.anchor_from(from);
            let until = anchor.map_or(length, |anchor| anchor.position.min(length));
            if let Some(found) = self.scan(buffer, from..until, stop)? {
                return Ok(Some(found));
            }
            let Some(anchor) = anchor else {
                return Ok(None);
            };
            if self.is_valid(buffer, &anchor)? {
                return Ok(Some(SpanStart {
                    position: anchor.position,
                    offset: anchor.offset,
                    index: Some(anchor.index),
                }));
            }
            from = anchor.position + 1;
        }
    }

    fn anchor_from(&self, position: u64) -> Option<IndexEntry> {
        let anchors = self.search.anchors;
        let at = anchors.partition_point(|anchor| anchor.position < position);
        anchors.get(at).copied()
    }

    fn is_valid(&self, buffer: &mut ScanBuffer, anchor: &IndexEntry) -> io::Result<bool> {
        let batch = self.search.batch(buffer, anchor.position)?;
        Ok(batch.is_ok_and(|batch| {
            let term = self.search.terms.term_at(anchor.index);
            let header = batch.header();
            header.base_offset() == anchor.offset && term.is_some() && header.term() == term
        }))
    }

    /// The first valid batch that starts in `range`. An internal entry counts only if its index is certain, because it
    /// has no offset of its own to identify it.
    fn scan(
        &self,
        buffer: &mut ScanBuffer,
        range: std::ops::Range<u64>,
        stop: &SpanStop,
    ) -> io::Result<Option<SpanStart>> {
        let mut is_first = range.start == stop.position + 1;
        let mut at = range.start;
        while at < range.end {
            let wanted = CHUNK_BYTES + HEADER_BYTES as u64;
            let length = self.search.file.length();
            let chunk = buffer.get(self.search.file, at, wanted, length)?;
            let candidates = (0..(range.end - at).min(CHUNK_BYTES)).filter(|n| {
                let head = chunk.get(*n as usize..).unwrap_or_default();
                head.get(MAGIC_AT) == Some(&2) && self.is_plausible(head)
            });
            for position in candidates.map(|n| at + n) {
                let Ok(batch) = self.search.batch(buffer, position)? else {
                    continue;
                };
                let header = batch.header();
                let index = stop.linked(position, header).filter(|_| is_first);
                is_first = false;
                if index.is_some() || !header.is_internal() {
                    return Ok(Some(SpanStart {
                        position,
                        offset: header.base_offset(),
                        index,
                    }));
                }
            }
            at += CHUNK_BYTES;
        }
        Ok(None)
    }

    fn is_plausible(&self, head: &[u8]) -> bool {
        BatchHeader::parse(head).is_ok_and(|header| {
            let max = self.search.offset_max;
            header.base_offset() >= self.offset_min
                && max.is_none_or(|max| header.end_offset() <= max)
                && self.search.term_fits(&header)
        })
    }
}

impl SpanStop {
    /// The index of the batch at `position`, if it begins exactly where the bad batch's header says that the bad batch
    /// ends. The caller found nothing valid in between, so that header is correct.
    fn linked(&self, position: u64, header: &BatchHeader) -> Option<LogIndex> {
        let bad = self.header.as_ref()?;
        let adjoins = self.position + bad.total_bytes() as u64 == position
            && bad.end_offset() == header.base_offset();
        self.index.filter(|_| adjoins).map(LogIndex::next)
    }
}
