//! Deletes topics.

use kafka_wire::ErrorCode;
use kafka_wire::messages::delete_topics::{
    DeletableTopicResult, DeleteTopicState, DeleteTopicsRequest, DeleteTopicsResponse,
};
use model::{TopicId, TopicName};

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::{failure, numbers};

/// First version with topic ids.
const IDS_SINCE: i16 = 6;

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
    let (name, id) = match find(&wanted, call) {
        Ok(found) => found,
        Err(code) => {
            answer.error_code = code.into();
            return answer;
        }
    };
    answer.name = Some(name.to_string());
    if call.version >= IDS_SINCE {
        answer.topic_id = id.map(|id| *id.as_bytes()).unwrap_or(wanted.topic_id);
    }
    if let Err(error) = call.broker.delete_topic(&name).await {
        answer.error_code = failure::change(&error).into();
        answer.error_message = Some(error.to_string());
    }
    answer
}

fn find(
    wanted: &DeleteTopicState,
    call: &KafkaRequestContext,
) -> Result<(TopicName, Option<TopicId>), ErrorCode> {
    match &wanted.name {
        Some(name) => {
            let name = numbers::topic(name)?;
            let id = call.broker.id_of_topic(&name);
            Ok((name, id))
        }
        None => {
            let id = TopicId::from_bytes(wanted.topic_id);
            let name = call
                .broker
                .topic_of_id(id)
                .ok_or(ErrorCode::UnknownTopicId)?;
            Ok((name, Some(id)))
        }
    }
}
