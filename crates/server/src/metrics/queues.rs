//! Queue series: totals for `/metrics`, and one series per queue for `/metrics/partitions`.
//!
//! A broker reports the queues in the logs that it leads, so a sum over brokers counts each message once.

use std::sync::Arc;

use queue_service::{DropCounts, DropReason, QueueCounts, QueueStats};
use readable::visible_metrics;

use super::text::{MetricWriter, label, write_heading, write_series};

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

/// How many queues one part of [`QueueSeries`] covers.
const QUEUES_AT_ONCE: usize = 512;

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

/// The text of each queue's series, in parts.
#[derive(Clone, Default)]
pub(super) struct QueueSeries {
    queues: Arc<Vec<QueueValues>>,
    /// The index in [`COUNTS`], after which come the drops and the age.
    metric: usize,
    /// The index of that metric's next queue.
    next: usize,
}

/// A queue, summed over its partitions.
struct QueueValues {
    labels: Box<str>,
    counts: [u64; COUNTS.len()],
    dropped: Box<[(DropReason, u64)]>,
    oldest_seconds: Option<f64>,
}

impl QueueSeries {
    pub(super) fn new(mut stats: Vec<QueueStats>) -> Self {
        stats.sort_unstable_by(|one, other| one.queue.path().cmp(other.queue.path()));
        let queues = stats.chunk_by(|one, other| one.queue.path() == other.queue.path());
        let queues = queues.filter_map(|parts| {
            let (path, counts) = (
                parts.first()?.queue.path(),
                parts.iter().map(|part| &part.counts),
            );
            let labels = format!(
                "{},{}",
                label("vhost", &path.vhost),
                label("queue", &path.name)
            );
            Some(QueueValues {
                labels: Box::from(&*visible_metrics(&labels)),
                counts: COUNTS.map(|(.., of)| counts.clone().map(of).sum()),
                dropped: dropped_in(counts.clone()).iter().collect(),
                oldest_seconds: oldest_seconds(counts),
            })
        });
        Self {
            queues: Arc::new(queues.collect()),
            ..Self::default()
        }
    }
}

impl Iterator for QueueSeries {
    type Item = String;

    fn next(&mut self) -> Option<String> {
        const DROPPED: usize = COUNTS.len();
        let others = [
            ("strandline_queue_dropped_total", "counter", DROPPED_HELP),
            ("strandline_queue_oldest_age_seconds", "gauge", AGE_HELP),
        ];
        let counts = COUNTS
            .iter()
            .map(|&([_, name], kind, help, _)| (name, kind, help));
        let (name, kind, help) = counts.chain(others).nth(self.metric)?;
        let mut text = String::new();
        if self.next == 0 {
            write_heading(&mut text, name, kind, help);
        }
        for queue in self.queues.iter().skip(self.next).take(QUEUES_AT_ONCE) {
            let labels = &queue.labels;
            match self.metric {
                ..DROPPED => write_series(&mut text, name, labels, queue.counts[self.metric]),
                DROPPED => {
                    for (reason, count) in &queue.dropped {
                        let labels = format!("{labels},{}", label("reason", reason.name()));
                        write_series(&mut text, name, &labels, count);
                    }
                }
                _ => {
                    if let Some(seconds) = queue.oldest_seconds {
                        write_series(&mut text, name, labels, seconds);
                    }
                }
            }
        }
        self.next += QUEUES_AT_ONCE;
        if self.next >= self.queues.len() {
            text.push('\n');
            (self.metric, self.next) = (self.metric + 1, 0);
        }
        Some(text)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_series_of_many_queues_come_in_small_parts_under_one_heading_each() {
        let queues = (0..5_000).map(|number| QueueValues {
            labels: label("queue", &number.to_string()).into(),
            counts: [number; COUNTS.len()],
            dropped: Box::new([(DropReason::Expired, 1)]),
            oldest_seconds: Some(0.5),
        });
        let series = QueueSeries {
            queues: Arc::new(queues.collect()),
            ..QueueSeries::default()
        };
        assert!(series.clone().all(|part| part.len() < 64 << 10));
        let text: String = series.collect();
        assert_eq!(text.matches("# TYPE").count(), 11);
        assert_eq!(text.matches("{queue=").count(), 11 * 5_000);
        assert!(text.contains("strandline_queue_held_messages{queue=\"4999\"} 4999\n\n# HELP"));
    }
}
