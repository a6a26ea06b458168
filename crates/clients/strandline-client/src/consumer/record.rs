//! A record that was read.

use bytes::Bytes;
use model::batch::{Record, RecordHeader};
use model::{Offset, Timestamp};

use crate::batch_consumer::RecordOutcome;
use crate::topic_partition::TopicPartition;

/// A record that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumedRecord {
    /// The record's partition.
    pub partition: TopicPartition,
    /// The record's offset in the partition.
    pub offset: Offset,
    /// The creation time, or the append time if the topic is configured for that.
    pub timestamp: Timestamp,
    /// The key; `None` is null, which differs from empty.
    pub key: Option<Bytes>,
    /// The value; `None` is null, which differs from empty.
    pub value: Option<Bytes>,
    /// The headers, in order. Keys may repeat.
    pub headers: Vec<RecordHeader>,
    /// Always committed, unless the client [reads uncommitted records](crate::Client::read_uncommitted).
    pub outcome: RecordOutcome,
}

impl ConsumedRecord {
    pub(super) fn new(partition: TopicPartition, record: Record, outcome: RecordOutcome) -> Self {
        Self {
            outcome,
            partition,
            offset: record.offset,
            timestamp: record.timestamp,
            key: record.key,
            value: record.value,
            headers: record.headers,
        }
    }
}
