//! Committed offsets.

use model::{Offset, Timestamp};
use serde::{Deserialize, Serialize};

use crate::GroupsMachine;

/// The longest metadata of a committed offset, in bytes: `offset.metadata.max.bytes`, as in Kafka.
pub const COMMIT_METADATA_BYTES_MAX: usize = 4_096;

/// Default of the memory for the committed offsets of all coordinators, in bytes.
pub const OFFSETS_MEMORY_DEFAULT: u64 = 256 << 20;

/// The memory of an offset without its metadata, and as much again for its copy in a checkpoint and for the allocator.
const OFFSET_BYTES: u64 = 2 * size_of::<(crate::PartitionId, OffsetAndMetadata)>() as u64;

/// The memory of a group with offsets: its name, its record and its place in the tree of groups.
pub(crate) const GROUP_WITH_OFFSETS_BYTES: u64 = 1 << 10;

/// A committed offset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OffsetAndMetadata {
    /// The first offset that is not processed yet.
    pub offset: Offset,
    /// The leader epoch of the last processed record, if the consumer sent it.
    pub leader_epoch: Option<u32>,
    /// Opaque to the broker.
    pub metadata: String,
    /// The commit time.
    pub at: Timestamp,
}

impl OffsetAndMetadata {
    /// Its approximate memory.
    pub(crate) fn bytes(&self) -> u64 {
        OFFSET_BYTES + self.metadata.len() as u64
    }

    /// The same, of a pending offset or deletion.
    pub(crate) fn bytes_of(pending: Option<&Self>) -> u64 {
        pending.map_or(OFFSET_BYTES, Self::bytes)
    }
}

impl GroupsMachine {
    /// The approximate memory of all committed offsets.
    pub fn offset_bytes(&self) -> u64 {
        self.groups().offset_bytes
    }
}
