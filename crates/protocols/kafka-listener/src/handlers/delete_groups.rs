//! Deletes groups that have no members.

use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_groups::{
    DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse,
};
use model::access::Operation;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, rights};

impl KafkaHandler for DeleteGroupsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DeleteGroupsResponse {
        rights::allow_empty(call, &self.groups_names);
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

async fn delete(name: &str, call: &KafkaRequestContext) -> Result<(), ErrorCode> {
    let group = rights::group(call, Operation::Delete, name)?;
    let deleted = call.queues.delete_group(group).await;
    let deleted = deleted.map_err(|error| failure::group(&error));
    let code = deleted.err().unwrap_or(ErrorCode::None);
    rights::audit(
        call,
        code,
        format_args!("deleted group `{}`", name.escape_debug()),
    );
    deleted
}
