//! Starts or cancels partition reassignments.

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
use crate::rights::{self, KafkaRefusal};
use crate::{failure, numbers};

impl KafkaHandler for AlterPartitionReassignmentsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterPartitionReassignmentsResponse {
        if let Err(refusal) = rights::check(call, Operation::Alter, Resource::CLUSTER) {
            return AlterPartitionReassignmentsResponse {
                error_code: refusal.code.into(),
                error_message: refusal.reason,
                ..AlterPartitionReassignmentsResponse::default()
            };
        }
        let mut checked = Vec::new();
        for topic in &self.topics {
            let parse = |asked| parse_reassignment(&topic.name, asked, call);
            checked.extend(topic.partitions.iter().map(parse));
        }
        // One call, because a topic's replication factor changes only if all its partitions change.
        let wishes = checked.iter().flatten().cloned().collect();
        let mut decided = call.broker.reassign(wishes, false).await.into_iter();
        let mut outcomes = checked.into_iter().map(|wish| {
            let (wish, decided) = (wish?, decided.next().ok_or(ErrorCode::UnknownServerError)?);
            audit(&wish, failure::of_change(&decided), call);
            decided.map_err(KafkaRefusal::from)
        });
        let topics = self.topics.into_iter().map(|topic| {
            let partitions = topic
                .partitions
                .iter()
                .zip(&mut outcomes)
                .map(|(asked, outcome)| {
                    let (error_code, error_message) = call.error_fields(outcome.err());
                    ReassignablePartitionResponse {
                        partition_index: asked.partition_index,
                        error_code,
                        error_message,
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
) -> Result<ReassignmentRequest, KafkaRefusal> {
    let topic = numbers::topic(topic)?;
    let partition = numbers::partition(asked.partition_index);
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let brokers = match &asked.replicas {
        Some(replicas) => numbers::replicas(replicas).ok_or(ErrorCode::InvalidReplicaAssignment)?,
        None => {
            let moves = call.broker.moves(None).into_iter();
            let mut of_it = moves.filter(|one| one.topic == topic && one.partition == partition);
            let under_way = of_it.next();
            under_way.ok_or(ErrorCode::NoReassignmentInProgress)?.from
        }
    };
    Ok(ReassignmentRequest {
        topic,
        partition,
        brokers,
    })
}
