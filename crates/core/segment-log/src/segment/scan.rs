//! Scans a segment's batches with `read_at`. It uses no mapping, so it is safe above the high watermark.

use std::io;
use std::ops::ControlFlow;

use bytes::Bytes;
use model::batch::{Batch, BatchError, BatchHeader, HEADER_BYTES, LENGTH_PREFIX_BYTES};
use model::{AbortedRange, FilePosition, LogIndex, Offset};
use parking_lot::Mutex;

use super::SegmentName;
use super::verified::VerifiedRanges;
use crate::disk::DiskFile;
use crate::term_table::TermTable;

/// The minimum size of a read from the file, in bytes.
const READ_BYTES_MIN: u64 = 256 << 10;

/// The position of the next batch, and its expected index and offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ScanCursor {
    pub(crate) index: LogIndex,
    pub(crate) offset: Offset,
    pub(crate) position: u64,
}

impl ScanCursor {
    /// The cursor at a segment's first batch.
    pub(crate) fn start_of(name: SegmentName) -> Self {
        Self {
            index: name.base_index,
            offset: name.base_offset,
            position: 0,
        }
    }

    /// The cursor after the batch with this header, which begins at `self`.
    pub(crate) fn after(self, header: &BatchHeader) -> Self {
        Self {
            index: self.index.next(),
            offset: header.end_offset(),
            position: self.position + header.total_bytes() as u64,
        }
    }
}

/// How much of each batch a scan verifies.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScanDepth<'a> {
    /// Headers only. For finding positions, never for data returned to a caller.
    Headers,
    /// Headers, and the checksums of batches that these ranges do not hold yet.
    Checked(&'a Mutex<VerifiedRanges>),
    /// Headers and checksums; the visitor gets the whole batch.
    Batches,
}

pub(crate) struct ScannedBatch {
    pub(crate) index: LogIndex,
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
    /// The whole batch, if the scan read it. Transaction markers are always read.
    pub(crate) batch: Option<Batch>,
}

impl ScannedBatch {
    pub(crate) fn aborted(&self) -> Option<AbortedRange> {
        AbortedRange::ended_by(self.batch.as_ref()?)
    }
}

/// The outcome of a scan. `at` points after the last valid batch.
#[derive(Debug)]
pub(crate) struct ScanOutcome {
    pub(crate) at: ScanCursor,
    /// Why the scan stopped early; `None` at the limit, at zeros, or if the visitor stopped it.
    pub(crate) bad: Option<String>,
}

/// Scans from `from` up to position `limit`, zeros, or the first invalid batch.
pub(crate) fn walk(
    file: &dyn DiskFile,
    from: ScanCursor,
    limit: u64,
    terms: &TermTable,
    depth: ScanDepth<'_>,
    mut visit: impl FnMut(ScannedBatch) -> ControlFlow<()>,
) -> io::Result<ScanOutcome> {
    let mut at = from;
    let mut buffer = ScanBuffer::default();
    let done = |at, bad| Ok(ScanOutcome { at, bad });
    while at.position < limit {
        let bytes_left = limit - at.position;
        let head = buffer.get(file, at.position, HEADER_BYTES as u64, limit)?;
        if head.iter().take(LENGTH_PREFIX_BYTES).all(|byte| *byte == 0) {
            return done(at, None);
        }
        let header = match BatchHeader::parse(&head) {
            Ok(header) => header,
            Err(error) => return done(at, Some(error.to_string())),
        };
        if let Some(bad) = mismatch(&header, &at, bytes_left, terms) {
            return done(at, Some(bad));
        }
        let total = header.total_bytes() as u64;
        let range = at.position..at.position + total;
        let reads_body = match depth {
            ScanDepth::Headers => false,
            ScanDepth::Checked(ranges) => !ranges.lock().still_covers(&range, file),
            ScanDepth::Batches => true,
        };
        let mut batch = None;
        if reads_body || header.is_marker() {
            match checked(buffer.get(file, at.position, total, limit)?) {
                Ok(whole) => batch = Some(whole),
                Err(error) => return done(at, Some(error.to_string())),
            }
            if let ScanDepth::Checked(ranges) = depth {
                ranges.lock().add(range);
            }
        }
        let visited = ScannedBatch {
            index: at.index,
            position: at.position,
            header,
            batch,
        };
        if visit(visited).is_break() {
            return done(at, None);
        }
        at = at.after(&header);
    }
    done(at, None)
}

/// Describes a mismatch in the header fields that the CRC does not cover.
pub(crate) fn mismatch(
    header: &BatchHeader,
    at: &ScanCursor,
    bytes_left: u64,
    terms: &TermTable,
) -> Option<String> {
    if header.base_offset() != at.offset {
        return Some(format!(
            "the batch has base offset {}, the one before ends at {}",
            header.base_offset(),
            at.offset
        ));
    }
    let expected = terms.term_at(at.index);
    if header.term().is_none() || header.term() != expected {
        return Some(format!(
            "entry {} has term {:?}, the term table says {expected:?}",
            at.index,
            header.term()
        ));
    }
    let total = header.total_bytes() as u64;
    (total > bytes_left).then(|| format!("the batch has {total} bytes, there are {bytes_left}"))
}

/// Parses a batch and verifies its checksum.
pub(crate) fn checked(bytes: Bytes) -> Result<Batch, BatchError> {
    let batch = Batch::parse(bytes)?;
    batch.check_crc()?;
    Ok(batch)
}

/// A read buffer over part of a file.
#[derive(Default)]
pub(crate) struct ScanBuffer {
    start: u64,
    bytes: Bytes,
}

impl ScanBuffer {
    /// Returns `length` bytes at `position`, cut short at `limit`.
    pub(crate) fn get(
        &mut self,
        file: &dyn DiskFile,
        position: u64,
        length: u64,
        limit: u64,
    ) -> io::Result<Bytes> {
        let end = position.saturating_add(length).min(limit);
        let have = self.start..self.start + self.bytes.len() as u64;
        if position < have.start || end > have.end {
            let read = (limit - position).min(READ_BYTES_MIN.max(length));
            let mut buffer = vec![0; read as usize];
            file.read_at(FilePosition::new(position), &mut buffer)?;
            self.start = position;
            self.bytes = buffer.into();
        }
        let from = (position - self.start) as usize;
        let to = (end - self.start) as usize;
        Ok(self.bytes.slice(from..to))
    }
}
