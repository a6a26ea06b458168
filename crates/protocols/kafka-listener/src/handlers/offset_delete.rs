//! Deletes a group's committed offsets for some partitions.

use std::collections::HashMap;

use broker::{DeleteOffsets, NamedPartition};
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

impl KafkaHandler for OffsetDeleteRequest {
    async fn handle(self, call: &KafkaRequestContext) -> OffsetDeleteResponse {
        match delete(&self, call).await {
            Ok(topics) => OffsetDeleteResponse {
                topics,
                ..OffsetDeleteResponse::default()
            },
            Err(code) => OffsetDeleteResponse {
                error_code: code.into(),
                ..OffsetDeleteResponse::default()
            },
        }
    }
}

async fn delete(
    asked: &OffsetDeleteRequest,
    call: &KafkaRequestContext,
) -> Result<Vec<OffsetDeleteResponseTopic>, ErrorCode> {
    let group = rights::group(call, Operation::Delete, &asked.group_id)?;
    let mut partitions = Vec::new();
    // For each topic, the code of the partitions that do not reach the coordinator.
    let mut fallbacks = Vec::new();
    for topic in &asked.topics {
        let allowed = rights::check(call, Operation::Read, Resource::topic(&topic.name));
        if allowed.is_ok() {
            partitions.extend(named_partitions(topic));
        }
        fallbacks.push(
            allowed
                .err()
                .map_or(ErrorCode::UnknownTopicOrPartition, |refusal| refusal.code),
        );
    }
    let request = DeleteOffsets {
        group,
        partitions: partitions.clone(),
    };
    let deleted = call.broker.delete_offsets(request).await;
    let deleted = deleted.map_err(|error| failure::group(&error));
    let group = asked.group_id.escape_debug();
    let deleted = deleted.inspect_err(|code| {
        rights::audit(
            call,
            *code,
            format_args!("deleted offsets of group `{group}`"),
        );
    })?;
    let mut codes = HashMap::new();
    for ((topic, partition), result) in partitions.into_iter().zip(deleted) {
        let code = result.map_or_else(|error| failure::delete_offset(&error), |()| ErrorCode::None);
        rights::audit(
            call,
            code,
            format_args!(
                "deleted the offset of group `{group}` for partition {partition} of topic `{topic}`"
            ),
        );
        codes.insert((topic, partition), code);
    }
    let topics = asked.topics.iter().zip(fallbacks);
    Ok(topics
        .map(|(topic, fallback)| show(topic, &codes, fallback))
        .collect())
}

fn named_partitions(topic: &OffsetDeleteRequestTopic) -> Vec<NamedPartition> {
    let Ok(name) = numbers::topic(&topic.name) else {
        return Vec::new();
    };
    let partitions = topic.partitions.iter();
    let partitions = partitions.filter_map(|one| numbers::partition(one.partition_index));
    partitions
        .map(|partition| (name.clone(), partition))
        .collect()
}

fn show(
    topic: &OffsetDeleteRequestTopic,
    codes: &HashMap<NamedPartition, ErrorCode>,
    fallback: ErrorCode,
) -> OffsetDeleteResponseTopic {
    let name = numbers::topic(&topic.name).ok();
    let code = |index| {
        codes
            .get(&(name.clone()?, numbers::partition(index)?))
            .copied()
    };
    let partitions = topic
        .partitions
        .iter()
        .map(|one| OffsetDeleteResponsePartition {
            partition_index: one.partition_index,
            error_code: code(one.partition_index).unwrap_or(fallback).into(),
        });
    OffsetDeleteResponseTopic {
        name: topic.name.clone(),
        partitions: partitions.collect(),
    }
}
