//! Reads by offset for those who have the kernel send the bytes from the file: of each batch the header is read, the rest is
//! neither read in nor mapped to a page.

use std::sync::atomic::Ordering;

use model::batch::{BatchHeader, HEADER_BYTES};
use model::{FilePosition, Offset};

use super::locate::{Located, Opened, Wanted};
use super::{Fetched, Log, LogInner};
use crate::file_part::FilePart;
use crate::segment::scan::{Cursor, mismatch};

/// A header costs a system call here. Smaller batches are cheaper to read through the map, many at a time.
const BATCH_BYTES_MIN: usize = 16 << 10;

/// Adjoining batches, in bytes of the file, and the offset behind them.
struct Run {
    start: u64,
    end: u64,
    next_offset: Offset,
}

impl Log {
    /// What [`Log::read_from`] would answer, where nothing but headers has to be read for it: batches that are large, are in the page
    /// cache and were checked since they came there. Else `None`. Does not block.
    ///
    /// The slices in `batches` say how long the runs are, and are to be sent from `files`: nothing of them was read in, and whoever
    /// touches them may wait for the disk, or die of a bad sector.
    pub fn read_to_send(&self, from: Offset, up_to: Offset, max_bytes: usize) -> Option<Fetched> {
        let mut fetched = Fetched {
            next_offset: from,
            ..Fetched::default()
        };
        loop {
            let wanted = fetched.next_offset;
            if wanted >= up_to || fetched.bytes >= max_bytes.max(1) {
                break;
            }
            let at = {
                let state = self.inner.state.lock();
                // What is not written yet is served from memory.
                if wanted < state.offset_after_start() || up_to > state.written.offset {
                    return None;
                }
                state.locate(Wanted::Offset(wanted), Offset::ZERO)?
            };
            let limits = (up_to, max_bytes);
            let is_full = self.inner.add_to_send(&at, limits, &mut fetched)?;
            // A purge came between, or nothing is left.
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
    /// Adds one segment's batches; whether the next one is too much, or may not be read yet.
    fn add_to_send(
        &self,
        at: &Located,
        (up_to, max_bytes): (Offset, usize),
        fetched: &mut Fetched,
    ) -> Option<bool> {
        // Where damage was met, only a read that touches every byte can report it.
        if !at.is_open() || at.segment.damaged.load(Ordering::Relaxed) {
            return None;
        }
        let wanted = fetched.next_offset;
        let opened = self.open(at, Wanted::Offset(wanted)).ok()??;
        let mut cursor = opened.from;
        let mut run: Option<Run> = None;
        let mut is_full = false;
        while cursor.position < opened.limit {
            let header = cached_header(at, &opened, &cursor)?;
            let total = header.total_bytes();
            let next = Cursor {
                index: cursor.index.next(),
                offset: header.end_offset(),
                position: cursor.position + total as u64,
            };
            let run_bytes = run.as_ref().map_or(0, |run| run.end - run.start) as usize;
            let gathered = fetched.bytes + run_bytes;
            is_full = header.end_offset() > up_to;
            if is_full {
                break;
            }
            if !header.is_internal() && header.end_offset() > wanted {
                is_full = gathered > 0 && total > max_bytes.saturating_sub(gathered);
                if is_full {
                    break;
                }
                let range = cursor.position..next.position;
                if total < BATCH_BYTES_MIN {
                    return None;
                }
                run = Some(Run {
                    start: run.map_or(range.start, |run| run.start),
                    end: range.end,
                    next_offset: next.offset,
                });
            } else if let Some(run) = run.take() {
                add_run(at, &opened, &run, fetched)?;
            }
            cursor = next;
        }
        if let Some(run) = run {
            add_run(at, &opened, &run, fetched)?;
        }
        // The end of a segment with only internal entries behind the last record.
        if cursor.position >= at.facts.bytes && at.facts.end_offset > fetched.next_offset {
            fetched.next_offset = at.facts.end_offset;
        }
        Some(is_full)
    }
}

/// The header of the batch at a place, where it is in the page cache and what must stand there.
fn cached_header(at: &Located, opened: &Opened, cursor: &Cursor) -> Option<BatchHeader> {
    let room = opened.limit - cursor.position;
    let mut bytes = [0; HEADER_BYTES];
    let at_byte = FilePosition::new(cursor.position);
    if !matches!(opened.file.read_cached(at_byte, &mut bytes), Ok(true)) {
        return None;
    }
    let header = BatchHeader::parse(&bytes).ok()?;
    mismatch(&header, cursor, room, &at.terms)
        .is_none()
        .then_some(header)
}

/// Adds a run that is in the page cache, and was checked since it came there.
fn add_run(at: &Located, opened: &Opened, run: &Run, fetched: &mut Fetched) -> Option<()> {
    let range = run.start..run.end;
    let bytes = opened.file.slice_unread(range.clone()).ok()?;
    if !(at.segment.verified.lock()).still_covers(&range, &*opened.file) {
        return None;
    }
    fetched.bytes += bytes.len();
    fetched.batches.push(bytes);
    fetched.files.push(Some(FilePart {
        file: opened.file.clone(),
        position: run.start,
        segment: at.segment.clone(),
    }));
    fetched.next_offset = run.next_offset;
    Some(())
}
