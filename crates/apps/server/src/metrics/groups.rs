//! Consumer group lag by topic and by partition.

use std::collections::BTreeMap;

use grpc_admin::GroupLag;
use ports::metric_text::{MetricWriter, label};

/// Renders, per group and topic, the total lag in records and the largest lag in seconds. A total that lacks a partition
/// is left out.
pub(super) fn render(text: &mut String, lags: &[GroupLag]) {
    let mut topics: BTreeMap<(&str, &str), (i64, f64)> = BTreeMap::new();
    for lag in lags.iter().filter(|lag| !lag.is_topic_incomplete) {
        let sums = topics
            .entry((lag.group.as_str(), lag.topic.as_str()))
            .or_default();
        sums.0 += lag.records;
        sums.1 = sums.1.max(lag.seconds);
    }
    let labels_of = |(group, topic): &(&str, &str)| {
        format!("{},{}", label("group", group), label("topic", topic))
    };
    let help = "Records that a consumer group has yet to process.";
    let mut records = MetricWriter::begin(text, "strandline_group_lag_records", "gauge", help);
    for (of, (lag, _)) in &topics {
        records.add(&labels_of(of), lag);
    }
    drop(records);
    let help = "How long the first record that a consumer group has yet to process has waited.";
    let mut seconds = MetricWriter::begin(text, "strandline_group_lag_seconds", "gauge", help);
    for (of, (_, lag)) in &topics {
        seconds.add(&labels_of(of), lag);
    }
    drop(seconds);
    let with_loss = lags.iter().filter(|lag| lag.missed_in_topic > 0);
    let losses = BTreeMap::from_iter(with_loss.map(|lag| {
        (
            (lag.group.as_str(), lag.topic.as_str()),
            lag.missed_in_topic,
        )
    }));
    let help = "Records that were deleted before a consumer group had read them, until an hour after it has moved on.";
    let mut missed = MetricWriter::begin(text, "strandline_group_missed_records", "gauge", help);
    for (of, records) in &losses {
        missed.add(&labels_of(of), records);
    }
}

/// Renders the lag per partition.
pub(super) fn render_partitions(text: &mut String, lags: &[GroupLag]) {
    let labels_of = |lag: &GroupLag| {
        let (group, topic) = (
            label("group", lag.group.as_str()),
            label("topic", lag.topic.as_str()),
        );
        format!("{topic},partition=\"{}\",{group}", lag.partition)
    };
    let help = "Records of the partition that a consumer group has yet to process.";
    let name = "strandline_partition_group_lag_records";
    let mut records = MetricWriter::begin(text, name, "gauge", help);
    for lag in lags {
        records.add(&labels_of(lag), lag.records);
    }
    drop(records);
    let help = "How long the partition's first unprocessed record has waited.";
    let name = "strandline_partition_group_lag_seconds";
    let mut seconds = MetricWriter::begin(text, name, "gauge", help);
    for lag in lags {
        seconds.add(&labels_of(lag), lag.seconds);
    }
}
