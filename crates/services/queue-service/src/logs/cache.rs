//! Recently read batches with the positions of their records, so that reading a few records of a large batch neither
//! decompresses it again nor decodes it from the start.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use model::Offset;
use model::batch::{Batch, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::QueueLogKey;
use super::reader::{MissingRecord, RecordAtOffset};

/// The distance between two seek points, in records.
pub(super) const SEEK_POINT_DISTANCE: u64 = 16;

/// The limits of the cache. A single larger batch is kept alone.
const BYTES_MAX: usize = 32 << 20;
const BATCHES_MAX: usize = 512;

/// An unused batch is dropped after this long, because it may keep a deleted segment mapped.
const UNUSED_MAX: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct BatchCache(Mutex<BTreeMap<(QueueLogKey, Offset), CachedBatch>>);

struct CachedBatch {
    batch: Arc<SeekableBatch>,
    used: Instant,
}

/// A decompressed batch. Readers add seek points to it as they advance.
#[derive(Debug)]
pub(super) struct SeekableBatch {
    base: Offset,
    end: Offset,
    /// The bytes of memory that the batch keeps alive.
    pub(super) bytes: usize,
    /// In ascending order. Empty if the batch cannot be decompressed.
    seek_points: Mutex<Vec<SeekPoint>>,
}

/// An offset of a batch from which records can be decoded.
#[derive(Debug)]
struct SeekPoint {
    offset: Offset,
    /// An iterator that continues at `offset`.
    records: Records,
}

/// A position in a batch.
pub(super) struct BatchCursor {
    batch: Arc<SeekableBatch>,
    /// `None` before the first read, and after a record that cannot be decoded.
    records: Option<Records>,
    next: Offset,
    /// The offset of the batch's last seek point, as far as this cursor knows.
    last_seek_point: Offset,
    /// The records from here on cannot be decoded.
    broken_from: Offset,
    /// Offsets whose records compaction has removed.
    gap: Range<Offset>,
}

impl BatchCache {
    /// The batch that holds an offset.
    pub(super) fn find(&self, log: QueueLogKey, offset: Offset) -> Option<Arc<SeekableBatch>> {
        let mut all = self.0.lock();
        let (_, cached) = all
            .range_mut((log, Offset::ZERO)..=(log, offset))
            .next_back()?;
        (offset < cached.batch.end).then(|| {
            cached.used = Instant::now();
            cached.batch.clone()
        })
    }

    pub(super) fn insert(&self, log: QueueLogKey, batch: Arc<SeekableBatch>) {
        let mut all = self.0.lock();
        let mut bytes = batch.bytes + all.values().map(|it| it.batch.bytes).sum::<usize>();
        while (bytes > BYTES_MAX || all.len() >= BATCHES_MAX)
            && let Some((&oldest, _)) = all.iter().min_by_key(|(_, cached)| cached.used)
        {
            bytes -= all.remove(&oldest).map_or(0, |cached| cached.batch.bytes);
        }
        let used = Instant::now();
        all.insert((log, batch.base), CachedBatch { batch, used });
    }

    pub(super) fn forget_unused(&self) {
        (self.0.lock()).retain(|_, cached| cached.used.elapsed() < UNUSED_MAX);
    }
}

impl SeekableBatch {
    /// Decompresses the batch, if it is compressed.
    pub(super) fn new(batch: &Batch) -> Self {
        let base = batch.header().base_offset();
        let end = batch.header().end_offset();
        let records = Records::of(batch, DECOMPRESSED_BYTES_MAX).ok();
        let block_bytes = records.as_ref().map_or(0, Records::bytes_left);
        // The header may overstate the number of records. No record is shorter than seven bytes, which bounds it.
        let seek_points = end.since(base).min(block_bytes as u64 / 7) / SEEK_POINT_DISTANCE;
        let first = records.map(|records| SeekPoint {
            offset: base,
            records,
        });
        Self {
            base,
            end,
            bytes: block_bytes + seek_points as usize * size_of::<SeekPoint>(),
            seek_points: Mutex::new(first.into_iter().collect()),
        }
    }
}

impl BatchCursor {
    pub(super) fn new(batch: Arc<SeekableBatch>) -> Self {
        Self {
            records: None,
            next: batch.base,
            last_seek_point: batch.base,
            broken_from: batch.end,
            gap: Range::default(),
            batch,
        }
    }

    pub(super) fn holds(&self, offset: Offset) -> bool {
        (self.batch.base..self.batch.end).contains(&offset)
    }

    /// The record at an offset of this batch.
    pub(super) fn record(&mut self, offset: Offset) -> RecordAtOffset {
        if offset >= self.broken_from {
            return Err(MissingRecord::Unreadable);
        }
        if self.gap.contains(&offset) {
            return Err(MissingRecord::Absent);
        }
        let is_near = offset >= self.next && offset.since(self.next) < SEEK_POINT_DISTANCE;
        if self.records.is_none() || !is_near {
            self.seek(offset);
        }
        loop {
            let Some(Ok(record)) = self.records.as_mut().and_then(Iterator::next) else {
                self.records = None;
                self.broken_from = self.next;
                return Err(MissingRecord::Unreadable);
            };
            self.next = record.offset.next();
            if self.next.since(self.last_seek_point) >= SEEK_POINT_DISTANCE {
                self.add_seek_point();
            }
            if record.offset >= offset {
                self.gap = offset..record.offset;
                return self
                    .gap
                    .is_empty()
                    .then_some(record)
                    .ok_or(MissingRecord::Absent);
            }
        }
    }

    fn seek(&mut self, offset: Offset) {
        let seek_points = self.batch.seek_points.lock();
        let before = seek_points.partition_point(|point| point.offset <= offset);
        if let Some(point) = seek_points[..before].last() {
            self.next = point.offset;
            self.records = Some(point.records.clone());
        }
    }

    fn add_seek_point(&mut self) {
        let mut seek_points = self.batch.seek_points.lock();
        self.last_seek_point = seek_points
            .last()
            .map_or(self.batch.base, |point| point.offset);
        if let Some(records) = &self.records
            && self.next.since(self.last_seek_point) >= SEEK_POINT_DISTANCE
        {
            seek_points.push(SeekPoint {
                offset: self.next,
                records: records.clone(),
            });
            self.last_seek_point = self.next;
        }
    }
}

#[cfg(test)]
mod tests {
    use model::batch::{BatchBuilder, Codec};
    use model::{PartitionIndex, Term, Timestamp, TopicId};

    use super::*;

    fn batch(base: u64, count: u64, value_bytes: usize) -> Batch {
        let mut builder = BatchBuilder::new(Codec::None);
        for offset in base..base + count {
            let value = format!("{offset:<value_bytes$}");
            builder.push(Timestamp::default(), None, Some(value.as_bytes()), &[]);
        }
        let mut batch = builder.build().unwrap();
        batch.stamp(Offset::new(base), Term::ZERO);
        batch
    }

    fn value(cursor: &mut BatchCursor, offset: u64) -> Option<u64> {
        let value = cursor.record(Offset::new(offset)).ok()?.value?;
        std::str::from_utf8(&value).ok()?.trim().parse().ok()
    }

    #[test]
    fn records_are_found_in_any_order_and_seek_points_are_shared() {
        let seekable = Arc::new(SeekableBatch::new(&batch(100, 1000, 1)));
        let mut cursor = BatchCursor::new(seekable.clone());
        for offset in [100, 101, 1099, 500, 499, 515, 516, 100] {
            assert_eq!(value(&mut cursor, offset), Some(offset));
        }
        assert_eq!(seekable.seek_points.lock().len(), 1000 / 16 + 1);
        let mut other = BatchCursor::new(seekable);
        other.seek(Offset::new(1000));
        assert_eq!(other.next, Offset::new(996));
    }

    #[test]
    fn the_records_before_a_malformed_one_stay_readable() {
        let sound = batch(0, 40, 10);
        let mut block = sound.records().to_vec();
        let half = block.len() / 2;
        block[half..].fill(0xff);
        let broken = Batch::join(sound.header().as_bytes(), block.into()).unwrap();
        let mut cursor = BatchCursor::new(Arc::new(SeekableBatch::new(&broken)));
        let found = [39, 19, 20, 0].map(|offset| value(&mut cursor, offset));
        assert_eq!(found, [None, Some(19), None, Some(0)]);
    }

    #[test]
    fn the_cache_stays_within_its_bytes() {
        let log = (TopicId::from_bytes([1; 16]), PartitionIndex::new(0));
        let cache = BatchCache::default();
        for base in (0..40).map(|number| number * 32) {
            cache.insert(
                log,
                Arc::new(SeekableBatch::new(&batch(base, 32, 32 << 10))),
            );
        }
        let bytes: usize = cache.0.lock().values().map(|it| it.batch.bytes).sum();
        assert!((BYTES_MAX / 2..=BYTES_MAX).contains(&bytes), "{bytes}");
        assert!(cache.find(log, Offset::new(0)).is_none());
        assert!(cache.find(log, Offset::new(40 * 32 - 1)).is_some());
        assert!(cache.find(log, Offset::new(40 * 32)).is_none());
    }
}
