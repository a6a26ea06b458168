//! Deletes a group's committed offsets for some partitions.

use std::collections::HashMap;

use broker::{DeleteOffsets, NamedPartition};
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use model::GroupName;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers};

impl KafkaHandler for OffsetDeleteRequest {
    async fn handle(self, call: &KafkaRequestContext) -> OffsetDeleteResponse {
        let places = self.topics.iter().flat_map(places).collect();
        match delete(&self.group_id, places, call).await {
            Ok(codes) => OffsetDeleteResponse {
                topics: self
                    .topics
                    .iter()
                    .map(|topic| show(topic, &codes))
                    .collect(),
                ..OffsetDeleteResponse::default()
            },
            Err(code) => OffsetDeleteResponse {
                error_code: code.into(),
                ..OffsetDeleteResponse::default()
            },
        }
    }
}

fn places(topic: &OffsetDeleteRequestTopic) -> Vec<NamedPartition> {
    let Ok(name) = numbers::topic(&topic.name) else {
        return Vec::new();
    };
    let partitions = topic.partitions.iter();
    let partitions = partitions.filter_map(|one| numbers::partition(one.partition_index));
    partitions
        .map(|partition| (name.clone(), partition))
        .collect()
}

async fn delete(
    group: &str,
    partitions: Vec<NamedPartition>,
    call: &KafkaRequestContext,
) -> Result<HashMap<NamedPartition, ErrorCode>, ErrorCode> {
    let group = GroupName::new(group).map_err(|_| ErrorCode::InvalidGroupId)?;
    let request = DeleteOffsets {
        group,
        partitions: partitions.clone(),
    };
    let deleted = call.broker.delete_offsets(request).await;
    let deleted = deleted.map_err(|error| failure::group(&error))?;
    let code = |result: Result<(), _>| {
        result.map_or_else(|error| failure::delete_offset(&error), |()| ErrorCode::None)
    };
    Ok(partitions
        .into_iter()
        .zip(deleted.into_iter().map(code))
        .collect())
}

fn show(
    topic: &OffsetDeleteRequestTopic,
    codes: &HashMap<NamedPartition, ErrorCode>,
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
            error_code: code(one.partition_index)
                .unwrap_or(ErrorCode::UnknownTopicOrPartition)
                .into(),
        });
    OffsetDeleteResponseTopic {
        name: topic.name.clone(),
        partitions: partitions.collect(),
    }
}
