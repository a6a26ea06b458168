//! Which partition of a topic a record goes to. Pure: no I/O, no clock.

use std::num::NonZeroU32;

use model::PartitionIndex;
use model::partitioner::partition_for_key;

use super::record::OutgoingRecord;

/// What must be known of a topic to make batches for it, and whose turn it is there.
#[derive(Clone, Copy, Debug)]
pub(super) struct Placement {
    partitions: NonZeroU32,
    /// Most bytes of a batch with several records, before compression.
    pub(super) batch_bytes_max: usize,
    turn: u32,
}

impl Placement {
    /// `turn` chooses where records without a key begin.
    pub(super) fn new(partitions: NonZeroU32, batch_bytes_max: usize, turn: u32) -> Self {
        Self {
            partitions,
            batch_bytes_max,
            turn,
        }
    }

    /// The same after the topic has changed: it may have more partitions.
    pub(super) fn updated(self, partitions: NonZeroU32, batch_bytes_max: usize) -> Self {
        Self::new(partitions, batch_bytes_max, self.turn)
    }

    /// The partition that is named, else the key's; `None` where any will do.
    pub(super) fn fixed(&self, record: &OutgoingRecord) -> Option<PartitionIndex> {
        let of_key = |key| partition_for_key(key, self.partitions);
        record.partition.or(record.key.as_deref().map(of_key))
    }

    /// Where records without a key go now.
    pub(super) fn sticky(&self) -> PartitionIndex {
        PartitionIndex::new(self.turn % self.partitions)
    }

    /// Has them go to the next partition: each has its turn.
    pub(super) fn move_on(&mut self) {
        self.turn = (self.turn % self.partitions) + 1;
    }
}
