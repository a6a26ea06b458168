//! Reads by offset for zero-copy sends. Only batch headers are read; the kernel sends the bytes from the file.

use std::sync::atomic::Ordering;

use model::batch::{BatchHeader, HEADER_BYTES};
use model::{FilePosition, Offset};

use super::locate::{LocatedSegment, SeekTarget, SegmentReadRange};
use super::read_by_offset::FetchSpan;
use super::{FetchedBatches, Log, LogInner};
use crate::segment::scan::{ScanCursor, mismatch};

/// The smallest batch for a zero-copy send. Each header costs a system call here, so smaller batches are cheaper to
/// read through the mapping.
const BATCH_BYTES_MIN: usize = 16 << 10;

impl Log {
    /// Like [`Log::read_from`], but reads only headers and does not block. Returns `None` unless the batches are large,
    /// in the page cache, and verified since they were loaded.
    ///
    /// The slices in `batches` give the lengths of the spans, which must be sent from `files`. The slices are not paged
    /// in: touching their bytes may block on the disk or raise SIGBUS.
    pub fn read_to_send(
        &self,
        from: Offset,
        up_to: Offset,
        max_bytes: usize,
    ) -> Option<FetchedBatches> {
        let mut fetched = FetchedBatches::empty_at(from);
        loop {
            let wanted = fetched.next_offset;
            if wanted >= up_to || fetched.bytes >= max_bytes.max(1) {
                break;
            }
            let at = {
                let state = self.inner.state.lock();
                // Unwritten entries are served from memory.
                if wanted < state.offset_after_start() || up_to > state.written.offset {
                    return None;
                }
                state.locate(SeekTarget::Offset(wanted), Offset::ZERO)?
            };
            let is_full = self
                .inner
                .add_to_send(&at, up_to, max_bytes, &mut fetched)?;
            // A concurrent purge, or nothing left to read.
            if self.inner.is_cut(&at) || (fetched.next_offset == wanted && !is_full) {
                return None;
            }
            if is_full {
                break;
            }
        }
        (fetched.bytes > 0).then_some(fetched)
    }
}

impl LogInner {
    /// Adds one segment's batches. Returns whether the next batch exceeds `max_bytes` or `up_to`.
    fn add_to_send(
        &self,
        at: &LocatedSegment,
        up_to: Offset,
        max_bytes: usize,
        fetched: &mut FetchedBatches,
    ) -> Option<bool> {
        // Leave a damaged segment to `read_from`, which reads every byte and can report the damage.
        if !at.is_open() || at.segment.damaged.load(Ordering::Relaxed) {
            return None;
        }
        let wanted = fetched.next_offset;
        let opened = self.open(at, SeekTarget::Offset(wanted)).ok()??;
        let mut cursor = opened.from;
        if fetched.bytes == 0
            && opened.limit.saturating_sub(cursor.position) < BATCH_BYTES_MIN as u64
        {
            // No large batch is left. Return early, or a consumer at the log end would pay a system call for each
            // header since the last index entry.
            return None;
        }
        let mut span: Option<FetchSpan> = None;
        let mut is_full = false;
        while cursor.position < opened.limit {
            let header = cached_header(at, &opened, &cursor)?;
            let total = header.total_bytes();
            let next = cursor.after(&header);
            let gathered = fetched.bytes + span.as_ref().map_or(0, FetchSpan::bytes);
            // Stop at `up_to` itself: any number of internal entries may follow the last batch below it.
            is_full = header.end_offset() > up_to || cursor.offset >= up_to;
            if is_full {
                break;
            }
            if !header.is_internal() && header.end_offset() > wanted {
                is_full = gathered > 0 && total > max_bytes.saturating_sub(gathered);
                if is_full {
                    break;
                }
                if total < BATCH_BYTES_MIN && !(header.is_marker() && gathered > 0) {
                    return None;
                }
                fetched.has_transactions |= header.is_transactional();
                span = Some(FetchSpan::extended(span, cursor, next));
            } else if let Some(span) = span.take() {
                add_span(at, &opened, span, fetched)?;
            }
            cursor = next;
        }
        if let Some(span) = span {
            add_span(at, &opened, span, fetched)?;
        }
        // Skip internal entries at the end of the segment.
        if cursor.position >= at.summary.bytes && at.summary.end_offset > fetched.next_offset {
            fetched.next_offset = at.summary.end_offset;
        }
        Some(is_full)
    }
}

/// The header at `cursor`, if it is cached and has the expected offset, term and size.
fn cached_header(
    at: &LocatedSegment,
    opened: &SegmentReadRange,
    cursor: &ScanCursor,
) -> Option<BatchHeader> {
    let bytes_left = opened.limit - cursor.position;
    let mut bytes = [0; HEADER_BYTES];
    let at_byte = FilePosition::new(cursor.position);
    if !matches!(opened.file.read_cached(at_byte, &mut bytes), Ok(true)) {
        return None;
    }
    let header = BatchHeader::parse(&bytes).ok()?;
    mismatch(&header, cursor, bytes_left, &at.terms)
        .is_none()
        .then_some(header)
}

/// Adds a span if it is cached and was verified since it was loaded.
fn add_span(
    at: &LocatedSegment,
    opened: &SegmentReadRange,
    span: FetchSpan,
    fetched: &mut FetchedBatches,
) -> Option<()> {
    let slice = opened.file.slice_unread(span.range.clone()).ok()?;
    if !(at.segment.verified.lock()).still_covers(&span.range, &*opened.file) {
        return None;
    }
    span.add_to(fetched, slice, at, opened);
    Some(())
}
