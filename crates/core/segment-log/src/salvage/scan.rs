//! Finds the valid batches of one segment file, before and after damage.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use model::batch::{Batch, BatchError, BatchHeader, CRC_COVERS_FROM, HEADER_BYTES};
use model::{LogIndex, Offset, Term};

use super::gap::LogGap;
use super::source::{READ_BYTES_MIN, SegmentSource};
use crate::flipped_bit::{CRC_32C, locate};
use crate::segment::SegmentName;
use crate::segment::scan::checked;
use crate::term_table::TermTable;

/// The positions of the magic byte and of the checksum in a batch header.
const MAGIC_AT: usize = 16;
const CHECKSUM_AT: usize = CRC_COVERS_FROM - 4;
/// The length of the header fields that decide whether a header parses: all up to the last offset delta.
const PARSED_BYTES: usize = CRC_COVERS_FROM + 6;
/// The largest internal entry in which a flipped bit is corrected. The chance of a wrong correction grows with it.
const CORRECTED_BYTES_MAX: usize = 16 << 10;

/// Consecutive entries of a segment.
#[derive(Clone, Debug)]
pub(super) enum SegmentPiece {
    /// Valid batches of one term, in the old file.
    Valid {
        bytes: Range<u64>,
        count: u64,
        end_offset: Offset,
        term: Term,
    },
    /// A corrected or new batch.
    Made(Batch),
    Gap(LogGap),
}

/// A scan's input and progress.
pub(super) struct SalvageScan<'a> {
    source: SegmentSource,
    /// The stored term table; `None` if it is lost.
    terms: Option<&'a TermTable>,
    /// No valid batch after damage starts above this offset.
    offset_max: Option<Offset>,
    pub(super) position: u64,
    pub(super) offset: Offset,
    pub(super) term: Term,
    /// The index of the next entry; `None` after the first gap.
    pub(super) index: Option<LogIndex>,
    pub(super) pieces: Vec<SegmentPiece>,
}

impl<'a> SalvageScan<'a> {
    /// Starts a scan of a segment. `term` is the term of the entry before the segment.
    pub(super) fn new(
        source: SegmentSource,
        name: SegmentName,
        term: Term,
        terms: Option<&'a TermTable>,
        offset_max: Option<Offset>,
    ) -> Self {
        Self {
            source,
            terms,
            offset_max,
            position: 0,
            offset: name.base_offset,
            term,
            index: Some(name.base_index),
            pieces: Vec::new(),
        }
    }

    /// The number of bytes after the last accepted batch.
    pub(super) fn rest(&self) -> u64 {
        self.source.length - self.position
    }

    /// Whether anything but preallocated zeros follows the last accepted batch.
    pub(super) fn is_at_garbage(&mut self) -> io::Result<bool> {
        let next = self.source.get(self.position, HEADER_BYTES as u64)?;
        Ok(next.iter().any(|byte| *byte != 0))
    }

    /// Accepts the valid batches that continue the log.
    pub(super) fn take_valid(&mut self) -> io::Result<()> {
        while let Some(header) = self
            .valid_at(self.position)?
            .filter(|it| self.continues(it))
        {
            let start = self.position;
            self.pass(&header);
            match self.pieces.last_mut() {
                Some(SegmentPiece::Valid {
                    bytes,
                    count,
                    end_offset,
                    term,
                }) if *term == self.term => {
                    bytes.end = self.position;
                    *end_offset = self.offset;
                    *count += 1;
                }
                _ => self.pieces.push(SegmentPiece::Valid {
                    bytes: start..self.position,
                    count: 1,
                    end_offset: self.offset,
                    term: self.term,
                }),
            }
        }
        Ok(())
    }

    /// Accepts the next batch if correcting one flipped bit makes it valid. The bit may be in the header fields before
    /// the checksum, which then confirms the correction, or anywhere in a small internal entry. Records are never
    /// changed, because nothing could confirm such a correction.
    pub(super) fn take_corrected(&mut self) -> io::Result<bool> {
        let head = self.source.get(self.position, HEADER_BYTES as u64)?;
        let mut found = self.with_corrected_body()?;
        for bit in 0..PARSED_BYTES * 8 {
            if found.is_some() {
                break;
            }
            let mut head = head.to_vec();
            if let Some(byte) = head.get_mut(bit / 8) {
                *byte ^= 1 << (bit % 8);
            }
            let header = BatchHeader::parse(&head).ok();
            let fits =
                |it: &BatchHeader| self.continues(it) && it.total_bytes() as u64 <= self.rest();
            let may_change = |it: &BatchHeader| bit < CHECKSUM_AT * 8 || it.is_internal();
            if let Some(header) = header.filter(fits).filter(may_change) {
                let body = self.position + HEADER_BYTES as u64;
                let body = self.source.get(body, header.records_bytes() as u64)?;
                found = Batch::join(&head, body).ok();
                found = found.filter(|batch| batch.check_crc().is_ok());
            }
        }
        let Some(batch) = found else {
            return Ok(false);
        };
        self.pass(batch.header());
        self.pieces.push(SegmentPiece::Made(batch));
        Ok(true)
    }

    fn with_corrected_body(&mut self) -> io::Result<Option<Batch>> {
        let header = self.header_at(self.position)?;
        let Some(header) = header.filter(|it| it.total_bytes() <= CORRECTED_BYTES_MAX) else {
            return Ok(None);
        };
        let bytes = self
            .source
            .get(self.position, header.total_bytes() as u64)?;
        let checked_crc = Batch::parse(bytes.clone()).and_then(|batch| batch.check_crc());
        let Err(BatchError::WrongCrc { stored, computed }) = checked_crc else {
            return Ok(None);
        };
        let corrected = locate(CRC_32C, stored ^ computed, CHECKSUM_AT, bytes.len()).map(|bit| {
            let mut bytes = bytes.to_vec();
            bit.flip(&mut bytes);
            Bytes::from(bytes)
        });
        let batch = corrected.and_then(|bytes| checked(bytes).ok());
        Ok(batch.filter(|batch| batch.header().is_internal() && self.continues(batch.header())))
    }

    /// Skips to the next valid batch, and records the damage as a gap. Returns false if no valid batch follows.
    pub(super) fn skip_damage(&mut self) -> io::Result<bool> {
        let Some((position, header)) = self.next_valid()? else {
            return Ok(false);
        };
        let gap = LogGap::new(self.offset..header.base_offset(), position - self.position);
        self.pieces.push(SegmentPiece::Gap(gap));
        self.position = position;
        self.offset = header.base_offset();
        self.index = None;
        Ok(true)
    }

    /// The position and the header of the first valid batch after the damage.
    fn next_valid(&mut self) -> io::Result<Option<(u64, BatchHeader)>> {
        // A record's value may look like a batch, so first try the position that the bad batch's own length gives.
        let bad = self.header_at(self.position)?;
        if let Some(bad) = bad.filter(|bad| bad.base_offset() == self.offset) {
            let after = self.position + bad.total_bytes() as u64;
            if let Some(header) = self.valid_at(after)?.filter(|it| self.may_follow_gap(it)) {
                return Ok(Some((after, header)));
            }
        }
        let mut start = self.position + 1;
        while start < self.source.length {
            let magics = self
                .source
                .get(start + MAGIC_AT as u64, READ_BYTES_MIN / 2)?;
            for (position, _) in (start..).zip(&magics).filter(|(_, magic)| **magic == 2) {
                let header = self.header_at(position)?;
                if let Some(header) = header.filter(|it| self.may_follow_gap(it))
                    && self.has_successor(position, &header)?
                    && self.valid_at(position)?.is_some()
                {
                    return Ok(Some((position, header)));
                }
            }
            start += READ_BYTES_MIN / 2;
        }
        Ok(None)
    }

    /// Whether a batch is followed by the next offset, zeros or the end of the file. Record bytes that only look like a
    /// batch normally are not.
    fn has_successor(&mut self, position: u64, header: &BatchHeader) -> io::Result<bool> {
        let next = self
            .source
            .get(position + header.total_bytes() as u64, 17)?;
        let offset = header.end_offset().get().to_be_bytes();
        Ok(next.iter().all(|byte| *byte == 0) || next.starts_with(&offset))
    }

    fn pass(&mut self, header: &BatchHeader) {
        self.position += header.total_bytes() as u64;
        self.offset = header.end_offset();
        self.term = header.term().unwrap_or(self.term);
        self.index = self.index.map(LogIndex::next);
    }

    fn continues(&self, header: &BatchHeader) -> bool {
        header.base_offset() == self.offset
            && match self.terms.zip(self.index) {
                Some((terms, index)) => header
                    .term()
                    .is_some_and(|it| Some(it) == terms.term_at(index)),
                None => self.has_possible_term(header),
            }
    }

    fn may_follow_gap(&self, header: &BatchHeader) -> bool {
        let offset = header.base_offset();
        offset >= self.offset
            && self.offset_max.is_none_or(|max| offset <= max)
            && self.has_possible_term(header)
    }

    fn has_possible_term(&self, header: &BatchHeader) -> bool {
        let Some(term) = header.term().filter(|term| *term >= self.term) else {
            return false;
        };
        self.terms.is_none_or(|terms| {
            let mut starts = terms.starts().iter().skip_while(|start| start.term != term);
            (starts.next()).is_some_and(|start| start.offset <= header.base_offset())
                && (starts.next()).is_none_or(|next| header.end_offset() <= next.offset)
        })
    }

    /// The header at `position`, if its batch fits into the file.
    fn header_at(&mut self, position: u64) -> io::Result<Option<BatchHeader>> {
        let head = self.source.get(position, HEADER_BYTES as u64)?;
        let header = BatchHeader::parse(&head).ok();
        Ok(header.filter(|it| position + it.total_bytes() as u64 <= self.source.length))
    }

    /// The header at `position`, if its batch matches its checksum.
    fn valid_at(&mut self, position: u64) -> io::Result<Option<BatchHeader>> {
        let Some(header) = self.header_at(position)? else {
            return Ok(None);
        };
        let bytes = self.source.get(position, header.total_bytes() as u64)?;
        Ok(checked(bytes).is_ok().then_some(header))
    }
}
