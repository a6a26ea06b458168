//! Broker and topic series for `/metrics`, partition series for `/metrics/partitions`. They are computed per scrape, so
//! a deleted topic leaves no stale series.

use std::collections::BTreeMap;

use broker::{BrokerStats, PartitionStats, PartitionTotals};
use ports::metric_text::{MetricWriter, label};

/// A summed metric: name, type, help and accessor.
type SummedMetric = (
    &'static str,
    &'static str,
    &'static str,
    fn(&PartitionTotals) -> u64,
);

/// A per-partition metric; the accessor returns `None` to omit the series.
type PartitionMetric = (
    &'static str,
    &'static str,
    &'static str,
    fn(&PartitionStats) -> Option<u64>,
);

const WHOLE: [SummedMetric; 7] = [
    (
        "strandline_partitions_open",
        "gauge",
        "Partitions with a replica on this broker that is open.",
        |sums| sums.replicas,
    ),
    (
        "strandline_leaders",
        "gauge",
        "Partitions that this broker leads.",
        |sums| sums.leaders,
    ),
    (
        "strandline_hibernating_partitions",
        "gauge",
        "Replicas on this broker that hibernate: nothing was written to them for hibernate_after.",
        |sums| sums.hibernating,
    ),
    (
        "strandline_under_replicated_partitions",
        "gauge",
        "Partitions that this broker leads and that have a replica that is not in sync.",
        |sums| sums.under_replicated,
    ),
    (
        "strandline_stopped_partitions",
        "gauge",
        "Partitions whose replica on this broker has stopped or could not be opened.",
        |sums| sums.stopped,
    ),
    (
        "strandline_log_bytes",
        "gauge",
        "Bytes of all logs on this broker.",
        |sums| sums.log_bytes,
    ),
    (
        "strandline_log_records",
        "gauge",
        "Offsets between start and end of all logs on this broker.",
        |sums| sums.log_records,
    ),
];

const BY_TOPIC: [SummedMetric; 9] = [
    (
        "strandline_topic_replicas",
        "gauge",
        "Partitions of the topic with a replica on this broker.",
        |sums| sums.replicas,
    ),
    (
        "strandline_topic_leaders",
        "gauge",
        "Partitions of the topic that this broker leads.",
        |sums| sums.leaders,
    ),
    (
        "strandline_topic_under_replicated_partitions",
        "gauge",
        "Partitions of the topic that this broker leads and that have a replica that is not in sync.",
        |sums| sums.under_replicated,
    ),
    (
        "strandline_topic_leaderless_partitions",
        "gauge",
        "Partitions of the topic with a replica on this broker that has no known leader.",
        |sums| sums.leaderless,
    ),
    (
        "strandline_topic_log_bytes",
        "gauge",
        "Bytes of the topic's logs on this broker.",
        |sums| sums.log_bytes,
    ),
    PRODUCED_BYTES,
    PRODUCED_RECORDS,
    FETCHED_BYTES,
    FETCHED_RECORDS,
];

const PRODUCED_BYTES: SummedMetric = (
    "strandline_topic_produced_bytes_total",
    "counter",
    "Bytes of acknowledged batches.",
    |sums| sums.produced_bytes,
);
const PRODUCED_RECORDS: SummedMetric = (
    "strandline_topic_produced_records_total",
    "counter",
    "Acknowledged records.",
    |sums| sums.produced_records,
);
const FETCHED_BYTES: SummedMetric = (
    "strandline_topic_fetched_bytes_total",
    "counter",
    "Bytes of fetched batches.",
    |sums| sums.fetched_bytes,
);
const FETCHED_RECORDS: SummedMetric = (
    "strandline_topic_fetched_records_total",
    "counter",
    "Fetched records.",
    |sums| sums.fetched_records,
);

const OF_PARTITION: [PartitionMetric; 16] = [
    (
        "strandline_partition_log_start_offset",
        "gauge",
        "The first offset in the log.",
        |stats| Some(stats.log_start.get()),
    ),
    (
        "strandline_partition_high_watermark_offset",
        "gauge",
        "End offset of the readable records (exclusive).",
        |stats| Some(stats.high_watermark.get()),
    ),
    (
        "strandline_partition_last_stable_offset",
        "gauge",
        "The offset below which no transaction is open.",
        |stats| Some(stats.last_stable.get()),
    ),
    (
        "strandline_partition_dirty_bytes",
        "gauge",
        "Bytes of a compacted partition that are not compacted yet.",
        |stats| Some(stats.cleaning.as_ref()?.dirty_bytes),
    ),
    (
        "strandline_partition_cleaner_behind_seconds",
        "gauge",
        "For how long the cleaner has had work left on one order.",
        |stats| Some(stats.cleaning.as_ref()?.behind_for.as_secs()),
    ),
    (
        "strandline_partition_log_end_offset",
        "gauge",
        "End offset of the log on this broker (exclusive).",
        |stats| Some(stats.log_end.get()),
    ),
    (
        "strandline_partition_log_bytes",
        "gauge",
        "Bytes of the log on this broker.",
        |stats| Some(stats.sums.log_bytes),
    ),
    (
        "strandline_partition_leads",
        "gauge",
        "1 where this broker leads.",
        |stats| Some(stats.sums.leaders),
    ),
    (
        "strandline_partition_has_leader",
        "gauge",
        "1 where the replica on this broker knows a leader.",
        |stats| Some(1 - stats.sums.leaderless.min(1)),
    ),
    (
        "strandline_partition_in_sync_replicas",
        "gauge",
        "Replicas in sync, as the leader sees them.",
        |stats| stats.in_sync,
    ),
    (
        "strandline_partition_stopped",
        "gauge",
        "1 where the replica on this broker has stopped.",
        |stats| Some(stats.sums.stopped),
    ),
    (
        "strandline_partition_elections_total",
        "counter",
        "Elections that the replica on this broker has seen decided since it was opened.",
        |stats| Some(stats.elections),
    ),
    (
        "strandline_partition_produced_bytes_total",
        "counter",
        "Bytes of acknowledged batches.",
        |stats| Some(stats.sums.produced_bytes),
    ),
    (
        "strandline_partition_produced_records_total",
        "counter",
        "Acknowledged records.",
        |stats| Some(stats.sums.produced_records),
    ),
    (
        "strandline_partition_fetched_bytes_total",
        "counter",
        "Bytes of fetched batches.",
        |stats| Some(stats.sums.fetched_bytes),
    ),
    (
        "strandline_partition_fetched_records_total",
        "counter",
        "Fetched records.",
        |stats| Some(stats.sums.fetched_records),
    ),
];

/// Renders the broker and topic series.
pub(super) fn render(text: &mut String, stats: &BrokerStats) {
    let help =
        "Brokers that belong to the cluster, whether they run or not; 0 until this one has joined.";
    MetricWriter::begin(text, "strandline_brokers", "gauge", help).add("", stats.brokers);
    let help = "Topics that this broker knows.";
    MetricWriter::begin(text, "strandline_topics", "gauge", help).add("", stats.topics);
    let help =
        "Partitions of the whole cluster without a reachable leader, as far as this broker knows.";
    MetricWriter::begin(text, "strandline_leaderless_partitions", "gauge", help)
        .add("", stats.leaderless);
    let mut whole = stats.sums();
    whole.stopped += stats.failed;
    for (name, kind, help, of) in WHOLE {
        MetricWriter::begin(text, name, kind, help).add("", of(&whole));
    }
    let help = "Replicas on this broker that may have lost acknowledged records in a power cut and do not take part in replication.";
    MetricWriter::begin(text, "strandline_replicas_in_doubt", "gauge", help)
        .add("", stats.in_doubt);
    let topics: BTreeMap<_, _> = stats.by_topic();
    for (name, kind, help, of) in BY_TOPIC {
        let mut series = MetricWriter::begin(text, name, kind, help);
        for (topic, sums) in &topics {
            series.add(&label("topic", &topic.to_string()), of(sums));
        }
    }
    let help = "Largest follower lag of each broker over the partitions that this broker leads, in batches.";
    let mut lags = MetricWriter::begin(text, "strandline_follower_lag_entries", "gauge", help);
    for (broker, lag) in stats.follower_lags() {
        lags.add(&label("follower", &broker.to_string()), lag);
    }
}

/// Renders the per-partition series.
pub(super) fn render_partitions(text: &mut String, stats: &BrokerStats) {
    let labels_of = |stats: &PartitionStats| {
        let topic = label("topic", &stats.topic.to_string());
        format!("{topic},partition=\"{}\"", stats.partition)
    };
    let partition_labels: Vec<_> = stats.partitions.iter().map(labels_of).collect();
    for (name, kind, help, of) in OF_PARTITION {
        let mut series = MetricWriter::begin(text, name, kind, help);
        for (labels, stats) in partition_labels.iter().zip(&stats.partitions) {
            if let Some(value) = of(stats) {
                series.add(labels, value);
            }
        }
    }
    let help = "Follower lag in batches, as seen by the leader on this broker.";
    let name = "strandline_partition_follower_lag_entries";
    let mut lags = MetricWriter::begin(text, name, "gauge", help);
    for (labels, stats) in partition_labels.iter().zip(&stats.partitions) {
        for (broker, lag) in &stats.follower_lags {
            let follower = label("follower", &broker.to_string());
            lags.add(&format!("{labels},{follower}"), lag);
        }
    }
}
