//! Bounds the memory of one coordinator's committed offsets. Only growth is refused, and new groups first, so that
//! running consumers keep committing.

use super::PartitionId;
use super::offsets::{GROUP_WITH_OFFSETS_BYTES, OffsetAndMetadata};
use super::state::{CoordinatorState, StoredGroup};

/// Groups without offsets cannot use the last part of this many.
const RESERVED_PART: u64 = 8;

/// Pending offsets may take this much beside the limit. One transaction's must fit an entry.
const PENDING_BYTES_MAX: u64 = 12 << 20;

/// The budget during one round. What the round frees counts from the next one on.
pub(crate) struct OffsetBudget {
    limit: u64,
    used: u64,
    pending: u64,
    /// How many offsets the round has refused.
    pub(crate) refused: u64,
}

impl OffsetBudget {
    pub(crate) fn of(state: &CoordinatorState, limit: u64) -> Self {
        Self {
            limit,
            used: state.offset_bytes,
            pending: state.pending_bytes,
            refused: 0,
        }
    }

    /// Reserves a pending offset. Fails with the limit in bytes.
    pub(crate) fn reserve_pending(&mut self, new: Option<&OffsetAndMetadata>) -> Result<(), u64> {
        let pending = self.pending + OffsetAndMetadata::bytes_of(new);
        if pending > PENDING_BYTES_MAX {
            return Err(PENDING_BYTES_MAX);
        }
        self.pending = pending;
        Ok(())
    }

    /// Reserves what `new` adds to the group as stored. `is_first` is true until the request has had an offset
    /// accepted. Fails with the limit in bytes.
    pub(crate) fn reserve(
        &mut self,
        stored: Option<&StoredGroup>,
        (partition, new): (&PartitionId, &OffsetAndMetadata),
        is_first: bool,
    ) -> Result<(), u64> {
        let offsets = stored.map(|kept| &kept.offsets);
        let (growth, limit) = match offsets.filter(|offsets| !offsets.is_empty()) {
            Some(offsets) => {
                let old = offsets.get(partition).map_or(0, OffsetAndMetadata::bytes);
                (new.bytes().saturating_sub(old), self.limit)
            }
            None => (
                new.bytes() + u64::from(is_first) * GROUP_WITH_OFFSETS_BYTES,
                self.limit - self.limit / RESERVED_PART,
            ),
        };
        if growth > 0 && self.used + growth > limit {
            self.refused += 1;
            return Err(limit);
        }
        self.used += growth;
        Ok(())
    }
}
