//! Returns the end offset of a leader epoch. Consumers use it to detect truncation after a leader change.

use broker::TermEnd;
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
    OffsetForLeaderPartition, OffsetForLeaderTopicResult,
};
use model::access::Operation;
use model::{Term, TopicName};

use super::fetch::check_epoch;
use super::{KafkaHandler, per_partition};
use crate::call::KafkaRequestContext;
use crate::{failure, numbers};

impl KafkaHandler for OffsetForLeaderEpochRequest {
    async fn handle(self, call: &KafkaRequestContext) -> OffsetForLeaderEpochResponse {
        let topics = self.topics.into_iter().map(|of| (of.topic, of.partitions));
        let one = |topic, asked| one(topic, asked, call);
        let topics = per_partition::answer(topics.collect(), Operation::Describe, call, one).await;
        let topic = |(topic, partitions)| OffsetForLeaderTopicResult { topic, partitions };
        OffsetForLeaderEpochResponse {
            topics: topics.into_iter().map(topic).collect(),
            ..OffsetForLeaderEpochResponse::default()
        }
    }
}

async fn one(
    topic: Result<TopicName, ErrorCode>,
    asked: OffsetForLeaderPartition,
    call: &KafkaRequestContext,
) -> EpochEndOffset {
    let mut answer = EpochEndOffset {
        partition: asked.partition,
        ..EpochEndOffset::default()
    };
    match find(topic, &asked, call).await {
        Ok(Some(found)) => {
            answer.leader_epoch = numbers::wire_epoch(Some(found.term));
            answer.end_offset = numbers::wire_offset(found.end);
        }
        // No earlier leader had that epoch: the client read an older topic of the same name, and starts over.
        Ok(None) => {}
        Err(code) => answer.error_code = code.into(),
    }
    answer
}

async fn find(
    topic: Result<TopicName, ErrorCode>,
    asked: &OffsetForLeaderPartition,
    call: &KafkaRequestContext,
) -> Result<Option<TermEnd>, ErrorCode> {
    let topic = topic?;
    let partition = numbers::partition(asked.partition);
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    check_epoch(asked.current_leader_epoch, || {
        call.broker.leadership(&topic, partition)
    })?;
    let epoch = Term::from_leader_epoch(asked.leader_epoch);
    let epoch = epoch.ok_or(ErrorCode::UnknownLeaderEpoch)?;
    let found = call.broker.epoch_end(&topic, partition, epoch).await;
    found.map_err(|error| failure::list_offsets(&error))
}
