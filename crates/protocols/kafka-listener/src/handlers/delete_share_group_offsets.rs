//! Deletes the queues of single topics from a share group that has no members.

use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
    DeleteShareGroupOffsetsResponseTopic,
};
use model::access::Operation;
use model::{GroupName, TopicId, TopicName};
use queue_service::TopologyChange;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::failure;
use crate::rights::{self, KafkaRefusal};

impl KafkaHandler for DeleteShareGroupOffsetsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DeleteShareGroupOffsetsResponse {
        let mut response = DeleteShareGroupOffsetsResponse::default();
        let deleted = delete_all(self, &mut response.responses, call).await;
        (response.error_code, response.error_message) = call.error_fields(deleted.err());
        response
    }
}

async fn delete_all(
    request: DeleteShareGroupOffsetsRequest,
    responses: &mut Vec<DeleteShareGroupOffsetsResponseTopic>,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let group = rights::group(call, Operation::Delete, &request.group_id)?;
    let mut is_empty = false;
    for asked in request.topics {
        let topic = rights::topic(call, Operation::Read, &asked.topic_name);
        if topic.is_ok() && !is_empty {
            call.queues.require_empty_share_group(&group, false).await?;
            let refreshed = call.queues.refresh_topology().await;
            let unavailable = ErrorCode::CoordinatorNotAvailable;
            refreshed.map_err(|error| KafkaRefusal::new(unavailable, error))?;
            is_empty = true;
        }
        let deleted = match topic {
            Ok(topic) => delete(&group, &topic, call).await,
            Err(refusal) => Err(refusal),
        };
        let topic_id = deleted.as_ref().map_or([0; 16], |id| *id.as_bytes());
        let (error_code, error_message) = call.error_fields(deleted.err());
        responses.push(DeleteShareGroupOffsetsResponseTopic {
            topic_name: asked.topic_name,
            topic_id,
            error_code,
            error_message,
        });
    }
    Ok(())
}

async fn delete(
    group: &GroupName,
    topic: &TopicName,
    call: &KafkaRequestContext,
) -> Result<TopicId, KafkaRefusal> {
    let queue = call.queues.share_queue(group, topic);
    let Some((number, id)) = queue.and_then(|queue| Some((queue.number, queue.topic()?.1))) else {
        let reason = format!("share group `{group}` has no offsets of topic `{topic}`");
        return Err(KafkaRefusal::new(
            ErrorCode::UnknownTopicOrPartition,
            reason,
        ));
    };
    call.queues.await_forwarding(&[number]).await;
    // A member may have joined meanwhile.
    call.queues.require_empty_share_group(group, false).await?;
    let change = TopologyChange::DeleteQueues(vec![number]);
    let error = call.queues.change_topology(change).await.err();
    let code = error.as_ref().map_or(ErrorCode::None, failure::queue);
    let change = format!("deleted the offsets of share group {group:?} in topic `{topic}`");
    rights::audit(call, code, change);
    error.map_or(Ok(id), |error| Err(KafkaRefusal::new(code, error)))
}
