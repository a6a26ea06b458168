//! Adds up the parts of a queue, and queues.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem;
use std::sync::Arc;

use queue_service::{QueueDefinition, QueueStorage};
use rpc::v1;

use crate::monitor::series::add_last_hour;

/// The samples of queues by number. A clone shares them, and so do queues with equal ones, as most idle queues have. So
/// their field `queue` is 0.
#[derive(Clone, Default)]
pub(super) struct QueueSums {
    pub(super) by_number: BTreeMap<u64, Arc<v1::LedQueueSample>>,
    last: Arc<v1::LedQueueSample>,
}

impl QueueSums {
    pub(super) fn add(&mut self, mut part: v1::LedQueueSample) {
        match self.by_number.entry(mem::take(&mut part.queue)) {
            Entry::Occupied(sum) => add_part(Arc::make_mut(sum.into_mut()), &part),
            Entry::Vacant(entry) => {
                if *self.last != part {
                    self.last = Arc::new(part);
                }
                entry.insert(self.last.clone());
            }
        }
    }
}

fn add_part(sum: &mut v1::LedQueueSample, part: &v1::LedQueueSample) {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_samples_are_kept_once_until_one_gets_another_part() {
        let mut sums = QueueSums::default();
        for queue in [1, 2, 3, 2] {
            sums.add(v1::LedQueueSample {
                queue,
                partitions: 1,
                ..Default::default()
            });
        }
        assert!(Arc::ptr_eq(&sums.by_number[&1], &sums.by_number[&3]));
        assert_eq!(
            [1, 2, 3].map(|queue| sums.by_number[&queue].partitions),
            [1, 2, 1]
        );
    }
}
