//! Acknowledges records of a share group, and closes share sessions.

use std::collections::BTreeMap;

use kafka_wire::ErrorCode;
use kafka_wire::messages::share_acknowledge::{
    ShareAcknowledgePartitionData, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};

use super::share_member::{ShareMember, by_topic_id, named_partitions};
use crate::call::KafkaRequestContext;
use crate::rights::KafkaRefusal;
use crate::share_sessions::{CLOSES, OPENS, ShareSessions};

pub(super) async fn answer(
    request: ShareAcknowledgeRequest,
    call: &KafkaRequestContext,
    sessions: &ShareSessions,
) -> ShareAcknowledgeResponse {
    let response = respond(&request, call, sessions).await;
    response.unwrap_or_else(|refusal| ShareAcknowledgeResponse {
        error_code: refusal.code.into(),
        error_message: refusal.reason,
        ..ShareAcknowledgeResponse::default()
    })
}

async fn respond(
    request: &ShareAcknowledgeRequest,
    call: &KafkaRequestContext,
    sessions: &ShareSessions,
) -> Result<ShareAcknowledgeResponse, KafkaRefusal> {
    let (group, id) = (request.group_id.as_deref(), request.member_id.as_deref());
    let mut member = ShareMember::new(call, group, id)?;
    let epoch = request.share_session_epoch;
    if epoch == OPENS {
        let code = ErrorCode::InvalidShareSessionEpoch;
        return Err(KafkaRefusal::new(code, "only ShareFetch opens a session"));
    }
    let mut closed = sessions.advance(&member.key, epoch, &[], &[])?;
    if epoch != CLOSES {
        closed.clear();
    }
    let named = named_partitions(&request.topics);
    member.find_queues([&named, &closed]).await;
    let pending = member.acknowledge(&request.topics, request.is_renew_ack);
    let errors = pending.errors().await;
    member.release(&closed).await;
    let mut partitions = BTreeMap::new();
    for at in named {
        let refusal = (errors.get(&at).cloned()).or_else(|| member.partition(at).err());
        let (error_code, error_message) = call.error_fields(refusal);
        let data = ShareAcknowledgePartitionData {
            partition_index: at.1,
            error_code,
            error_message,
            ..ShareAcknowledgePartitionData::default()
        };
        partitions.insert(at, data);
    }
    let topic = |(topic_id, partitions)| ShareAcknowledgeTopicResponse {
        topic_id,
        partitions,
    };
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: member.lock_duration_ms(),
        responses: by_topic_id(partitions).into_iter().map(topic).collect(),
        ..ShareAcknowledgeResponse::default()
    })
}
