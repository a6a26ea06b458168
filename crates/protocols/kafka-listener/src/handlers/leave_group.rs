//! Removes members from a group, by member id or instance id.

use broker::LeaveGroup;
use kafka_wire::ErrorCode;
use kafka_wire::messages::leave_group::{
    LeaveGroupRequest, LeaveGroupResponse, MemberIdentity, MemberResponse,
};
use model::access::Operation;
use model::{GroupName, MemberId};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, rights};

/// First version with several members per request.
const SEVERAL_SINCE: i16 = 3;

impl KafkaHandler for LeaveGroupRequest {
    async fn handle(self, call: &KafkaRequestContext) -> LeaveGroupResponse {
        let group = match rights::group(call, Operation::Read, &self.group_id) {
            Ok(group) => group,
            Err(refusal) => {
                return LeaveGroupResponse {
                    error_code: refusal.code.into(),
                    ..LeaveGroupResponse::default()
                };
            }
        };
        if call.version < SEVERAL_SINCE {
            let one = MemberIdentity {
                member_id: self.member_id,
                ..MemberIdentity::default()
            };
            let left = leave(&group, &one, call).await;
            return LeaveGroupResponse {
                error_code: left.err().unwrap_or(ErrorCode::None).into(),
                ..LeaveGroupResponse::default()
            };
        }
        let mut members = Vec::new();
        for one in self.members {
            let left = leave(&group, &one, call).await;
            members.push(MemberResponse {
                member_id: one.member_id,
                group_instance_id: one.group_instance_id,
                error_code: left.err().unwrap_or(ErrorCode::None).into(),
            });
        }
        // Coordinator errors apply to the whole request.
        let elsewhere = [
            ErrorCode::NotCoordinator,
            ErrorCode::CoordinatorNotAvailable,
        ]
        .map(i16::from);
        let mut codes = members.iter().map(|one| one.error_code);
        LeaveGroupResponse {
            error_code: codes.find(|code| elsewhere.contains(code)).unwrap_or(0),
            members,
            ..LeaveGroupResponse::default()
        }
    }
}

async fn leave(
    group: &GroupName,
    one: &MemberIdentity,
    call: &KafkaRequestContext,
) -> Result<(), ErrorCode> {
    let member = match &one.group_instance_id {
        Some(instance) => instance_of(group, instance, &one.member_id, call).await?,
        None => MemberId::new(&one.member_id).map_err(|_| ErrorCode::UnknownMemberId)?,
    };
    let group = group.clone();
    let left = call.broker.leave_group(LeaveGroup { group, member }).await;
    left.map_err(|error| failure::group(&error))
}

/// Resolves an instance id to its member. A non-empty `meant` must match that member.
async fn instance_of(
    group: &GroupName,
    instance: &str,
    meant: &str,
    call: &KafkaRequestContext,
) -> Result<MemberId, ErrorCode> {
    let described = call.broker.describe_group(group.clone()).await;
    let described = described.map_err(|error| failure::group(&error))?;
    let is_it = |settings: &broker::MemberSettings| settings.instance.as_deref() == Some(instance);
    let mut members = described.members.into_iter();
    let found = members.find(|(_, one)| is_it(&one.settings));
    let (member, _) = found.ok_or(ErrorCode::UnknownMemberId)?;
    match meant.is_empty() || meant == member.as_str() {
        true => Ok(member),
        false => Err(ErrorCode::FencedInstanceId),
    }
}
