//! Lists the reassignments in progress.

use broker::TopicDetails;
use kafka_wire::messages::list_partition_reassignments::{
    ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::metadata::numbers_of;
use crate::call::KafkaRequestContext;
use crate::{numbers, rights};

impl KafkaHandler for ListPartitionReassignmentsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ListPartitionReassignmentsResponse {
        if let Err(refusal) = rights::check(call, Operation::Describe, Resource::CLUSTER) {
            return ListPartitionReassignmentsResponse {
                error_code: refusal.code.into(),
                error_message: refusal.reason,
                ..ListPartitionReassignmentsResponse::default()
            };
        }
        let wanted = (self.topics).map(|all| {
            numbers::by_topic(all.into_iter().map(|of| (of.name, of.partition_indexes)))
        });
        let is_wanted = |name: &str, partition: i32| {
            (wanted.as_ref())
                .is_none_or(|all| all.get(name).is_some_and(|of| of.contains(&partition)))
        };
        let show = |topic: TopicDetails| {
            let name = topic.name.to_string();
            let moving = topic.partitions.iter().filter(|partition| {
                let is_moving = !partition.adding.is_empty() || !partition.removing.is_empty();
                is_moving && is_wanted(&name, numbers::wire_partition(partition.partition))
            });
            let partitions: Vec<_> = moving
                .map(|partition| OngoingPartitionReassignment {
                    partition_index: numbers::wire_partition(partition.partition),
                    // As in Kafka, this includes the replicas being removed.
                    replicas: numbers_of(partition.replicas.iter().chain(&partition.removing)),
                    adding_replicas: numbers_of(&partition.adding),
                    removing_replicas: numbers_of(&partition.removing),
                })
                .collect();
            let partitions = (!partitions.is_empty()).then_some(partitions)?;
            Some(OngoingTopicReassignment { name, partitions })
        };
        let topics = rights::visible_topics(call).into_iter();
        ListPartitionReassignmentsResponse {
            topics: topics.filter_map(show).collect(),
            ..ListPartitionReassignmentsResponse::default()
        }
    }
}
