//! Lists the producers that partitions know.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_producers::{
    ActiveProducer, DescribeProducersPartition, DescribeProducersRequest,
    DescribeProducersResponse, DescribeProducersTopic,
};
use model::access::Operation;
use model::{Timestamp, TopicName};
use transaction_service::describe_producers;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::rights::KafkaRefusal;
use crate::{failure, numbers, rights};

impl KafkaHandler for DescribeProducersRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeProducersResponse {
        rights::allow_empty(call, &self.topics);
        let (mut topics, mut seen) = (Vec::new(), BTreeMap::<_, BTreeSet<_>>::new());
        for topic in &self.topics {
            let name = rights::topic(call, Operation::Read, &topic.name);
            let (mut partitions, seen) = (Vec::new(), seen.entry(&topic.name).or_default());
            for &partition_index in &topic.partitions {
                // Repetition must not make a small request's response huge.
                if seen.insert(partition_index) {
                    let found = producers(name.clone(), partition_index, call).await;
                    let (error_code, error_message) =
                        call.error_fields(found.as_ref().err().cloned());
                    partitions.push(DescribeProducersPartition {
                        partition_index,
                        error_code,
                        error_message,
                        active_producers: found.unwrap_or_default(),
                    });
                }
            }
            topics.push(DescribeProducersTopic {
                name: topic.name.clone(),
                partitions,
            });
        }
        DescribeProducersResponse {
            throttle_time_ms: 0,
            topics,
        }
    }
}

async fn producers(
    topic: Result<TopicName, KafkaRefusal>,
    partition: i32,
    call: &KafkaRequestContext,
) -> Result<Vec<ActiveProducer>, KafkaRefusal> {
    let topic = topic?;
    let partition = numbers::partition(partition).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let found = describe_producers(&call.broker, &topic, partition).await;
    let found = found.map_err(|error| failure::partition(&error))?;
    let shown = found.into_iter().map(|(known, time)| ActiveProducer {
        producer_id: numbers::wire_producer(known.producer.id),
        producer_epoch: known.producer.epoch.into(),
        last_sequence: known.last_sequence.unwrap_or(-1),
        last_timestamp: time.map_or(-1, Timestamp::as_millis),
        // As in every marker.
        coordinator_epoch: known.ended.map_or(-1, |_| 0),
        current_txn_start_offset: known.open_from.map_or(-1, numbers::wire_offset),
    });
    Ok(shown.collect())
}
