//! Deletes groups that have no members.

use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse,
};
use model::GroupName;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::failure;

impl KafkaHandler for DeleteGroupsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DeleteGroupsResponse {
        let mut results = Vec::new();
        for group_id in self.groups_names {
            let deleted = delete(&group_id, call).await;
            results.push(DeletableGroupResult {
                group_id,
                error_code: deleted.err().unwrap_or(ErrorCode::None).into(),
            });
        }
        DeleteGroupsResponse {
            results,
            ..DeleteGroupsResponse::default()
        }
    }
}

async fn delete(group: &str, call: &KafkaRequestContext) -> Result<(), ErrorCode> {
    let group = GroupName::new(group).map_err(|_| ErrorCode::InvalidGroupId)?;
    let deleted = call.broker.delete_group(group).await;
    deleted.map_err(|error| failure::group(&error))
}
