//! Finds the log start, the end offset, or the first offset at or after a timestamp.

use broker::{FoundOffset, OffsetAt, OffsetQuery};
use kafka_wire::ErrorCode;
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsResponse,
    ListOffsetsTopicResponse,
};
use model::access::Operation;
use model::{Isolation, Timestamp, TopicName};

use super::fetch::check_epoch;
use super::{KafkaHandler, per_partition};
use crate::call::KafkaRequestContext;
use crate::{failure, numbers};

/// Special timestamps.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const LARGEST_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;

impl KafkaHandler for ListOffsetsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ListOffsetsResponse {
        let isolation = numbers::isolation(self.isolation_level);
        let topics = self.topics.into_iter().map(|of| (of.name, of.partitions));
        let one = |topic, asked| one(topic, asked, isolation, call);
        let topics = per_partition::answer(topics.collect(), Operation::Describe, call, one).await;
        let topic = |(name, partitions)| ListOffsetsTopicResponse { name, partitions };
        ListOffsetsResponse {
            topics: topics.into_iter().map(topic).collect(),
            ..ListOffsetsResponse::default()
        }
    }
}

async fn one(
    topic: Result<TopicName, ErrorCode>,
    asked: ListOffsetsPartition,
    isolation: Isolation,
    call: &KafkaRequestContext,
) -> ListOffsetsPartitionResponse {
    let mut answer = ListOffsetsPartitionResponse {
        partition_index: asked.partition_index,
        ..ListOffsetsPartitionResponse::default()
    };
    match find(topic, &asked, isolation, call).await {
        Ok(Some(found)) => {
            answer.offset = numbers::wire_offset(found.offset);
            answer.timestamp = found.timestamp.map_or(-1, Timestamp::as_millis);
            answer.leader_epoch = numbers::wire_epoch(found.leader_epoch);
        }
        // No record is that late: -1.
        Ok(None) => {}
        Err(code) => answer.error_code = code.into(),
    }
    answer
}

async fn find(
    topic: Result<TopicName, ErrorCode>,
    asked: &ListOffsetsPartition,
    isolation: Isolation,
    call: &KafkaRequestContext,
) -> Result<Option<FoundOffset>, ErrorCode> {
    let topic = topic?;
    let partition = numbers::partition(asked.partition_index);
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    check_epoch(asked.current_leader_epoch, || {
        call.broker.leadership(&topic, partition)
    })?;
    let at = match asked.timestamp {
        LATEST => OffsetAt::Latest,
        EARLIEST | EARLIEST_LOCAL => OffsetAt::Earliest,
        LARGEST_TIMESTAMP => OffsetAt::LargestTimestamp,
        // There is no tiered storage.
        LATEST_TIERED => return Ok(None),
        // The special timestamps of later versions.
        ..LATEST_TIERED => return Err(ErrorCode::UnsupportedVersion),
        timestamp => OffsetAt::Timestamp(Timestamp::from_millis(timestamp)),
    };
    let query = OffsetQuery {
        topic,
        partition,
        at,
        isolation,
    };
    let found = call.broker.list_offsets(vec![query]).await.pop();
    let found = found.unwrap_or(Ok(None));
    found.map_err(|error| failure::list_offsets(&error))
}
