//! Resource types, constants and helpers shared by the config requests.

use std::collections::{BTreeMap, BTreeSet};

use broker::{ConfigKind, ConfigListEdit, TopicConfigDescription, TopicDetails};
use model::TopicName;
use model::access::{Operation, Resource};

use super::kafka_topic_configs::{to_remove, to_set};
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};
use crate::{failure, numbers};

/// Kinds of resources.
pub(super) const TOPIC: i8 = 2;
pub(super) const BROKER: i8 = 4;
pub(super) const GROUP: i8 = 32;

/// Where a value comes from.
pub(super) const SOURCE_TOPIC: i8 = 1;
pub(super) const SOURCE_BROKER: i8 = 4;
pub(super) const SOURCE_DEFAULT: i8 = 5;

/// Types of values.
pub(super) const BOOLEAN: i8 = 1;
pub(super) const STRING: i8 = 2;
pub(super) const INT: i8 = 3;
pub(super) const LONG: i8 = 5;
const DOUBLE: i8 = 6;
pub(super) const LIST: i8 = 7;

/// The most groups, brokers or new topics whose configs one response lists. A request can invent any number of them.
pub(super) const LISTS_MAX: usize = 10_000;

/// A topic with its configs.
pub(super) fn topic(name: &str, call: &KafkaRequestContext) -> Result<TopicDetails, KafkaRefusal> {
    Ok(call.broker.topic(&topic_name(name)?)?)
}

fn topic_name(name: &str) -> Result<TopicName, KafkaRefusal> {
    numbers::topic(name).map_err(|code| KafkaRefusal::new(code, format!("{name:?} names no topic")))
}

/// Sets configs of a topic, returns others to their defaults, and edits lists.
pub(super) async fn update(
    name: &str,
    set: BTreeMap<String, String>,
    remove: BTreeSet<String>,
    lists: BTreeMap<String, ConfigListEdit>,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let name = topic_name(name)?;
    let (set, remove) = (to_set(set)?, to_remove(remove, call));
    let mut change = format!("changed configs of topic `{name}`: set {set:?}, removed {remove:?}");
    if !lists.is_empty() {
        change = format!("{change}, edited {lists:?}");
    }
    let updated = call
        .broker
        .edit_topic(&name, set, remove, &lists, validate_only)
        .await;
    if !validate_only {
        rights::audit(call, failure::of_change(&updated), change);
    }
    Ok(updated.map(drop)?)
}

/// Checks a right on a topic or group, or on the cluster for a broker's configs. Refuses other kinds of resources.
pub(super) fn check_resource(
    kind: i8,
    name: &str,
    operation: Operation,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let resource = match kind {
        TOPIC => Resource::topic(name),
        BROKER => Resource::CLUSTER,
        GROUP => Resource::group(name),
        _ => {
            call.caller.nothing_to_check();
            let reason = "only topics, brokers and groups have configs here";
            return Err(KafkaRefusal::invalid(reason));
        }
    };
    rights::check(call, operation, resource)
}

/// The type of a config's value.
pub(super) fn type_of(config: &TopicConfigDescription) -> i8 {
    match config.kind {
        ConfigKind::Boolean => BOOLEAN,
        ConfigKind::Choice(_) if config.default.parse::<i32>().is_ok() => INT,
        ConfigKind::Choice(_) => STRING,
        ConfigKind::Integer { max, .. } if max <= i32::MAX.into() => INT,
        ConfigKind::Integer { .. } => LONG,
        ConfigKind::Ratio => DOUBLE,
        ConfigKind::List(_) | ConfigKind::ReplicaList => LIST,
    }
}

/// The Kafka broker setting that supplies a topic config's default. Source: Kafka's `ServerTopicConfigSynonyms`.
pub(super) fn setting_of(config: &str) -> String {
    match config {
        "segment.ms" => "log.roll.ms".to_owned(),
        "segment.jitter.ms" => "log.roll.jitter.ms".to_owned(),
        "segment.index.bytes" => "log.index.size.max.bytes".to_owned(),
        "flush.messages" => "log.flush.interval.messages".to_owned(),
        "flush.ms" => "log.flush.interval.ms".to_owned(),
        "max.message.bytes" => "message.max.bytes".to_owned(),
        "file.delete.delay.ms" => "log.segment.delete.delay.ms".to_owned(),
        "min.cleanable.dirty.ratio" => "log.cleaner.min.cleanable.ratio".to_owned(),
        "delete.retention.ms" | "min.compaction.lag.ms" | "max.compaction.lag.ms" => {
            format!("log.cleaner.{config}")
        }
        "segment.bytes"
        | "retention.bytes"
        | "retention.ms"
        | "index.interval.bytes"
        | "cleanup.policy"
        | "preallocate"
        | "message.timestamp.type"
        | "message.timestamp.before.max.ms"
        | "message.timestamp.after.max.ms"
        | "local.retention.ms"
        | "local.retention.bytes" => format!("log.{config}"),
        same => same.to_owned(),
    }
}
