//! Queue series: totals for `/metrics`, and one series per queue for `/metrics/partitions`.
//!
//! A broker reports the queues in the logs that it leads, so a sum over brokers counts each message once.

use std::fmt::Write as _;

use ports::metric_text::{MetricWriter, label, write_heading};
use queue_service::{DropCounts, DropReason, QueueCounts, QueueStats};
use readable::visible_metrics;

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

/// The counts, the dropped messages by reason, and the age.
const COLUMNS: usize = COUNTS.len() + DropReason::ALL.len() + 1;

/// How many queues one part of [`QueueSeries`] covers.
const QUEUES_AT_ONCE: usize = 512;

/// The counts of partitions or queues together.
#[derive(Default)]
struct CountSums {
    counts: [u64; COUNTS.len()],
    dropped: DropCounts,
    oldest_seconds: f64,
    /// Whether a part has messages whose age is not known yet.
    lacks_age: bool,
}

impl CountSums {
    fn add(&mut self, part: &QueueCounts) {
        for (sum, (.., of)) in self.counts.iter_mut().zip(COUNTS) {
            *sum += of(part);
        }
        self.dropped = self.dropped.plus(&part.dropped);
        match part.oldest_age {
            Some(age) => self.oldest_seconds = self.oldest_seconds.max(age.as_secs_f64()),
            None => self.lacks_age |= part.ready + part.held > 0,
        }
    }
}

/// Renders the totals over all queues.
pub(super) fn render(
    text: &mut String,
    stats: impl Iterator<Item = QueueStats>,
    dropped_with_queues: u64,
) {
    let mut sums = CountSums::default();
    stats.for_each(|part| sums.add(&part.counts));
    for (([name, _], kind, help, _), total) in COUNTS.into_iter().zip(sums.counts) {
        MetricWriter::begin(text, name, kind, help).add("", total);
    }
    let name = "strandline_queues_dropped_total";
    let mut series = MetricWriter::begin(text, name, "counter", DROPPED_HELP);
    let reasons = DropReason::ALL.map(|reason| (reason.name(), sums.dropped.of(reason)));
    for (reason, count) in reasons
        .into_iter()
        .chain([("queue_unused", dropped_with_queues)])
    {
        series.add(&label("reason", reason), count);
    }
    drop(series);
    let name = "strandline_queues_oldest_age_seconds";
    let mut series = MetricWriter::begin(text, name, "gauge", AGE_HELP);
    if !sums.lacks_age {
        series.add("", sums.oldest_seconds);
    }
}

/// The text of each queue's series, in parts. It is a table with a row for each queue, and is written column by column.
pub(super) struct QueueSeries {
    columns: Vec<SeriesColumn>,
    /// A line for each queue: each column's value and a space, then the labels. An empty value has no series.
    rows: String,
    /// Where the lines start, in the order of their series.
    starts: Vec<usize>,
    /// The column that is being written, and its next row.
    column: usize,
    next: usize,
}

/// A metric, or one reason of the dropped messages.
struct SeriesColumn {
    /// The text before its series.
    heading: String,
    name: &'static str,
    /// What follows the labels of a queue.
    more_labels: String,
    /// The size of its series.
    bytes: usize,
}

impl QueueSeries {
    /// The parts of a queue must be adjacent in `stats`.
    pub(super) fn new(stats: impl Iterator<Item = QueueStats>) -> Self {
        let (mut series, mut queues) = (Self::empty(), Vec::new());
        let mut stats = stats.peekable();
        while let Some(QueueStats { queue, counts, .. }) = stats.next() {
            let mut sums = CountSums::default();
            sums.add(&counts);
            while let Some(part) = stats.next_if(|part| part.queue.number == queue.number) {
                sums.add(&part.counts);
            }
            let path = queue.path();
            let labels = [label("vhost", &path.vhost), label("queue", &path.name)].join(",");
            let start = series.add_row(&visible_metrics(&labels), &sums);
            queues.push((queue, start));
        }
        queues.sort_unstable_by(|(one, _), (other, _)| one.path().cmp(other.path()));
        // A name that was declared again during the scan must not have two series.
        queues.dedup_by(|(one, _), (other, _)| one.path() == other.path());
        series.starts = queues.iter().map(|(_, start)| *start).collect();
        series.measure();
        series
    }

    /// The size of all parts.
    pub(super) fn bytes(&self) -> usize {
        let columns = self.columns.iter();
        columns.map(|it| it.heading.len() + it.bytes).sum()
    }

    fn empty() -> Self {
        let mut columns = Vec::new();
        let mut add = |name, kind, help, more_labels| {
            let mut heading = String::new();
            match columns.last() {
                Some(SeriesColumn { name: last, .. }) if *last == name => {}
                Some(_) => {
                    heading.push('\n');
                    write_heading(&mut heading, name, kind, help);
                }
                None => write_heading(&mut heading, name, kind, help),
            }
            columns.push(SeriesColumn {
                heading,
                name,
                more_labels,
                bytes: 0,
            });
        };
        for ([_, name], kind, help, _) in COUNTS {
            add(name, kind, help, String::new());
        }
        for reason in DropReason::ALL {
            let reason = format!(",{}", label("reason", reason.name()));
            add(
                "strandline_queue_dropped_total",
                "counter",
                DROPPED_HELP,
                reason,
            );
        }
        add(
            "strandline_queue_oldest_age_seconds",
            "gauge",
            AGE_HELP,
            String::new(),
        );
        Self {
            columns,
            rows: String::new(),
            starts: Vec::new(),
            column: 0,
            next: 0,
        }
    }

    /// Returns where the row starts.
    fn add_row(&mut self, labels: &str, sums: &CountSums) -> usize {
        let (start, rows) = (self.rows.len(), &mut self.rows);
        // Writing to a string does not fail.
        for count in sums.counts {
            let _ = write!(rows, "{count} ");
        }
        for count in DropReason::ALL.map(|reason| sums.dropped.of(reason)) {
            if count > 0 {
                let _ = write!(rows, "{count}");
            }
            rows.push(' ');
        }
        if !sums.lacks_age {
            let _ = write!(rows, "{}", sums.oldest_seconds);
        }
        let _ = writeln!(rows, " {labels}");
        start
    }

    fn measure(&mut self) {
        for start in &self.starts {
            let (values, labels) = row_at(&self.rows, *start);
            for (column, value) in self.columns.iter_mut().zip(values) {
                if !value.is_empty() {
                    column.bytes += column
                        .line(labels, value)
                        .map(str::len)
                        .iter()
                        .sum::<usize>();
                }
            }
        }
    }
}

impl SeriesColumn {
    /// The pieces of one series.
    fn line<'a>(&'a self, labels: &'a str, value: &'a str) -> [&'a str; 7] {
        [self.name, "{", labels, &self.more_labels, "} ", value, "\n"]
    }
}

/// The values and the labels of a row.
fn row_at(rows: &str, start: usize) -> ([&str; COLUMNS], &str) {
    let mut rest = &rows[start..];
    let values = std::array::from_fn(|_| {
        let length = rest.bytes().position(|byte| byte == b' ').unwrap_or(0);
        let value = &rest[..length];
        rest = &rest[length + 1..];
        value
    });
    (values, rest.split('\n').next().unwrap_or_default())
}

impl Iterator for QueueSeries {
    type Item = String;

    fn next(&mut self) -> Option<String> {
        let column = self.columns.get(self.column)?;
        let mut text = match self.next {
            0 => column.heading.clone(),
            _ => String::new(),
        };
        for start in self.starts.iter().skip(self.next).take(QUEUES_AT_ONCE) {
            let (values, labels) = row_at(&self.rows, *start);
            if !values[self.column].is_empty() {
                text.extend(column.line(labels, values[self.column]));
            }
        }
        self.next += QUEUES_AT_ONCE;
        if self.next >= self.starts.len() || column.bytes == 0 {
            (self.column, self.next) = (self.column + 1, 0);
        }
        Some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_series_of_many_queues_are_kept_in_few_bytes_and_come_in_small_parts() {
        let mut series = QueueSeries::empty();
        for number in 0..5_000 {
            let mut sums = CountSums {
                counts: [number % 10; COUNTS.len()],
                oldest_seconds: 0.5,
                lacks_age: number == 0,
                ..CountSums::default()
            };
            sums.dropped.add(DropReason::Expired, number);
            let start = series.add_row(&label("queue", &format!("q {number}")), &sums);
            series.starts.push(start);
        }
        series.measure();
        assert!(series.rows.len() < 50 * 5_000);
        let bytes = series.bytes();
        let parts: Vec<_> = series.collect();
        assert!(parts.iter().all(|part| part.len() < 64 << 10));
        let text = parts.concat();
        assert_eq!(text.len(), bytes);
        assert_eq!(text.matches("# TYPE").count(), 11);
        assert_eq!(text.matches("{queue=").count(), 11 * 5_000 - 2);
        assert!(text.contains("strandline_queue_held_messages{queue=\"q 4999\"} 9\n\n# HELP"));
        assert!(text.contains("_dropped_total{queue=\"q 17\",reason=\"expired\"} 17\n"));
        assert!(text.ends_with("_age_seconds{queue=\"q 4999\"} 0.5\n"));
    }
}
