//! What the clients of one queue did and saw. All times are of one monotonic clock.

use std::time::Duration;

/// The operations on one queue, in any order.
#[derive(Clone, Debug, Default)]
pub struct QueueHistory {
    /// Each value is sent once.
    pub sends: Vec<Sent>,
    /// Of workers that see their leases.
    pub deliveries: Vec<Delivered>,
    /// What those workers did with them.
    pub settlements: Vec<Settled>,
    /// Of workers whose library holds the leases.
    pub handlers: Vec<Handled>,
    /// When a request began that found no message ready, delayed or held. Without it no message counts as lost.
    pub drained: Option<Duration>,
    /// All dead letters, read after that.
    pub dead: Vec<Dead>,
}

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It took effect before this time.
    Done(Duration),
    /// It certainly has no effect.
    Refused,
    /// It may take effect, even later.
    Unknown,
}

impl Outcome {
    /// Whether it certainly took effect.
    pub fn is_done(self) -> bool {
        matches!(self, Self::Done(_))
    }

    pub(super) fn was_done_before(self, time: Duration) -> bool {
        matches!(self, Self::Done(at) if at < time)
    }
}

/// A message as a client read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The broker's name for it, unique in the queue.
    pub id: String,
    /// What it holds.
    pub value: String,
}

/// A request to add a message.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct Sent {
    pub value: String,
    pub began: Duration,
    pub outcome: Outcome,
}

/// A worker received a message under a lease.
#[derive(Clone, Debug)]
pub struct Delivered {
    /// The message.
    pub message: Message,
    /// Grows with each lease of the message.
    pub serial: u32,
    /// The earlier failed deliveries, as the broker counts them.
    pub failures: u32,
    /// When the message arrived. The lease began before, and may have ended.
    pub arrived: Duration,
    /// A timed lease lasts at least until then, unless its holder changes it. `None` if it lasts for a session.
    pub promised: Option<Duration>,
}

/// A request to end or extend the lease `serial` of the message `id`.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct Settled {
    pub id: String,
    pub serial: u32,
    pub verdict: Verdict,
    pub began: Duration,
    pub outcome: Outcome,
}

/// What a holder does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Removes it.
    Accept,
    /// Returns it and counts a failure.
    Fail,
    /// Returns it without counting one.
    Requeue,
    /// Makes it a dead letter.
    Reject,
    /// Makes a timed lease end this long from now.
    Extend(Duration),
}

impl Verdict {
    pub(super) fn extension(self) -> Option<Duration> {
        match self {
            Self::Extend(duration) => Some(duration),
            _ => None,
        }
    }
}

/// One run of a handler.
#[derive(Clone, Debug)]
pub struct Handled {
    /// The message.
    pub message: Message,
    /// The earlier failed deliveries, as the broker counts them.
    pub failures: u32,
    /// When it started.
    pub began: Duration,
    /// The last time at which it certainly ran.
    pub ended: Duration,
    /// Whether it succeeded, so that its library tried to accept the message.
    pub is_done: bool,
}

/// A dead letter.
#[derive(Clone, Debug)]
pub struct Dead {
    /// The message.
    pub message: Message,
    /// Its failed deliveries.
    pub failures: u32,
    /// Whether it died of the delivery limit.
    pub is_over_limit: bool,
}
