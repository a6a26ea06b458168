//! Preferred leader election. Only a leader can transfer leadership, so other partitions are forwarded to their
//! leaders, one hop at most.

use std::collections::{BTreeMap, BTreeSet};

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
use super::metadata::describe;
use crate::call::KafkaRequestContext;
use crate::forward::{FORWARDED_CLIENT_ID, forward};
use crate::rights::{self, KafkaRefusal};
use crate::{failure, numbers};

/// Election types. Unclean election, which may lose records, is not supported.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

type Elected = (ErrorCode, Option<String>);

/// The outcome for a topic's name and a partition's index.
type Election = (String, i32, Elected);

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
        let mut results: BTreeMap<String, BTreeMap<i32, Elected>> = BTreeMap::new();
        let mut elsewhere: BTreeMap<BrokerId, BTreeMap<String, Vec<i32>>> = BTreeMap::new();
        let mut here = Vec::new();
        for (topic, indexes) in partitions(self.topic_partitions, call) {
            let known = numbers::topic(&topic)
                .ok()
                .and_then(|name| describe(&name, call));
            let mut skipped = BTreeMap::new();
            for index in indexes {
                let at = known.as_ref().zip(usize::try_from(index).ok());
                let found =
                    at.and_then(|(known, at)| Some((&known.name, known.partitions.get(at)?)));
                let Some((name, partition)) = found else {
                    skipped.insert(index, (ErrorCode::UnknownTopicOrPartition, None));
                    continue;
                };
                match to_elect(partition, self.election_type) {
                    // Any client can send this id. It only prevents loops and grants nothing.
                    Ok((leader, preferred))
                        if leader == call.broker.settings().identity.broker
                            || call.client_id == FORWARDED_CLIENT_ID =>
                    {
                        here.push(transfer(name.clone(), partition.partition, preferred, call));
                    }
                    Ok((leader, _)) => {
                        let topics = elsewhere.entry(leader).or_default();
                        topics.entry(topic.clone()).or_default().push(index);
                    }
                    // A request for all partitions omits those that need no election.
                    Err((ErrorCode::ElectionNotNeeded, _)) if asks_for_all => {}
                    Err(refused) => drop(skipped.insert(index, refused)),
                }
            }
            results.insert(topic, skipped);
        }
        let passed_on =
            (elsewhere.into_iter()).map(|(leader, topics)| forward_to_leader(leader, topics, call));
        let (handed_over, passed_on) = tokio::join!(join_all(here), join_all(passed_on));
        for (topic, index, elected) in handed_over
            .into_iter()
            .chain(passed_on.into_iter().flatten())
        {
            let change =
                format!("elected the preferred leader of partition {index} of topic `{topic}`");
            rights::audit(call, elected.0, change);
            results.entry(topic).or_default().insert(index, elected);
        }
        results.retain(|topic, elected| {
            !elected.is_empty() && (!asks_for_all || rights::is_visible(call, topic))
        });
        ElectLeadersResponse {
            replica_election_results: results.into_iter().map(show).collect(),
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

/// The requested partitions by topic, each once.
fn partitions(
    wanted: Option<Vec<ElectLeadersTopicPartitions>>,
    call: &KafkaRequestContext,
) -> BTreeMap<String, BTreeSet<i32>> {
    let Some(wanted) = wanted else {
        let topics = call.broker.describe_topics(None).topics.into_iter();
        return topics
            .map(|topic| {
                (
                    topic.name.to_string(),
                    (0..).take(topic.partitions.len()).collect(),
                )
            })
            .collect();
    };
    numbers::by_topic(wanted.into_iter().map(|of| (of.topic, of.partitions)))
}

/// Returns the current and the preferred leader, or the reason to skip the election.
fn to_elect(partition: &PartitionDetails, kind: i8) -> Result<(BrokerId, BrokerId), Elected> {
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
    topic: TopicName,
    partition: PartitionIndex,
    preferred: BrokerId,
    call: &KafkaRequestContext,
) -> Election {
    let handed_over = call
        .broker
        .transfer_leadership(&topic, partition, Some(preferred))
        .await;
    let elected = match handed_over {
        Ok(_) => (ErrorCode::None, None),
        Err(error) => (failure::transfer(&error), Some(error.to_string())),
    };
    (
        topic.to_string(),
        numbers::wire_partition(partition),
        elected,
    )
}

async fn forward_to_leader(
    leader: BrokerId,
    topics: BTreeMap<String, Vec<i32>>,
    call: &KafkaRequestContext,
) -> Vec<Election> {
    let topics = (topics.into_iter())
        .map(|(topic, partitions)| ElectLeadersTopicPartitions { topic, partitions });
    let request = ElectLeadersRequest {
        topic_partitions: Some(topics.collect()),
        ..ElectLeadersRequest::default()
    };
    let mut elections = Vec::new();
    match forward(call, leader, &request).await {
        Ok(answer) => {
            for of in answer.replica_election_results {
                for one in of.partition_result {
                    let elected = (known(one.error_code), one.error_message);
                    elections.push((of.topic.clone(), one.partition_id, elected));
                }
            }
        }
        Err(reason) => {
            for of in request.topic_partitions.unwrap_or_default() {
                for index in of.partitions {
                    let failed = (ErrorCode::PreferredLeaderNotAvailable, Some(reason.clone()));
                    elections.push((of.topic.clone(), index, failed));
                }
            }
        }
    }
    elections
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

fn show((topic, elected): (String, BTreeMap<i32, Elected>)) -> ReplicaElectionResult {
    let result = |(partition_id, (code, error_message)): (i32, Elected)| PartitionResult {
        partition_id,
        error_code: code.into(),
        error_message,
    };
    ReplicaElectionResult {
        topic,
        partition_result: elected.into_iter().map(result).collect(),
    }
}
