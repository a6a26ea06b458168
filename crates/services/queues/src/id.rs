//! The identities of queues, sessions, consumers, messages and leases.

use std::fmt;
use std::ops::Range;

use model::ReplicaId;
use serde::{Deserialize, Serialize};

macro_rules! number {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number! {
    /// One incarnation of a queue. The topology issues it and never reuses it.
    QueueNumber
}

number! {
    /// A consumer, unique within its session.
    ConsumerNumber
}

number! {
    /// A message: the offset at which it was first written. Copying the record does not change it.
    MessageId
}

number! {
    /// A holder that settles by message id alone, such as a share group's member.
    OwnerTag
}

/// One broker's conversation with one log. A broker's later session ends its earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueueSessionId {
    /// The broker.
    pub replica: ReplicaId,
    /// Its start counter.
    pub start: u64,
    /// Counts its sessions since that start.
    pub serial: u64,
}

/// Messages with consecutive ids.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageRun {
    pub first: MessageId,
    pub count: u32,
}

impl MessageRun {
    /// A single message.
    pub fn one(first: MessageId) -> Self {
        Self { first, count: 1 }
    }

    /// Their ids, as far as they can exist.
    pub fn ids(self) -> Range<u64> {
        self.first.0..self.first.0.saturating_add(self.count.into())
    }

    /// Extends the run if `next` directly follows it, and returns whether it did.
    pub fn try_join(&mut self, next: Self) -> bool {
        let count = self.count.checked_add(next.count);
        let count = count.filter(|_| self.ids().end == next.first.0);
        self.count = count.unwrap_or(self.count);
        count.is_some()
    }
}

/// Proof of holding a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LeaseClaim {
    /// The message is held under the lease with this serial.
    Serial(u32),
    /// The message is held by this owner.
    Owner(OwnerTag),
}

/// Messages and the claim to hold them.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseRun {
    pub messages: MessageRun,
    pub claim: LeaseClaim,
}

/// Messages that were handed out together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandedRun {
    /// The messages.
    pub messages: MessageRun,
    /// Counts each message's leases from 1 and never repeats, not even after a redrive.
    pub serial: u32,
    /// Earlier deliveries that count towards the delivery limit.
    pub failures: u32,
    /// Whether a client may have seen the messages before.
    pub is_redelivered: bool,
}

impl HandedRun {
    /// The messages with the claim that settles them.
    pub fn lease(&self) -> LeaseRun {
        let (messages, claim) = (self.messages, LeaseClaim::Serial(self.serial));
        LeaseRun { messages, claim }
    }
}
