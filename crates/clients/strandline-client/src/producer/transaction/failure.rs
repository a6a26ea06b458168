//! Errors of transactions.

use rpc::Reason;
use thiserror::Error;

use crate::batch_producer::{ProduceError, ProducerClosed};
use crate::call_error::CallError;
use crate::refusal::Refusal;

/// Why a transaction did not begin, or did not end as it should.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum TransactionFailure {
    /// The producer was opened without [`TransactionSettings`](super::TransactionSettings).
    #[error("the producer has no transactional id; open it with `Producer::open_transactional`")]
    NoTransactionalId,
    /// The producer was closed.
    #[error(transparent)]
    Closed(#[from] ProducerClosed),
    /// A newer producer has the transactional id, or an operator has aborted the transaction. This producer must stop.
    #[error(transparent)]
    Fenced(Refusal),
    /// A record was not acknowledged.
    #[error("a record of the transaction failed: {0}")]
    Record(ProduceError),
    /// The consumer no longer owns all partitions that the transaction has read.
    #[error(
        "the consumer has lost a partition that the transaction read; its next owner reads those records again"
    )]
    PartitionLost,
    /// The consumer returned records before its first transaction, which an abort could not take back.
    #[error(
        "the consumer returned records before its first transaction; read them with `Transaction::next`, or call `Consumer::commit` if they do not belong to it"
    )]
    ReadOutside,
    /// A call failed, for example because the transaction has timed out.
    #[error(transparent)]
    Call(#[from] CallError),
    /// The commit was sent but not confirmed. The transaction is committed or aborted as a whole.
    #[error("it is unknown whether the transaction was committed: {0}")]
    OutcomeUnknown(CallError),
}

impl TransactionFailure {
    /// Whether nothing of the transaction was or will be committed.
    pub fn certainly_not_committed(&self) -> bool {
        !matches!(self, Self::OutcomeUnknown(_))
    }

    /// Whether nothing was committed, and another transaction of this producer may succeed with the same work.
    pub fn is_transient(&self) -> bool {
        // A timeout or a rebalance.
        let ending_one = [
            Reason::ProducerFenced,
            Reason::UnknownMember,
            Reason::StaleGeneration,
            Reason::PartitionNotOwned,
        ];
        match self {
            Self::NoTransactionalId
            | Self::Closed(_)
            | Self::Fenced(_)
            | Self::ReadOutside
            | Self::OutcomeUnknown(_) => false,
            Self::Record(ProduceError::Refused(refusal))
            | Self::Call(CallError::Refused(refusal)) => {
                refusal.is_transient()
                    || refusal.outcome_is_unknown()
                    || ending_one.into_iter().any(|reason| refusal.is(reason))
                    || refusal.is(Reason::InvalidTransactionState)
            }
            Self::Call(error) => error.is_transient(),
            Self::Record(_) | Self::PartitionLost => true,
        }
    }
}
