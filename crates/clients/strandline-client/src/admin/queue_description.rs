//! A queue, its settings and its counts.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Offset, PartitionIndex};
use rpc::v1;

use crate::amqp::{AmqpTable, read_table};
use crate::wire::{self, Problem};

/// A queue's settings. In a [`NewQueue`](crate::NewQueue) `None` is the default; in a description it is no limit.
/// Time to live, priorities and length limits apply to lists only.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueOptions {
    /// The lease of a request that names none. Default 30 s.
    pub lease: Option<Duration>,
    /// A message dies when this many deliveries have failed; 0 is no limit. Default 5.
    pub attempts: Option<u64>,
    /// The wait after a message's first failure. It doubles with each further one. Default 1 s.
    pub backoff: Option<Duration>,
    /// The longest such wait. Default 1 minute.
    pub backoff_max: Option<Duration>,
    /// How long a message may be ready before it dies.
    pub message_ttl: Option<Duration>,
    /// The highest priority, up to 255. Default 0.
    pub priority_max: Option<u64>,
    /// The limit of messages that are not held.
    pub length_max: Option<u64>,
    /// The limit of their values' bytes.
    pub bytes_max: Option<u64>,
    /// What happens at these limits. Default [`OverflowAction::DropHead`].
    pub overflow: Option<OverflowAction>,
    /// The limit of messages held by all workers together.
    pub held_max: Option<u64>,
    /// What happens to dead messages. By default they are kept, unless there is a `dead_letter_exchange`.
    pub dead_letters: Option<DeadLetterAction>,
    /// Dead messages are published to this exchange; empty is the default exchange.
    pub dead_letter_exchange: Option<String>,
    /// Replaces their routing key.
    pub dead_letter_routing_key: Option<String>,
}

/// What a full queue does with a new message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverflowAction {
    /// Accepts it; the oldest ready message dies.
    DropHead,
    /// Refuses it with `QUEUE_FULL`.
    Reject,
    /// Refuses it with `QUEUE_FULL`, and it becomes a dead letter.
    RejectAndDeadLetter,
}

/// What happens to a dead message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterAction {
    /// It stays until it is redriven or deleted.
    Keep,
    /// It is dropped.
    Discard,
    /// It is published to the dead-letter exchange, or to a share group's dead-letter topic.
    Forward,
}

/// A queue.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct QueueDescription {
    /// Its vhost.
    pub vhost: String,
    /// Its name.
    pub name: String,
    /// `list`, `window` or `stream`.
    pub kind: String,
    /// Its type for AMQP clients: `classic`, `quorum` or `stream`.
    pub amqp_type: String,
    /// The topic of a window or stream.
    pub topic: Option<String>,
    /// The share group that it belongs to.
    pub share_group: Option<String>,
    /// AMQP's flag. Every queue survives a restart.
    pub is_durable: bool,
    /// Whether it is deleted when its last consumer leaves.
    pub is_auto_delete: bool,
    /// Whether only the AMQP connection that declared it may consume from it.
    pub is_exclusive: bool,
    /// The settings in force, from arguments and policy.
    pub options: QueueOptions,
    /// The arguments that it was declared with.
    pub arguments: AmqpTable,
    /// The policy that applies to it.
    pub policy: Option<String>,
    /// `None` after a creation, and in a list if a leader did not answer.
    pub counts: Option<MessageCounts>,
    /// How many messages its rules have dropped, by reason. Only [`Admin::describe_queue`](crate::Admin::describe_queue)
    /// is sure to fill it.
    pub dropped: Option<BTreeMap<String, u64>>,
    /// The partitions of a window or stream. Only [`Admin::describe_queue`](crate::Admin::describe_queue) fills it.
    pub partitions: Vec<QueuePartitionDescription>,
}

/// The messages of a queue, or of one partition of a window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageCounts {
    /// Messages that can be handed out. For a stream, its records.
    pub ready: u64,
    /// Messages that wait for a delay or a backoff.
    pub delayed: u64,
    /// Messages under a lease.
    pub held: u64,
    /// Dead letters that are kept, or not yet forwarded.
    pub dead: u64,
    /// The values' bytes of a list's ready and delayed messages.
    pub bytes: u64,
    /// Attached consumers.
    pub consumers: u64,
    /// Deliveries since the queue was created.
    pub delivered_total: u64,
    /// Those that were not the message's first.
    pub redelivered_total: u64,
    /// Messages that were acknowledged.
    pub acknowledged_total: u64,
    /// Messages that died.
    pub dead_total: u64,
    /// The age of the oldest ready or held message.
    pub oldest_age: Option<Duration>,
}

/// One partition of a window or stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QueuePartitionDescription {
    /// The partition.
    pub partition: PartitionIndex,
    /// Its messages.
    pub counts: MessageCounts,
    /// The first offset of a window that is neither acknowledged nor dead.
    pub start: Option<Offset>,
}

impl QueueDescription {
    pub(super) fn read(
        info: Option<v1::QueueInfo>,
        partitions: Vec<v1::QueuePartition>,
    ) -> Result<Self, Problem> {
        let info = info.ok_or("the queue is missing")?;
        let given = |text: String| Some(text).filter(|text| !text.is_empty());
        let partitions = partitions.into_iter().map(QueuePartitionDescription::read);
        let counted = |(reason, count)| Ok((reason, wire::count("by_reason", count)?));
        let dropped = info.dropped.map(|all| {
            all.by_reason
                .into_iter()
                .map(counted)
                .collect::<Result<_, Problem>>()
        });
        Ok(Self {
            dropped: dropped.transpose()?,
            vhost: info.vhost,
            name: info.name,
            kind: info.kind,
            amqp_type: info.amqp_type,
            topic: given(info.topic),
            share_group: given(info.share_group),
            is_durable: info.durable,
            is_auto_delete: info.auto_delete,
            is_exclusive: info.exclusive,
            options: QueueOptions::read(info.options.unwrap_or_default())?,
            arguments: read_table(info.arguments),
            policy: given(info.policy),
            counts: info.counts.map(MessageCounts::read).transpose()?,
            partitions: partitions.collect::<Result<_, _>>()?,
        })
    }
}

impl QueuePartitionDescription {
    fn read(partition: v1::QueuePartition) -> Result<Self, Problem> {
        let start = partition.start_offset;
        Ok(Self {
            partition: wire::partition(partition.partition)?,
            counts: MessageCounts::read(partition.counts.unwrap_or_default())?,
            start: (start.map(|start| wire::offset("start_offset", start))).transpose()?,
        })
    }
}

impl MessageCounts {
    fn read(counts: v1::MessageCounts) -> Result<Self, Problem> {
        Ok(Self {
            ready: wire::count("ready", counts.ready)?,
            delayed: wire::count("delayed", counts.delayed)?,
            held: wire::count("held", counts.held)?,
            dead: wire::count("dead", counts.dead)?,
            bytes: wire::count("bytes", counts.bytes)?,
            consumers: wire::count("consumers", counts.consumers)?,
            delivered_total: wire::count("delivered_total", counts.delivered_total)?,
            redelivered_total: wire::count("redelivered_total", counts.redelivered_total)?,
            acknowledged_total: wire::count("acknowledged_total", counts.acknowledged_total)?,
            dead_total: wire::count("dead_total", counts.dead_total)?,
            oldest_age: duration("oldest_age_ms", counts.oldest_age_ms)?,
        })
    }
}

impl QueueOptions {
    fn read(options: v1::QueueOptions) -> Result<Self, Problem> {
        Ok(Self {
            lease: duration("lease_ms", options.lease_ms)?,
            attempts: wire::known_count("attempts", options.attempts)?,
            backoff: duration("backoff_ms", options.backoff_ms)?,
            backoff_max: duration("backoff_max_ms", options.backoff_max_ms)?,
            message_ttl: duration("message_ttl_ms", options.message_ttl_ms)?,
            priority_max: wire::known_count("max_priority", options.max_priority)?,
            length_max: wire::known_count("max_length", options.max_length)?,
            bytes_max: wire::known_count("max_bytes", options.max_bytes)?,
            overflow: match options.overflow() {
                v1::Overflow::Unspecified => None,
                v1::Overflow::DropHead => Some(OverflowAction::DropHead),
                v1::Overflow::Reject => Some(OverflowAction::Reject),
                v1::Overflow::RejectAndDeadLetter => Some(OverflowAction::RejectAndDeadLetter),
            },
            held_max: wire::known_count("max_held", options.max_held)?,
            dead_letters: match options.dead_letters() {
                v1::DeadLetterAction::Unspecified => None,
                v1::DeadLetterAction::Keep => Some(DeadLetterAction::Keep),
                v1::DeadLetterAction::Discard => Some(DeadLetterAction::Discard),
                v1::DeadLetterAction::Forward => Some(DeadLetterAction::Forward),
            },
            dead_letter_exchange: options.dead_letter_exchange,
            dead_letter_routing_key: options.dead_letter_routing_key,
        })
    }

    pub(super) fn field(self) -> v1::QueueOptions {
        let overflow = match self.overflow {
            None => v1::Overflow::Unspecified,
            Some(OverflowAction::DropHead) => v1::Overflow::DropHead,
            Some(OverflowAction::Reject) => v1::Overflow::Reject,
            Some(OverflowAction::RejectAndDeadLetter) => v1::Overflow::RejectAndDeadLetter,
        };
        let dead_letters = match self.dead_letters {
            None => v1::DeadLetterAction::Unspecified,
            Some(DeadLetterAction::Keep) => v1::DeadLetterAction::Keep,
            Some(DeadLetterAction::Discard) => v1::DeadLetterAction::Discard,
            Some(DeadLetterAction::Forward) => v1::DeadLetterAction::Forward,
        };
        v1::QueueOptions {
            lease_ms: self.lease.map(wire::millis_field),
            attempts: self.attempts.map(wire::number_field),
            backoff_ms: self.backoff.map(wire::millis_field),
            backoff_max_ms: self.backoff_max.map(wire::millis_field),
            message_ttl_ms: self.message_ttl.map(wire::millis_field),
            max_priority: self.priority_max.map(wire::number_field),
            max_length: self.length_max.map(wire::number_field),
            max_bytes: self.bytes_max.map(wire::number_field),
            overflow: overflow.into(),
            max_held: self.held_max.map(wire::number_field),
            dead_letters: dead_letters.into(),
            dead_letter_exchange: self.dead_letter_exchange,
            dead_letter_routing_key: self.dead_letter_routing_key,
        }
    }
}

fn duration(field: &str, millis: Option<i64>) -> Result<Option<Duration>, Problem> {
    Ok(wire::known_count(field, millis)?.map(Duration::from_millis))
}
