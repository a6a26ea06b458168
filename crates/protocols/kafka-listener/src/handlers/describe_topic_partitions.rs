//! Describes topic partitions, with pagination (KIP-966).

use std::collections::BTreeSet;

use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_topic_partitions::{
    Cursor, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::metadata::{Reachable, describe, numbers_of};
use crate::call::KafkaRequestContext;
use crate::{numbers, rights};

/// Caps the requested page size.
const PARTITIONS_MAX: usize = 2_000;

type PagedTopic = DescribeTopicPartitionsResponseTopic;

impl KafkaHandler for DescribeTopicPartitionsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeTopicPartitionsResponse {
        let names: BTreeSet<_> = self.topics.into_iter().map(|topic| topic.name).collect();
        let found: Vec<_> = match names.is_empty() {
            // Filter before paging, so that no cursor names a hidden topic.
            true => rights::visible_topics(call).into_iter().map(Ok).collect(),
            false => names.iter().map(|name| find(name, call)).collect(),
        };
        // Read the brokers after the topics, as Metadata does.
        let there = Reachable::of(call);
        let found = found.into_iter();
        let mut topics: Vec<_> = found
            .map(|one| one.map_or_else(|gone| gone, |topic| show(topic, &there, call)))
            .collect();
        topics.sort_by(|left, right| left.name.cmp(&right.name));
        let begin = self.cursor.unwrap_or_default();
        let wanted = usize::try_from(self.response_partition_limit).unwrap_or(0);
        let (topics, next_cursor) = page(topics, &begin, wanted.clamp(1, PARTITIONS_MAX));
        DescribeTopicPartitionsResponse {
            topics,
            next_cursor,
            ..DescribeTopicPartitionsResponse::default()
        }
    }
}

/// Returns up to `limit` partitions from `begin` on, and the next cursor.
fn page(
    topics: Vec<PagedTopic>,
    begin: &Cursor,
    limit: usize,
) -> (Vec<PagedTopic>, Option<Cursor>) {
    let mut left = limit;
    let mut page = Vec::new();
    for mut topic in topics {
        let name = topic.name.clone().unwrap_or_default();
        if name < begin.topic_name {
            continue;
        }
        if name == begin.topic_name {
            topic
                .partitions
                .retain(|one| one.partition_index >= begin.partition_index);
        }
        if topic.partitions.len() > left {
            let next = topic.partitions.get(left).map(|next| next.partition_index);
            topic.partitions.truncate(left);
            if !topic.partitions.is_empty() {
                page.push(topic);
            }
            let next = Cursor {
                topic_name: name,
                partition_index: next.unwrap_or(0),
            };
            return (page, Some(next));
        }
        left -= topic.partitions.len();
        page.push(topic);
    }
    (page, None)
}

/// A topic, or its error entry.
fn find(name: &str, call: &KafkaRequestContext) -> Result<broker::TopicDetails, PagedTopic> {
    let allowed = rights::topic(call, Operation::Describe, name);
    let found = allowed
        .map_err(|refusal| refusal.code)
        .and_then(|name| describe(&name, call).ok_or(ErrorCode::UnknownTopicOrPartition));
    found.map_err(|code| PagedTopic {
        error_code: code.into(),
        name: Some(name.to_owned()),
        ..PagedTopic::default()
    })
}

fn show(topic: broker::TopicDetails, there: &Reachable, call: &KafkaRequestContext) -> PagedTopic {
    let resource = Resource::topic(topic.name.as_str());
    let partitions = topic.partitions.iter().map(|partition| {
        let (code, leader_id, leader_epoch) = there.leader(partition);
        DescribeTopicPartitionsResponsePartition {
            error_code: code.into(),
            partition_index: numbers::wire_partition(partition.partition),
            leader_id,
            leader_epoch,
            replica_nodes: numbers_of(&partition.replicas),
            isr_nodes: numbers_of(&partition.in_sync),
            // Raft elects only replicas with all acknowledged records, so these lists are empty.
            eligible_leader_replicas: Some(Vec::new()),
            last_known_elr: Some(Vec::new()),
            offline_replicas: there.offline(partition),
        }
    });
    PagedTopic {
        partitions: partitions.collect(),
        name: Some(topic.name.to_string()),
        is_internal: topic.is_internal,
        topic_authorized_operations: call.caller.authorized_operations(resource),
        topic_id: topic.id.map(|id| *id.as_bytes()).unwrap_or_default(),
        ..PagedTopic::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topic(name: &str, partitions: i32) -> PagedTopic {
        let partition = |partition_index| DescribeTopicPartitionsResponsePartition {
            partition_index,
            ..DescribeTopicPartitionsResponsePartition::default()
        };
        PagedTopic {
            name: Some(name.to_owned()),
            partitions: (0..partitions).map(partition).collect(),
            ..PagedTopic::default()
        }
    }

    #[test]
    fn pages_show_every_partition_once() {
        for limit in 1..8 {
            let mut seen = Vec::new();
            let mut next = Some(Cursor::default());
            while let Some(begin) = next {
                let topics = vec![topic("a", 3), topic("b", 1), topic("c", 2)];
                let (shown, behind) = page(topics, &begin, limit);
                for topic in shown {
                    let name = topic.name.unwrap();
                    let partitions = topic.partitions.iter();
                    seen.extend(partitions.map(|one| format!("{name}{}", one.partition_index)));
                }
                next = behind;
            }
            assert_eq!(seen, ["a0", "a1", "a2", "b0", "c0", "c1"], "{limit}");
        }
    }
}
