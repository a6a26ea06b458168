//! Deletes records from the front of partitions.

use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsPartitionResult, DeleteRecordsRequest,
    DeleteRecordsResponse, DeleteRecordsTopicResult,
};
use model::access::Operation;
use model::{Offset, TopicName};

use super::{KafkaHandler, per_partition};
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

/// Selects all committed records.
const ALL: i64 = -1;

impl KafkaHandler for DeleteRecordsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DeleteRecordsResponse {
        let topics = self.topics.into_iter().map(|of| (of.name, of.partitions));
        let one = |topic, asked| one(topic, asked, call);
        let topics = per_partition::answer(topics.collect(), Operation::Delete, call, one).await;
        let topic = |(name, partitions)| DeleteRecordsTopicResult { name, partitions };
        DeleteRecordsResponse {
            topics: topics.into_iter().map(topic).collect(),
            ..DeleteRecordsResponse::default()
        }
    }
}

async fn one(
    topic: Result<TopicName, ErrorCode>,
    asked: DeleteRecordsPartition,
    call: &KafkaRequestContext,
) -> DeleteRecordsPartitionResult {
    let deleted = delete(topic, &asked, call).await;
    DeleteRecordsPartitionResult {
        partition_index: asked.partition_index,
        low_watermark: deleted.map_or(-1, numbers::wire_offset),
        error_code: deleted.err().unwrap_or(ErrorCode::None).into(),
    }
}

async fn delete(
    topic: Result<TopicName, ErrorCode>,
    asked: &DeleteRecordsPartition,
    call: &KafkaRequestContext,
) -> Result<Offset, ErrorCode> {
    let topic = topic?;
    let partition = numbers::partition(asked.partition_index);
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let before = match asked.offset {
        ALL => None,
        offset => Some(numbers::offset(offset).ok_or(ErrorCode::OffsetOutOfRange)?),
    };
    if is_only_compacted(&topic, call) {
        return Err(ErrorCode::PolicyViolation);
    }
    let deleted = call.broker.delete_records(&topic, partition, before).await;
    let deleted = deleted.map_err(|error| failure::delete_records(&error));
    let end = before.map_or("the end".to_owned(), |offset| format!("offset {offset}"));
    rights::audit(
        call,
        deleted.err().unwrap_or(ErrorCode::None),
        format_args!(
            "deleted the records before {end} of partition {partition} of topic `{topic}`"
        ),
    );
    deleted
}

/// Kafka keeps the last values of such a topic from this request, and tools that empty many topics rely on that.
fn is_only_compacted(topic: &TopicName, call: &KafkaRequestContext) -> bool {
    let cleanup = (call.broker).state(|state| Some(state.topic_named(topic)?.config().cleanup));
    cleanup.is_some_and(|cleanup| cleanup.compact && !cleanup.delete)
}
