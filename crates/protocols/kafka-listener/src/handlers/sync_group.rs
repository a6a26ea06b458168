//! SyncGroup: the group leader submits the assignments, and each member receives its own.

use broker::{RequestProgress, SyncClassicGroup};
use kafka_wire::ErrorCode;
use kafka_wire::messages::sync_group::{SyncGroupRequest, SyncGroupResponse};
use model::MemberId;

use super::KafkaHandler;
use super::heartbeat::{ClassicMemberRef, member_of};
use crate::call::KafkaRequestContext;
use crate::failure;

impl KafkaHandler for SyncGroupRequest {
    async fn handle(self, call: &KafkaRequestContext) -> SyncGroupResponse {
        let (protocol_type, protocol_name) =
            (self.protocol_type.clone(), self.protocol_name.clone());
        let given = match request(self, call) {
            Ok(request) => {
                let given = call.broker.sync_classic_group(request).await;
                given.map_err(|error| failure::group(&error))
            }
            Err(code) => Err(code),
        };
        match given {
            Ok(assignment) => SyncGroupResponse {
                // Echoed from the request: the generation determines them.
                protocol_type,
                protocol_name,
                assignment,
                ..SyncGroupResponse::default()
            },
            Err(code) => SyncGroupResponse {
                error_code: code.into(),
                ..SyncGroupResponse::default()
            },
        }
    }
}

fn request(
    asked: SyncGroupRequest,
    call: &KafkaRequestContext,
) -> Result<SyncClassicGroup, ErrorCode> {
    let ClassicMemberRef {
        group,
        member,
        generation,
    } = member_of(&asked.group_id, &asked.member_id, asked.generation_id, call)?;
    if !call.may_wait {
        return Err(ErrorCode::CoordinatorNotAvailable);
    }
    let given = asked.assignments.into_iter();
    // Skip invalid member ids.
    let given = given.filter_map(|one| Some((MemberId::new(&one.member_id).ok()?, one.assignment)));
    Ok(SyncClassicGroup {
        group,
        member,
        instance: asked.group_instance_id,
        generation,
        assignments: given.collect(),
        progress: RequestProgress::default(),
    })
}
