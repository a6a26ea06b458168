//! Adds up the parts of a queue, and queues.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use prost::Message;
use queue_service::{QueueDefinition, QueueStorage};
use rpc::v1;

use crate::monitor::series::add_last_hour;

/// The samples of queues by number. They are kept encoded, which takes a third of the memory.
#[derive(Clone, Default)]
pub(super) struct QueueSums {
    /// A clone shares the samples, and so do queues with equal ones, as most idle queues have. So their field `queue` is 0.
    by_number: BTreeMap<u64, Arc<[u8]>>,
    last: Arc<[u8]>,
}

impl QueueSums {
    pub(super) fn add(&mut self, mut part: v1::LedQueueSample) {
        let number = mem::take(&mut part.queue);
        if let Some(earlier) = self.get(number) {
            add_part(&mut part, &earlier);
        }
        let encoded = part.encode_to_vec();
        if *self.last != *encoded {
            self.last = encoded.into();
        }
        self.by_number.insert(number, self.last.clone());
    }

    pub(super) fn get(&self, queue: u64) -> Option<v1::LedQueueSample> {
        decoded(queue, self.by_number.get(&queue)?)
    }

    /// The samples from the queue `first` on, ascending.
    pub(super) fn iter_from(&self, first: u64) -> impl Iterator<Item = v1::LedQueueSample> {
        let samples = self.by_number.range(first..);
        samples.filter_map(|(queue, encoded)| decoded(*queue, encoded))
    }
}

fn decoded(queue: u64, encoded: &[u8]) -> Option<v1::LedQueueSample> {
    let sample = v1::LedQueueSample::decode(encoded).ok()?;
    Some(v1::LedQueueSample { queue, ..sample })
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
            [1, 2, 3].map(|queue| sums.get(queue).unwrap().partitions),
            [1, 2, 1]
        );
    }
}
