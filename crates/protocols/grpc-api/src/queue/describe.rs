//! Converts a queue's definition and counts.

use std::time::Duration;

use queue_service::{
    DeadLetterPolicy, DeadLetterTarget, DropCounts, QueueCounts, QueueDefinition, QueueOverflow,
    QueueStorage,
};
use rpc::v1;

use crate::amqp_fields::show_table;
use crate::numbers::count;

/// A queue, with its counts if they are known.
pub fn info(queue: &QueueDefinition, found: Option<&QueueCounts>) -> v1::QueueInfo {
    let declared = &queue.declared;
    let kind = match queue.storage {
        QueueStorage::List { .. } => "list",
        QueueStorage::Window { .. } => "window",
        QueueStorage::Stream { .. } => "stream",
    };
    let topic = queue.topic().map(|(topic, _)| topic.to_string());
    v1::QueueInfo {
        vhost: declared.path.vhost.to_string(),
        name: declared.path.name.to_string(),
        kind: kind.to_owned(),
        amqp_type: queue.type_name().to_owned(),
        topic: topic.unwrap_or_default(),
        share_group: declared
            .share_group
            .as_deref()
            .unwrap_or_default()
            .to_owned(),
        durable: declared.is_durable,
        auto_delete: declared.is_auto_delete,
        exclusive: declared.owner.is_some(),
        options: Some(options(queue)),
        arguments: show_table(&queue.declared_arguments()),
        policy: queue.policy.as_deref().unwrap_or_default().to_owned(),
        counts: found.map(counts),
        dropped: found.and_then(|found| dropped(&found.dropped)),
    }
}

fn dropped(counts: &DropCounts) -> Option<v1::DroppedMessages> {
    let by_reason = counts
        .iter()
        .map(|(reason, messages)| (reason.name().to_owned(), count(messages)));
    (!counts.is_incomplete).then(|| v1::DroppedMessages {
        by_reason: by_reason.collect(),
    })
}

fn options(queue: &QueueDefinition) -> v1::QueueOptions {
    let settings = &queue.settings;
    let overflow = match settings.overflow {
        QueueOverflow::DropHead => v1::Overflow::DropHead,
        QueueOverflow::Reject => v1::Overflow::Reject,
        QueueOverflow::RejectAndDeadLetter => v1::Overflow::RejectAndDeadLetter,
    };
    let dead_letters = match settings.dead_letters {
        DeadLetterPolicy::Discard => v1::DeadLetterAction::Discard,
        DeadLetterPolicy::Keep => v1::DeadLetterAction::Keep,
        DeadLetterPolicy::Forward => v1::DeadLetterAction::Forward,
    };
    let (dead_letter_exchange, dead_letter_routing_key) = match &queue.dead_letter_target {
        Some(DeadLetterTarget::Exchange { name, routing_key }) => (
            Some(name.to_string()),
            routing_key.as_deref().map(str::to_owned),
        ),
        Some(DeadLetterTarget::Topic { .. }) | None => (None, None),
    };
    v1::QueueOptions {
        lease_ms: Some(millis(queue.lease)),
        attempts: settings.failures_max.map(i64::from),
        backoff_ms: Some(millis(settings.backoff)),
        backoff_max_ms: Some(millis(settings.backoff_max)),
        message_ttl_ms: settings.message_ttl.map(millis),
        max_priority: Some(settings.priority_max.into()),
        max_length: settings.length_max.map(count),
        max_bytes: settings.bytes_max.map(count),
        overflow: overflow.into(),
        max_held: settings.held_max.map(i64::from),
        dead_letters: dead_letters.into(),
        dead_letter_exchange,
        dead_letter_routing_key,
    }
}

/// The counts without those of dropped messages.
pub fn counts(found: &QueueCounts) -> v1::MessageCounts {
    v1::MessageCounts {
        ready: count(found.ready),
        delayed: count(found.delayed),
        held: count(found.held),
        dead: count(found.dead),
        bytes: count(found.bytes),
        consumers: found.consumers.into(),
        delivered_total: count(found.delivered_total),
        redelivered_total: count(found.redelivered_total),
        acknowledged_total: count(found.accepted_total),
        dead_total: count(found.dead_total),
        oldest_age_ms: found.oldest_age.map(millis),
    }
}

/// Whole milliseconds, saturating at `i64::MAX`.
pub fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
