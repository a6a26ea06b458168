//! A batch as compaction sees it: its keys, and the batch without some of its records. Nothing is allocated per record.

use bytes::Bytes;

use super::varint::take_varint;
use super::{Batch, Codec, CodecError, codec};
use crate::limits::DECOMPRESSED_BYTES_MAX;
use crate::{Offset, Timestamp, TimestampType};

/// A decompressed batch whose records are all well-formed.
#[derive(Debug)]
pub struct KeyedBatch<'a> {
    batch: &'a Batch,
    codec: Codec,
    block: Bytes,
}

/// A record of a [`KeyedBatch`].
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug)]
pub struct KeyedRecord<'a> {
    pub offset: Offset,
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    /// Whether it has a key and a null value.
    pub is_tombstone: bool,
    timestamp_delta: i64,
    headers: &'a [u8],
    encoded: &'a [u8],
}

impl<'a> KeyedRecord<'a> {
    /// The value of the last header with this name.
    pub fn header(&self, name: &[u8]) -> Option<&'a [u8]> {
        let (mut rest, mut found) = (self.headers, None);
        for _ in 0..take_number(&mut rest)? {
            let (key, value) = (take_nullable(&mut rest)?, take_nullable(&mut rest)?);
            if key == Some(name) {
                found = value;
            }
        }
        found
    }
}

impl<'a> KeyedBatch<'a> {
    /// `None` for a batch that [`Records`](super::Records) cannot read to its end.
    pub fn of(batch: &'a Batch) -> Option<Self> {
        let header = batch.header();
        let codec = header.codec().ok()?;
        let block = codec::decompress(codec, batch.records(), DECOMPRESSED_BYTES_MAX).ok()?;
        let base = header.base_offset();
        let (mut rest, mut free, mut count) = (&block[..], base..header.end_offset(), 0);
        while !rest.is_empty() {
            let record = take_record(&mut rest, base).filter(|it| free.contains(&it.offset))?;
            check_headers(record.headers)?;
            free.start = record.offset.next();
            count += 1;
        }
        (count == header.record_count()).then_some(Self {
            batch,
            codec,
            block,
        })
    }

    /// The size of the decompressed records, in bytes.
    pub fn plain_bytes(&self) -> usize {
        self.block.len()
    }

    /// The records, by offset.
    pub fn records(&self) -> impl Iterator<Item = KeyedRecord<'_>> {
        KeyedRecords(&self.block, self.batch.header().base_offset())
    }

    /// The batch with only the records that `keeps` accepts; `None` without any. It keeps its codec and base offset, and
    /// ends with its last record, so a read from any of its offsets returns a record.
    pub fn retain(
        &self,
        mut keeps: impl FnMut(&KeyedRecord<'_>) -> bool,
    ) -> Result<Option<Batch>, CodecError> {
        let mut header = *self.batch.header();
        let base_time = header.base_timestamp();
        let (mut block, mut count, mut last, mut newest) = (Vec::new(), 0, None, i64::MIN);
        for record in self.records().filter(|record| keeps(record)) {
            block.extend_from_slice(record.encoded);
            newest = newest.max(base_time.as_millis().wrapping_add(record.timestamp_delta));
            (count, last) = (count + 1, Some(record.offset));
        }
        let Some(last) = last else { return Ok(None) };
        if count == header.record_count() {
            return Ok(Some(self.batch.clone()));
        }
        header.set_record_count(count);
        // At most the old delta.
        header.set_last_offset_delta(last.since(header.base_offset()) as i32);
        if header.timestamp_type() == TimestampType::CreateTime {
            header.set_timestamps(base_time, Timestamp::from_millis(newest));
        }
        let block = codec::compress(self.codec, block.into())?;
        Ok(Some(Batch::assemble(header, block)))
    }
}

/// The rest of a block, and its base offset. Unlike `iter::from_fn`, it is inlined, so unused fields cost nothing.
struct KeyedRecords<'a>(&'a [u8], Offset);

impl<'a> Iterator for KeyedRecords<'a> {
    type Item = KeyedRecord<'a>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        take_record(&mut self.0, self.1)
    }
}

#[inline(always)]
fn take_record<'a>(block: &mut &'a [u8], base: Offset) -> Option<KeyedRecord<'a>> {
    let before = *block;
    let (_attributes, mut body) = take_nullable(block)??.split_first()?;
    let timestamp_delta = take_number(&mut body)?;
    let offset = base.plus(u64::try_from(take_number(&mut body)?).ok()?);
    let (key, value) = (take_nullable(&mut body)?, take_nullable(&mut body)?);
    Some(KeyedRecord {
        offset,
        key,
        value,
        is_tombstone: key.is_some() && value.is_none(),
        timestamp_delta,
        headers: body,
        encoded: before.get(..before.len() - block.len())?,
    })
}

#[inline(always)]
fn check_headers(mut bytes: &[u8]) -> Option<()> {
    for _ in 0..usize::try_from(take_number(&mut bytes)?).ok()? {
        take_nullable(&mut bytes)??;
        take_nullable(&mut bytes)?;
    }
    bytes.is_empty().then_some(())
}

/// Like [`take_varint`], without a call for the usual one or two bytes.
#[inline(always)]
fn take_number(bytes: &mut &[u8]) -> Option<i64> {
    let zigzag;
    (zigzag, *bytes) = match *bytes {
        [low @ ..0x80, rest @ ..] => (i64::from(*low), rest),
        [low, high @ ..0x80, rest @ ..] => (i64::from(low & 0x7f) | i64::from(*high) << 7, rest),
        _ => return take_varint(bytes),
    };
    Some(zigzag >> 1 ^ -(zigzag & 1))
}

/// `None` where the bytes end early; `Some(None)` for a null.
#[inline(always)]
fn take_nullable<'a>(bytes: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match take_number(bytes)? {
        -1 => Some(None),
        length => bytes.split_off(..usize::try_from(length).ok()?).map(Some),
    }
}
