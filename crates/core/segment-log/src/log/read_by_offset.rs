//! Reads by offset, for consumers. Returns slices of the mapping, only below the high watermark, which is never
//! truncated. Blocks if the range is not cached. Committed entries that this log has not written yet are copied from
//! memory.

use std::ops::Range;

use bytes::Bytes;
use model::Offset;
use model::batch::{BatchHeader, HEADER_BYTES};

use super::locate::{LocatedSegment, SeekTarget, SegmentReadRange};
use super::state::LogMemoryState;
use super::{FetchedBatches, Log, LogInner};
use crate::error::{ReadFromError, ReadLogError};
use crate::file_part::FilePart;
use crate::segment::scan::{ScanCursor, checked, mismatch};

/// Bytes sliced beyond the requested size. Each slice costs system calls, so a single slice should also cover the
/// batches between the sparse index entry and the wanted batch.
const SCAN_AHEAD_BYTES: u64 = 8 << 10;

impl Log {
    /// Reads about `max_bytes` of record batches, from the one containing `from` up to `up_to` (the high watermark).
    /// The first batch is returned whole, however large. Blocks.
    pub fn read_from(
        &self,
        from: Offset,
        up_to: Offset,
        max_bytes: usize,
    ) -> Result<FetchedBatches, ReadFromError> {
        let mut fetched = FetchedBatches::empty_at(from);
        loop {
            let (located, up_to) = {
                let state = self.inner.state.lock();
                let wanted = fetched.next_offset;
                let log_start = state.offset_after_start();
                if wanted < log_start {
                    // If something was already read, a concurrent purge moved the start.
                    return if fetched.bytes > 0 {
                        Ok(fetched)
                    } else {
                        Err(ReadFromError::BelowLogStart { wanted, log_start })
                    };
                }
                if wanted > state.end.offset {
                    let end = state.end.offset;
                    return Err(ReadFromError::AboveEnd { wanted, end });
                }
                if wanted >= up_to || fetched.bytes >= max_bytes.max(1) {
                    return Ok(fetched);
                }
                if wanted >= state.written.offset {
                    add_unwritten(&state, up_to, max_bytes, &mut fetched);
                    return Ok(fetched);
                }
                let up_to = up_to.min(state.written.offset);
                (
                    state.locate(SeekTarget::Offset(wanted), Offset::ZERO),
                    up_to,
                )
            };
            let Some(at) = located else {
                return Ok(fetched);
            };
            let before = fetched.next_offset;
            let outcome = self.inner.fetch(&at, up_to, max_bytes, &mut fetched);
            if let Err(error) = self.inner.unless_cut(&at, outcome) {
                // Return the valid batches; the next read reports the error.
                return match fetched.bytes {
                    0 => Err(error.into()),
                    _ => Ok(fetched),
                };
            }
            // Stop if the read made no progress, unless a concurrent purge was the cause; then read again.
            if fetched.next_offset == before && !self.inner.is_cut(&at) {
                return Ok(fetched);
            }
        }
    }

    /// Whether `from` is within the recently appended entries, so that a read needs no blocking thread.
    pub fn is_hot(&self, from: Offset) -> bool {
        let state = self.inner.state.lock();
        let oldest = state.tail.recent_from().unwrap_or(state.end.offset);
        from >= oldest && state.closed.is_none()
    }
}

/// Adds entries that are not written yet; the tail cache holds all of them.
fn add_unwritten(
    state: &LogMemoryState,
    up_to: Offset,
    max_bytes: usize,
    fetched: &mut FetchedBatches,
) {
    let mut index = state.written.index;
    while let Some(batch) = state.tail.get(index).and_then(|entry| entry.batch.as_ref()) {
        index = index.next();
        let header = batch.header();
        if header.is_internal() || header.end_offset() <= fetched.next_offset {
            continue;
        }
        let is_too_much = fetched.bytes > 0 && fetched.bytes + batch.total_bytes() > max_bytes;
        if header.end_offset() > up_to || is_too_much {
            return;
        }
        fetched.batches.push(batch.to_bytes());
        fetched.files.push(None);
        fetched.has_transactions |= header.is_transactional();
        fetched.bytes += batch.total_bytes();
        fetched.next_offset = header.end_offset();
    }
}

impl LogInner {
    /// Adds one segment's batches to what was fetched.
    fn fetch(
        &self,
        at: &LocatedSegment,
        up_to: Offset,
        max_bytes: usize,
        fetched: &mut FetchedBatches,
    ) -> Result<(), ReadLogError> {
        let wanted = fetched.next_offset;
        let Some(opened) = self.open(at, SeekTarget::Offset(wanted))? else {
            return Ok(());
        };
        let mut view = MappedView {
            at,
            opened: &opened,
            start: opened.from.position,
            bytes: Bytes::new(),
        };
        let mut span = None;
        let walked = self.collect(&mut view, wanted, up_to, max_bytes, fetched, &mut span);
        if let Some(span) = span {
            view.serve(span, fetched)?;
        }
        // Skip internal entries at the end of the segment.
        if walked? >= at.summary.bytes && at.summary.end_offset > fetched.next_offset {
            fetched.next_offset = at.summary.end_offset;
        }
        Ok(())
    }

    /// Scans batches, adds completed spans to `fetched`, and returns the position reached. The last span stays in
    /// `span`.
    fn collect(
        &self,
        view: &mut MappedView<'_>,
        wanted: Offset,
        up_to: Offset,
        max_bytes: usize,
        fetched: &mut FetchedBatches,
        span: &mut Option<FetchSpan>,
    ) -> Result<u64, ReadLogError> {
        let opened = view.opened;
        let mut cursor = opened.from;
        while cursor.position < opened.limit {
            let gathered = fetched.bytes + span.as_ref().map_or(0, FetchSpan::bytes);
            let budget = max_bytes.saturating_sub(gathered);
            // Stop before the next header: any number of internal entries may follow the last batch to be returned.
            if cursor.offset >= up_to || (gathered > 0 && budget == 0) {
                break;
            }
            let header = view.header(&cursor, budget)?;
            let total = header.total_bytes();
            let next = cursor.after(&header);
            if header.end_offset() > up_to {
                break;
            }
            if !header.is_internal() && header.end_offset() > wanted {
                if gathered > 0 && total > budget {
                    break;
                }
                view.check(&cursor, &header)?;
                fetched.has_transactions |= header.is_transactional();
                *span = Some(FetchSpan::extended(span.take(), cursor, next));
            } else if let Some(span) = span.take() {
                view.serve(span, fetched)?;
            }
            cursor = next;
        }
        Ok(cursor.position)
    }
}

/// The byte range and end offset of contiguous batches.
pub(super) struct FetchSpan {
    pub(super) range: Range<u64>,
    next_offset: Offset,
}

impl FetchSpan {
    /// Extends `span`, or starts one, with the batch from `cursor` up to `next`.
    pub(super) fn extended(span: Option<Self>, cursor: ScanCursor, next: ScanCursor) -> Self {
        Self {
            range: span.map_or(cursor.position, |span| span.range.start)..next.position,
            next_offset: next.offset,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        (self.range.end - self.range.start) as usize
    }

    /// Adds the span, whose bytes are `slice`, to what was fetched.
    pub(super) fn add_to(
        self,
        fetched: &mut FetchedBatches,
        slice: Bytes,
        at: &LocatedSegment,
        opened: &SegmentReadRange,
    ) {
        fetched.bytes += slice.len();
        fetched.batches.push(slice);
        fetched.files.push(Some(FilePart {
            file: opened.file.clone(),
            position: self.range.start,
            segment: at.segment.clone(),
        }));
        fetched.next_offset = self.next_offset;
    }
}

/// A view of the file's mapping that moves along a segment as it is read.
struct MappedView<'a> {
    at: &'a LocatedSegment,
    opened: &'a SegmentReadRange,
    start: u64,
    bytes: Bytes,
}

impl MappedView<'_> {
    /// The bytes of `range`. Takes a new slice if the current one does not cover them.
    fn get(&mut self, range: Range<u64>, ahead: u64) -> Result<Bytes, ReadLogError> {
        let held = self.start..self.start + self.bytes.len() as u64;
        if range.start < held.start || range.end > held.end {
            let end = range
                .end
                .max(range.start.saturating_add(ahead))
                .min(self.opened.limit);
            let file = &self.opened.file;
            let ahead = file.slice(range.start..end.max(range.end));
            // A bad sector further ahead must not fail the read of this range.
            let bytes = ahead.or_else(|_| file.slice(range.clone()));
            self.bytes = bytes.map_err(|error| self.at.io(error))?;
            self.start = range.start;
        }
        let from = (range.start - self.start) as usize;
        Ok(self
            .bytes
            .slice(from..from + (range.end - range.start) as usize))
    }

    fn header(&mut self, cursor: &ScanCursor, ahead: usize) -> Result<BatchHeader, ReadLogError> {
        let bytes_left = self.opened.limit - cursor.position;
        let end = cursor.position + bytes_left.min(HEADER_BYTES as u64);
        let ahead = (ahead as u64).saturating_add(SCAN_AHEAD_BYTES);
        let bytes = self.get(cursor.position..end, ahead)?;
        let damage = |reason| self.at.damage(cursor.position, reason);
        let header = BatchHeader::parse(&bytes).map_err(|error| damage(error.to_string()))?;
        match mismatch(&header, cursor, bytes_left, &self.at.terms) {
            Some(reason) => Err(damage(reason)),
            None => Ok(header),
        }
    }

    /// Reads a batch in and verifies its checksum, unless it was verified since it was loaded from disk.
    fn check(&mut self, cursor: &ScanCursor, header: &BatchHeader) -> Result<(), ReadLogError> {
        let range = cursor.position..cursor.position + header.total_bytes() as u64;
        // Read per batch, not per span: an unreadable batch must not fail the ones before it.
        let bytes = self.get(range.clone(), 0)?;
        if (self.at.segment.verified.lock()).still_covers(&range, &*self.opened.file) {
            return Ok(());
        }
        checked(bytes).map_err(|error| self.at.damage(cursor.position, error.to_string()))?;
        self.at.segment.verified.lock().add(range);
        Ok(())
    }

    /// Adds a span to `fetched`, as a slice that outlives this view.
    fn serve(&mut self, span: FetchSpan, fetched: &mut FetchedBatches) -> Result<(), ReadLogError> {
        let slice = self.get(span.range.clone(), 0)?;
        span.add_to(fetched, slice, self.at, self.opened);
        Ok(())
    }
}
