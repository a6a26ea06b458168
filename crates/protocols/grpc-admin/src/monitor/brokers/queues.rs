//! Finds the queues whose messages or dead letters wait, among those in the logs led here. Pure: the time is an argument.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use grpc_api::numbers::count;
use queue_service::{DeadLetterPolicy, QueueCounts, QueueNumber, QueuePath, QueueStats};
use rpc::v1;

use crate::monitor::round_table::{RoundTable, TableRound};

/// The most queues in a sample.
const WAITING_MAX: usize = 1_000;

/// Holds only the queues that waited in the last sample.
#[derive(Default)]
pub(super) struct QueueHistory(RoundTable<QueueWaits>);

/// A sample that is being taken.
pub(super) struct BackloggedQueues<'a> {
    history: TableRound<'a, QueueWaits>,
    now_ms: i64,
    longest: Vec<v1::QueueSample>,
    /// The sum of the parts of the current queue.
    current: Option<(QueueNumber, v1::QueueSample)>,
}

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
    pub(super) fn sample(&mut self, now_ms: i64) -> BackloggedQueues<'_> {
        BackloggedQueues {
            history: self.0.round(),
            now_ms,
            longest: Vec::new(),
            current: None,
        }
    }
}

impl BackloggedQueues<'_> {
    /// The queues must come by number and partition.
    pub(super) fn observe(&mut self, stats: &QueueStats) {
        let QueueStats { queue, counts, .. } = stats;
        if !stats.is_in_engine {
            return;
        }
        let forwards_dead = queue.settings.dead_letters == DeadLetterPolicy::Forward;
        let only_delays = forwards_dead && queue.settings.message_ttl.is_some();
        let needs_consumer = queue.declared.share_group.is_none() && !only_delays;
        let mut waits = QueueWaits::default();
        let key = (queue.number.0, stats.partition.get());
        self.history.replace(key, |earlier| {
            waits = earlier
                .unwrap_or_default()
                .next(counts, needs_consumer, self.now_ms);
            (waits != QueueWaits::default()).then_some(waits)
        });
        if waits == QueueWaits::default() {
            return;
        }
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
        match &mut self.current {
            Some((number, sum)) if *number == queue.number => add_part(sum, &part),
            current => {
                let complete = current.replace((queue.number, part));
                self.longest.extend(complete.map(|(_, sum)| sum));
            }
        }
        if self.longest.len() == 2 * WAITING_MAX {
            keep_longest(&mut self.longest);
        }
    }

    pub(super) fn finish(self) -> v1::QueueSamples {
        let mut waiting = self.longest;
        waiting.extend(self.current.map(|(_, sum)| sum));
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

/// Adds a part of a queue to the sums by vhost and name.
pub(in crate::monitor) fn add_queue_sample(
    sums: &mut BTreeMap<(String, String), v1::QueueSample>,
    part: &v1::QueueSample,
) {
    let entry = sums.entry((part.vhost.clone(), part.name.clone()));
    let entry = entry.and_modify(|sum| add_part(sum, part));
    entry.or_insert_with(|| part.clone());
}

/// A delivery in any part ends the wait for a consumer.
fn add_part(sum: &mut v1::QueueSample, part: &v1::QueueSample) {
    sum.ready += part.ready;
    sum.held += part.held;
    sum.dead += part.dead;
    sum.unconsumed_since_ms = sum.unconsumed_since_ms.max(part.unconsumed_since_ms);
    sum.dead_since_ms = sum
        .dead_since_ms
        .into_iter()
        .chain(part.dead_since_ms)
        .min();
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
