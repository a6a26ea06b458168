//! Consumer errors.

use model::Offset;
use model::batch::{BatchError, RecordError};
use thiserror::Error;

use crate::call_error::CallError;
use crate::refusal::Refusal;
use crate::topic_partition::TopicPartition;

/// Why reading or committing failed.
#[derive(Clone, Debug, Error)]
pub enum ConsumeError {
    /// A call failed, or a stream could not be opened or reopened in time.
    #[error(transparent)]
    Call(#[from] CallError),
    /// A received batch is corrupt.
    #[error(transparent)]
    Damaged(#[from] DamagedError),
    /// The broker refused one partition.
    #[error("{partition}: {refusal}")]
    Partition {
        /// The partition.
        partition: TopicPartition,
        /// The broker's error.
        refusal: Refusal,
    },
    /// Nothing was committed, because this consumer is no longer, or not yet, a member of the group.
    #[error(
        "this consumer is currently not a member of group `{group}`: nothing was committed, and other members resume from the previous commit"
    )]
    OutOfGroup {
        /// The group.
        group: String,
    },
}

impl ConsumeError {
    /// Whether the error is transient.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Call(error) => error.is_transient(),
            Self::Partition { refusal, .. } => refusal.is_transient(),
            Self::Damaged(_) => false,
            Self::OutOfGroup { .. } => true,
        }
    }
}

/// A corrupt batch: damaged in transit, or written that way by its producer.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{partition}: the batch at offset {at} cannot be read: {damage}")]
pub struct DamagedError {
    /// The batch's partition.
    pub partition: TopicPartition,
    /// The batch's base offset, or the end offset of the previous batch.
    pub at: Offset,
    /// The kind of damage.
    #[source]
    pub damage: Damage,
}

/// What is wrong with a batch.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum Damage {
    /// The batch's framing or checksum is invalid.
    #[error(transparent)]
    Batch(BatchError),
    /// The batch's records cannot be decoded.
    #[error(transparent)]
    Records(RecordError),
}
