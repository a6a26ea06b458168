//! What can be read from the engine without changing it.

use std::time::Duration;

use model::Offset;
use serde::{Deserialize, Serialize};

use crate::{DeathReason, DropCounts, MessageId, MessageRun, QueueNumber};

/// A queue's counts in one log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueCounts {
    /// Messages that can be handed out.
    pub ready: u64,
    /// Messages that wait for a delay or a backoff.
    pub delayed: u64,
    /// Messages under a lease.
    pub held: u64,
    /// Dead messages that are kept, or not yet forwarded.
    pub dead: u64,
    /// The bodies' bytes of ready and delayed messages; 0 for a window.
    pub bytes: u64,
    /// Attached consumers.
    pub consumers: u32,
    /// Deliveries since the queue was created.
    pub delivered_total: u64,
    /// Those that were not the message's first.
    pub redelivered_total: u64,
    /// Messages that were accepted.
    pub accepted_total: u64,
    /// Messages that died.
    pub dead_total: u64,
    /// The age of a list's oldest ready or held message. A window does not know its records' times.
    pub oldest_age: Option<Duration>,
    /// The first offset of a window that is neither accepted nor dead.
    pub window_start: Option<Offset>,
    /// Messages that a rule has dropped. Brokers exchange them apart from the rest.
    #[serde(skip)]
    pub dropped: DropCounts,
}

/// A queue without consumers that expires unless it is used.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdleQueue {
    pub number: QueueNumber,
    pub unused_after: Duration,
    pub is_auto_delete: bool,
}

/// Messages and where their records are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocatedRun {
    /// The messages.
    pub messages: MessageRun,
    /// The first one's record; the others follow it.
    pub offset: Offset,
}

/// Messages that died together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadRun {
    /// The messages and their records.
    pub located: LocatedRun,
    /// Why they died.
    pub reason: DeathReason,
    /// Their failed deliveries.
    pub failures: u32,
    /// When they died, in the engine's time.
    pub died_at: model::Timestamp,
}

/// The states of a message that is not dead.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LivingState {
    Ready,
    Delayed,
    Held,
}

/// A position among the messages in one state. Only ready ones are ordered by priority.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeekPosition {
    pub priority: u8,
    pub id: MessageId,
}

impl PeekPosition {
    /// Before every message.
    pub const FIRST: Self = Self {
        priority: u8::MAX,
        id: MessageId(0),
    };
}

/// What the engine knows of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageFacts {
    /// Its priority in the queue.
    pub priority: u8,
    /// Its failed deliveries.
    pub failures: u32,
    /// When its delay or its timed lease ends.
    pub until: Option<model::Timestamp>,
}

/// What a consumer has of a queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerLoad {
    /// The messages that it holds.
    pub held: u32,
    /// False while it waits behind a single active consumer.
    pub is_active: bool,
}
