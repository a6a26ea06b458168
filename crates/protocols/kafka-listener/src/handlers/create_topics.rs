//! Creates topics.

use std::collections::{BTreeMap, HashMap};

use broker::{ConfigSource, CreateTopic, TopicCreation};
use kafka_wire::ErrorCode;
use kafka_wire::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfigs, CreatableTopicResult,
    CreateTopicsRequest, CreateTopicsResponse,
};
use model::BrokerId;
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::configs::{LISTS_MAX, SOURCE_DEFAULT, SOURCE_TOPIC};
use super::kafka_topic_configs::to_set;
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal, TopicChangeQuota};
use crate::{failure, numbers};

/// Selects the broker's default.
const DEFAULT: i32 = -1;

/// First version with `ThrottlingQuotaExceeded`.
const STRICT_QUOTA_SINCE: i16 = 6;

impl KafkaHandler for CreateTopicsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> CreateTopicsResponse {
        rights::allow_empty(call, &self.topics);
        let mut topics = Vec::new();
        let mut named: HashMap<&str, usize> = HashMap::new();
        for wanted in &self.topics {
            *named.entry(&wanted.name).or_default() += 1;
        }
        for wanted in &self.topics {
            let created = match named.get(wanted.name.as_str()) {
                Some(1) => create(wanted, self.validate_only, call).await,
                _ => {
                    call.caller.nothing_to_check();
                    let reason = "the request names the topic twice";
                    Err(KafkaRefusal::invalid(reason))
                }
            };
            topics.push(match created {
                Ok(created) => show(created, topics.len() < LISTS_MAX, call),
                Err(KafkaRefusal { code, reason }) => CreatableTopicResult {
                    name: wanted.name.clone(),
                    error_code: code.into(),
                    error_message: call.message(reason),
                    ..CreatableTopicResult::default()
                },
            });
        }
        CreateTopicsResponse {
            topics,
            ..CreateTopicsResponse::default()
        }
    }
}

async fn create(
    wanted: &CreatableTopic,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<TopicCreation, KafkaRefusal> {
    let name = model::TopicName::new(&wanted.name).map_err(|error| {
        call.caller.nothing_to_check();
        KafkaRefusal::new(ErrorCode::InvalidTopicException, error)
    })?;
    rights::check_create(call, name.as_str())?;
    let configs = configs(wanted)?;
    let placement = match wanted.assignments.is_empty() {
        true => None,
        false => Some(placement(&wanted.assignments)?),
    };
    if let Some(placement) = &placement {
        check_counts(wanted, placement)?;
    }
    let is_counted = placement.is_none();
    let partitions = match wanted.num_partitions {
        DEFAULT => None,
        // Negative counts become 0, which the broker refuses with a reason.
        wanted => Some(numbers::non_negative(wanted)),
    };
    let replicas = match i32::from(wanted.replication_factor) {
        DEFAULT => None,
        wanted => Some(u16::try_from(wanted).unwrap_or(0)),
    };
    let quota = TopicChangeQuota::new(call, STRICT_QUOTA_SINCE);
    if !validate_only {
        quota.admit()?;
    }
    let created = call.broker.create_topic(CreateTopic {
        name: name.clone(),
        partitions: partitions.filter(|_| is_counted),
        replication_factor: replicas.filter(|_| is_counted),
        placement,
        configs,
        validate_only,
    });
    let created = created.await;
    if !validate_only {
        rights::audit(
            call,
            failure::of_change(&created),
            format_args!("created topic `{name}`"),
        );
        if let Ok(created) = &created {
            quota.charge(created.topic.partitions.len() as u64);
        }
    }
    Ok(created?)
}

fn configs(wanted: &CreatableTopic) -> Result<BTreeMap<String, String>, KafkaRefusal> {
    let set = wanted.configs.iter();
    let set = set.map(|config| Some((config.name.clone(), config.value.clone()?)));
    let set = set.collect::<Option<_>>().ok_or_else(|| {
        let reason = "a topic config has no value; leave it out for its default";
        KafkaRefusal::new(ErrorCode::InvalidConfig, reason)
    })?;
    to_set(set)
}

/// Refuses a partition count or replication factor that the assignment contradicts.
fn check_counts(wanted: &CreatableTopic, placement: &[Vec<BrokerId>]) -> Result<(), KafkaRefusal> {
    let fits = |count: i32, assigned: usize| count <= 0 || usize::try_from(count) == Ok(assigned);
    let replicas = placement.first().map_or(0, Vec::len);
    if fits(wanted.num_partitions, placement.len())
        && fits(wanted.replication_factor.into(), replicas)
    {
        return Ok(());
    }
    let reason = "the assignment contradicts the partition count or the replication factor; give one or the other";
    Err(KafkaRefusal::invalid(reason))
}

/// The brokers of each partition, in the partitions' order.
fn placement(
    assignments: &[CreatableReplicaAssignment],
) -> Result<Vec<Vec<BrokerId>>, KafkaRefusal> {
    let refused = |reason: &str| KafkaRefusal::new(ErrorCode::InvalidReplicaAssignment, reason);
    let by_partition: BTreeMap<i32, &Vec<i32>> = assignments
        .iter()
        .map(|one| (one.partition_index, &one.broker_ids))
        .collect();
    let are_all = by_partition.len() == assignments.len()
        && by_partition
            .keys()
            .copied()
            .eq((0..).take(assignments.len()));
    if !are_all {
        return Err(refused("each partition from 0 on must be assigned once"));
    }
    let placed: Option<_> = by_partition
        .into_values()
        .map(|ids| numbers::replicas(ids))
        .collect();
    placed.ok_or_else(|| refused("a broker id is negative, or appears twice in a partition"))
}

fn show(
    created: TopicCreation,
    has_room: bool,
    call: &KafkaRequestContext,
) -> CreatableTopicResult {
    let topic = created.topic;
    // No warning here: clients show the message only on errors.
    let result = CreatableTopicResult {
        name: topic.name.to_string(),
        topic_id: topic.id.map(|id| *id.as_bytes()).unwrap_or_default(),
        ..CreatableTopicResult::default()
    };
    let resource = Resource::topic(topic.name.as_str());
    let may_describe = call.caller.may(Operation::DescribeConfigs, resource);
    if !may_describe || !has_room {
        let code = match may_describe {
            true => ErrorCode::PolicyViolation,
            false => ErrorCode::TopicAuthorizationFailed,
        };
        return CreatableTopicResult {
            topic_config_error_code: code.into(),
            configs: Some(Vec::new()),
            ..result
        };
    }
    let configs = topic
        .configs
        .into_iter()
        .map(|config| CreatableTopicConfigs {
            name: config.name.to_owned(),
            value: Some(config.value),
            config_source: match config.source {
                ConfigSource::Topic => SOURCE_TOPIC,
                ConfigSource::Default => SOURCE_DEFAULT,
            },
            ..CreatableTopicConfigs::default()
        });
    CreatableTopicResult {
        num_partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
        replication_factor: topic.replication_factor.cast_signed(),
        configs: Some(configs.collect()),
        ..result
    }
}
