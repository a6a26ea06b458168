//! What the engine reports: to a command's proposer, and to a session.

use serde::{Deserialize, Serialize};

use crate::{ConsumerNumber, HandedRun, MessageRun};

/// The result of a command, for its proposer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ActionOutcome {
    /// It was applied, now or earlier.
    Applied,
    /// It was not applied: an earlier round, or its batch, is missing. Send it again.
    Resend,
    /// The session has ended, or was never opened.
    SessionEnded,
}

/// An entry of a session's outbox. Events are numbered from 1 and replicated until the session has seen them, so a new
/// leader continues where the last one stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SessionEvent {
    /// The replies to a round that has operations. It precedes the deliveries that the round causes.
    Replies {
        /// The round.
        sequence: u64,
        /// One per operation.
        replies: Vec<OperationReply>,
    },
    /// A consumer now holds these messages.
    Handed(ConsumerNumber, Vec<HandedRun>),
    /// This many leases of a pulling consumer have ended.
    Freed(ConsumerNumber, u32),
    /// The consumer's queue was deleted.
    Cancelled(ConsumerNumber),
}

/// The reply to one operation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationReply {
    /// It was applied.
    Done,
    /// The operation was a `Skip`.
    Skipped,
    /// A number of messages.
    Count(u64),
    /// The consumer is removed.
    Detached {
        /// Whether that left an auto-delete queue unused.
        is_unused: bool,
    },
    /// The messages that the taker now holds.
    Taken {
        /// In delivery order.
        runs: Vec<HandedRun>,
        /// How many are still ready.
        ready: u64,
    },
    /// All leases were settled except these.
    Settled(Vec<(MessageRun, LeaseFault)>),
    /// It had no effect.
    Refused(OperationRefusal),
    /// Dead messages are ready again.
    Redriven {
        /// Their number.
        count: u64,
        /// Whether others stay dead, because they would exceed a length limit.
        is_full: bool,
    },
}

/// Why a lease cannot be settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseFault {
    /// The lease has ended, and the message is still in the queue: ready, delayed, dead or held under another lease.
    Ended,
    /// The queue has no such message: it was acknowledged or dropped, or never existed.
    Unknown,
}

/// Why an operation had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OperationRefusal {
    /// The queue does not exist, or is unused and awaits its deletion.
    UnknownQueue,
    /// The session has no such consumer on this queue.
    UnknownConsumer,
    /// An exclusive consumer cannot share the queue.
    ExclusiveConsumer,
    /// The queue has a consumer.
    InUse,
    /// The queue has messages.
    NotEmpty,
    /// The operation does not fit the queue's source or the round's batch.
    Invalid,
}
