//! Heartbeats of the classic group protocol.

use broker::ClassicHeartbeat;
use kafka_wire::ErrorCode;
use kafka_wire::messages::heartbeat::{HeartbeatRequest, HeartbeatResponse};
use model::access::Operation;
use model::{GroupName, MemberId};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, rights};

impl KafkaHandler for HeartbeatRequest {
    async fn handle(self, call: &KafkaRequestContext) -> HeartbeatResponse {
        let heard = match member_of(&self.group_id, &self.member_id, self.generation_id, call) {
            Ok(ClassicMemberRef {
                group,
                member,
                generation,
            }) => {
                let heartbeat = ClassicHeartbeat {
                    group,
                    member,
                    instance: self.group_instance_id,
                    generation,
                };
                let heard = call.broker.heartbeat_classic_group(heartbeat).await;
                heard.map_err(|error| failure::group(&error))
            }
            Err(code) => Err(code),
        };
        HeartbeatResponse {
            error_code: heard.err().unwrap_or(ErrorCode::None).into(),
            ..HeartbeatResponse::default()
        }
    }
}

pub(super) struct ClassicMemberRef {
    pub(super) group: GroupName,
    pub(super) member: MemberId,
    pub(super) generation: u32,
}

/// Checks the right to read a request's group, and validates its member id and generation.
pub(super) fn member_of(
    group: &str,
    member: &str,
    generation: i32,
    call: &KafkaRequestContext,
) -> Result<ClassicMemberRef, ErrorCode> {
    Ok(ClassicMemberRef {
        group: rights::group(call, Operation::Read, group)?,
        member: MemberId::new(member).map_err(|_| ErrorCode::UnknownMemberId)?,
        generation: u32::try_from(generation).map_err(|_| ErrorCode::IllegalGeneration)?,
    })
}
