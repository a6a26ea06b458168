//! Describes groups that use, or last used, the classic protocol.

use std::collections::BTreeSet;

use broker::{GroupDetails, GroupProtocol, GroupState, MemberDescription};
use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_groups::{
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedGroupMember,
};
use model::MemberId;
use model::access::{Operation, Resource};

use super::KafkaHandler;
use super::operations::if_asked;
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};

/// First version in which a missing group is an error instead of `Dead`.
const MISSING_IS_ERROR_SINCE: i16 = 6;

impl KafkaHandler for DescribeGroupsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeGroupsResponse {
        rights::allow_empty(call, &self.groups);
        let mut groups = Vec::new();
        for group_id in BTreeSet::from_iter(self.groups) {
            groups.push(DescribedGroup {
                authorized_operations: if_asked(
                    self.include_authorized_operations,
                    Resource::group(&group_id),
                    call,
                ),
                ..describe(group_id, call).await
            });
        }
        DescribeGroupsResponse {
            groups,
            ..DescribeGroupsResponse::default()
        }
    }
}

async fn describe(group_id: String, call: &KafkaRequestContext) -> DescribedGroup {
    let found = find(&group_id, GroupProtocol::Classic, call).await;
    let KafkaRefusal { code, reason } = match found {
        Ok(group) => return show(group_id, group),
        Err(refused) => refused,
    };
    let is_missing = code == ErrorCode::GroupIdNotFound;
    let is_dead = is_missing && call.version < MISSING_IS_ERROR_SINCE;
    DescribedGroup {
        error_code: if is_dead { 0 } else { code.into() },
        error_message: call.message(reason),
        group_id,
        group_state: if is_missing {
            "Dead".to_owned()
        } else {
            String::new()
        },
        ..DescribedGroup::default()
    }
}

/// Finds a group that the caller may describe. One that uses another protocol counts as not found.
pub(super) async fn find(
    group_id: &str,
    protocol: GroupProtocol,
    call: &KafkaRequestContext,
) -> Result<GroupDetails, KafkaRefusal> {
    let group = rights::group(call, Operation::Describe, group_id)?;
    let found = call.broker.describe_group(group).await?;
    let spoken = found.listing.kind;
    if spoken != protocol {
        let spoken = spoken.as_str();
        let reason = format!("the members of group `{group_id}` speak the {spoken} protocol");
        return Err(KafkaRefusal::new(ErrorCode::GroupIdNotFound, reason));
    }
    Ok(found)
}

/// Kafka's name for a group state.
pub(super) const fn state(state: GroupState) -> &'static str {
    match state {
        GroupState::Empty => "Empty",
        GroupState::Stable => "Stable",
        GroupState::Reconciling => "Reconciling",
        GroupState::PreparingRebalance => "PreparingRebalance",
        GroupState::CompletingRebalance => "CompletingRebalance",
    }
}

fn show(group_id: String, group: GroupDetails) -> DescribedGroup {
    let member = |(id, member): (MemberId, MemberDescription)| DescribedGroupMember {
        member_id: id.to_string(),
        group_instance_id: member.settings.instance,
        client_id: member.settings.client_id,
        client_host: member.settings.client_host,
        member_metadata: member.classic_metadata,
        member_assignment: member.classic_assignment,
    };
    DescribedGroup {
        group_id,
        group_state: state(group.listing.state).to_owned(),
        protocol_type: group.listing.protocol_type,
        protocol_data: group.assignor.unwrap_or_default(),
        members: group.members.into_iter().map(member).collect(),
        ..DescribedGroup::default()
    }
}
