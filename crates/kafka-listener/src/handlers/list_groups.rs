//! Lists the groups that this broker coordinates; clients ask every broker.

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
        let wanted = listed.filter(|group| {
            is_visible(&group.group_id)
                && is_wanted(&self.states_filter, &group.group_state)
                && is_wanted(&self.types_filter, &group.group_type)
        });
        ListGroupsResponse {
            groups: wanted.collect(),
            ..ListGroupsResponse::default()
        }
    }
}

/// An empty filter matches everything. Tools differ in capitalization.
fn is_wanted(filter: &[String], word: &str) -> bool {
    filter.is_empty()
        || filter
            .iter()
            .any(|wanted| wanted.eq_ignore_ascii_case(word))
}
