//! Prints the cluster-wide sizes and rates of topics.

use cli_records::failure::CliError;
use cli_records::output::{write_json_lines, write_table};
use cli_records::session::CliSession;
use readable::age;
use serde_json::{Value, json};
use strandline_client::{SummaryList, Timestamp, TopicUsage};

use crate::stats::{known_count, known_size, note_omissions, rates_json, traffic};

/// Lists topics; in JSON, one per line.
pub(super) fn write_list(
    found: &SummaryList<TopicUsage>,
    session: &CliSession,
) -> Result<(), CliError> {
    note_omissions(found);
    if session.json() {
        return write_json_lines(found.entries.iter().map(usage_json));
    }
    let headings = [
        "TOPIC",
        "PARTITIONS",
        "REPLICAS",
        "RECORDS",
        "SIZE",
        "WRITTEN",
        "READ",
        "LAST RECORD",
        "GROUPS",
        "",
    ];
    let now = found.coverage.as_of.as_millis();
    let rows = found.entries.iter().map(|topic| {
        let [written, read] = traffic(topic.rates);
        let last_record = match (topic.last_record, topic.records) {
            (Some(time), _) => age(time.as_millis(), now),
            (None, Some(0)) => "-".to_owned(),
            (None, _) => "?".to_owned(),
        };
        [
            topic.name.clone(),
            topic.partitions.to_string(),
            topic.replication_factor.to_string(),
            record_count(topic),
            known_size(topic.bytes),
            written,
            read,
            last_record,
            known_count(topic.groups),
            topic.trouble.clone(),
        ]
    });
    write_table(headings, rows)
}

pub(super) fn usage_line(topic: &TopicUsage) -> String {
    let (records, size) = (record_count(topic), known_size(topic.bytes));
    let [written, read] = traffic(topic.rates);
    format!("records {records}  size {size}  written {written}  read {read}")
}

fn record_count(topic: &TopicUsage) -> String {
    match topic.is_records_bound {
        true => format!("at most {}", known_count(topic.records)),
        false => known_count(topic.records),
    }
}

/// The names are part of the command line's contract.
pub(super) fn usage_json(topic: &TopicUsage) -> Value {
    json!({
        "name": topic.name,
        "partition_count": topic.partitions,
        "replication_factor": topic.replication_factor,
        "records": topic.records,
        "is_records_bound": topic.is_records_bound,
        "bytes": topic.bytes,
        "rates": topic.rates.map(rates_json),
        "last_record_ms": topic.last_record.map(Timestamp::as_millis),
        "groups": topic.groups,
        "trouble": Some(&topic.trouble).filter(|trouble| !trouble.is_empty()),
    })
}
