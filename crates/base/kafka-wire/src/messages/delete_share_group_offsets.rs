//! Deletes the progress in topics of a share group that has no members.

use crate::message::messages;

messages! {
    struct DeleteShareGroupOffsetsRequest {
        group_id: String,
        topics: Vec<DeleteShareGroupOffsetsRequestTopic>,
    }

    struct DeleteShareGroupOffsetsRequestTopic {
        topic_name: String,
    }

    struct DeleteShareGroupOffsetsResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        responses: Vec<DeleteShareGroupOffsetsResponseTopic>,
    }

    struct DeleteShareGroupOffsetsResponseTopic {
        topic_name: String,
        topic_id: [u8; 16],
        error_code: i16,
        error_message: Option<String>,
    }
}
