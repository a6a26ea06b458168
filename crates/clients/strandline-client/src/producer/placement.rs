//! Chooses a record's partition. Pure: no I/O, no clock.

use std::num::NonZeroU32;

use model::PartitionIndex;
use model::partitioner::partition_for_key;

use super::record::OutgoingRecord;

/// A topic's partition count, batch size limit and sticky partition.
#[derive(Clone, Copy, Debug)]
pub(super) struct StickyPartitioner {
    partitions: NonZeroU32,
    /// Maximum bytes of a batch with several records, before compression.
    pub(super) batch_bytes_max: usize,
    turn: u32,
}

impl StickyPartitioner {
    /// `turn` selects the first partition for records without a key.
    pub(super) fn new(partitions: NonZeroU32, batch_bytes_max: usize, turn: u32) -> Self {
        Self {
            partitions,
            batch_bytes_max,
            turn,
        }
    }

    /// Applies new topic metadata, keeping the round-robin counter.
    pub(super) fn updated(self, partitions: NonZeroU32, batch_bytes_max: usize) -> Self {
        Self::new(partitions, batch_bytes_max, self.turn)
    }

    /// The explicit partition, or else the key's; `None` if the record has neither.
    pub(super) fn fixed(&self, record: &OutgoingRecord) -> Option<PartitionIndex> {
        let of_key = |key| partition_for_key(key, self.partitions);
        record.partition.or(record.key.as_deref().map(of_key))
    }

    /// The current partition for records without a key.
    pub(super) fn sticky(&self) -> PartitionIndex {
        PartitionIndex::new(self.turn % self.partitions)
    }

    /// Advances the sticky partition, round-robin.
    pub(super) fn advance(&mut self) {
        self.turn = (self.turn % self.partitions) + 1;
    }
}
