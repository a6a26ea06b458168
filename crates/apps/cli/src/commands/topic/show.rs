//! Prints topics as tables or JSON.

use std::collections::{BTreeMap, BTreeSet};

use cli_records::failure::CliError;
use cli_records::output::{
    broker_list, notice, or_dash, quantity, write_json, write_line, write_table,
};
use cli_records::session::CliSession;
use model::BrokerId;
use serde::Serialize;
use serde_json::Value;
use strandline_client::{
    CompactedReplica, DoubtState, LogStart, PartitionDescription, PartitionIndex, ReplicaDoubt,
    TopicDescription, TopicUsage,
};

use super::compaction;
use super::usage::{usage_json, usage_line};
use crate::stats::known_number;

/// The configs that are shown even if they have their defaults.
const MAIN_CONFIGS: [&str; 4] = [
    "durability",
    "max.message.bytes",
    "retention.bytes",
    "retention.ms",
];

/// The partitions whose offsets and size are unknown.
type UnknownPartitions = BTreeSet<PartitionIndex>;

/// A topic as JSON. The names are part of the command line's contract.
#[derive(Serialize)]
struct TopicJson<'a> {
    name: &'a str,
    id: &'a str,
    partitions: Vec<PartitionJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    configs: Option<BTreeMap<&'a str, &'a str>>,
}

#[derive(Serialize)]
struct DescribedTopicJson<'a> {
    #[serde(flatten)]
    topic: TopicJson<'a>,
    usage: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    compaction: Option<Value>,
}

#[derive(Serialize)]
struct PartitionJson {
    partition: u32,
    leader: Option<u32>,
    leader_epoch: u64,
    replicas: Vec<u32>,
    in_sync: Vec<u32>,
    adding: Vec<u32>,
    removing: Vec<u32>,
    epoch: u64,
    log_start: Option<u64>,
    high_watermark: Option<u64>,
    bytes: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    doubts: Vec<DoubtJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize)]
struct DoubtJson {
    broker: u32,
    state: &'static str,
    since: u64,
}

#[derive(Serialize)]
struct LogStartJson {
    partition: u32,
    log_start: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
}

/// Prints a topic that was just created, and so is empty.
pub(super) fn created_json(topic: &TopicDescription) -> Result<(), CliError> {
    write_json(&topic_json(topic, &BTreeSet::new(), true))
}

pub(super) fn one_json(topic: &TopicDescription) -> Result<(), CliError> {
    write_json(&topic_json(topic, &topic.unknown, true))
}

fn topic(topic: &TopicDescription, all_configs: bool) -> Result<(), CliError> {
    write_line(&format!(
        "{}  id {}  replication factor {}",
        topic.name, topic.id, topic.replication_factor
    ))?;
    write_line("")?;
    let headings = [
        "PARTITION",
        "LEADER",
        "EPOCH",
        "REPLICAS",
        "IN SYNC",
        "LOG START",
        "HIGH WATERMARK",
        "BYTES",
        "",
    ];
    write_table(
        headings,
        topic
            .partitions
            .iter()
            .map(|one| partition_row(one, &topic.unknown)),
    )?;
    write_line("")?;
    if topic.configs.is_empty() {
        return write_line("configs are not shown without describe-configs on the topic");
    }
    let set = topic.configs.iter().filter(|config| config.is_set);
    let defaults = topic.configs.iter().filter(|config| !config.is_set);
    // Retention applies only with the policy `delete`.
    let ignores_retention = topic
        .config("cleanup.policy")
        .is_some_and(|it| !it.contains("delete"));
    let is_ignored = |name: &str| ignores_retention && name.starts_with("retention.");
    let is_main = |name: &str| MAIN_CONFIGS.contains(&name) && !is_ignored(name);
    let (defaults, hidden): (Vec<_>, Vec<_>) =
        defaults.partition(|config| all_configs || is_main(&config.name));
    let rows = set.chain(defaults).map(|config| {
        let origin = if config.is_set { "topic" } else { "default" };
        [
            config.name.clone(),
            config.value.clone(),
            origin.to_owned(),
            match is_ignored(&config.name) {
                true => "no effect: cleanup.policy lacks delete".to_owned(),
                false => config.note.clone(),
            },
        ]
    });
    write_table(["CONFIG", "VALUE", "SET BY", ""], rows)?;
    match hidden.len() {
        0 => Ok(()),
        others => write_line(&format!(
            "--all-configs shows {others} more, which have their defaults"
        )),
    }
}

/// Warns of each config among `typed` whose effect differs from Kafka's.
pub(super) fn warn_of_configs(topic: &TopicDescription, typed: &BTreeMap<String, String>) {
    for config in &topic.configs {
        if typed.contains_key(&config.name) && !config.note.is_empty() {
            notice(&format!("warning: {}: {}", config.name, config.note));
        }
    }
}

/// Shows one topic with its partitions and configs, and with `usage` its cluster-wide size and rates.
pub(super) fn topic_with_usage(
    described: &TopicDescription,
    (usage, replicas): (Option<&TopicUsage>, Option<&[CompactedReplica]>),
    all_configs: bool,
    session: &CliSession,
) -> Result<(), CliError> {
    warn_of_unknown(described.unknown.len());
    if session.json() {
        return write_json(&DescribedTopicJson {
            topic: topic_json(described, &described.unknown, true),
            usage: usage.map(usage_json),
            compaction: replicas.map(compaction::json),
        });
    }
    topic(described, all_configs)?;
    replicas.map(compaction::write).transpose()?;
    match usage {
        Some(usage) => write_line(&format!("\n{}", usage_line(usage))),
        None => Ok(()),
    }
}

/// Lists topics; in JSON, one per line.
pub(super) fn topics(topics: &[TopicDescription], session: &CliSession) -> Result<(), CliError> {
    warn_of_unknown(topics.iter().map(|one| one.unknown.len()).sum());
    if session.json() {
        return topics
            .iter()
            .try_for_each(|one| write_json(&topic_json(one, &one.unknown, false)));
    }
    let rows = topics.iter().map(|topic| {
        let unknown = &topic.unknown;
        let sum = |of: fn(&PartitionDescription) -> u64| {
            known_number(
                unknown
                    .is_empty()
                    .then(|| topic.partitions.iter().map(of).sum()),
            )
        };
        [
            topic.name.clone(),
            topic.partitions.len().to_string(),
            topic.replication_factor.to_string(),
            sum(|one| one.high_watermark.since(one.log_start)),
            sum(|one| one.bytes),
        ]
    });
    write_table(
        ["TOPIC", "PARTITIONS", "REPLICAS", "OFFSETS", "BYTES"],
        rows,
    )
}

fn warn_of_unknown(partitions: usize) {
    if partitions > 0 {
        let partitions = quantity(partitions as u64, "partition");
        notice(&format!(
            "warning: no leader reported the offsets and size of {partitions}"
        ));
    }
}

/// Prints the new log starts. The first refusal fails the command.
pub(super) fn log_starts(starts: Vec<LogStart>, session: &CliSession) -> Result<(), CliError> {
    if session.json() {
        for start in &starts {
            let refusal = start.outcome.as_ref().err();
            write_json(&LogStartJson {
                partition: start.partition.get(),
                log_start: start.outcome.as_ref().ok().map(|offset| offset.get()),
                error: refusal.map(|refusal| refusal.message.clone()),
                reason: refusal.map(|refusal| refusal.reason.clone()),
            })?;
        }
    } else {
        let rows = starts.iter().map(|start| {
            let log_start = or_dash(start.outcome.as_ref().ok());
            [start.partition.to_string(), log_start]
        });
        write_table(["PARTITION", "LOG START"], rows)?;
    }
    match starts.into_iter().find_map(|start| start.outcome.err()) {
        Some(refusal) => Err(refusal.into()),
        None => Ok(()),
    }
}

fn topic_json<'a>(
    topic: &'a TopicDescription,
    unknown: &UnknownPartitions,
    with_configs: bool,
) -> TopicJson<'a> {
    let configs = topic
        .configs
        .iter()
        .map(|config| (config.name.as_str(), config.value.as_str()));
    TopicJson {
        name: &topic.name,
        id: &topic.id,
        partitions: topic
            .partitions
            .iter()
            .map(|one| partition_json(one, unknown))
            .collect(),
        configs: with_configs.then(|| configs.collect()),
    }
}

/// The log start, the high watermark and the bytes.
fn statistics(partition: &PartitionDescription, unknown: &UnknownPartitions) -> [Option<u64>; 3] {
    let is_known = !unknown.contains(&partition.partition);
    [
        partition.log_start.get(),
        partition.high_watermark.get(),
        partition.bytes,
    ]
    .map(|number| is_known.then_some(number))
}

fn partition_json(partition: &PartitionDescription, unknown: &UnknownPartitions) -> PartitionJson {
    let [log_start, high_watermark, bytes] = statistics(partition, unknown);
    let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| broker.get()).collect();
    PartitionJson {
        partition: partition.partition.get(),
        leader: partition.leader.map(BrokerId::get),
        leader_epoch: partition.leader_epoch,
        replicas: ids(&partition.replicas),
        in_sync: ids(&partition.in_sync),
        adding: ids(&partition.adding),
        removing: ids(&partition.removing),
        epoch: partition.epoch,
        log_start,
        high_watermark,
        bytes,
        doubts: partition.doubts.iter().map(doubt_json).collect(),
        error: partition
            .problem
            .as_ref()
            .map(|problem| problem.message.clone()),
    }
}

fn doubt_json(doubt: &ReplicaDoubt) -> DoubtJson {
    DoubtJson {
        broker: doubt.broker.get(),
        state: doubt.state.as_str(),
        since: doubt.since,
    }
}

fn partition_row(partition: &PartitionDescription, unknown: &UnknownPartitions) -> [String; 9] {
    let [log_start, high_watermark, bytes] = statistics(partition, unknown).map(known_number);
    [
        partition.partition.to_string(),
        partition
            .leader
            .map_or_else(|| "none".to_owned(), |leader| leader.to_string()),
        partition.leader_epoch.to_string(),
        broker_list(&partition.replicas),
        broker_list(&partition.in_sync),
        log_start,
        high_watermark,
        bytes,
        remark(partition),
    ]
}

/// Describes a partition's move, replicas in doubt and error.
fn remark(partition: &PartitionDescription) -> String {
    let moving = [
        ("adding", &partition.adding),
        ("removing", &partition.removing),
    ];
    let moving = moving
        .iter()
        .filter(|(_, brokers)| !brokers.is_empty())
        .map(|(what, brokers)| format!("{what} {}", broker_list(brokers)));
    let problem = partition
        .problem
        .iter()
        .map(|problem| problem.message.clone());
    let doubts = partition.doubts.iter().map(|doubt| {
        let what = match doubt.state {
            DoubtState::Open => "may have forgotten records in a power cut, and waits for a leader",
            DoubtState::Accepted => "may start after a power cut, its loss is accepted",
            DoubtState::Lost => {
                "started after a power cut with what was left: its loss was accepted"
            }
        };
        format!("the replica on broker {} {what}", doubt.broker)
    });
    moving
        .chain(doubts)
        .chain(problem)
        .collect::<Vec<_>>()
        .join("; ")
}
