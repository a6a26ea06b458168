//! Queue series: totals for `/metrics`, and one series per queue for `/metrics/partitions`.
//!
//! A broker reports the queues in the logs that it leads, so a sum over brokers counts each message once.

use std::collections::BTreeMap;

use queue_service::{DropCounts, DropReason, QueueCounts, QueueStats};

use super::text::{MetricWriter, label};

/// A count: names, type, help and accessor.
type QueueMetric = (
    [&'static str; 2],
    &'static str,
    &'static str,
    fn(&QueueCounts) -> u64,
);

/// Each has the name of the total, then that of the series per queue.
const COUNTS: [QueueMetric; 9] = [
    (
        [
            "strandline_queues_ready_messages",
            "strandline_queue_ready_messages",
        ],
        "gauge",
        "Messages that can be delivered.",
        |counts| counts.ready,
    ),
    (
        [
            "strandline_queues_delayed_messages",
            "strandline_queue_delayed_messages",
        ],
        "gauge",
        "Messages that wait for a delay or a backoff.",
        |counts| counts.delayed,
    ),
    (
        [
            "strandline_queues_held_messages",
            "strandline_queue_held_messages",
        ],
        "gauge",
        "Messages that are delivered and not yet settled.",
        |counts| counts.held,
    ),
    (
        [
            "strandline_queues_dead_messages",
            "strandline_queue_dead_messages",
        ],
        "gauge",
        "Dead messages that are kept, or not yet forwarded.",
        |counts| counts.dead,
    ),
    (
        ["strandline_queues_consumers", "strandline_queue_consumers"],
        "gauge",
        "Attached consumers.",
        |counts| counts.consumers.into(),
    ),
    (
        [
            "strandline_queues_delivered_total",
            "strandline_queue_delivered_total",
        ],
        "counter",
        "Deliveries.",
        |counts| counts.delivered_total,
    ),
    (
        [
            "strandline_queues_redelivered_total",
            "strandline_queue_redelivered_total",
        ],
        "counter",
        "Deliveries of a message after its first.",
        |counts| counts.redelivered_total,
    ),
    (
        [
            "strandline_queues_accepted_total",
            "strandline_queue_accepted_total",
        ],
        "counter",
        "Messages that consumers have accepted.",
        |counts| counts.accepted_total,
    ),
    (
        [
            "strandline_queues_dead_total",
            "strandline_queue_dead_total",
        ],
        "counter",
        "Messages that have died.",
        |counts| counts.dead_total,
    ),
];

const DROPPED_HELP: &str = "Messages that a rule has dropped.";
const AGE_HELP: &str = "The age of the oldest message that is ready or held.";

/// Renders the totals over all queues.
pub(super) fn render(text: &mut String, stats: &[QueueStats], dropped_with_queues: u64) {
    for ([name, _], kind, help, of) in COUNTS {
        let total: u64 = stats.iter().map(|part| of(&part.counts)).sum();
        MetricWriter::begin(text, name, kind, help).add("", total);
    }
    let dropped = dropped_in(stats.iter().map(|part| &part.counts));
    let name = "strandline_queues_dropped_total";
    let mut series = MetricWriter::begin(text, name, "counter", DROPPED_HELP);
    let reasons = DropReason::ALL.map(|reason| (reason.name(), dropped.of(reason)));
    for (reason, count) in reasons
        .into_iter()
        .chain([("queue_unused", dropped_with_queues)])
    {
        series.add(&label("reason", reason), count);
    }
    drop(series);
    let name = "strandline_queues_oldest_age_seconds";
    let oldest = oldest_seconds(stats.iter().map(|part| &part.counts));
    let mut series = MetricWriter::begin(text, name, "gauge", AGE_HELP);
    if let Some(oldest) = oldest {
        series.add("", oldest);
    }
}

/// Renders each queue, summed over its partitions.
pub(super) fn render_each(text: &mut String, stats: &[QueueStats]) {
    let mut queues: BTreeMap<String, Vec<QueueCounts>> = BTreeMap::new();
    for part in stats {
        let path = part.queue.path();
        let (vhost, name) = (label("vhost", &path.vhost), label("queue", &path.name));
        let parts = queues.entry(format!("{vhost},{name}")).or_default();
        parts.push(part.counts);
    }
    for ([_, name], kind, help, of) in COUNTS {
        let mut series = MetricWriter::begin(text, name, kind, help);
        for (labels, parts) in &queues {
            series.add(labels, parts.iter().map(of).sum::<u64>());
        }
    }
    let name = "strandline_queue_dropped_total";
    let mut series = MetricWriter::begin(text, name, "counter", DROPPED_HELP);
    for (labels, parts) in &queues {
        for (reason, count) in dropped_in(parts.iter()).iter() {
            series.add(
                &format!("{labels},{}", label("reason", reason.name())),
                count,
            );
        }
    }
    drop(series);
    let name = "strandline_queue_oldest_age_seconds";
    let mut ages = MetricWriter::begin(text, name, "gauge", AGE_HELP);
    for (labels, parts) in &queues {
        if let Some(oldest) = oldest_seconds(parts.iter()) {
            ages.add(labels, oldest);
        }
    }
}

fn dropped_in<'a>(parts: impl Iterator<Item = &'a QueueCounts>) -> DropCounts {
    parts.fold(DropCounts::default(), |sum, part| sum.plus(&part.dropped))
}

/// `None` if a part has messages whose age is not known yet.
fn oldest_seconds<'a>(mut parts: impl Iterator<Item = &'a QueueCounts>) -> Option<f64> {
    parts.try_fold(0.0_f64, |oldest, counts| match counts.oldest_age {
        Some(age) => Some(oldest.max(age.as_secs_f64())),
        None => (counts.ready + counts.held == 0).then_some(oldest),
    })
}
