//! The entries of a log that carries queues.

use std::ops::Range;
use std::time::Duration;

use model::{Offset, Timestamp};
use serde::{Deserialize, Serialize};

use crate::{
    ConsumerNumber, LeaseRun, MessageRun, MessageSource, OwnerTag, QueueNumber, QueueSessionId,
    QueueSettings,
};

/// One entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueCommand {
    /// The leader's time. The engine's time advances to it first, and never goes back.
    pub now: Timestamp,
    /// The leader's log start. Windows advance to it.
    pub log_start: Offset,
    /// What to do then.
    pub action: QueueAction,
    /// Whether the action leaves work on many runs to the following ticks. Format 2 says so.
    #[serde(skip)]
    pub is_paced: bool,
}

/// What an entry does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueAction {
    /// Nothing but advance the time.
    Tick,
    /// Opens a session and ends the same replica's earlier one. Idempotent while the session is open.
    Open(QueueSessionId),
    /// Applies a session's operations, once and in order.
    Round(SessionRound),
    /// Ends a session: its consumers are detached, and the deliveries tied to it fail.
    End(QueueSessionId),
    /// The preceding batch holds copies of these records, in order. The messages that still live use the copies.
    Moved {
        /// The copies.
        batch: BatchClaim,
        /// The offset and count of each run of originals.
        from: Vec<(Offset, u32)>,
    },
}

/// Names the batch that directly precedes a command. Raft may refuse the batch and accept the command.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchClaim {
    pub crc: u32,
    pub records: u32,
}

/// What one broker's clients have asked of a log since the last round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionRound {
    /// The sender.
    pub session: QueueSessionId,
    /// Counts the session's rounds from 1. Only the next one is applied.
    pub sequence: u64,
    /// The session has received its events up to this number, so the engine drops them.
    pub events_seen: u64,
    /// The records that [`QueueOperation::Enqueue`] refers to.
    pub batch: Option<BatchClaim>,
    /// Applied in order; each has one reply.
    pub operations: Vec<(QueueNumber, QueueOperation)>,
}

/// An operation on one queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueOperation {
    /// Does nothing. It replaces an `Enqueue` when a round is resent without its batch.
    Skip,
    /// Creates the queue, or replaces its settings if `revision` is newer. Replies `Done`.
    Configure {
        /// Orders settings.
        revision: u64,
        /// Used only at creation.
        source: MessageSource,
        /// The settings.
        settings: Box<QueueSettings>,
    },
    /// Deletes the queue and cancels its consumers. Replies `Count` of the ready and delayed messages. With a condition,
    /// an empty and unused queue remains, which only a `Delete` without one removes.
    Delete {
        /// Refuse if it has a consumer.
        if_unused: bool,
        /// Refuse if it has a ready or delayed message.
        if_empty: bool,
    },
    /// Counts as a use of the queue. Replies `Done`.
    Touch,
    /// Adds records of the round's batch to a list. Replies `Count` of the leading records that were accepted.
    Enqueue(EnqueueRun),
    /// Adds a consumer. Replies `Done`.
    Attach(ConsumerNumber, ConsumerTerms),
    /// Changes how many messages a consumer may hold. Replies `Done`.
    SetLimit(ConsumerNumber, u32),
    /// Removes a consumer; its messages stay held. Replies `Detached`.
    Detach(ConsumerNumber),
    /// Hands out at most `count` messages. Replies `Taken`.
    Take {
        /// The limit.
        count: u32,
        /// Who holds them.
        taker: MessageTaker,
    },
    /// Ends or extends leases. Replies `Settled`.
    Settle(Vec<LeaseRun>, Settlement),
    /// Fails all deliveries to an owner. Replies `Count`.
    ReleaseOwner(OwnerTag),
    /// Drops all ready and delayed messages. Replies `Count`.
    Purge,
    /// Drops dead messages: these, or all. Replies `Count`. See also [`DropReason::removal`](crate::DropReason::removal).
    RemoveDead(Option<Vec<MessageRun>>),
    /// Makes dead messages ready, without failures or expiry: these, or all. Replies `Count`.
    Redrive(Option<Vec<MessageRun>>),
    /// Restarts a window at an offset (`None` is the high watermark) and ends its leases. Replies `Done`.
    ResetWindow(Option<Offset>),
    /// These offsets hold no record: a window whose first unread offset is among them moves to their end. Replies `Done`.
    /// Only brokers with transactions know it.
    PassGap(Range<Offset>),
    /// Like `Enqueue`, for consecutive records of the list's intake, if `mark` is the list's mark. That then moves to the
    /// first of them that the list has not taken. Replies `Count` of the mark. Only brokers with transforms know it.
    EnqueueOnce {
        /// The mark that the sender knows; at first 0.
        mark: Offset,
        /// The first record's offset in the intake.
        first: Offset,
        /// The records; may be none.
        run: EnqueueRun,
    },
    /// Like `Delete` with `if_empty`, but a held message or a dead letter refuses it too. It needs metadata format 15.
    DeleteIfDrained {
        /// Also refuse if it has a consumer.
        if_unused: bool,
    },
    /// Like `Redrive`, for as many as the length limits allow. Replies `Redriven`. It needs metadata format 15.
    RedriveWithinLimits(Option<Vec<MessageRun>>),
}

/// Consecutive records of a batch with the same attributes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnqueueRun {
    /// The first record's index in the batch.
    pub first: u32,
    /// The number of records.
    pub count: u32,
    /// Their bodies' total size. Each counts as an equal share, so a queue with a byte limit gets runs of equal sizes.
    pub bytes: u64,
    /// Higher is delivered first.
    pub priority: u8,
    /// The wait before they are due.
    pub delay: Duration,
    /// Their own time to live; the queue's applies if it is shorter.
    pub ttl: Option<Duration>,
}

/// How a consumer receives messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerTerms {
    /// How many messages it may hold.
    pub limit: u32,
    /// Consumers of a lower priority receive messages only while this one is at its limit.
    pub priority: i32,
    /// Whether it must be the only consumer.
    pub is_exclusive: bool,
    /// Whether it only receives what it takes. It is then told how many of its leases have ended.
    pub is_pulling: bool,
    /// How long it holds a message.
    pub lease: LeaseTerm,
}

/// How long a message is held unless it is settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseTerm {
    /// Until the session ends.
    Session,
    /// This long, whatever happens to consumer and session.
    Timed(Duration),
}

/// Who takes messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageTaker {
    /// An attached consumer, on its terms and within its limit.
    Consumer(ConsumerNumber),
    /// A single request.
    Request(LeaseTerm, Option<OwnerTag>),
}

/// What a holder does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Settlement {
    /// Removes it.
    Accept,
    /// Returns it to its position in the queue and counts a failure. The wait replaces the queue's backoff.
    Fail(Option<Duration>),
    /// Returns it at once, without counting a failure.
    Requeue,
    /// As `Requeue`, for a message that no client has seen.
    Unsent,
    /// Makes it a dead letter.
    Reject,
    /// Makes a timed lease end this long from now.
    Extend(Duration),
}
