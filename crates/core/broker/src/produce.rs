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
    /// If set, the topic must have this id, and a missing topic is not created automatically.
    pub id: Option<TopicId>,
    /// The partition.
    pub partition: PartitionIndex,
    /// If set, the batch is appended only if its first record gets this offset.
    pub offset: Option<Offset>,
    /// The coordinator's verdict, which a transactional batch must have.
    pub transaction: Option<&'a TransactionVerdict>,
}

/// The coordinator's verdict on a transactional batch. The terms have no transaction number if the transaction is
/// already open in the partition.
pub type TransactionVerdict = Result<TransactionTerms, TransactionError>;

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
    /// The offset of the batch's first record.
    pub base_offset: Offset,
    /// The number of records in the batch.
    pub records: u32,
    /// The durability that the acknowledgement promises.
    pub durability: Durability,
    /// Whether an earlier attempt had already written the batch. If so, `base_offset` is from that attempt.
    pub duplicate: bool,
    /// The timestamp that the broker gave the batch, if the topic's `message.timestamp.type` is log-append time.
    pub append_time: Option<Timestamp>,
}
