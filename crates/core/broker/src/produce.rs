//! Produces batches: a session submits them, their results come back in the same order.

mod auto_create;
mod check;
mod core_affinity;
mod last_topic;
mod outcome;
mod refused;
mod session;
mod slots;
#[cfg(test)]
mod tests;

use groups::TransactionError;
use model::{Durability, Offset, PartitionIndex, Timestamp, TopicId, TopicName};
use replication::TransactionTerms;

pub use session::{OwnSlot, ProduceResults, ProduceSession};

use crate::{At, ProduceBatchError};

/// A batch's partition and preconditions.
#[derive(Clone, Copy, Debug)]
pub struct Destination<'a> {
    /// The topic.
    pub topic: &'a TopicName,
    /// Only this incarnation of it, where one is named: none is created for it.
    pub id: Option<TopicId>,
    /// The partition.
    pub partition: PartitionIndex,
    /// Only if its first record gets this offset.
    pub offset: Option<Offset>,
    /// Needed by a transactional batch.
    pub transaction: Option<&'a TransactionTicket>,
}

/// The coordinator's verdict on a transactional batch. Its terms have no number if the transaction is open already.
pub type TransactionTicket = Result<TransactionTerms, TransactionError>;

/// The result of one batch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProduceResult<L = u64> {
    /// The caller's own label for the batch.
    pub tag: L,
    /// `None` if the caller answered the batch itself or stopped waiting for it.
    pub outcome: Option<Result<CommittedBatch, At<ProduceBatchError>>>,
}

/// A batch that is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CommittedBatch {
    /// The offset of its first record.
    pub base_offset: Offset,
    /// How many records it has.
    pub records: u32,
    /// What the acknowledgement promises.
    pub durability: Durability,
    /// Whether an earlier attempt had written it; `base_offset` is where.
    pub duplicate: bool,
    /// When it was written, where that is its timestamp: `message.timestamp.type` of the topic.
    pub append_time: Option<Timestamp>,
}
