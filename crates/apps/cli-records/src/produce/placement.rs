//! Chooses a record's partition.

use std::num::NonZeroU32;

use model::PartitionIndex;
use model::partitioner::partition_for_key;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinePartitioner {
    /// The partition from `--partition`.
    Fixed(PartitionIndex),
    /// By key, as in Kafka. Records without a key go to `sticky`, which advances after each batch.
    Spread {
        partitions: NonZeroU32,
        sticky: PartitionIndex,
    },
    /// The partition count is not known yet.
    Unknown,
}

impl LinePartitioner {
    /// `seed` selects the first partition for records without a key.
    pub(super) fn spread(partitions: NonZeroU32, seed: u32) -> Self {
        Self::Spread {
            partitions,
            sticky: PartitionIndex::new(seed % partitions),
        }
    }

    /// The record's partition, if known.
    pub(super) fn of(&self, key: Option<&[u8]>) -> Option<PartitionIndex> {
        match (self, key) {
            (Self::Fixed(partition), _) => Some(*partition),
            (Self::Spread { partitions, .. }, Some(key)) => {
                Some(partition_for_key(key, *partitions))
            }
            (Self::Spread { sticky, .. }, None) => Some(*sticky),
            (Self::Unknown, _) => None,
        }
    }

    /// Advances the sticky partition if its batch has ended.
    pub(super) fn batch_ended(&mut self, partition: PartitionIndex) {
        if let Self::Spread { partitions, sticky } = self
            && *sticky == partition
        {
            *sticky = PartitionIndex::new((partition.get() + 1) % *partitions);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_without_a_key_move_on_when_their_batch_ends_and_only_then() {
        let mut placement = LinePartitioner::spread(NonZeroU32::new(3).unwrap(), 5);
        assert_eq!(placement.of(None), Some(PartitionIndex::new(2)));
        placement.batch_ended(PartitionIndex::new(1));
        assert_eq!(placement.of(None), Some(PartitionIndex::new(2)));
        placement.batch_ended(PartitionIndex::new(2));
        assert_eq!(placement.of(None), Some(PartitionIndex::new(0)));
    }
}
