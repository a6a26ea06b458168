//! Starts or cancels partition reassignments.

use std::collections::HashMap;

use broker::ReassignmentRequest;
use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ReassignablePartition,
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::metadata::numbers_of;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

type ReassignmentRejection = (ErrorCode, Option<String>);

impl KafkaHandler for AlterPartitionReassignmentsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterPartitionReassignmentsResponse {
        if let Err(refusal) = rights::check(call, Operation::Alter, Resource::CLUSTER) {
            return AlterPartitionReassignmentsResponse {
                error_code: refusal.code.into(),
                error_message: refusal.reason,
                ..AlterPartitionReassignmentsResponse::default()
            };
        }
        let mut wishes = Vec::new();
        let mut answers: HashMap<(usize, usize), Result<(), ReassignmentRejection>> =
            HashMap::new();
        let mut positions = Vec::new();
        for (at, topic) in self.topics.iter().enumerate() {
            for (of_topic, partition) in topic.partitions.iter().enumerate() {
                match parse_reassignment(&topic.name, partition, call) {
                    Ok(wish) => {
                        wishes.push(wish);
                        positions.push((at, of_topic));
                    }
                    Err(refused) => drop(answers.insert((at, of_topic), Err(refused))),
                }
            }
        }
        // One call, because a topic's replication factor changes only if all its partitions change.
        let decided = call.broker.reassign(wishes.clone(), false).await;
        let decided = decided.into_iter().zip(&wishes).map(|(decided, wish)| {
            audit(wish, failure::of_change(&decided), call);
            let refused = |error| (failure::change(&error), Some(error.to_string()));
            decided.map(drop).map_err(refused)
        });
        answers.extend(positions.into_iter().zip(decided));
        let topics = self.topics.into_iter().enumerate().map(|(at, topic)| {
            let partitions = topic.partitions.iter().enumerate();
            let partitions = partitions.map(|(of_topic, partition)| {
                let refused = answers.remove(&(at, of_topic)).and_then(Result::err);
                let (code, reason) = refused.unwrap_or((ErrorCode::None, None));
                ReassignablePartitionResponse {
                    partition_index: partition.partition_index,
                    error_code: code.into(),
                    error_message: call.message(reason),
                }
            });
            ReassignableTopicResponse {
                partitions: partitions.collect(),
                name: topic.name,
            }
        });
        AlterPartitionReassignmentsResponse {
            responses: topics.collect(),
            ..AlterPartitionReassignmentsResponse::default()
        }
    }
}

fn audit(wish: &ReassignmentRequest, code: ErrorCode, call: &KafkaRequestContext) {
    let (topic, partition, brokers) = (&wish.topic, wish.partition, numbers_of(&wish.brokers));
    rights::audit(
        call,
        code,
        format_args!("reassigned partition {partition} of topic `{topic}` to brokers {brokers:?}"),
    );
}

fn parse_reassignment(
    topic: &str,
    asked: &ReassignablePartition,
    call: &KafkaRequestContext,
) -> Result<ReassignmentRequest, ReassignmentRejection> {
    let topic = numbers::topic(topic).map_err(|code| (code, None))?;
    let partition = numbers::partition(asked.partition_index);
    let partition = partition.ok_or((ErrorCode::UnknownTopicOrPartition, None))?;
    let brokers = match &asked.replicas {
        Some(replicas) => {
            numbers::replicas(replicas).ok_or((ErrorCode::InvalidReplicaAssignment, None))?
        }
        None => {
            let moves = call.broker.moves(None).into_iter();
            let mut of_it = moves.filter(|one| one.topic == topic && one.partition == partition);
            let under_way = of_it.next();
            under_way
                .ok_or((ErrorCode::NoReassignmentInProgress, None))?
                .from
        }
    };
    Ok(ReassignmentRequest {
        topic,
        partition,
        brokers,
    })
}
