//! The vocabulary of transactions (KIP-98, KIP-890).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{GroupName, GroupNameError, Offset, ProducerId};

/// Names a transactional producer across its restarts. Users choose it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TransactionalId(GroupName);

impl TransactionalId {
    /// Validates the id's length.
    pub fn new(id: &str) -> Result<Self, GroupNameError> {
        let what = "transactional id";
        GroupName::new(id).map(Self).map_err(|error| match error {
            GroupNameError::Empty { .. } => GroupNameError::Empty { what },
            GroupNameError::TooLong { bytes, .. } => GroupNameError::TooLong { what, bytes },
        })
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// An id has the same coordinator as the group of the same name.
    pub fn coordinator_key(&self) -> &GroupName {
        &self.0
    }
}

impl fmt::Display for TransactionalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Orders the transactions of one producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TransactionNumber(pub u64);

/// One incarnation of a producer. A newer epoch fences older ones.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdAndEpoch {
    pub id: ProducerId,
    pub epoch: i16,
}

/// How a transaction ends.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactionOutcome {
    Abort,
    Commit,
}

/// Which records of transactions a reader sees.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// All below the high watermark, also those of open and aborted transactions.
    #[default]
    ReadUncommitted,
    /// Those below the last stable offset that are not aborted.
    ReadCommitted,
}

/// The offsets of one partition in which a producer's batches are aborted.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AbortedRange {
    pub producer: ProducerId,
    pub first_offset: Offset,
    pub marker_offset: Offset,
}
