//! Errors of transactions. Brokers exchange them by position.

use model::TransactionalId;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::TIMEOUT_MAX;

/// Why a transaction's request failed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionError {
    #[error(
        "this broker does not coordinate transactional id `{0}`; look its coordinator up again"
    )]
    NotCoordinator(TransactionalId),
    /// The request may have taken effect. Repeating it is safe.
    #[error("transactional id `{0}` cannot be coordinated now: {1}")]
    Unavailable(TransactionalId, String),
    #[error("the last transaction of `{0}` is still ending; try again")]
    StillEnding(TransactionalId),
    #[error(
        "transactional id `{0}` is unknown or has another producer id; it may have expired, so start the producer again"
    )]
    UnknownProducer(TransactionalId),
    #[error(
        "the producer of `{0}` is fenced: its transaction timed out or was aborted, or a newer producer has that id"
    )]
    Fenced(TransactionalId),
    #[error("`{0}` has no ongoing transaction, and its last one did not end that way")]
    NotOngoing(TransactionalId),
    #[error("the partition or group is in no ongoing transaction of `{0}`; add it first")]
    NotAdded(TransactionalId),
    #[error("a partition for the transaction of `{0}` does not exist, or not yet")]
    UnknownPartition(TransactionalId),
    #[error("a transaction timeout of {wanted_ms} ms is out of bounds; use 1 to {} ms", TIMEOUT_MAX.as_millis())]
    Timeout { wanted_ms: u32 },
    #[error(
        "the coordinator of `{id}` has {limit} open transactions and takes no new id; end some of them"
    )]
    TooManyIds { id: TransactionalId, limit: usize },
    #[error(
        "the partitions and groups in open transactions would exceed {limit} bytes at the coordinator of `{id}`; use smaller transactions"
    )]
    TooManyParticipants { id: TransactionalId, limit: usize },
    /// See [`EndOrigin`](super::EndOrigin).
    #[error(
        "a request to end the transaction of `{0}` came on an older connection, and may mean an earlier one; send it again"
    )]
    StaleConnection(TransactionalId),
    /// Repeat the request with a spare one.
    #[error("`{0}` needs a new producer id; try again")]
    NeedsProducerId(TransactionalId),
}

impl TransactionError {
    /// Whether the same request may succeed later.
    pub const fn is_transient(&self) -> bool {
        match self {
            Self::NotCoordinator(_)
            | Self::Unavailable(..)
            | Self::StillEnding(_)
            | Self::UnknownPartition(_)
            | Self::StaleConnection(_)
            | Self::NeedsProducerId(_) => true,
            Self::UnknownProducer(_)
            | Self::Fenced(_)
            | Self::NotOngoing(_)
            | Self::NotAdded(_)
            | Self::Timeout { .. }
            | Self::TooManyIds { .. }
            | Self::TooManyParticipants { .. } => false,
        }
    }
}
