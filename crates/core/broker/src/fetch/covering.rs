//! Reads only the batches that hold certain offsets.

use std::ops::Range;
use std::sync::Arc;

use boxed::boxed;
use bytes::Bytes;
use model::batch::BatchHeader;
use model::{Isolation, Offset};

use super::read::{FetchDelivery, ReaderView, read_all};
use super::{FetchPermit, FetchedPartition, PartitionFetch};
use crate::partitions::LocalPartition;
use crate::{Broker, FetchError};

/// The smallest and largest size of one read. The size of the records is unknown, so reads start small and double as
/// long as all their batches are wanted.
const READ_BYTES: Range<u64> = 16 << 10..4 << 20;

/// The whole batches that cover some wanted offsets, in offset order.
#[derive(Debug, Default)]
pub struct CoveringBatches {
    /// One batch in each element.
    pub batches: Vec<Bytes>,
    /// The total size of `batches`.
    pub bytes: u64,
    /// The offset ranges of the batches, with adjacent ranges merged.
    pub held: Vec<Range<Offset>>,
    /// Every wanted offset below this one is in `batches`, is a marker, or was aborted.
    pub end_offset: Offset,
}

impl Broker {
    /// Reads the batches that overlap `ranges`, which must be ascending and disjoint, up to `bytes_max`. With
    /// `is_first`, the first batch may exceed that limit. The caller reserves the memory with
    /// [`Broker::reserve_fetched`].
    #[boxed]
    pub async fn read_covering(
        &self,
        partition: &Arc<LocalPartition>,
        ranges: &[Range<Offset>],
        isolation: Isolation,
        bytes_max: u64,
        is_first: bool,
    ) -> Result<CoveringBatches, FetchError> {
        let mut covering = CoveringBatches::default();
        let mut read_bytes = READ_BYTES.start;
        'reads: while let Some(from) = next_wanted(ranges, covering.end_offset) {
            let read = self
                .read_once(partition, from, isolation, read_bytes)
                .await?;
            read_bytes = (2 * read_bytes).min(READ_BYTES.end);
            for (header, batch) in read.batches.into_iter().flat_map(split_batches) {
                covering.end_offset = covering.end_offset.max(header.base_offset());
                let wanted = next_wanted(ranges, covering.end_offset);
                if wanted.is_none_or(|wanted| wanted >= header.end_offset()) {
                    read_bytes = READ_BYTES.start;
                    continue;
                }
                let bytes = covering.bytes + batch.len() as u64;
                if bytes > bytes_max && !(is_first && covering.bytes == 0) {
                    break 'reads;
                }
                covering.bytes = bytes;
                covering.end_offset = header.end_offset();
                covering.batches.push(batch);
                match covering.held.last_mut() {
                    Some(last) if last.end == header.base_offset() => {
                        last.end = header.end_offset()
                    }
                    _ => covering
                        .held
                        .push(header.base_offset()..header.end_offset()),
                }
            }
            covering.end_offset = covering.end_offset.max(read.next_offset);
            if covering.end_offset <= from {
                break;
            }
        }
        let covered = |range: &Range<Offset>| {
            let end = range.end.min(covering.end_offset).max(range.start);
            end.since(range.start)
        };
        let records: u64 = ranges.iter().map(covered).sum();
        self.meters.fetched_bytes.increment(covering.bytes);
        self.meters.fetched_records.increment(records);
        partition.traffic.fetched(records, covering.bytes);
        Ok(covering)
    }

    /// Waits until `bytes` of the fetch memory budget are free, and takes them.
    pub async fn reserve_fetched(&self, bytes: u64) -> FetchPermit {
        self.fetch_budget.take(bytes).await
    }

    async fn read_once(
        &self,
        partition: &Arc<LocalPartition>,
        offset: Offset,
        isolation: Isolation,
        bytes_max: u64,
    ) -> Result<FetchedPartition, FetchError> {
        let wanted = [PartitionFetch {
            topic: partition.topic.clone(),
            id: None,
            partition: partition.partition,
            offset,
            bytes_max: None,
        }];
        let found = [Ok(partition.clone())];
        let view = ReaderView {
            isolation,
            ..ReaderView::default()
        };
        let mut read = read_all(&wanted, &found, bytes_max, FetchDelivery::InMemory, view).await;
        match read.partitions.pop().transpose() {
            Ok(read) => Ok(read.unwrap_or_default()),
            Err(at) => Err(self.repair_on_damage(&at.topic, at.partition, at.error)),
        }
    }
}

/// The first offset in `ranges` that is not below `from`.
fn next_wanted(ranges: &[Range<Offset>], from: Offset) -> Option<Offset> {
    let range = ranges.get(ranges.partition_point(|range| range.end <= from))?;
    Some(range.start.max(from))
}

/// Splits a slice of a read into its batches. The log has already validated them.
fn split_batches(mut slice: Bytes) -> impl Iterator<Item = (BatchHeader, Bytes)> {
    std::iter::from_fn(move || {
        let header = BatchHeader::parse(&slice).ok()?;
        let bytes = header.total_bytes();
        (bytes <= slice.len()).then(|| (header, slice.split_to(bytes)))
    })
}
