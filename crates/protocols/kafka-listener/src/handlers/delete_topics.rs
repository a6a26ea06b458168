//! Deletes topics.

use kafka_wire::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use model::TopicName;
use model::access::Operation;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::failure;
use crate::rights::{self, KafkaRefusal, TopicChangeQuota};

/// First version with topic ids.
const IDS_SINCE: i16 = 6;

/// First version with `ThrottlingQuotaExceeded`.
const STRICT_QUOTA_SINCE: i16 = 5;

impl KafkaHandler for DeleteTopicsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DeleteTopicsResponse {
        let named = self.topic_names.into_iter().map(|name| DeleteTopicState {
            name: Some(name),
            ..DeleteTopicState::default()
        });
        let mut responses = Vec::new();
        for wanted in self.topics.into_iter().chain(named) {
            responses.push(delete(wanted, call).await);
        }
        rights::allow_empty(call, &responses);
        DeleteTopicsResponse {
            responses,
            ..DeleteTopicsResponse::default()
        }
    }
}

async fn delete(wanted: DeleteTopicState, call: &KafkaRequestContext) -> DeletableTopicResult {
    let mut answer = DeletableTopicResult {
        name: wanted.name.clone(),
        topic_id: wanted.topic_id,
        ..DeletableTopicResult::default()
    };
    let found = match &wanted.name {
        Some(name) => rights::topic(call, Operation::Delete, name),
        None => rights::topic_of_id(call, Operation::Delete, wanted.topic_id),
    };
    let deleted = match found {
        Ok(name) => {
            answer.name = Some(name.to_string());
            if call.version >= IDS_SINCE && wanted.name.is_some() {
                let id = call.broker.id_of_topic(&name);
                answer.topic_id = id.map_or(wanted.topic_id, |id| *id.as_bytes());
            }
            delete_within_quota(&name, call).await
        }
        Err(refusal) => Err(refusal),
    };
    if let Err(refusal) = deleted {
        answer.error_code = refusal.code.into();
        answer.error_message = call.message(refusal.reason);
    }
    answer
}

async fn delete_within_quota(
    name: &TopicName,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let quota = TopicChangeQuota::new(call, STRICT_QUOTA_SINCE);
    quota.admit()?;
    let partitions = call.broker.partition_count(name).unwrap_or(0);
    let deleted = call.broker.delete_topic(name).await;
    let code = failure::of_change(&deleted);
    rights::audit(call, code, format_args!("deleted topic `{name}`"));
    deleted?;
    quota.charge(partitions.into());
    Ok(())
}
