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

impl QueueSettings {
    /// Whether a message that has failed before dies at its next failure.
    pub fn is_last_attempt(&self, failures: u32) -> bool {
        failures > 0
            && self
                .failures_max
                .is_some_and(|most| failures >= most.saturating_sub(1))
    }

    /// How many of `wanted` messages to hand out together, so that one that always fails takes no others with it. As in
    /// Kafka's share groups, the size halves with each failure from half the delivery limit on, and a last attempt
    /// goes alone. `runs` gives the count and the failures of the next messages.
    pub fn take_size(&self, wanted: u32, runs: impl Iterator<Item = (u32, u32)>) -> u32 {
        let Some(most) = self.failures_max else {
            return wanted;
        };
        let (mut size, mut before) = (wanted, 0_u32);
        for (count, failures) in runs {
            if before >= size {
                break;
            }
            let halvings = failures.saturating_sub(most.div_ceil(2).max(2) - 1);
            let allowed = match self.is_last_attempt(failures) {
                true => 1,
                false => wanted.checked_shr(halvings).unwrap_or(0).max(1),
            };
            // Messages before this run need not wait for it.
            size = size.min(allowed.max(before));
            before = before.saturating_add(count);
        }
        size
    }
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
