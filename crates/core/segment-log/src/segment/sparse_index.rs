//! The sparse index of a segment: about every 4 KiB, an entry's position and the largest
//! timestamp before it. Lookups by offset, log index or timestamp continue with a header scan.
//!
//! ```text
//!   0  u64  base offset        32  u64  bytes of batches
//!   8  u64  base index         40  u8 + i64  largest timestamp (1: there is one)
//!  16  u64  end offset         49  u8 + i64  first append
//!  24  u64  end index          58  u8 + i64  last append
//!  67  per entry: u64 index, u64 offset, u64 position, u8 + i64 largest timestamp before
//! ```
//! in the frame of `small_file`, magic `SLi1`. The index is written when a segment is sealed, and rebuilt if it is
//! missing, stale or damaged. The index of a segment with aborted ranges has the magic `SLi2`, and holds those ranges
//! at byte 67, before the entries.

use model::batch::BatchHeader;
use model::{AbortedRange, LogIndex, Offset, Timestamp};

use super::aborted::AbortedIndex;
use super::scan::ScanCursor;
use super::{SegmentName, SegmentSummary};
use crate::small_file::{self, PayloadReader, SmallFileError};

const MAGIC: [u8; 4] = *b"SLi1";
const MAGIC_WITH_ABORTED: [u8; 4] = *b"SLi2";

/// A batch's index, offset and position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IndexEntry {
    pub(crate) index: LogIndex,
    pub(crate) offset: Offset,
    pub(crate) position: u64,
    /// The largest timestamp of the segment's records before this batch.
    pub(crate) max_timestamp_before: Option<Timestamp>,
}

impl IndexEntry {
    pub(crate) fn cursor(self) -> ScanCursor {
        ScanCursor {
            index: self.index,
            offset: self.offset,
            position: self.position,
        }
    }
}

/// The sparse index of one segment. Its entries ascend in index and position.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SparseIndex {
    entries: Vec<IndexEntry>,
    pub(crate) aborted: AbortedIndex,
    /// If damage ended the rebuilding of this index, its position. Aborted ranges after it are unknown.
    pub(crate) damaged_at: Option<u64>,
}

impl SparseIndex {
    /// Adds the segment's next batch, and the range that it aborts if any, to this index and to `summary`.
    pub(crate) fn count(
        &mut self,
        summary: &mut SegmentSummary,
        header: &BatchHeader,
        aborted: Option<AbortedRange>,
        interval: u64,
    ) {
        let entry = IndexEntry {
            index: summary.end_index,
            offset: header.base_offset(),
            position: summary.bytes,
            max_timestamp_before: summary.max_timestamp,
        };
        self.add_if_due(entry, interval);
        summary.count(header);
        if let Some(range) = aborted {
            let first = range.first_offset;
            summary.aborted_from = Some(summary.aborted_from.map_or(first, |from| from.min(first)));
            self.aborted.push(range);
        }
    }

    /// Adds the entry if it is at least `interval` bytes after the last one.
    fn add_if_due(&mut self, entry: IndexEntry, interval: u64) {
        let due = self
            .entries
            .last()
            .is_none_or(|last| entry.position - last.position >= interval);
        if due {
            self.entries.push(entry);
        }
    }

    pub(crate) fn entries(&self) -> &[IndexEntry] {
        &self.entries
    }

    pub(crate) fn at_or_before_index(&self, index: LogIndex) -> Option<IndexEntry> {
        self.before(self.entries.partition_point(|e| e.index <= index))
    }

    pub(crate) fn at_or_before_offset(&self, offset: Offset) -> Option<IndexEntry> {
        self.before(self.entries.partition_point(|e| e.offset <= offset))
    }

    /// The last entry before which all timestamps are below `wanted`.
    pub(crate) fn before_timestamp(&self, wanted: Timestamp) -> Option<IndexEntry> {
        self.before(
            self.entries
                .partition_point(|e| e.max_timestamp_before < Some(wanted)),
        )
    }

    fn before(&self, after: usize) -> Option<IndexEntry> {
        self.entries.get(after.checked_sub(1)?).copied()
    }

    pub(crate) fn encode(&self, summary: &SegmentSummary) -> Vec<u8> {
        let mut payload = Vec::with_capacity(64 + self.entries.len() * 33);
        let numbers = [
            summary.name.base_offset.get(),
            summary.name.base_index.get(),
            summary.end_offset.get(),
            summary.end_index.get(),
            summary.bytes,
        ];
        numbers.iter().for_each(|n| put(&mut payload, *n));
        put_time(&mut payload, summary.max_timestamp);
        put_time(&mut payload, summary.first_append);
        put_time(&mut payload, summary.last_append);
        let mut magic = MAGIC;
        if summary.aborted_from.is_some() {
            magic = MAGIC_WITH_ABORTED;
            self.aborted.encode(&mut payload);
        }
        for entry in &self.entries {
            put(&mut payload, entry.index.get());
            put(&mut payload, entry.offset.get());
            put(&mut payload, entry.position);
            put_time(&mut payload, entry.max_timestamp_before);
        }
        small_file::encode(magic, &payload)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<(SegmentSummary, Self), SmallFileError> {
        let has_aborted = bytes.starts_with(&MAGIC_WITH_ABORTED);
        let magic = if has_aborted {
            MAGIC_WITH_ABORTED
        } else {
            MAGIC
        };
        let mut fields = PayloadReader::new(small_file::decode(magic, bytes)?);
        let mut summary = take_summary(&mut fields).ok_or(SmallFileError::Malformed)?;
        let aborted = match has_aborted {
            true => AbortedIndex::decode(&mut fields).ok_or(SmallFileError::Malformed)?,
            false => AbortedIndex::default(),
        };
        summary.aborted_from = aborted.first_offset();
        let mut entries = Vec::new();
        while !fields.rest.is_empty() {
            entries.push(take_entry(&mut fields).ok_or(SmallFileError::Malformed)?);
        }
        let sound = entries.is_sorted_by(|a: &IndexEntry, b| {
            a.position < b.position && a.index < b.index && a.offset <= b.offset
        });
        if sound {
            let index = Self {
                entries,
                aborted,
                damaged_at: None,
            };
            Ok((summary, index))
        } else {
            Err(SmallFileError::Malformed)
        }
    }
}

fn put(payload: &mut Vec<u8>, number: u64) {
    payload.extend_from_slice(&number.to_be_bytes());
}

fn put_time(payload: &mut Vec<u8>, time: Option<Timestamp>) {
    payload.push(u8::from(time.is_some()));
    put(
        payload,
        time.map_or(0, |time| time.as_millis().cast_unsigned()),
    );
}

fn take_time(fields: &mut PayloadReader<'_>) -> Option<Option<Timestamp>> {
    let known = fields.u8()?;
    let millis = fields.i64()?;
    Some((known == 1).then(|| Timestamp::from_millis(millis)))
}

fn take_summary(fields: &mut PayloadReader<'_>) -> Option<SegmentSummary> {
    Some(SegmentSummary {
        name: SegmentName {
            base_offset: Offset::new(fields.u64()?),
            base_index: LogIndex::new(fields.u64()?),
        },
        end_offset: Offset::new(fields.u64()?),
        end_index: LogIndex::new(fields.u64()?),
        bytes: fields.u64()?,
        max_timestamp: take_time(fields)?,
        first_append: take_time(fields)?,
        last_append: take_time(fields)?,
        aborted_from: None,
    })
}

fn take_entry(fields: &mut PayloadReader<'_>) -> Option<IndexEntry> {
    Some(IndexEntry {
        index: LogIndex::new(fields.u64()?),
        offset: Offset::new(fields.u64()?),
        position: fields.u64()?,
        max_timestamp_before: take_time(fields)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64, position: u64, before: Option<i64>) -> IndexEntry {
        IndexEntry {
            index: LogIndex::new(index),
            offset: Offset::new(index * 10),
            position,
            max_timestamp_before: before.map(Timestamp::from_millis),
        }
    }

    #[test]
    fn it_round_trips_and_notices_every_cut() {
        let name = SegmentName {
            base_offset: Offset::new(1),
            base_index: LogIndex::new(2),
        };
        let summary = SegmentSummary {
            max_timestamp: Some(Timestamp::from_millis(-5)),
            ..SegmentSummary::empty(name)
        };
        let mut index = SparseIndex::default();
        index.add_if_due(entry(2, 0, None), 10);
        index.add_if_due(entry(3, 9, Some(4)), 10);
        index.add_if_due(entry(4, 19, Some(7)), 10);
        assert_eq!(index.entries.len(), 2);
        let bytes = index.encode(&summary);
        assert_eq!(&bytes[..4], b"SLi1");
        assert_eq!(bytes.len(), 12 + 40 + 27 + 2 * 33);
        assert_eq!(SparseIndex::decode(&bytes), Ok((summary, index)));
        for cut in 0..bytes.len() {
            assert!(SparseIndex::decode(&bytes[..cut]).is_err());
        }
    }

    #[test]
    fn golden_bytes() {
        let summary = SegmentSummary {
            name: SegmentName {
                base_offset: Offset::new(1),
                base_index: LogIndex::new(2),
            },
            end_offset: Offset::new(0x0304),
            end_index: LogIndex::new(5),
            bytes: 0x0607,
            max_timestamp: Some(Timestamp::from_millis(-2)),
            first_append: None,
            last_append: Some(Timestamp::from_millis(8)),
            aborted_from: None,
        };
        let mut index = SparseIndex::default();
        index.add_if_due(entry(2, 0, None), 10);
        index.add_if_due(entry(3, 0x0910, Some(4)), 10);
        let bytes = index.encode(&summary);
        assert_eq!(&bytes[..8], b"SLi1\0\0\0\x85");
        #[rustfmt::skip]
        let payload = [
            0, 0, 0, 0, 0, 0, 0, 1,  0, 0, 0, 0, 0, 0, 0, 2,
            0, 0, 0, 0, 0, 0, 3, 4,  0, 0, 0, 0, 0, 0, 0, 5,  0, 0, 0, 0, 0, 0, 6, 7,
            1, 255, 255, 255, 255, 255, 255, 255, 254,
            0, 0, 0, 0, 0, 0, 0, 0, 0,
            1, 0, 0, 0, 0, 0, 0, 0, 8,
            0, 0, 0, 0, 0, 0, 0, 2,  0, 0, 0, 0, 0, 0, 0, 20,  0, 0, 0, 0, 0, 0, 0, 0,
            0, 0, 0, 0, 0, 0, 0, 0, 0,
            0, 0, 0, 0, 0, 0, 0, 3,  0, 0, 0, 0, 0, 0, 0, 30,  0, 0, 0, 0, 0, 0, 9, 16,
            1, 0, 0, 0, 0, 0, 0, 0, 4,
        ];
        assert_eq!(bytes[12..], payload);

        index.aborted.push(AbortedRange {
            producer: model::ProducerId::new(7),
            first_offset: Offset::new(8),
            marker_offset: Offset::new(9),
        });
        let summary = SegmentSummary {
            aborted_from: Some(Offset::new(8)),
            ..summary
        };
        let bytes = index.encode(&summary);
        let ranges = [1, 7, 8, 9].map(u64::to_be_bytes).concat();
        assert_eq!(&bytes[..4], b"SLi2");
        assert_eq!(
            bytes[12..],
            [&payload[..67], &ranges, &payload[67..]].concat()
        );
        assert_eq!(SparseIndex::decode(&bytes), Ok((summary, index)));
    }

    #[test]
    fn a_timestamp_search_starts_at_the_last_entry_preceded_only_by_earlier_timestamps() {
        let mut index = SparseIndex::default();
        index.add_if_due(entry(0, 0, None), 1);
        index.add_if_due(entry(1, 10, Some(5)), 1);
        index.add_if_due(entry(2, 20, Some(9)), 1);
        let at = |ts| {
            index
                .before_timestamp(Timestamp::from_millis(ts))
                .unwrap()
                .position
        };
        assert_eq!(at(5), 0);
        assert_eq!(at(6), 10);
        assert_eq!(at(100), 20);
    }
}
