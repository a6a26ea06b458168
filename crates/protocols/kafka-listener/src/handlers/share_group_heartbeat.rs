//! Join, heartbeat and leave in a share group (KIP-932).

use std::collections::BTreeSet;

use broker::{GroupError, HEARTBEAT_INTERVAL, LeaveGroup, ShareHeartbeat};
use kafka_wire::ErrorCode;
use kafka_wire::messages::consumer_group_heartbeat::{Assignment, TopicPartitions};
use kafka_wire::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use model::access::Operation;
use model::{MemberId, TopicName};
use queue_service::AssignedTopic;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::failure;
use crate::rights::{self, KafkaRefusal};

/// Special member epochs.
const JOINS: i32 = 0;
const LEAVES: i32 = -1;

impl KafkaHandler for ShareGroupHeartbeatRequest {
    async fn handle(self, call: &KafkaRequestContext) -> ShareGroupHeartbeatResponse {
        match answer(&self, call).await {
            Ok((member_epoch, assignment)) => ShareGroupHeartbeatResponse {
                member_id: Some(self.member_id),
                member_epoch,
                heartbeat_interval_ms: i32::try_from(HEARTBEAT_INTERVAL.as_millis())
                    .unwrap_or(i32::MAX),
                assignment,
                ..ShareGroupHeartbeatResponse::default()
            },
            Err(refusal) => ShareGroupHeartbeatResponse {
                error_code: refusal.code.into(),
                error_message: refusal.reason,
                ..ShareGroupHeartbeatResponse::default()
            },
        }
    }
}

/// Returns the member's epoch and assignment.
async fn answer(
    request: &ShareGroupHeartbeatRequest,
    call: &KafkaRequestContext,
) -> Result<(i32, Option<Assignment>), KafkaRefusal> {
    let group = rights::group(call, Operation::Read, &request.group_id)?;
    let member = MemberId::new(&request.member_id).map_err(KafkaRefusal::invalid)?;
    let topics = subscription(request, call)?;
    let epoch = match request.member_epoch {
        LEAVES => {
            let left = call.broker.leave_share_group(LeaveGroup { group, member });
            left.await.map_err(refused)?;
            return Ok((LEAVES, None));
        }
        JOINS if topics.as_ref().is_none_or(BTreeSet::is_empty) => {
            return Err(KafkaRefusal::invalid(
                "a member that joins must subscribe to a topic",
            ));
        }
        JOINS => None,
        epoch @ 1.. => Some(epoch.cast_unsigned()),
        epoch => {
            return Err(KafkaRefusal::invalid(format!(
                "a member's epoch cannot be {epoch}"
            )));
        }
    };
    let heartbeat = ShareHeartbeat {
        group,
        member,
        epoch,
        topics,
        client_id: call.client_id.clone(),
        client_host: format!("/{}", call.client_host),
    };
    let assigned = call.queues.heartbeat_share_group(heartbeat).await;
    let assigned = assigned.map_err(refused)?;
    let topic = |topic: AssignedTopic| TopicPartitions {
        topic_id: *topic.id.as_bytes(),
        partitions: (0..topic.partition_count.cast_signed()).collect(),
    };
    let assignment = Assignment {
        topic_partitions: assigned.topics.into_iter().map(topic).collect(),
    };
    Ok((assigned.epoch.cast_signed(), Some(assignment)))
}

fn subscription(
    request: &ShareGroupHeartbeatRequest,
    call: &KafkaRequestContext,
) -> Result<Option<BTreeSet<TopicName>>, KafkaRefusal> {
    let check = |name: &String| rights::topic(call, Operation::Describe, name);
    let names = request.subscribed_topic_names.as_ref();
    names.map(|all| all.iter().map(check).collect()).transpose()
}

fn refused(error: GroupError) -> KafkaRefusal {
    let code = match &error {
        // The member joins again.
        GroupError::StaleGeneration { .. } => ErrorCode::FencedMemberEpoch,
        error => failure::group(error),
    };
    KafkaRefusal::new(code, error)
}
