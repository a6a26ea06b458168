//! JoinGroup of the classic protocol. The response waits until all members have joined.

use broker::{GroupError, JoinClassicGroup, JoinProtocol, RequestProgress};
use kafka_wire::ErrorCode;
use kafka_wire::messages::join_group::{
    JoinGroupRequest, JoinGroupResponse, JoinGroupResponseMember,
};
use model::MemberId;
use model::access::Operation;
use model::group::GROUP_NAME_BYTES_MAX;
use uuid::fmt::Hyphenated;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers, rights};

/// First version in which a new member gets its id and then joins with it (KIP-394).
const MEMBERS_KNOW_THEIR_IDS_SINCE: i16 = 4;

/// First version with a nullable protocol name.
const NO_PROTOCOL_SINCE: i16 = 7;

/// Caps how long one member can delay a rebalance. Equals the longest session timeout.
const REBALANCE_TIMEOUT_MS_MAX: u32 = 30 * 60 * 1000;

/// What a member id has left beside a hyphen and a UUID.
const ID_PREFIX_BYTES_MAX: usize = GROUP_NAME_BYTES_MAX - 1 - Hyphenated::LENGTH;

impl KafkaHandler for JoinGroupRequest {
    async fn handle(self, call: &KafkaRequestContext) -> JoinGroupResponse {
        let member_id = self.member_id.clone();
        let joined = match request(self, call) {
            Ok(request) => {
                let joined = call.broker.join_classic_group(request).await;
                joined.map_err(|error| match error {
                    GroupError::OtherKind { .. } => (ErrorCode::InconsistentGroupProtocol, None),
                    error => (failure::group(&error), id_to_join_with(&error)),
                })
            }
            Err(code) => Err((code, None)),
        };
        match joined {
            Ok(joined) => JoinGroupResponse {
                generation_id: joined.generation.cast_signed(),
                protocol_type: Some(joined.protocol_type),
                protocol_name: Some(joined.protocol),
                leader: joined.leader.to_string(),
                member_id: joined.member.to_string(),
                members: joined.members.into_iter().map(member).collect(),
                ..JoinGroupResponse::default()
            },
            Err((code, id)) => JoinGroupResponse {
                error_code: code.into(),
                protocol_name: (call.version < NO_PROTOCOL_SINCE).then(String::new),
                member_id: id.map_or(member_id, |id| id.to_string()),
                ..JoinGroupResponse::default()
            },
        }
    }
}

fn request(
    asked: JoinGroupRequest,
    call: &KafkaRequestContext,
) -> Result<JoinClassicGroup, ErrorCode> {
    let group = rights::group(call, Operation::Read, &asked.group_id)?;
    if !call.may_wait {
        return Err(ErrorCode::CoordinatorNotAvailable);
    }
    let member = match asked.member_id.as_str() {
        "" => None,
        id => Some(MemberId::new(id).map_err(|_| ErrorCode::UnknownMemberId)?),
    };
    let session_timeout_ms = numbers::non_negative(asked.session_timeout_ms);
    let protocols = asked.protocols.into_iter().map(|protocol| JoinProtocol {
        name: protocol.name,
        metadata: protocol.metadata,
    });
    Ok(JoinClassicGroup {
        group,
        member,
        new_member: new_member(asked.group_instance_id.as_deref(), &call.client_id)?,
        must_know_id: call.version >= MEMBERS_KNOW_THEIR_IDS_SINCE,
        instance: asked.group_instance_id,
        client_id: call.client_id.clone(),
        client_host: format!("/{}", call.client_host),
        session_timeout_ms,
        // The oldest version has one timeout for both.
        rebalance_timeout_ms: u32::try_from(asked.rebalance_timeout_ms)
            .unwrap_or(session_timeout_ms)
            .min(REBALANCE_TIMEOUT_MS_MAX),
        protocol_type: asked.protocol_type,
        protocols: protocols.collect(),
        progress: RequestProgress::default(),
    })
}

/// Generates a member id as Kafka does: the instance or client id, then a UUID.
fn new_member(instance: Option<&str>, client_id: &str) -> Result<MemberId, ErrorCode> {
    let (client_id, _) = client_id.split_at(client_id.floor_char_boundary(ID_PREFIX_BYTES_MAX));
    let whose = instance.unwrap_or(client_id);
    let id = format!("{whose}-{}", uuid::Uuid::new_v4());
    MemberId::new(&id).map_err(|_| ErrorCode::InvalidRequest)
}

fn id_to_join_with(error: &GroupError) -> Option<MemberId> {
    match error {
        GroupError::MemberIdRequired { member, .. } => Some(member.clone()),
        _ => None,
    }
}

fn member(
    (id, instance, metadata): (MemberId, Option<String>, bytes::Bytes),
) -> JoinGroupResponseMember {
    JoinGroupResponseMember {
        member_id: id.to_string(),
        group_instance_id: instance,
        metadata,
    }
}
