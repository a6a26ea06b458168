//! Reports partition leaders and broker addresses. Creates missing topics if that is allowed.

use std::collections::HashSet;
use std::time::Duration;

use broker::{PartitionDetails, TopicDetails};
use kafka_wire::ErrorCode;
use kafka_wire::messages::metadata::{
    MetadataRequest, MetadataRequestTopic, MetadataResponse, MetadataResponseBroker,
    MetadataResponsePartition, MetadataResponseTopic,
};
use model::access::{Operation, Resource};
use model::{BrokerId, Term, TopicName};

use super::KafkaHandler;
use super::operations::if_asked;
use crate::call::KafkaRequestContext;
use crate::{nodes, numbers, rights};

/// Maximum topics created per request. The rest are reported as unknown, and the client retries.
const CREATIONS_MAX: usize = 16;

/// How long a client that may also have records for this broker keeps its connection at least.
const SERVED_PATIENCE_MIN: Duration = Duration::from_secs(1);

impl KafkaHandler for MetadataRequest {
    fn patience(response: &MetadataResponse, call: &KafkaRequestContext) -> Option<Duration> {
        let topics = response.topics.iter();
        let partitions = || topics.clone().flat_map(|topic| &topic.partitions);
        let leaderless = partitions().filter(|one| one.leader_id < 0);
        let leaderless = leaderless.filter_map(|one| numbers::replicas(&one.replica_nodes));
        // A broker that is cut off does not learn of new topics.
        let unknown = i16::from(ErrorCode::UnknownTopicOrPartition);
        let unknown = topics.clone().find(|topic| topic.error_code == unknown);
        let missing: Vec<_> = leaderless.chain(unknown.map(|_| Vec::new())).collect();
        let patience = call.broker.client_patience(&missing)?;
        let here = numbers::wire_broker(Some(call.broker.settings().identity.broker));
        Some(match partitions().any(|one| one.leader_id == here) {
            true => patience.max(SERVED_PATIENCE_MIN),
            false => patience,
        })
    }

    async fn handle(self, call: &KafkaRequestContext) -> MetadataResponse {
        // The oldest version has no other way to ask for all.
        let asks_for_all = |topics: &Vec<_>| call.version == 0 && topics.is_empty();
        let wanted = self.topics.filter(|topics| !asks_for_all(topics));
        let found: Vec<_> = match wanted {
            None => rights::visible_topics(call).into_iter().map(Ok).collect(),
            Some(wanted) => {
                rights::allow_empty(call, &wanted);
                let mut found = Vec::new();
                let mut seen = HashSet::new();
                let may_create =
                    self.allow_auto_topic_creation && call.broker.settings().auto_create_topics;
                let mut creations = if may_create { CREATIONS_MAX } else { 0 };
                for one in wanted {
                    // A name beside an id is ignored, so it must not make a topic count twice.
                    let name = one.name.clone().filter(|_| one.topic_id == [0; 16]);
                    if seen.insert((name, one.topic_id)) {
                        found.push(named(one, &mut creations, call).await);
                    }
                }
                found
            }
        };
        // Read the brokers after the topics, so that they include every leader that is still up.
        let there = Reachable::of(call);
        let shown = |topic: TopicDetails| MetadataResponseTopic {
            topic_authorized_operations: if_asked(
                self.include_topic_authorized_operations,
                Resource::topic(topic.name.as_str()),
                call,
            ),
            ..there.topic(topic)
        };
        let topics = found
            .into_iter()
            .map(|one| one.map_or_else(|gone| gone, shown));
        let brokers = nodes::all(call).into_iter();
        let brokers = brokers.map(|node| MetadataResponseBroker {
            node_id: node.id,
            host: node.host,
            port: node.port,
            rack: node.rack,
        });
        let here = call.broker.settings().identity.broker;
        MetadataResponse {
            brokers: brokers.collect(),
            cluster_id: call.broker.cluster_id().map(|id| id.to_string()),
            controller_id: numbers::wire_broker(call.broker.controller().or(Some(here))),
            topics: topics.collect(),
            cluster_authorized_operations: if_asked(
                self.include_cluster_authorized_operations,
                Resource::CLUSTER,
                call,
            ),
            ..MetadataResponse::default()
        }
    }
}

/// A requested topic, or its error entry. Creates a missing one while `creations` is positive.
async fn named(
    wanted: MetadataRequestTopic,
    creations: &mut usize,
    call: &KafkaRequestContext,
) -> Result<TopicDetails, MetadataResponseTopic> {
    // Java's clients send an empty name with an id.
    let is_by_id = wanted.name.is_none() || wanted.topic_id != [0; 16];
    let found = match &wanted.name {
        Some(name) if !is_by_id => match rights::topic(call, Operation::Describe, name) {
            Ok(name) => find(&name, creations, call).await,
            Err(refusal) => Err(refusal.code),
        },
        _ => {
            let name = rights::topic_of_id(call, Operation::Describe, wanted.topic_id).ok();
            let found = name.and_then(|name| describe(&name, call));
            found.ok_or(ErrorCode::UnknownTopicId)
        }
    };
    found.map_err(|code| MetadataResponseTopic {
        error_code: code.into(),
        // Old versions have no null name and no topic ids.
        name: (wanted.name.filter(|_| !is_by_id)).or_else(|| (call.version < 12).then(String::new)),
        topic_id: wanted.topic_id,
        ..MetadataResponseTopic::default()
    })
}

async fn find(
    name: &TopicName,
    creations: &mut usize,
    call: &KafkaRequestContext,
) -> Result<TopicDetails, ErrorCode> {
    if *creations > 0 && call.broker.partition_count(name).is_none() {
        rights::check_create(call, name.as_str())?;
        *creations -= 1;
        // The check above has left its finding.
        let creator = call.caller.unreported();
        // On failure or over quota the topic is reported as unknown, and the client retries. The connection is not
        // throttled, because it may also carry records for other topics.
        let created = (call.broker).partitions_for_producer(name, &creator, &call.client_id);
        let _ = created.await;
    }
    describe(name, call).ok_or(ErrorCode::UnknownTopicOrPartition)
}

pub(super) fn describe(name: &TopicName, call: &KafkaRequestContext) -> Option<TopicDetails> {
    let names = std::slice::from_ref(name);
    call.broker.describe_topics(Some(names)).topics.pop()
}

pub(super) struct Reachable(HashSet<BrokerId>);

impl Reachable {
    pub(super) fn of(call: &KafkaRequestContext) -> Self {
        let nodes = call
            .broker
            .kafka_nodes(call.listener.as_deref())
            .into_iter();
        Self(nodes.map(|node| node.id).collect())
    }

    /// The error code, leader and epoch. Reports no leader if it is unreachable or has been silent for too long.
    pub(super) fn leader(&self, partition: &PartitionDetails) -> (ErrorCode, i32, i32) {
        let is_there = |leader: &BrokerId| partition.hears_leader && self.0.contains(leader);
        match partition.leader.filter(is_there) {
            Some(leader) => {
                let epoch = numbers::wire_epoch(Some(partition.term));
                (ErrorCode::None, numbers::wire_broker(Some(leader)), epoch)
            }
            // Send the newest known epoch, so that clients reject older leaders.
            None => {
                let epoch = Some(partition.term).filter(|term| *term > Term::ZERO);
                (
                    ErrorCode::LeaderNotAvailable,
                    -1,
                    numbers::wire_epoch(epoch),
                )
            }
        }
    }

    /// The replicas on unreachable brokers.
    pub(super) fn offline(&self, partition: &PartitionDetails) -> Vec<i32> {
        let gone = partition.replicas.iter().filter(|id| !self.0.contains(id));
        numbers_of(gone)
    }

    fn topic(&self, topic: TopicDetails) -> MetadataResponseTopic {
        let partitions = topic.partitions.iter().map(|partition| {
            let (code, leader_id, leader_epoch) = self.leader(partition);
            MetadataResponsePartition {
                error_code: code.into(),
                partition_index: numbers::wire_partition(partition.partition),
                leader_id,
                leader_epoch,
                replica_nodes: numbers_of(&partition.replicas),
                isr_nodes: numbers_of(&partition.in_sync),
                offline_replicas: self.offline(partition),
            }
        });
        MetadataResponseTopic {
            partitions: partitions.collect(),
            name: Some(topic.name.to_string()),
            is_internal: topic.is_internal,
            topic_id: topic.id.map(|id| *id.as_bytes()).unwrap_or_default(),
            ..MetadataResponseTopic::default()
        }
    }
}

pub(super) fn numbers_of<'a>(brokers: impl IntoIterator<Item = &'a BrokerId>) -> Vec<i32> {
    let brokers = brokers.into_iter();
    brokers.map(|broker| broker.get().cast_signed()).collect()
}
