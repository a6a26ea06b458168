//! Lists the groups that this broker coordinates; clients ask every broker.

use std::collections::HashSet;

use kafka_wire::ErrorCode;
use kafka_wire::messages::list_groups::{ListGroupsRequest, ListGroupsResponse, ListedGroup};
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::describe_groups::state;
use crate::call::KafkaRequestContext;

impl KafkaHandler for ListGroupsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ListGroupsResponse {
        let sees_all = call.caller.may(Operation::Describe, Resource::CLUSTER);
        let Ok(groups) = call.broker.list_groups().await else {
            return ListGroupsResponse {
                error_code: ErrorCode::CoordinatorNotAvailable.into(),
                ..ListGroupsResponse::default()
            };
        };
        let listed = groups.into_iter().map(|group| ListedGroup {
            group_id: group.group.to_string(),
            protocol_type: group.protocol_type,
            group_state: state(group.state).to_owned(),
            group_type: group.kind.as_str().to_owned(),
        });
        let is_visible =
            |group: &str| sees_all || call.caller.may(Operation::Describe, Resource::group(group));
        let (has_state, has_type) = (filter(self.states_filter), filter(self.types_filter));
        let wanted = listed.filter(|group| {
            is_visible(&group.group_id)
                && has_state(&group.group_state)
                && has_type(&group.group_type)
        });
        ListGroupsResponse {
            groups: wanted.collect(),
            ..ListGroupsResponse::default()
        }
    }
}

/// An empty filter matches everything. Tools differ in capitalization.
fn filter(words: Vec<String>) -> impl Fn(&str) -> bool {
    let words: HashSet<_> = words.iter().map(|word| word.to_ascii_lowercase()).collect();
    move |word| words.is_empty() || words.contains(&word.to_ascii_lowercase())
}
