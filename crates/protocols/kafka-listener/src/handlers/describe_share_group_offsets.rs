//! Returns the start offset and the lag (KIP-1226) of share groups. Any broker answers.

use std::collections::{BTreeMap, HashSet};

use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
    DescribeShareGroupOffsetsResponse, DescribeShareGroupOffsetsResponseGroup,
    DescribeShareGroupOffsetsResponsePartition, DescribeShareGroupOffsetsResponseTopic,
};
use model::access::Operation;
use model::{GroupName, PartitionIndex, TopicName};
use queue_service::QueueCounts;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::numbers;
use crate::rights::{self, KafkaRefusal};

impl KafkaHandler for DescribeShareGroupOffsetsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeShareGroupOffsetsResponse {
        rights::allow_empty(call, &self.groups);
        let (mut groups, mut seen) = (Vec::new(), HashSet::new());
        for group in self.groups {
            let group_id = group.group_id.clone();
            if !seen.insert(group_id.clone()) {
                continue;
            }
            let topics = of_group(group, call).await;
            let (error_code, error_message) = call.error_fields(topics.as_ref().err().cloned());
            groups.push(DescribeShareGroupOffsetsResponseGroup {
                group_id,
                topics: topics.unwrap_or_default(),
                error_code,
                error_message,
            });
        }
        DescribeShareGroupOffsetsResponse {
            groups,
            ..DescribeShareGroupOffsetsResponse::default()
        }
    }
}

async fn of_group(
    asked: DescribeShareGroupOffsetsRequestGroup,
    call: &KafkaRequestContext,
) -> Result<Vec<DescribeShareGroupOffsetsResponseTopic>, KafkaRefusal> {
    let group = rights::group(call, Operation::Describe, &asked.group_id)?;
    let refreshed = call.queues.refresh_topology().await;
    refreshed.map_err(|error| KafkaRefusal::new(ErrorCode::CoordinatorNotAvailable, error))?;
    let mut wanted: BTreeMap<String, Vec<i32>> = BTreeMap::new();
    match asked.topics {
        Some(topics) => {
            for topic in topics {
                let partitions = wanted.entry(topic.topic_name).or_default();
                partitions.extend(topic.partitions);
            }
        }
        None => wanted = visible_partitions(&group, call),
    }
    let mut topics = Vec::new();
    for (topic_name, indexes) in wanted {
        topics.push(of_topic(&group, topic_name, indexes, call).await);
    }
    Ok(topics)
}

/// All partitions of the group's topics that the caller may describe.
fn visible_partitions(group: &GroupName, call: &KafkaRequestContext) -> BTreeMap<String, Vec<i32>> {
    let broker = &call.broker;
    let queues = call
        .queues
        .topology(|topology| topology.share_queues(group.as_str()));
    let topics = queues.iter().filter_map(|queue| {
        let (topic, _) = queue.topic()?;
        let indexes = 0..broker.partition_count(topic)?.cast_signed();
        rights::is_visible(call, topic.as_str()).then(|| (topic.to_string(), indexes.collect()))
    });
    topics.collect()
}

async fn of_topic(
    group: &GroupName,
    topic_name: String,
    indexes: Vec<i32>,
    call: &KafkaRequestContext,
) -> DescribeShareGroupOffsetsResponseTopic {
    let topic = rights::topic(call, Operation::Describe, &topic_name);
    let counts = match &topic {
        Ok(topic) => counts(group, topic, call).await,
        Err(refusal) => Err(refusal.clone()),
    };
    let topic = topic.ok();
    let partition = |partition_index| {
        let (error_code, error_message) = call.error_fields(counts.as_ref().err().cloned());
        let at = numbers::partition(partition_index);
        let known = (counts.as_ref().ok().zip(at)).and_then(|(counts, at)| counts.get(&at));
        let leader = (topic.as_ref().zip(at)).and_then(|(of, at)| call.broker.leadership(of, at));
        let start = known.and_then(|counts| counts.window_start);
        let lag = known.map(|counts| counts.ready + counts.delayed + counts.held);
        DescribeShareGroupOffsetsResponsePartition {
            partition_index,
            start_offset: start.map_or(-1, numbers::wire_offset),
            leader_epoch: numbers::wire_epoch(leader.map(|(_, epoch)| epoch)),
            lag: lag.map_or(-1, u64::cast_signed),
            error_code,
            error_message,
        }
    };
    let id = (topic.as_ref()).and_then(|topic| call.broker.id_of_topic(topic));
    DescribeShareGroupOffsetsResponseTopic {
        topic_name,
        topic_id: id.map_or([0; 16], |id| *id.as_bytes()),
        partitions: indexes.into_iter().map(partition).collect(),
    }
}

/// Empty if the group has no progress in this topic.
async fn counts(
    group: &GroupName,
    topic: &TopicName,
    call: &KafkaRequestContext,
) -> Result<BTreeMap<PartitionIndex, QueueCounts>, KafkaRefusal> {
    let Some(queue) = call.queues.share_queue(group, topic) else {
        return Ok(BTreeMap::new());
    };
    let status = call.queues.queue_status(&queue).await?;
    Ok(status.partitions.into_iter().collect())
}
