//! Acknowledges records that a member of a share group has acquired.

use super::current_leader::{LeaderIdAndEpoch, NodeEndpoint};
use crate::message::messages;

messages! {
    struct ShareAcknowledgeRequest {
        group_id: Option<String>,
        member_id: Option<String>,
        share_session_epoch: i32,
        is_renew_ack: bool [2..],
        topics: Vec<AcknowledgeTopic>,
    }

    struct AcknowledgeTopic {
        topic_id: [u8; 16],
        partitions: Vec<AcknowledgePartition>,
    }

    struct AcknowledgePartition {
        partition_index: i32,
        acknowledgement_batches: Vec<AcknowledgementBatch>,
    }

    struct AcknowledgementBatch {
        first_offset: i64,
        last_offset: i64,
        acknowledge_types: Vec<i8>,
    }

    struct ShareAcknowledgeResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        acquisition_lock_timeout_ms: i32 [2..],
        responses: Vec<ShareAcknowledgeTopicResponse>,
        node_endpoints: Vec<NodeEndpoint>,
    }

    struct ShareAcknowledgeTopicResponse {
        topic_id: [u8; 16],
        partitions: Vec<ShareAcknowledgePartitionData>,
    }

    struct ShareAcknowledgePartitionData {
        partition_index: i32,
        error_code: i16,
        error_message: Option<String>,
        current_leader: LeaderIdAndEpoch,
    }
}
