//! Assembles a fetch response, partition by partition.

use broker::FetchedPartition;
use kafka_wire::messages::fetch::{
    AbortedTransaction, FetchResponse, FetchTopic, FetchableTopicResponse, PartitionData,
};
use kafka_wire::{ChunkedBytes, ErrorCode};
use model::BrokerId;

use super::IDS_SINCE;
use crate::call::KafkaRequestContext;
use crate::send::SendfileSources;
use crate::{nodes, numbers};

/// First version with leader hints.
const HINTS_SINCE: i16 = 12;

/// First version with leader endpoints.
const ENDPOINTS_SINCE: i16 = 16;

pub(super) struct FetchResponseParts<'a> {
    pub(super) call: &'a KafkaRequestContext,
    /// Whether the client is in this broker's rack.
    is_near: bool,
    topics: Vec<FetchableTopicResponse>,
    leaders: Vec<BrokerId>,
    files: SendfileSources,
}

impl<'a> FetchResponseParts<'a> {
    pub(super) fn new(call: &'a KafkaRequestContext, rack: &str) -> Self {
        Self {
            call,
            is_near: call.broker.is_in_rack(rack),
            topics: Vec::new(),
            leaders: Vec::new(),
            files: SendfileSources::default(),
        }
    }

    pub(super) fn begin(&mut self, topic: &FetchTopic) {
        self.topics.push(FetchableTopicResponse {
            topic: topic.topic.clone(),
            topic_id: topic.topic_id,
            partitions: Vec::new(),
        });
    }

    /// Adds a partition to the topic that was begun last.
    pub(super) fn add(
        &mut self,
        topic: &FetchTopic,
        partition: i32,
        outcome: Result<FetchedPartition, ErrorCode>,
    ) {
        let Some(begun) = self.topics.last_mut() else {
            return;
        };
        begun.partitions.push(match outcome {
            Ok(read) => {
                self.files.add(&read);
                data(partition, read)
            }
            Err(code) => {
                let refers = self.is_near
                    && matches!(
                        code,
                        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError
                    );
                let referral = refers
                    .then(|| referral_to_leader(topic, partition, self.call))
                    .flatten();
                referral.unwrap_or_else(|| {
                    refused(topic, partition, code, self.call, &mut self.leaders)
                })
            }
        });
    }

    pub(super) fn finish(self, response: &mut FetchResponse) -> SendfileSources {
        let call = self.call;
        response.responses = self.topics;
        if call.version >= ENDPOINTS_SINCE {
            response.node_endpoints =
                nodes::endpoints(&call.broker, call.listener.as_deref(), &self.leaders);
        }
        self.files
    }
}

fn data(partition_index: i32, read: FetchedPartition) -> PartitionData {
    let aborted = read.aborted.iter().map(|range| AbortedTransaction {
        producer_id: numbers::wire_producer(range.producer),
        first_offset: numbers::wire_offset(range.first_offset),
    });
    PartitionData {
        partition_index,
        high_watermark: numbers::wire_offset(read.high_watermark),
        last_stable_offset: numbers::wire_offset(read.last_stable),
        aborted_transactions: Some(aborted.collect()),
        log_start_offset: numbers::wire_offset(read.log_start),
        preferred_read_replica: numbers::wire_broker(read.nearer),
        records: Some(ChunkedBytes(read.batches)),
        ..PartitionData::default()
    }
}

/// After an error, franz-go stays with a follower for as long as the leader is the same.
fn referral_to_leader(
    topic: &FetchTopic,
    partition_index: i32,
    call: &KafkaRequestContext,
) -> Option<PartitionData> {
    let name = call.topic(&topic.topic, topic.topic_id, IDS_SINCE).ok()?;
    // Also a leader that this broker does not hear: the client may reach it.
    let leader = call
        .broker
        .leader_of(&name, numbers::partition(partition_index)?)?;
    (leader != call.broker.settings().identity.broker).then(|| PartitionData {
        partition_index,
        high_watermark: -1,
        preferred_read_replica: numbers::wire_broker(Some(leader)),
        records: Some(ChunkedBytes::default()),
        ..PartitionData::default()
    })
}

fn refused(
    topic: &FetchTopic,
    partition_index: i32,
    code: ErrorCode,
    call: &KafkaRequestContext,
    leaders: &mut Vec<BrokerId>,
) -> PartitionData {
    let is_elsewhere = matches!(
        code,
        ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
    );
    let name = call.topic(&topic.topic, topic.topic_id, IDS_SINCE);
    let named = numbers::partition(partition_index).zip(name.ok());
    let named = named.filter(|_| is_elsewhere && call.version >= HINTS_SINCE);
    let leader = named.and_then(|(partition, topic)| call.broker.leadership(&topic, partition));
    leaders.extend(leader.map(|(leader, _)| leader));
    PartitionData {
        partition_index,
        error_code: code.into(),
        high_watermark: -1,
        current_leader: nodes::leader(leader),
        records: Some(ChunkedBytes::default()),
        ..PartitionData::default()
    }
}
