//! Deletes topics, by name or id.

use crate::message::messages;

messages! {
    struct DeleteTopicsRequest {
        topics: Vec<DeleteTopicState> [6..],
        topic_names: Vec<String> [..=5],
        timeout_ms: i32,
    }

    struct DeleteTopicState {
        name: Option<String>,
        topic_id: [u8; 16],
    }

    struct DeleteTopicsResponse {
        throttle_time_ms: i32,
        responses: Vec<DeletableTopicResult>,
    }

    struct DeletableTopicResult {
        name: Option<String>,
        topic_id: [u8; 16] [6..],
        error_code: i16,
        error_message: Option<String> [5..],
    }
}
