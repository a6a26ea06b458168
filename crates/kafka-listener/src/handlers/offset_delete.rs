//! Deletes a group's committed offsets for some partitions.

use std::collections::HashMap;

use broker::{DeleteOffsets, Place};
use kafka_wire::ErrorCode;
use kafka_wire::messages::offset_delete::{
    OffsetDeleteRequest, OffsetDeleteRequestTopic, OffsetDeleteResponse,
    OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use model::GroupName;

use super::Handle;
use crate::call::Call;
use crate::{failure, numbers};

impl Handle for OffsetDeleteRequest {
    async fn handle(self, call: &Call) -> OffsetDeleteResponse {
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

fn places(topic: &OffsetDeleteRequestTopic) -> Vec<Place> {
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
    partitions: Vec<Place>,
    call: &Call,
) -> Result<HashMap<Place, ErrorCode>, ErrorCode> {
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
    codes: &HashMap<Place, ErrorCode>,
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
