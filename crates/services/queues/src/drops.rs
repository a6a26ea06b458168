//! Counts the messages that a rule has dropped.

use std::fmt;

use crate::{DeathReason, MessageId, MessageRun, QueueOperation};

/// Why a message is gone although no client has accepted or deleted it. The order is stored: add new ones at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DropReason {
    /// A consumer rejected it, and its queue discards dead letters. So do the queues of the next three.
    Rejected,
    /// Its time to live ended.
    Expired,
    /// The queue was full.
    Overflow,
    /// Too many deliveries failed.
    DeliveryLimit,
    /// The log start of a window's partition passed it.
    Retention,
    /// A window had too many dead letters.
    DeadLetterLimit,
    /// Its dead-letter exchange is missing, or routed it to no queue.
    Unroutable,
    /// Its dead-letter exchange routed it only to queues that it has died in.
    Cycle,
}

impl DropReason {
    /// In the stored order.
    pub const ALL: [Self; 8] = [
        Self::Rejected,
        Self::Expired,
        Self::Overflow,
        Self::DeliveryLimit,
        Self::Retention,
        Self::DeadLetterLimit,
        Self::Unroutable,
        Self::Cycle,
    ];

    /// Its name in metrics, logs and the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Rejected => "rejected",
            Self::Expired => "expired",
            Self::Overflow => "overflow",
            Self::DeliveryLimit => "delivery_limit",
            Self::Retention => "retention",
            Self::DeadLetterLimit => "dead_letter_limit",
            Self::Unroutable => "unroutable",
            Self::Cycle => "cycle",
        }
    }

    pub(crate) fn of_code(code: u64) -> Option<Self> {
        Self::ALL.get(usize::try_from(code).ok()?).copied()
    }

    /// The operation that removes these dead messages and counts them. A last, empty run holds the reason, so earlier
    /// versions remove the same messages.
    pub fn removal(self, mut runs: Vec<MessageRun>) -> QueueOperation {
        let first = MessageId(self as u64);
        runs.push(MessageRun { first, count: 0 });
        QueueOperation::RemoveDead(Some(runs))
    }

    pub(crate) fn of_removal(runs: &[MessageRun]) -> Option<Self> {
        Self::of_code(runs.last().filter(|run| run.count == 0)?.first.0)
    }
}

impl From<DeathReason> for DropReason {
    fn from(reason: DeathReason) -> Self {
        match reason {
            DeathReason::Rejected => Self::Rejected,
            DeathReason::Expired => Self::Expired,
            DeathReason::Overflow => Self::Overflow,
            DeathReason::DeliveryLimit => Self::DeliveryLimit,
        }
    }
}

/// Dropped messages by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DropCounts {
    counts: [u64; DropReason::ALL.len()],
    /// Whether a leader of an earlier version, which counts nothing, has answered for a part.
    pub is_incomplete: bool,
}

impl DropCounts {
    /// The messages that were dropped for one reason.
    pub fn of(&self, reason: DropReason) -> u64 {
        self.counts[reason as usize]
    }

    /// The reasons that have occurred.
    pub fn iter(&self) -> impl Iterator<Item = (DropReason, u64)> + use<> {
        let all = DropReason::ALL.into_iter().zip(self.counts);
        all.filter(|(_, count)| *count > 0)
    }

    /// Counts more messages.
    pub fn add(&mut self, reason: DropReason, count: u64) {
        self.counts[reason as usize] = self.of(reason).saturating_add(count);
    }

    /// The sum of both.
    pub fn plus(mut self, other: &Self) -> Self {
        other
            .iter()
            .for_each(|(reason, count)| self.add(reason, count));
        self.is_incomplete |= other.is_incomplete;
        self
    }

    /// What was added since `earlier`.
    pub fn since(mut self, earlier: &Self) -> Self {
        for (count, earlier) in self.counts.iter_mut().zip(earlier.counts) {
            *count = count.saturating_sub(earlier);
        }
        self
    }
}

/// For example `3 expired, 1 overflow`.
impl fmt::Display for DropCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (reason, count)) in self.iter().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            write!(f, "{comma}{count} {}", reason.name())?;
        }
        Ok(())
    }
}
