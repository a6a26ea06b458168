//! Violations in a history of transactions and compacted topics.

use std::time::Duration;

use thiserror::Error;

use super::Partition;

/// A broken rule, with the facts.
#[derive(Clone, Debug, Error, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the messages say what the fields are")]
pub enum TransactionAnomaly {
    #[error("transaction {transaction} was read, but not its record at {offset} of {partition:?}")]
    Torn {
        transaction: usize,
        partition: Partition,
        offset: u64,
    },
    #[error("transaction {transaction} was open or aborted, and read at {offset} of {partition:?}")]
    DirtyRead {
        transaction: usize,
        partition: Partition,
        offset: u64,
    },
    #[error("{partition:?}: offset {offset} was read under the last stable offset {last_stable}")]
    UnstableRead {
        partition: Partition,
        offset: u64,
        last_stable: u64,
    },
    #[error("{partition:?}: the last stable offset went from {from} back to {to} at {at:?}")]
    StableWentBack {
        partition: Partition,
        at: Duration,
        from: u64,
        to: u64,
    },
    #[error("{partition:?}: broker {broker} lacks the committed record at {offset}")]
    Lost {
        partition: Partition,
        offset: u64,
        broker: u32,
    },
    #[error(
        "{partition:?}: broker {broker} gives a record at {offset} that was not written there, or out of order"
    )]
    Misplaced {
        partition: Partition,
        offset: u64,
        broker: u32,
    },
    #[error("transaction {transaction} was read, although its commit was refused")]
    RefusedButVisible { transaction: usize },
    #[error("transaction {transaction} was committed after a newer producer had taken `{id}`")]
    FencedCommit { transaction: usize, id: String },
    #[error("group `{group}` had offset {offset} without a committed transaction")]
    OffsetUncommitted { group: String, offset: u64 },
    #[error("group `{group}` had the stable offset {found:?} after {committed} was committed")]
    OffsetBehind {
        group: String,
        found: Option<u64>,
        committed: u64,
    },
    #[error(
        "{partition:?}: broker {broker} lacks the tombstone at {offset} for a reader that is {behind:?} behind"
    )]
    DeletionMissed {
        partition: Partition,
        offset: u64,
        broker: u32,
        behind: Duration,
    },
    #[error(
        "{partition:?}: the last stable offset stays at {last_stable}, and should have reached {due}"
    )]
    Hanging {
        partition: Partition,
        last_stable: u64,
        due: u64,
    },
}

impl TransactionAnomaly {
    /// The number of the broken rule, without its `T`.
    pub const fn rule(&self) -> u8 {
        match self {
            Self::Torn { .. } => 1,
            Self::DirtyRead { .. } | Self::UnstableRead { .. } => 2,
            Self::StableWentBack { .. } => 3,
            Self::RefusedButVisible { .. } | Self::FencedCommit { .. } => 4,
            Self::Lost { partition, .. } | Self::Misplaced { partition, .. } => match partition {
                Partition::Whole(_) => 4,
                Partition::Compacted(_) => 6,
            },
            Self::OffsetUncommitted { .. } | Self::OffsetBehind { .. } => 5,
            Self::DeletionMissed { .. } => 7,
            Self::Hanging { .. } => 8,
        }
    }
}
