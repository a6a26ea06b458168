//! The 61-byte batch header. [`BatchHeader`] wraps the raw bytes and decodes fields on access.

use std::fmt;

use thiserror::Error;

use super::codec::Codec;
use super::{CRC_COVERS_FROM, HEADER_BYTES, LENGTH_PREFIX_BYTES};
use crate::{Offset, ProducerId, Term, Timestamp, TimestampType};

const CODEC_BITS: i16 = 0b111;
const APPEND_TIME_BIT: i16 = 1 << 3;
const TRANSACTIONAL_BIT: i16 = 1 << 4;
const CONTROL_BIT: i16 = 1 << 5;
const KNOWN_BITS: i16 = CODEC_BITS | APPEND_TIME_BIT | TRANSACTIONAL_BIT | CONTROL_BIT;

/// The producer id, epoch and first sequence number of an idempotent producer's batch.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerStamp {
    pub id: ProducerId,
    /// A newer epoch fences older ones.
    pub epoch: i16,
    /// The sequence number of the batch's first record.
    pub base_sequence: i32,
}

/// Why bytes are not the header of a v2 batch.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum HeaderError {
    #[error("a batch header has {HEADER_BYTES} bytes, there are {have}")]
    Truncated { have: usize },
    #[error(
        "the batch has magic {magic}, only 2 is supported; use a client of Kafka 0.11 or later"
    )]
    UnsupportedMagic { magic: i8 },
    /// The length field is too small for a header.
    #[error("the batch's length field is {length}, a header alone needs {least}", least = HEADER_BYTES - LENGTH_PREFIX_BYTES)]
    ImpossibleLength { length: i32 },
    #[error("the batch has the negative base offset {base_offset}")]
    NegativeOffset { base_offset: i64 },
    #[error("the batch has the last offset delta {delta}")]
    ImpossibleDelta { delta: i32 },
}

/// A batch header. Only its length, magic, base offset and last offset delta are validated.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader([u8; HEADER_BYTES]);

impl BatchHeader {
    /// Parses the first 61 bytes. Fails if the length, magic, base offset or last offset delta is invalid.
    pub fn parse(bytes: &[u8]) -> Result<Self, HeaderError> {
        let head = bytes
            .first_chunk::<HEADER_BYTES>()
            .ok_or(HeaderError::Truncated { have: bytes.len() })?;
        let header = Self(*head);
        let magic = i8::from_be_bytes(header.field::<16, 1>());
        if magic != 2 {
            return Err(HeaderError::UnsupportedMagic { magic });
        }
        let length = i32::from_be_bytes(header.field::<8, 4>());
        let least = HEADER_BYTES - LENGTH_PREFIX_BYTES;
        if usize::try_from(length).is_ok_and(|length| length < least) || length < 0 {
            return Err(HeaderError::ImpossibleLength { length });
        }
        let base_offset = i64::from_be_bytes(header.field::<0, 8>());
        if base_offset < 0 {
            return Err(HeaderError::NegativeOffset { base_offset });
        }
        let delta = header.last_offset_delta();
        if delta < -1 {
            return Err(HeaderError::ImpossibleDelta { delta });
        }
        Ok(header)
    }

    /// The header of an internal entry without payload. Its CRC is not set.
    pub(super) fn blank() -> Self {
        let mut header = Self([0; HEADER_BYTES]);
        header.set::<12, 4>((-1_i32).to_be_bytes());
        header.set::<16, 1>([2]);
        header.set::<43, 8>((-1_i64).to_be_bytes());
        header.set::<51, 2>((-1_i16).to_be_bytes());
        header.set::<53, 4>((-1_i32).to_be_bytes());
        header.set_records_bytes(0);
        header.set_last_offset_delta(-1);
        header
    }

    /// The header's bytes.
    pub const fn as_bytes(&self) -> &[u8; HEADER_BYTES] {
        &self.0
    }

    /// The part of the header that the CRC covers: from the attributes to the end.
    pub(super) fn crc_covered(&self) -> &[u8] {
        self.0.get(CRC_COVERS_FROM..).unwrap_or_default()
    }

    /// The whole batch's size in bytes, header included.
    pub fn total_bytes(&self) -> usize {
        LENGTH_PREFIX_BYTES + self.length_field()
    }

    /// The size of the records block (or the internal entry's payload) in bytes.
    pub fn records_bytes(&self) -> usize {
        self.total_bytes().saturating_sub(HEADER_BYTES)
    }

    /// The offset of the first record; in an internal entry, the offset the next record will get.
    pub fn base_offset(&self) -> Offset {
        Offset::new(i64::from_be_bytes(self.field::<0, 8>()).cast_unsigned())
    }

    /// The end offset (exclusive). Equals the base offset in an internal entry.
    pub fn end_offset(&self) -> Offset {
        self.base_offset()
            .plus(u64::try_from(i64::from(self.last_offset_delta()) + 1).unwrap_or(0))
    }

    /// How far the last record's offset is from the base offset; -1 in an internal entry, which has no offset.
    pub fn last_offset_delta(&self) -> i32 {
        i32::from_be_bytes(self.field::<23, 4>())
    }

    /// The record count field, not validated.
    pub fn record_count(&self) -> i32 {
        i32::from_be_bytes(self.field::<57, 4>())
    }

    /// The Raft term stamped by the leader; `None` before it has.
    pub fn term(&self) -> Option<Term> {
        Term::from_leader_epoch(i32::from_be_bytes(self.field::<12, 4>()))
    }

    /// The CRC-32C field.
    pub fn crc(&self) -> u32 {
        u32::from_be_bytes(self.field::<17, 4>())
    }

    /// Whether both batches have the same records, as far as their CRCs tell. The headers' timestamps may differ: brokers
    /// and some clients set them again for each attempt.
    pub fn has_same_records(&self, other: &Self) -> bool {
        self.records_bytes() == other.records_bytes() && self.records_crc() == other.records_crc()
    }

    /// The CRC-32C of the records block alone. A CRC is linear, so the header's share can be taken out.
    fn records_crc(&self) -> u64 {
        let of_header = super::crc32c([self.crc_covered()]).into();
        let algorithm = crc_fast::CrcAlgorithm::Crc32Iscsi;
        let records_bytes = self.records_bytes() as u64;
        u64::from(self.crc()) ^ crc_fast::checksum_combine(algorithm, of_header, 0, records_bytes)
    }

    /// The codec of the records block, or its number if it is unknown.
    pub fn codec(&self) -> Result<Codec, u8> {
        let number = (self.attributes() & CODEC_BITS).to_be_bytes()[1];
        Codec::from_number(number).ok_or(number)
    }

    /// Whether the producer or the broker set the timestamps.
    pub fn timestamp_type(&self) -> TimestampType {
        if self.attributes() & APPEND_TIME_BIT == 0 {
            TimestampType::CreateTime
        } else {
            TimestampType::LogAppendTime
        }
    }

    /// Whether the batch belongs to a transaction.
    pub fn is_transactional(&self) -> bool {
        self.attributes() & TRANSACTIONAL_BIT != 0
    }

    /// Whether the batch is a control batch: an internal entry or a transaction marker.
    pub fn is_control(&self) -> bool {
        self.attributes() & CONTROL_BIT != 0
    }

    /// Whether this is one of Raft's own entries: a control batch without records or offset.
    pub fn is_internal(&self) -> bool {
        self.is_control() && self.last_offset_delta() == -1
    }

    /// Whether this is a transaction marker: a control batch with an offset.
    pub fn is_marker(&self) -> bool {
        self.is_control() && self.last_offset_delta() >= 0
    }

    /// The attribute bits that are set but not supported.
    pub fn unknown_attributes(&self) -> i16 {
        self.attributes() & !KNOWN_BITS
    }

    /// The timestamp that the records' deltas count from.
    pub fn base_timestamp(&self) -> Timestamp {
        Timestamp::from_millis(i64::from_be_bytes(self.field::<27, 8>()))
    }

    /// The max timestamp field, not validated.
    pub fn max_timestamp(&self) -> Timestamp {
        Timestamp::from_millis(i64::from_be_bytes(self.field::<35, 8>()))
    }

    /// The idempotent producer's stamp; `None` where the producer id is negative.
    pub fn producer(&self) -> Option<ProducerStamp> {
        let id = u64::try_from(i64::from_be_bytes(self.field::<43, 8>())).ok()?;
        Some(ProducerStamp {
            id: ProducerId::new(id),
            epoch: i16::from_be_bytes(self.field::<51, 2>()),
            base_sequence: i32::from_be_bytes(self.field::<53, 4>()),
        })
    }

    /// Sets the base offset and the term. The CRC covers neither.
    pub fn stamp(&mut self, base_offset: Offset, term: Term) {
        self.set::<0, 8>(base_offset.get().to_be_bytes());
        self.set::<12, 4>(term.as_leader_epoch().to_be_bytes());
    }

    pub(super) fn set_records_bytes(&mut self, bytes: u32) {
        let length = bytes.saturating_add((HEADER_BYTES - LENGTH_PREFIX_BYTES) as u32);
        self.set::<8, 4>(length.to_be_bytes());
    }

    pub(super) fn set_crc(&mut self, crc: u32) {
        self.set::<17, 4>(crc.to_be_bytes());
    }

    pub(super) fn set_codec(&mut self, codec: Codec) {
        self.set_attributes((self.attributes() & !CODEC_BITS) | i16::from(codec.number()));
    }

    pub(super) fn set_transactional(&mut self) {
        self.set_attributes(self.attributes() | TRANSACTIONAL_BIT);
    }

    pub(super) fn set_control(&mut self) {
        self.set_attributes(self.attributes() | CONTROL_BIT);
    }

    pub(super) fn set_append_time(&mut self, now: Timestamp) {
        self.set_attributes(self.attributes() | APPEND_TIME_BIT);
        self.set::<35, 8>(now.as_millis().to_be_bytes());
    }

    pub(super) fn set_last_offset_delta(&mut self, delta: i32) {
        self.set::<23, 4>(delta.to_be_bytes());
    }

    pub(super) fn set_timestamps(&mut self, base: Timestamp, max: Timestamp) {
        self.set::<27, 8>(base.as_millis().to_be_bytes());
        self.set::<35, 8>(max.as_millis().to_be_bytes());
    }

    pub(super) fn set_producer(&mut self, stamp: ProducerStamp) {
        self.set::<43, 8>(stamp.id.get().to_be_bytes());
        self.set::<51, 2>(stamp.epoch.to_be_bytes());
        self.set::<53, 4>(stamp.base_sequence.to_be_bytes());
    }

    pub(super) fn set_record_count(&mut self, count: i32) {
        self.set::<57, 4>(count.to_be_bytes());
    }

    fn attributes(&self) -> i16 {
        i16::from_be_bytes(self.field::<21, 2>())
    }

    fn set_attributes(&mut self, attributes: i16) {
        self.set::<21, 2>(attributes.to_be_bytes());
    }

    fn length_field(&self) -> usize {
        // Checked to be positive when the header was read.
        u32::from_be_bytes(self.field::<8, 4>()) as usize
    }

    fn field<const AT: usize, const BYTES: usize>(&self) -> [u8; BYTES] {
        const { assert!(AT + BYTES <= HEADER_BYTES) }
        std::array::from_fn(|i| self.0.get(AT + i).copied().unwrap_or_default())
    }

    fn set<const AT: usize, const BYTES: usize>(&mut self, bytes: [u8; BYTES]) {
        const { assert!(AT + BYTES <= HEADER_BYTES) }
        if let Some(field) = self.0.get_mut(AT..AT + BYTES) {
            field.copy_from_slice(&bytes);
        }
    }
}

impl fmt::Debug for BatchHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BatchHeader")
            .field("base_offset", &self.base_offset())
            .field("term", &self.term())
            .field("total_bytes", &self.total_bytes())
            .field("attributes", &self.attributes())
            .field("last_offset_delta", &self.last_offset_delta())
            .field("record_count", &self.record_count())
            .field("max_timestamp", &self.max_timestamp())
            .field("producer", &self.producer())
            .finish()
    }
}
