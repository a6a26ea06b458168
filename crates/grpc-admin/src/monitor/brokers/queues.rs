//! Finds the queues whose messages or dead letters wait, among those in the logs led here. Pure: the time is an argument.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use grpc_api::numbers::count;
use model::PartitionIndex;
use queue_service::{DeadLetterPolicy, QueueCounts, QueueNumber, QueuePath, QueueStats};
use rpc::v1;

/// The most queues in a sample.
const WAITING_MAX: usize = 1_000;

/// Holds only the queues that waited in the last sample.
#[derive(Default)]
pub(super) struct QueueHistory(HashMap<(QueueNumber, PartitionIndex), QueueWaits>);

/// Since when a queue has made no progress in one log, each with the count that would show some.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct QueueWaits {
    unconsumed: Option<(u64, i64)>,
    dead: Option<(u64, i64)>,
}

impl QueueWaits {
    fn next(self, counts: &QueueCounts, needs_consumer: bool, now_ms: i64) -> Self {
        let since = |earlier: Option<(u64, i64)>, progress: u64| {
            let unchanged = earlier.filter(|(earlier, _)| *earlier == progress);
            (
                progress,
                unchanged.map_or(now_ms, |(_, since_ms)| since_ms.min(now_ms)),
            )
        };
        // A worker that polls is no consumer, but it gets deliveries.
        let is_unconsumed =
            needs_consumer && counts.consumers == 0 && counts.ready + counts.held > 0;
        let dead_gone = counts.dead_total.saturating_sub(counts.dead);
        Self {
            unconsumed: is_unconsumed.then(|| since(self.unconsumed, counts.delivered_total)),
            dead: (counts.dead > 0).then(|| since(self.dead, dead_gone)),
        }
    }
}

impl QueueHistory {
    pub(super) fn observe(&mut self, stats: &[QueueStats], now_ms: i64) -> v1::QueueSamples {
        let earlier = std::mem::take(&mut self.0);
        let (mut waiting, mut on_topics) = (Vec::new(), BTreeMap::new());
        for QueueStats {
            queue,
            partition,
            counts,
            ..
        } in stats
        {
            let forwards_dead = queue.settings.dead_letters == DeadLetterPolicy::Forward;
            let only_delays = forwards_dead && queue.settings.message_ttl.is_some();
            let needs_consumer = queue.declared.share_group.is_none() && !only_delays;
            let key = (queue.number, *partition);
            let waits = earlier.get(&key).copied().unwrap_or_default();
            let waits = waits.next(counts, needs_consumer, now_ms);
            if waits == QueueWaits::default() {
                continue;
            }
            self.0.insert(key, waits);
            let part = v1::QueueSample {
                vhost: queue.path().vhost.to_string(),
                name: queue.path().name.to_string(),
                ready: count(counts.ready),
                held: count(counts.held),
                dead: count(counts.dead),
                unconsumed_since_ms: waits.unconsumed.map(|(_, since_ms)| since_ms),
                dead_since_ms: waits.dead.map(|(_, since_ms)| since_ms),
                forwards_dead,
            };
            // A list has only one part, so a short one need not be kept.
            match queue.topic() {
                Some(_) => add_queue_sample(&mut on_topics, &part),
                None => waiting.push(part),
            }
            if waiting.len() == 2 * WAITING_MAX {
                keep_longest(&mut waiting);
            }
        }
        waiting.extend(on_topics.into_values());
        keep_longest(&mut waiting);
        v1::QueueSamples { waiting }
    }
}

/// Sorts by length, and equal ones by name.
fn keep_longest(queues: &mut Vec<v1::QueueSample>) {
    fn rank(queue: &v1::QueueSample) -> impl Ord {
        (Reverse(queue.ready + queue.dead), &queue.vhost, &queue.name)
    }
    queues.sort_by(|one, other| rank(one).cmp(&rank(other)));
    queues.truncate(WAITING_MAX);
}

/// Adds a part of a queue to the sums by vhost and name. A delivery in any part ends the wait for a consumer.
pub(in crate::monitor) fn add_queue_sample(
    sums: &mut BTreeMap<(String, String), v1::QueueSample>,
    part: &v1::QueueSample,
) {
    let entry = sums.entry((part.vhost.clone(), part.name.clone()));
    let entry = entry.and_modify(|sum| {
        sum.ready += part.ready;
        sum.held += part.held;
        sum.dead += part.dead;
        sum.unconsumed_since_ms = sum.unconsumed_since_ms.max(part.unconsumed_since_ms);
        sum.dead_since_ms = sum
            .dead_since_ms
            .into_iter()
            .chain(part.dead_since_ms)
            .min();
    });
    entry.or_insert_with(|| part.clone());
}

/// The topic name that stands for the queue in rules.
pub(in crate::monitor) fn queue_resource(queue: &v1::QueueSample) -> String {
    QueuePath::new(queue.vhost.as_str(), queue.name.as_str())
        .resource_name()
        .to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The starts of both waits after a sample a second, each with ready, delivered, dead and died messages.
    fn starts(consumers: u32, samples: &[[u64; 4]]) -> [Option<i64>; 2] {
        let mut waits = QueueWaits::default();
        for (second, &[ready, delivered_total, dead, dead_total]) in (0..).zip(samples) {
            let counts = QueueCounts {
                ready,
                delivered_total,
                dead,
                dead_total,
                consumers,
                ..QueueCounts::default()
            };
            waits = waits.next(&counts, true, second);
        }
        [waits.unconsumed, waits.dead].map(|wait| Some(wait?.1))
    }

    #[test]
    fn a_wait_outlasts_new_messages_but_not_progress() {
        assert_eq!(starts(0, &[[1, 0, 1, 1], [9, 0, 2, 2]]), [Some(0); 2]);
        assert_eq!(starts(0, &[[9, 0, 2, 2], [9, 1, 2, 3]]), [Some(1); 2]);
        assert_eq!(starts(0, &[[9, 0, 2, 2], [0, 0, 0, 2]]), [None; 2]);
        assert_eq!(starts(1, &[[9, 0, 0, 0]]), [None; 2]);
    }
}
