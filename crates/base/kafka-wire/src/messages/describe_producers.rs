//! Lists the producers that partitions know.

use super::add_partitions_to_txn::TxnTopic;
use crate::message::messages;

messages! {
    struct DescribeProducersRequest {
        topics: Vec<TxnTopic>,
    }

    struct DescribeProducersResponse {
        throttle_time_ms: i32,
        topics: Vec<DescribeProducersTopic>,
    }

    struct DescribeProducersTopic {
        name: String,
        partitions: Vec<DescribeProducersPartition>,
    }

    struct DescribeProducersPartition {
        partition_index: i32,
        error_code: i16,
        error_message: Option<String>,
        active_producers: Vec<ActiveProducer>,
    }

    struct ActiveProducer {
        producer_id: i64,
        producer_epoch: i32,
        last_sequence: i32 = -1,
        last_timestamp: i64 = -1,
        coordinator_epoch: i32,
        current_txn_start_offset: i64 = -1,
    }
}
