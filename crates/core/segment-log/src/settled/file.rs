//! The byte format of a settled file. This module does no I/O.
//!
//! ```text
//! blocks   whole batches with their original offsets and terms, ascending; about 256 KiB in each
//! footer   in the frame of `small_file`, magic SLf1: u64 first offset, u64 term at the end, then for each block:
//!          u64 end offset, u64 end position, i64 largest timestamp (i64::MIN: none), u64 CRC-32
//! trailer  u32 bytes of the footer
//! ```
//! A block's checksum also covers offsets and terms, which the batches' own checksums do not.
//!
//! If a file's last offset has no record, it holds a *filler*: a commit marker that belongs to no producer. Kafka's
//! clients need the filler to move their position to the end: librdkafka gives up after a few responses that hold only
//! a batch without records, and kafkajs fetches such a batch again and again. The filler is not sent to a client that
//! would mistake it for a record.

use std::mem;
use std::ops::Range;

use model::batch::{Batch, TransactionMarker};
use model::{Offset, ProducerId, ProducerIdAndEpoch, Term, Timestamp, TransactionOutcome};

use super::manifest::{decode_time, encode_time};
use super::{SettledEnd, SettledEntry};
use crate::small_file::{self, PayloadReader, SmallFileError};

const MAGIC: [u8; 4] = *b"SLf1";
const BLOCK_BYTES: u64 = 256 << 10;
pub(crate) const TRAILER_BYTES: u64 = 4;
/// The largest footer, which is enough for 8 GiB of blocks.
const FOOTER_BYTES_MAX: u64 = 1 << 20;

pub(crate) const FILLER: TransactionMarker = TransactionMarker {
    producer: ProducerIdAndEpoch {
        id: ProducerId::new(i64::MAX as u64),
        epoch: 0,
    },
    outcome: TransactionOutcome::Commit,
    number: None,
    first_offset: None,
};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SettledBlock {
    pub(crate) offsets: Range<Offset>,
    pub(crate) bytes: Range<u64>,
    pub(crate) max_timestamp: Option<Timestamp>,
    pub(crate) crc: u32,
}

impl SettledBlock {
    fn at(offset: Offset, byte: u64) -> Self {
        Self {
            offsets: offset..offset,
            bytes: byte..byte,
            ..Self::default()
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SettledFooter {
    pub(crate) first_offset: Offset,
    pub(crate) end: SettledEnd,
    pub(crate) blocks: Vec<SettledBlock>,
}

impl SettledFooter {
    /// The byte range of the footer in a file with this length and trailer.
    pub(crate) fn locate(length: u64, trailer: &[u8]) -> Option<Range<u64>> {
        let bytes = u64::from(u32::from_be_bytes(trailer.try_into().ok()?));
        let end = length.checked_sub(TRAILER_BYTES)?;
        (bytes <= FOOTER_BYTES_MAX).then_some(end.checked_sub(bytes)?..end)
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let blocks = self.blocks.iter().flat_map(|it| {
            [
                it.offsets.end.get(),
                it.bytes.end,
                encode_time(it.max_timestamp),
                it.crc.into(),
            ]
        });
        let fields = [self.first_offset.get(), self.end.term.get()]
            .into_iter()
            .chain(blocks);
        small_file::encode(MAGIC, &Vec::from_iter(fields.flat_map(u64::to_be_bytes)))
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, SmallFileError> {
        Self::parse(PayloadReader::new(small_file::decode(MAGIC, bytes)?))
            .ok_or(SmallFileError::Malformed)
    }

    fn parse(mut fields: PayloadReader<'_>) -> Option<Self> {
        let first_offset = Offset::new(fields.u64()?);
        let term = Term::new(fields.u64()?)?;
        let mut offset = first_offset;
        let mut byte = 0;
        let mut blocks = Vec::new();
        while !fields.rest.is_empty() || blocks.is_empty() {
            let block = SettledBlock {
                offsets: offset..fields.u64().map(Offset::new).filter(|it| *it > offset)?,
                bytes: byte..fields.u64().filter(|it| *it > byte)?,
                max_timestamp: decode_time(fields.i64()?),
                crc: fields.u64()?.try_into().ok()?,
            };
            offset = block.offsets.end;
            byte = block.bytes.end;
            blocks.push(block);
        }
        Some(Self {
            first_offset,
            end: SettledEnd { offset, term },
            blocks,
        })
    }

    /// The manifest entry for this footer's file. The footer does not locate tombstones, so the entry allows them at
    /// any offset.
    pub(crate) fn entry(&self, id: u64, last_append: Timestamp) -> SettledEntry {
        let encoded = self.encode();
        let blocks = &self.blocks;
        SettledEntry {
            id,
            first_offset: self.first_offset,
            end: self.end,
            bytes: blocks.last().map_or(0, |it| it.bytes.end)
                + encoded.len() as u64
                + TRAILER_BYTES,
            footer_crc: crc32fast::hash(&encoded),
            max_timestamp: blocks.iter().filter_map(|it| it.max_timestamp).max(),
            last_append,
            first_tombstone: Some(self.first_offset),
        }
    }
}

/// Builds a file from ascending batches.
pub(crate) struct SettledEncoder {
    pub(super) first_offset: Offset,
    blocks: Vec<SettledBlock>,
    block: SettledBlock,
    /// The last bytes of the file so far. The caller may write and clear them at any time.
    pub(crate) unwritten: Vec<u8>,
}

impl SettledEncoder {
    pub(crate) fn new(first_offset: Offset) -> Self {
        Self {
            first_offset,
            blocks: Vec::new(),
            block: SettledBlock::at(first_offset, 0),
            unwritten: Vec::new(),
        }
    }

    /// The total size of the batches pushed so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.block.bytes.end
    }

    pub(crate) fn end_offset(&self) -> Offset {
        self.block.offsets.end
    }

    /// Whether `batch` can be pushed next. The first batch may begin below the file's first offset, because the log
    /// start may lie inside a batch.
    pub(crate) fn accepts(&self, batch: &Batch) -> bool {
        let header = batch.header();
        let end = self.end_offset();
        header.end_offset() > end && (header.base_offset() >= end || self.bytes() == 0)
    }

    pub(crate) fn push(&mut self, batch: &Batch) {
        debug_assert!(self.accepts(batch), "settled batches overlap");
        if self.bytes() - self.block.bytes.start >= BLOCK_BYTES {
            self.end_block();
        }
        let block = &mut self.block;
        let header = batch.header();
        let mut crc = crc32fast::Hasher::new_with_initial(block.crc);
        for part in batch.parts() {
            crc.update(part);
            self.unwritten.extend_from_slice(part);
        }
        block.crc = crc.finalize();
        block.offsets.end = header.end_offset();
        block.bytes.end += batch.total_bytes() as u64;
        if !header.is_control() {
            block.max_timestamp = block.max_timestamp.max(Some(header.max_timestamp()));
        }
    }

    /// Ends the file at `end`, which no batch may exceed, and adds a filler if needed. Returns the footer and the bytes
    /// that remain to be written.
    pub(crate) fn finish(mut self, end: SettledEnd, time: Timestamp) -> (SettledFooter, Vec<u8>) {
        if let Some(last) = end.offset.previous().filter(|it| *it >= self.end_offset()) {
            let mut filler = FILLER.encode(time);
            filler.stamp(last, end.term);
            self.push(&filler);
        }
        self.end_block();
        let Self {
            first_offset,
            blocks,
            mut unwritten,
            ..
        } = self;
        let footer = SettledFooter {
            first_offset,
            end,
            blocks,
        };
        let encoded = footer.encode();
        unwritten.extend_from_slice(&encoded);
        unwritten.extend_from_slice(&(encoded.len() as u32).to_be_bytes());
        (footer, unwritten)
    }

    fn end_block(&mut self) {
        let next = SettledBlock::at(self.end_offset(), self.bytes());
        self.blocks.push(mem::replace(&mut self.block, next));
    }
}
