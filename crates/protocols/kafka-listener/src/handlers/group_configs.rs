//! The configs of groups. Only share groups have any, and they may be set before the group exists.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_configs::{
    DescribeConfigsResourceResult, DescribeConfigsSynonym,
};
use model::GroupName;
use model::access::{Operation, Resource};
use queue_service::{QueueError, SHARE_GROUP_CONFIGS, ShareGroupConfig, TopologyChange};

use super::configs::{BOOLEAN, INT, SOURCE_DEFAULT, STRING};
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};

/// The source of a value that is set for the group.
const SOURCE_GROUP: i8 = 8;

const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

pub(super) async fn describe(
    name: &str,
    call: &KafkaRequestContext,
) -> Result<Vec<DescribeConfigsResourceResult>, KafkaRefusal> {
    check_name(name)?;
    call.queues.refresh_topology().await.map_err(rejection)?;
    let mut set = (call.queues).topology(|topology| topology.share_group_configs(name));
    let configs = SHARE_GROUP_CONFIGS.iter();
    Ok(configs.map(|one| show(one, set.remove(one.name))).collect())
}

fn show(config: &ShareGroupConfig, set: Option<String>) -> DescribeConfigsResourceResult {
    let default = config.default.map(str::to_owned);
    let synonym = |(value, source): (Option<String>, i8)| {
        value.is_some().then(|| DescribeConfigsSynonym {
            name: config.name.to_owned(),
            value,
            source,
        })
    };
    let synonyms = [(set, SOURCE_GROUP), (default, SOURCE_DEFAULT)];
    let synonyms: Vec<_> = synonyms.into_iter().filter_map(synonym).collect();
    DescribeConfigsResourceResult {
        name: config.name.to_owned(),
        value: synonyms.first().and_then(|first| first.value.clone()),
        config_source: (synonyms.first()).map_or(SOURCE_DEFAULT, |first| first.source),
        synonyms,
        config_type: match config.default {
            Some("true" | "false") => BOOLEAN,
            Some(default) if default.parse::<i32>().is_ok() => INT,
            _ => STRING,
        },
        documentation: Some(config.doc.to_owned()),
        ..DescribeConfigsResourceResult::default()
    }
}

/// Sets configs of a group and returns all others to their defaults.
pub(super) async fn replace(
    name: &str,
    set: BTreeMap<String, String>,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let names = SHARE_GROUP_CONFIGS.iter().map(|one| one.name.to_owned());
    let remove = names.filter(|name| !set.contains_key(name)).collect();
    update(name, set, remove, validate_only, call).await
}

/// Sets configs of a group and returns others to their defaults.
pub(super) async fn update(
    name: &str,
    set: BTreeMap<String, String>,
    remove: BTreeSet<String>,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    check_name(name)?;
    // The broker writes dead letters to that topic on the caller's behalf.
    if let Some(topic) = set.get(DEAD_LETTER_TOPIC).filter(|topic| !topic.is_empty()) {
        rights::check(call, Operation::Write, Resource::topic(topic))?;
    }
    let audited = format!("changed configs of group {name:?}: set {set:?}, removed {remove:?}");
    let change = TopologyChange::SetShareGroupConfigs {
        group: name.into(),
        set,
        remove,
    };
    if validate_only {
        let answer = (call.queues).topology(|topology| topology.answer_without_change(&change));
        let checked = answer.transpose().map(drop);
        return checked.map_err(|error| rejection(QueueError::Topology(error)));
    }
    let changed = call.queues.change_topology(change).await;
    let changed = changed.map(drop).map_err(rejection);
    let code = (changed.as_ref().err()).map_or(ErrorCode::None, |refusal| refusal.code);
    rights::audit(call, code, audited);
    changed
}

fn check_name(name: &str) -> Result<(), KafkaRefusal> {
    let checked = GroupName::new(name).map(drop);
    checked.map_err(KafkaRefusal::invalid)
}

fn rejection(error: QueueError) -> KafkaRefusal {
    match error {
        QueueError::Topology(_) => KafkaRefusal::new(ErrorCode::InvalidConfig, error),
        error => error.into(),
    }
}
