//! Deletes groups that have no members.

use crate::message::messages;

messages! {
    struct DeleteGroupsRequest {
        groups_names: Vec<String>,
    }

    struct DeleteGroupsResponse {
        throttle_time_ms: i32,
        results: Vec<DeletableGroupResult>,
    }

    struct DeletableGroupResult {
        group_id: String,
        error_code: i16,
    }
}
