//! Adds up the parts of a queue, and queues.

use std::collections::BTreeMap;

use queue_service::{QueueDefinition, QueueStorage};
use rpc::v1;

use crate::monitor::series::add_last_hour;

pub(super) fn add_part(sums: &mut BTreeMap<u64, v1::LedQueueSample>, part: v1::LedQueueSample) {
    let Some(sum) = sums.get_mut(&part.queue) else {
        sums.insert(part.queue, part);
        return;
    };
    sum.partitions += part.partitions;
    sum.counts = sum.counts.zip(part.counts).map(|(a, b)| v1::MessageCounts {
        // Each consumer is attached to every partition.
        consumers: a.consumers.max(b.consumers),
        ..add_counts(a, b)
    });
    sum.rates = sum.rates.zip(part.rates).map(|(a, b)| add_flows(a, b));
    sum.oldest_ms = sum.oldest_ms.into_iter().chain(part.oldest_ms).min();
    add_last_hour(&mut sum.last_hour, &part.last_hour);
}

pub(super) fn add_counts(a: v1::MessageCounts, b: v1::MessageCounts) -> v1::MessageCounts {
    v1::MessageCounts {
        ready: a.ready + b.ready,
        delayed: a.delayed + b.delayed,
        held: a.held + b.held,
        dead: a.dead + b.dead,
        bytes: a.bytes + b.bytes,
        consumers: a.consumers + b.consumers,
        delivered_total: a.delivered_total + b.delivered_total,
        redelivered_total: a.redelivered_total + b.redelivered_total,
        acknowledged_total: a.acknowledged_total + b.acknowledged_total,
        dead_total: a.dead_total + b.dead_total,
        oldest_age_ms: a.oldest_age_ms.max(b.oldest_age_ms),
    }
}

pub(super) fn add_flows(a: v1::QueueRates, b: v1::QueueRates) -> v1::QueueRates {
    v1::QueueRates {
        sent: a.sent + b.sent,
        delivered: Some(a.delivered() + b.delivered()),
        acknowledged: Some(a.acknowledged() + b.acknowledged()),
    }
}

pub(super) fn has_leases(queue: &QueueDefinition) -> bool {
    !matches!(queue.storage, QueueStorage::Stream { .. })
}

/// No leader counts the deliveries of a stream.
pub(super) fn known_rates(queue: &QueueDefinition, rates: v1::QueueRates) -> v1::QueueRates {
    match has_leases(queue) {
        true => rates,
        false => v1::QueueRates {
            sent: rates.sent,
            ..Default::default()
        },
    }
}
