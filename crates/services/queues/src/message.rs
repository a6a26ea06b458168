//! The four states of a message: ready, delayed, held and dead.

use std::iter;
use std::time::Duration;

use model::Timestamp;
use model::planted::Bug;
use serde::{Deserialize, Serialize};

use crate::runs::RunState;
use crate::{ConsumerNumber, DeathReason, LeaseClaim, OwnerTag, QueueSessionId};

/// A ready message, and what a message keeps in every state. It is packed so that a run of them takes 40 bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[repr(C, packed(4))]
pub(crate) struct QueuedMessage {
    /// When it was first due. Zero in a window.
    pub(crate) since: Timestamp,
    /// Its body's bytes. Zero in a window.
    pub(crate) size: u32,
    /// The serial of its latest lease.
    pub(crate) serial: u32,
    pub(crate) failures: u32,
    pub(crate) ttl: PackedTtl,
    pub(crate) priority: u8,
    /// Whether a client may have seen it under a lease that has ended.
    pub(crate) is_seen: bool,
}

impl QueuedMessage {
    pub(crate) fn expiry(&self) -> Option<Timestamp> {
        self.ttl.get().map(|ttl| self.since.plus(ttl))
    }

    pub(crate) fn is_expired(&self, now: Timestamp) -> bool {
        self.expiry().is_some_and(|expiry| expiry <= now)
    }

    /// Whether it is offered to consumers once, when it is due, and expires if none takes it.
    pub(crate) fn is_immediate(&self) -> bool {
        self.ttl.get() == Some(Duration::ZERO)
    }
}

impl RunState for QueuedMessage {
    type Key = Timestamp;

    fn keys(&self) -> impl Iterator<Item = Timestamp> {
        self.expiry().into_iter()
    }

    fn weight(&self) -> u32 {
        self.size
    }
}

/// An optional time to live in 48 bits: its milliseconds plus one. More than 8,900 years count as none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "Option<Duration>", into = "Option<Duration>")]
pub(crate) struct PackedTtl([u8; 6]);

impl PackedTtl {
    fn get(self) -> Option<Duration> {
        let [a, b, c, d, e, f] = self.0;
        let millis = u64::from_le_bytes([a, b, c, d, e, f, 0, 0]).checked_sub(1)?;
        Some(Duration::from_millis(millis))
    }
}

impl From<Option<Duration>> for PackedTtl {
    fn from(ttl: Option<Duration>) -> Self {
        let packed = ttl.and_then(|ttl| u64::try_from(ttl.as_millis() + 1).ok());
        match packed.map(u64::to_le_bytes) {
            Some([a, b, c, d, e, f, 0, 0]) => Self([a, b, c, d, e, f]),
            _ => Self::default(),
        }
    }
}

impl From<PackedTtl> for Option<Duration> {
    fn from(ttl: PackedTtl) -> Self {
        ttl.get()
    }
}

/// A message that waits for its delay or its backoff.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DelayedState {
    pub(crate) message: QueuedMessage,
    pub(crate) due: Timestamp,
}

impl RunState for DelayedState {
    type Key = Timestamp;

    fn keys(&self) -> impl Iterator<Item = Timestamp> {
        iter::once(self.due)
    }

    fn weight(&self) -> u32 {
        self.message.size
    }
}

/// A message under a lease.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct HeldState {
    pub(crate) message: QueuedMessage,
    /// The session that it was handed to.
    pub(crate) session: QueueSessionId,
    pub(crate) holder: LeaseHolder,
    /// `None` if the lease ends with the session.
    pub(crate) until: Option<Timestamp>,
}

/// Who in a session holds a message.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum LeaseHolder {
    /// `attached` distinguishes the consumer from a later one with the same number.
    Consumer {
        number: ConsumerNumber,
        attached: u64,
    },
    Request(Option<OwnerTag>),
}

/// An event that ends a lease. Times sort first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum LeaseTrigger {
    Time(Timestamp),
    Session(QueueSessionId),
    Owner(OwnerTag),
}

impl HeldState {
    /// Whether the lease still runs, and is the one that `claim` names. Its timer may be overdue.
    pub(crate) fn is_claimed_by(&self, claim: LeaseClaim, now: Timestamp) -> bool {
        let is_named = match claim {
            LeaseClaim::Serial(serial) => serial == self.message.serial,
            LeaseClaim::Owner(owner) => self.holder == LeaseHolder::Request(Some(owner)),
        };
        (is_named || Bug::SettleStaleLease.is_planted())
            && self.until.is_none_or(|until| now < until)
    }
}

impl RunState for HeldState {
    type Key = LeaseTrigger;

    fn keys(&self) -> impl Iterator<Item = LeaseTrigger> {
        let term = self
            .until
            .map_or(LeaseTrigger::Session(self.session), LeaseTrigger::Time);
        let owner = match self.holder {
            LeaseHolder::Request(owner) => owner.map(LeaseTrigger::Owner),
            LeaseHolder::Consumer { .. } => None,
        };
        iter::once(term).chain(owner)
    }

    fn weight(&self) -> u32 {
        self.message.size
    }
}

/// A dead letter.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct DeadState {
    pub(crate) message: QueuedMessage,
    pub(crate) reason: DeathReason,
    pub(crate) died_at: Timestamp,
}

impl RunState for DeadState {
    type Key = ();

    fn weight(&self) -> u32 {
        self.message.size
    }
}
