//! Sets the start offsets of a share group that has no members. A missing group is created.

use std::sync::Arc;

use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic, AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use model::GroupName;
use model::access::Operation;
use queue_service::QueueDefinition;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::rights::{self, KafkaRefusal};
use crate::{failure, numbers};

impl KafkaHandler for AlterShareGroupOffsetsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> AlterShareGroupOffsetsResponse {
        let mut response = AlterShareGroupOffsetsResponse::default();
        let altered = alter(self, &mut response.responses, call).await;
        (response.error_code, response.error_message) = call.error_fields(altered.err());
        response
    }
}

async fn alter(
    request: AlterShareGroupOffsetsRequest,
    responses: &mut Vec<AlterShareGroupOffsetsResponseTopic>,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let group = rights::group(call, Operation::Read, &request.group_id)?;
    let mut is_empty = false;
    for asked in request.topics {
        let topic = rights::topic(call, Operation::Read, &asked.topic_name).and_then(|topic| {
            let exists = call.broker.id_of_topic(&topic).is_some();
            (exists.then_some(topic)).ok_or(ErrorCode::UnknownTopicOrPartition.into())
        });
        // A request that can change nothing creates no group.
        if topic.is_ok() && !is_empty {
            call.queues.require_empty_share_group(&group, true).await?;
            is_empty = true;
        }
        let queue = match topic {
            Ok(topic) => {
                (call.queues.declare_share_queue(&group, &topic).await).map_err(KafkaRefusal::from)
            }
            Err(refusal) => Err(refusal),
        };
        responses.push(of_topic(&group, asked, queue, call).await);
    }
    Ok(())
}

async fn of_topic(
    group: &GroupName,
    asked: AlterShareGroupOffsetsRequestTopic,
    queue: Result<Arc<QueueDefinition>, KafkaRefusal>,
    call: &KafkaRequestContext,
) -> AlterShareGroupOffsetsResponseTopic {
    let mut partitions = Vec::new();
    for wanted in &asked.partitions {
        let refusal = match &queue {
            Ok(queue) => reset(group, queue, wanted, call).await.err(),
            Err(refusal) => Some(refusal.clone()),
        };
        let (error_code, error_message) = call.error_fields(refusal);
        partitions.push(AlterShareGroupOffsetsResponsePartition {
            partition_index: wanted.partition_index,
            error_code,
            error_message,
        });
    }
    let id = queue.ok().and_then(|queue| Some(queue.topic()?.1));
    AlterShareGroupOffsetsResponseTopic {
        topic_name: asked.topic_name,
        topic_id: id.map_or([0; 16], |id| *id.as_bytes()),
        partitions,
    }
}

async fn reset(
    group: &GroupName,
    queue: &Arc<QueueDefinition>,
    wanted: &AlterShareGroupOffsetsRequestPartition,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let (topic, _) = queue.topic().ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let count = call.broker.partition_count(topic).unwrap_or(0);
    let partition = numbers::partition(wanted.partition_index).filter(|at| at.get() < count);
    let partition = partition.ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let offset = numbers::offset(wanted.start_offset).ok_or_else(|| {
        let reason = "a start offset cannot be negative; delete the topic's offsets instead";
        KafkaRefusal::invalid(reason)
    })?;
    let reset = call.queues.reset_window(queue, partition, offset).await;
    let code = reset.as_ref().err().map_or(ErrorCode::None, failure::queue);
    let change = format!(
        "reset share group {group:?} to offset {offset} of partition {partition} of topic `{topic}`"
    );
    rights::audit(call, code, change);
    Ok(reset?)
}
