//! Ends a transaction in single partitions.

use super::add_partitions_to_txn::{TxnTopic, TxnTopicResult};
use crate::message::messages;

messages! {
    struct WriteTxnMarkersRequest {
        markers: Vec<WritableTxnMarker>,
    }

    struct WritableTxnMarker {
        producer_id: i64,
        producer_epoch: i16,
        transaction_result: bool,
        topics: Vec<TxnTopic>,
        coordinator_epoch: i32,
    }

    struct WriteTxnMarkersResponse {
        markers: Vec<WritableTxnMarkerResult>,
    }

    struct WritableTxnMarkerResult {
        producer_id: i64,
        topics: Vec<TxnTopicResult>,
    }
}
