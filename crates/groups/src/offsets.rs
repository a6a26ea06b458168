//! Committed offsets.

use model::{Offset, Timestamp};
use serde::{Deserialize, Serialize};

/// The longest metadata of a committed offset, in bytes: `offset.metadata.max.bytes`, as in Kafka.
pub const COMMIT_METADATA_BYTES_MAX: usize = 4_096;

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
