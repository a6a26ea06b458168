//! The messages of a queue: to send, leased, and dead.

use std::time::Duration;

use bytes::Bytes;
use model::Timestamp;
use model::batch::RecordHeader;
use rpc::v1;

use crate::amqp::AmqpEnvelope;
use crate::wire::{self, Problem};

/// A message to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutgoingMessage {
    /// The key. In a window's topic it selects the partition.
    pub key: Option<Bytes>,
    /// The value; `None` is null, which differs from empty.
    pub value: Option<Bytes>,
    /// The headers, in order. Keys may repeat.
    pub headers: Vec<RecordHeader>,
    /// Higher priorities are delivered first, up to the queue's highest.
    pub priority: u8,
    /// The wait before it is ready. Lists only.
    pub delay: Duration,
    /// How long it may be ready before it dies. Lists only.
    pub ttl: Option<Duration>,
}

/// A stored message.
#[derive(Clone, Debug, PartialEq)]
pub struct QueueMessage {
    /// Its id within the queue, the same in each delivery.
    pub id: String,
    /// When it was written.
    pub timestamp: Timestamp,
    /// The key; `None` is null, which differs from empty.
    pub key: Option<Bytes>,
    /// The value, or an AMQP message's body.
    pub value: Option<Bytes>,
    /// The record's headers, in order.
    pub headers: Vec<RecordHeader>,
    /// Set if it was published to an exchange.
    pub amqp: Option<AmqpEnvelope>,
}

/// A message under a lease.
#[derive(Clone, Debug, PartialEq)]
pub struct LeasedMessage {
    /// The message.
    pub message: QueueMessage,
    /// Settles this delivery, at any broker and from any process.
    pub lease: String,
    /// The length that the lease began with.
    pub lease_duration: Duration,
    /// At least this much remained of it when the broker read the message.
    pub lease_left: Duration,
    /// The failed deliveries so far, plus 1.
    pub attempt: u64,
    /// Whether a client may have seen the message before.
    pub is_redelivered: bool,
}

/// A dead letter.
#[derive(Clone, Debug, PartialEq)]
pub struct DeadMessage {
    /// The message.
    pub message: QueueMessage,
    /// Why it died: `rejected`, `expired`, `maxlen` or `delivery_limit`.
    pub reason: String,
    /// Its failed deliveries.
    pub attempts: u64,
    /// When it died.
    pub died_at: Timestamp,
}

impl OutgoingMessage {
    /// Creates a message with only a value.
    pub fn new(value: impl Into<Bytes>) -> Self {
        Self {
            value: Some(value.into()),
            ..Self::default()
        }
    }

    pub(super) fn field(self) -> v1::SendEntry {
        let header = |RecordHeader { key, value }| v1::Header { key, value };
        v1::SendEntry {
            record: Some(v1::Record {
                key: self.key,
                value: self.value,
                headers: self.headers.into_iter().map(header).collect(),
                ..v1::Record::default()
            }),
            priority: self.priority.into(),
            delay_ms: wire::millis_field(self.delay),
            ttl_ms: self.ttl.map(wire::millis_field),
        }
    }
}

impl QueueMessage {
    pub(super) fn read(message: Option<v1::QueueMessage>) -> Result<Self, Problem> {
        let message = message.ok_or("the message is missing")?;
        let record = message.record.ok_or("the record is missing")?;
        let header = |v1::Header { key, value }| RecordHeader { key, value };
        Ok(Self {
            id: message.id,
            timestamp: Timestamp::from_millis(record.timestamp_ms()),
            key: record.key,
            value: record.value,
            headers: record.headers.into_iter().map(header).collect(),
            amqp: message.amqp.map(AmqpEnvelope::read),
        })
    }
}

impl LeasedMessage {
    pub(crate) fn read(leased: v1::LeasedMessage) -> Result<Self, Problem> {
        Ok(Self {
            message: QueueMessage::read(leased.message)?,
            lease: leased.lease,
            lease_duration: wire::duration("lease_ms", leased.lease_ms)?,
            lease_left: wire::duration("lease_left_ms", leased.lease_left_ms)?,
            attempt: wire::count("attempt", leased.attempt)?,
            is_redelivered: leased.redelivered,
        })
    }
}

impl DeadMessage {
    pub(super) fn read(dead: v1::DeadLetterInfo) -> Result<Self, Problem> {
        Ok(Self {
            message: QueueMessage::read(dead.message)?,
            reason: dead.reason,
            attempts: wire::count("attempts", dead.attempts)?,
            died_at: Timestamp::from_millis(dead.died_at_ms),
        })
    }
}
