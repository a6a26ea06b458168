//! Adds partitions to a transaction. Later versions are for brokers.

use crate::message::messages;

messages! {
    struct AddPartitionsToTxnRequest {
        transactional_id: String,
        producer_id: i64,
        producer_epoch: i16,
        topics: Vec<TxnTopic>,
    }

    struct TxnTopic {
        name: String,
        partitions: Vec<i32>,
    }

    struct AddPartitionsToTxnResponse {
        throttle_time_ms: i32,
        topics: Vec<TxnTopicResult>,
    }

    struct TxnTopicResult {
        name: String,
        partitions: Vec<TxnPartitionResult>,
    }

    struct TxnPartitionResult {
        partition_index: i32,
        error_code: i16,
    }
}
