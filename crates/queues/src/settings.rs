//! What the engine must know of a queue.

use std::time::Duration;

use model::Offset;
use serde::{Deserialize, Serialize};

/// A queue's limits and timers. Lengths, priorities and `message_ttl` apply to lists only.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueSettings {
    /// Higher priorities are treated as this one.
    pub priority_max: u8,
    /// How long a message may be ready, counted from when it is due. Zero delivers at once or never.
    pub message_ttl: Option<Duration>,
    /// The limit of messages that are not held.
    pub length_max: Option<u64>,
    /// The limit of their bodies' bytes.
    pub bytes_max: Option<u64>,
    /// What happens at these limits.
    pub overflow: QueueOverflow,
    /// A message dies when this many of its deliveries have failed.
    pub failures_max: Option<u32>,
    /// The wait before a failed message is ready again. It doubles with each failure.
    pub backoff: Duration,
    /// The longest such wait; never below `backoff`.
    pub backoff_max: Duration,
    /// The limit of messages held by all consumers together.
    pub held_max: Option<u32>,
    /// What happens to dead messages.
    pub dead_letters: DeadLetterPolicy,
    /// Whether only one consumer at a time receives messages.
    pub is_single_active: bool,
    /// Whether the queue becomes unused when its last consumer leaves.
    pub is_auto_delete: bool,
    /// The queue becomes unused after this long without a consumer, a take or a touch.
    pub unused_after: Option<Duration>,
}

/// What a full queue does with a new message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueOverflow {
    /// Accepts it; the oldest ready message dies.
    #[default]
    DropHead,
    /// Refuses it.
    Reject,
    /// Refuses it, and it becomes a dead letter.
    RejectAndDeadLetter,
}

/// What happens to a dead message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeadLetterPolicy {
    /// It is dropped.
    #[default]
    Discard,
    /// It stays until it is redriven or purged.
    Keep,
    /// It stays until the leader has published it elsewhere.
    Forward,
}

/// Why a message died.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DeathReason {
    /// A consumer rejected it.
    Rejected,
    /// Its time to live ended.
    Expired,
    /// The queue was full.
    Overflow,
    /// Too many deliveries failed.
    DeliveryLimit,
}

/// Where a queue's messages come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageSource {
    /// The records that are enqueued. They hold back the log start.
    List,
    /// Every record of the partition from an offset on; `None` is the high watermark. Retention may delete them.
    Window(Option<Offset>),
}
