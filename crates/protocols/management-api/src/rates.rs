//! Derives a queue's rates from two readings of its totals. A false zero would scale its workers away, so a rate without
//! an earlier reading is unknown.

use std::array;
use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use rpc::v1;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::queues::length;

/// The least and the most time between the two readings.
pub(crate) const SPAN_MIN: Duration = Duration::from_secs(1);
const SPAN_MAX: Duration = Duration::from_secs(90);

/// A kept reading is replaced no sooner, so that frequent requests get rates over 5 to 10 s.
const KEPT_FOR: Duration = Duration::from_secs(5);

const NAMES: [&str; 4] = ["publish", "deliver_get", "redeliver", "ack"];

/// The totals and rates of [`NAMES`].
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct QueueFlow {
    totals: [i64; 4],
    rates: [f64; 4],
}

type TotalsAt = (Instant, [i64; 4]);

/// Two recent readings of each queue that a client has asked about, the older first, by vhost and name.
#[derive(Default)]
pub(crate) struct QueueReadings {
    by_queue: Mutex<HashMap<(String, String), [TotalsAt; 2]>>,
    pruned_at: Mutex<Option<Instant>>,
}

impl QueueReadings {
    /// Keeps a reading. `None` if another is needed, [`SPAN_MIN`] later.
    pub(crate) fn note(
        &self,
        queue: &v1::QueueInfo,
        counts: &v1::MessageCounts,
        now: Instant,
    ) -> Option<QueueFlow> {
        let mut totals = totals(counts);
        totals[0] += queue
            .dropped
            .as_ref()
            .and_then(|it| it.by_reason.get("retention"))
            .unwrap_or(&0);
        let (mut all, mut pruned_at) = (self.by_queue.lock(), self.pruned_at.lock());
        if pruned_at.is_none_or(|at| now - at > SPAN_MAX) {
            all.retain(|_, [_, (at, _)]| now - *at <= SPAN_MAX);
            *pruned_at = Some(now);
        }
        let kept = all
            .entry((queue.vhost.clone(), queue.name.clone()))
            .or_insert([(now, totals); 2]);
        let (last_at, last) = kept[1];
        // A total falls if the queue is purged, or deleted and declared again.
        if now - last_at > SPAN_MAX || totals.iter().zip(last).any(|(total, last)| *total < last) {
            *kept = [(now, totals); 2];
        } else if now - last_at >= KEPT_FOR {
            *kept = [kept[1], (now, totals)];
        }
        let (span, before) = (now - kept[0].0, kept[0].1);
        (span >= SPAN_MIN || totals == [0; 4]).then(|| QueueFlow::between(before, totals, span))
    }
}

/// No total counts publishes, but each published message is still there, acknowledged or dead, unless it was purged.
fn totals(counts: &v1::MessageCounts) -> [i64; 4] {
    let published = length(counts) + counts.acknowledged_total + counts.dead_total;
    [
        published,
        counts.delivered_total,
        counts.redelivered_total,
        counts.acknowledged_total,
    ]
}

impl QueueFlow {
    /// Of a queue that did not exist `span` ago.
    pub(crate) fn of_new_queue(counts: &v1::MessageCounts, span: Duration) -> Self {
        Self::between([0; 4], totals(counts), span)
    }

    fn between(before: [i64; 4], totals: [i64; 4], span: Duration) -> Self {
        let rates = array::from_fn(|at| {
            (totals[at] - before[at]) as f64 / span.max(SPAN_MIN).as_secs_f64()
        });
        Self { totals, rates }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            totals: array::from_fn(|at| self.totals[at] + other.totals[at]),
            rates: array::from_fn(|at| self.rates[at] + other.rates[at]),
        }
    }

    /// As `message_stats`. The deliveries of a stream are not counted.
    pub(crate) fn show(self, with_deliveries: bool) -> Value {
        let mut stats = json!({});
        for (at, name) in NAMES
            .into_iter()
            .enumerate()
            .filter(|(at, _)| with_deliveries || *at == 0)
        {
            stats[name] = self.totals[at].into();
            stats[format!("{name}_details")] = json!({"rate": self.rates[at]});
        }
        stats
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_is_unknown_at_first_after_a_purge_and_after_a_long_pause() {
        let (readings, start) = (QueueReadings::default(), Instant::now());
        for (second, ready, acknowledged_total, expected) in [
            (0, 100, 0, None),
            (2, 100, 20, Some(10.0)),
            (10, 30, 120, Some(5.0)),
            (40, 0, 150, Some(0.0)),
            (50, 90, 150, Some(9.0)),
            (52, 4, 150, None),
            (53, 8, 150, Some(4.0)),
            (200, 8, 150, None),
            (400, 0, 0, Some(0.0)),
        ] {
            let counts = v1::MessageCounts {
                ready,
                acknowledged_total,
                ..Default::default()
            };
            let flow = readings.note(
                &v1::QueueInfo::default(),
                &counts,
                start + Duration::from_secs(second),
            );
            assert_eq!(flow.map(|it| it.rates[0]), expected, "at {second} s");
        }
    }
}
