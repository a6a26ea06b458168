//! Preferred leader election. Only a leader can transfer leadership, so other partitions are forwarded to their
//! leaders, one hop at most.

use std::collections::BTreeMap;

use broker::PartitionDetails;
use futures_util::future::join_all;
use kafka_wire::ErrorCode;
use kafka_wire::messages::elect_leaders::{
    ElectLeadersRequest, ElectLeadersResponse, ElectLeadersTopicPartitions, PartitionResult,
    ReplicaElectionResult,
};
use model::access::{Operation, Resource, ResourceType};
use model::{BrokerId, PartitionIndex, TopicName};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::forward::{FORWARDED_CLIENT_ID, forward};
use crate::rights::{self, KafkaRefusal};
use crate::{failure, numbers};

/// Election types. Unclean election, which may lose records, is not supported.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

type Elected = (ErrorCode, Option<String>);

type ElectionPartition = (TopicName, PartitionIndex);

impl KafkaHandler for ElectLeadersRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ElectLeadersResponse {
        if let Err(refusal) = check_right(call) {
            return denied(self.topic_partitions.unwrap_or_default(), &refusal, call);
        }
        if ![PREFERRED, UNCLEAN].contains(&self.election_type) {
            return ElectLeadersResponse {
                error_code: ErrorCode::InvalidRequest.into(),
                ..ElectLeadersResponse::default()
            };
        }
        let asks_for_all = self.topic_partitions.is_none();
        let wanted = self.topic_partitions.unwrap_or_default();
        let mut results: BTreeMap<(String, i32), Elected> = BTreeMap::new();
        let mut elsewhere: BTreeMap<BrokerId, Vec<ElectionPartition>> = BTreeMap::new();
        let mut here = Vec::new();
        for (topic, index, found) in partitions(wanted, asks_for_all, call) {
            match to_elect(found, self.election_type) {
                Ok((leader, preferred)) => {
                    let Ok(name) = TopicName::new(&topic) else {
                        continue;
                    };
                    let partition = (name, PartitionIndex::new(numbers::non_negative(index)));
                    let is_here = leader == call.broker.settings().identity.broker;
                    // Any client can send this id. It only prevents loops and grants nothing.
                    if is_here || call.client_id == FORWARDED_CLIENT_ID {
                        here.push((partition, preferred));
                    } else {
                        elsewhere.entry(leader).or_default().push(partition);
                    }
                }
                // A request for all partitions omits those that need no election.
                Err((ErrorCode::ElectionNotNeeded, _)) if asks_for_all => {}
                Err(refused) => drop(results.insert((topic, index), refused)),
            }
        }
        let handed_over = here
            .into_iter()
            .map(|(partition, preferred)| transfer(partition, preferred, call));
        let passed_on = elsewhere
            .into_iter()
            .map(|(leader, forwarded)| forward_to_leader(leader, forwarded, call));
        let (handed_over, passed_on) = tokio::join!(join_all(handed_over), join_all(passed_on));
        results.extend(handed_over);
        results.extend(passed_on.into_iter().flatten());
        for ((topic, index), (code, _)) in &results {
            let change = "elected the preferred leader";
            rights::audit(
                call,
                *code,
                format_args!("{change} of partition {index} of topic `{topic}`"),
            );
        }
        if asks_for_all {
            results.retain(|(topic, _), _| rights::is_visible(call, topic));
        }
        ElectLeadersResponse {
            replica_election_results: by_topic(results),
            ..ElectLeadersResponse::default()
        }
    }
}

/// A forwarded request needs the right like any other; a broker with the cluster key has it. One without the key is
/// anonymous, and is kept out of an open cluster's report, which already lists the original client.
fn check_right(call: &KafkaRequestContext) -> Result<(), KafkaRefusal> {
    if call.client_id != FORWARDED_CLIENT_ID {
        return rights::check(call, Operation::Alter, Resource::CLUSTER);
    }
    let forwarder = call.caller.unreported();
    let checked = forwarder.check(Operation::Alter, Resource::CLUSTER);
    checked.map_err(|denied| KafkaRefusal::denied(ResourceType::Cluster, Some(&denied)))
}

/// Repeats the code for each partition, since version 0 has none for the whole request. Each topic's first partition
/// has the message.
fn denied(
    wanted: Vec<ElectLeadersTopicPartitions>,
    refusal: &KafkaRefusal,
    call: &KafkaRequestContext,
) -> ElectLeadersResponse {
    let topics = wanted.into_iter().map(|topic| {
        let mut reason = call.message(refusal.reason.clone());
        let result = |partition_id| PartitionResult {
            partition_id,
            error_code: refusal.code.into(),
            error_message: reason.take(),
        };
        ReplicaElectionResult {
            topic: topic.topic,
            partition_result: topic.partitions.into_iter().map(result).collect(),
        }
    });
    ElectLeadersResponse {
        error_code: refusal.code.into(),
        replica_election_results: topics.collect(),
        ..ElectLeadersResponse::default()
    }
}

/// Looks up the requested partitions.
fn partitions(
    wanted: Vec<ElectLeadersTopicPartitions>,
    asks_for_all: bool,
    call: &KafkaRequestContext,
) -> Vec<(String, i32, Option<PartitionDetails>)> {
    let mut found = Vec::new();
    if asks_for_all {
        for topic in call.broker.describe_topics(None).topics {
            let name = topic.name.to_string();
            found.extend(topic.partitions.into_iter().map(|one| {
                (
                    name.clone(),
                    numbers::wire_partition(one.partition),
                    Some(one),
                )
            }));
        }
        return found;
    }
    for topic in wanted {
        let known = numbers::topic(&topic.topic).ok();
        let known = known.and_then(|name| call.broker.describe_topics(Some(&[name])).topics.pop());
        let known = known.map(|topic| topic.partitions).unwrap_or_default();
        for index in topic.partitions {
            let at = usize::try_from(index).ok();
            let partition = at.and_then(|at| known.get(at)).cloned();
            found.push((topic.topic.clone(), index, partition));
        }
    }
    found
}

/// Returns the current and the preferred leader, or the reason to skip the election.
fn to_elect(
    partition: Option<PartitionDetails>,
    kind: i8,
) -> Result<(BrokerId, BrokerId), Elected> {
    let partition = partition.ok_or((ErrorCode::UnknownTopicOrPartition, None))?;
    let preferred = partition.replicas.first().copied();
    match (partition.leader, preferred) {
        (Some(_), _) if kind == UNCLEAN => Err((ErrorCode::ElectionNotNeeded, None)),
        (None, _) if kind == UNCLEAN => {
            let reason = "there are no unclean elections: bring a quorum back, or see `strand topic accept-loss`";
            Err((ErrorCode::InvalidRequest, Some(reason.to_owned())))
        }
        (Some(leader), Some(preferred)) if leader == preferred => {
            let reason = "the preferred replica leads already".to_owned();
            Err((ErrorCode::ElectionNotNeeded, Some(reason)))
        }
        (Some(leader), Some(preferred)) => Ok((leader, preferred)),
        _ => Err((ErrorCode::PreferredLeaderNotAvailable, None)),
    }
}

async fn transfer(
    (topic, partition): ElectionPartition,
    preferred: BrokerId,
    call: &KafkaRequestContext,
) -> ((String, i32), Elected) {
    let handed_over = call
        .broker
        .transfer_leadership(&topic, partition, Some(preferred))
        .await;
    let elected = match handed_over {
        Ok(_) => (ErrorCode::None, None),
        Err(error) => (failure::transfer(&error), Some(error.to_string())),
    };
    (
        (topic.to_string(), numbers::wire_partition(partition)),
        elected,
    )
}

async fn forward_to_leader(
    leader: BrokerId,
    forwarded: Vec<ElectionPartition>,
    call: &KafkaRequestContext,
) -> Vec<((String, i32), Elected)> {
    let key = |(topic, partition): &ElectionPartition| {
        (topic.to_string(), numbers::wire_partition(*partition))
    };
    let mut topics: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in forwarded.iter().map(key) {
        topics.entry(topic).or_default().push(partition);
    }
    let topics = topics.into_iter();
    let request = ElectLeadersRequest {
        topic_partitions: Some(
            topics
                .map(|(topic, partitions)| ElectLeadersTopicPartitions { topic, partitions })
                .collect(),
        ),
        ..ElectLeadersRequest::default()
    };
    match forward(call, leader, &request).await {
        Ok(answer) => {
            let topics = answer.replica_election_results.into_iter();
            let results = topics.flat_map(|topic| {
                let name = topic.topic;
                let partitions = topic.partition_result.into_iter();
                partitions.map(move |one| {
                    (
                        (name.clone(), one.partition_id),
                        (one.error_code, one.error_message),
                    )
                })
            });
            results
                .map(|(key, (code, reason))| (key, (known(code), reason)))
                .collect()
        }
        Err(reason) => {
            let failed = (ErrorCode::PreferredLeaderNotAvailable, Some(reason));
            forwarded
                .iter()
                .map(|partition| (key(partition), failed.clone()))
                .collect()
        }
    }
}

/// Decodes the error code of a forwarded election.
fn known(code: i16) -> ErrorCode {
    let codes = [
        ErrorCode::None,
        ErrorCode::ElectionNotNeeded,
        ErrorCode::UnknownTopicOrPartition,
        ErrorCode::NotLeaderOrFollower,
    ];
    let found = codes.into_iter().find(|known| i16::from(*known) == code);
    found.unwrap_or(ErrorCode::PreferredLeaderNotAvailable)
}

fn by_topic(results: BTreeMap<(String, i32), Elected>) -> Vec<ReplicaElectionResult> {
    let mut topics: Vec<ReplicaElectionResult> = Vec::new();
    for ((topic, partition_id), (code, reason)) in results {
        let result = PartitionResult {
            partition_id,
            error_code: code.into(),
            error_message: reason,
        };
        match topics.last_mut().filter(|last| last.topic == topic) {
            Some(last) => last.partition_result.push(result),
            None => topics.push(ReplicaElectionResult {
                topic,
                partition_result: vec![result],
            }),
        }
    }
    topics
}
