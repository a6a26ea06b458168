//! A batch and its destination.

use std::num::NonZeroU32;
use std::sync::Arc;

use bytes::Bytes;
use model::batch::{Batch, BatchBuilder, BuildError, Codec, ProducerStamp, Record};
use model::partitioner::partition_for_key;
use model::{Acks, Offset, PartitionIndex, ProducerIdAndEpoch, TopicName};
use rpc::v1;

use crate::topic_partition::TopicPartition;

/// A batch to write.
#[derive(Clone, Debug)]
pub struct OutgoingBatch {
    topic: TopicName,
    target: BatchTarget,
    expected: Option<Offset>,
    pub(crate) transaction: Option<Arc<TransactionEpoch>>,
}

/// A producer in one transaction.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TransactionEpoch {
    pub(crate) id: String,
    pub(crate) producer: ProducerIdAndEpoch,
}

impl TransactionEpoch {
    pub(crate) fn message(&self) -> v1::TransactionalProducer {
        v1::TransactionalProducer {
            transactional_id: self.id.clone(),
            producer_id: rpc::wire_producer(self.producer.id),
            epoch: self.producer.epoch.into(),
        }
    }
}

#[derive(Clone, Debug)]
enum BatchTarget {
    Partition(PartitionIndex, Batch),
    /// The partition is chosen later. Holds one record, so that there is one result.
    Anywhere(Box<Record>, Codec),
}

impl OutgoingBatch {
    /// A batch for a partition.
    pub fn encoded(topic: TopicName, partition: PartitionIndex, batch: &Batch) -> Self {
        let target = BatchTarget::Partition(partition, batch.clone());
        Self {
            topic,
            target,
            expected: None,
            transaction: None,
        }
    }

    /// Writes the batch only if its first record gets this offset; otherwise the broker refuses it with
    /// [`rpc::Reason::LogMovedOn`].
    #[must_use]
    pub fn at_offset(self, expected: Offset) -> Self {
        Self {
            expected: Some(expected),
            ..self
        }
    }

    /// A single record whose partition is chosen as by Kafka's default partitioner. Use it while the partition count is
    /// unknown. The record's offset is ignored.
    pub fn unplaced(topic: TopicName, record: Record, codec: Codec) -> Self {
        let target = BatchTarget::Anywhere(Box::new(record), codec);
        Self {
            topic,
            target,
            expected: None,
            transaction: None,
        }
    }

    /// The bytes that count against the window.
    pub(super) fn bytes(&self) -> usize {
        match &self.target {
            BatchTarget::Partition(_, batch) => batch.total_bytes(),
            BatchTarget::Anywhere(record, _) => {
                let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
                let headers = record
                    .headers
                    .iter()
                    .map(|header| header.key.len() + length(&header.value));
                length(&record.key) + length(&record.value) + headers.sum::<usize>()
            }
        }
    }

    pub(super) fn topic(&self) -> &TopicName {
        &self.topic
    }

    /// Assigns a partition if the batch has none: by key, or `turn` without a key. Fails if the record is too large for
    /// a batch.
    pub(super) fn assign_partition(
        &mut self,
        partitions: NonZeroU32,
        turn: PartitionIndex,
    ) -> Result<PartitionIndex, BuildError> {
        let (record, codec) = match &self.target {
            BatchTarget::Partition(partition, _) => return Ok(*partition),
            BatchTarget::Anywhere(record, codec) => (record, *codec),
        };
        let mut builder = BatchBuilder::new(codec);
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        builder.push(record.timestamp, key, value, &record.headers);
        let partition = key.map_or(turn, |key| partition_for_key(key, partitions));
        self.target = BatchTarget::Partition(partition, builder.build()?);
        Ok(partition)
    }

    /// `None` until a partition is chosen.
    pub(super) fn partition(&self) -> Option<TopicPartition> {
        match &self.target {
            BatchTarget::Partition(partition, _) => Some(TopicPartition {
                topic: self.topic.clone(),
                partition: *partition,
            }),
            BatchTarget::Anywhere(..) => None,
        }
    }

    /// Number of sequence numbers that the batch uses: one per record.
    pub(super) fn records(&self) -> i32 {
        match &self.target {
            BatchTarget::Partition(_, batch) => batch.header().record_count().max(1),
            BatchTarget::Anywhere(..) => 1,
        }
    }

    /// Sets the producer id, epoch and base sequence.
    pub(super) fn stamp(&mut self, stamp: ProducerStamp) {
        if let BatchTarget::Partition(_, batch) = &mut self.target {
            match self.transaction {
                Some(_) => batch.set_transactional_producer(stamp),
                None => batch.set_producer(stamp),
            }
        }
    }

    /// Whether both batches may go to the same partition. An unplaced batch may go to any.
    pub(super) fn may_share_partition(&self, other: &Self) -> bool {
        let partition = |batch: &Self| match &batch.target {
            BatchTarget::Partition(partition, _) => Some(*partition),
            BatchTarget::Anywhere(..) => None,
        };
        let differ =
            matches!((partition(self), partition(other)), (Some(one), Some(two)) if one != two);
        self.topic == other.topic && !differ
    }

    pub(super) fn message(&self, acks: Acks) -> v1::ProduceStreamRequest {
        let (partition, payload) = match &self.target {
            BatchTarget::Partition(partition, batch) => (
                Some(rpc::wire_partition(*partition)),
                match &self.transaction {
                    Some(transaction) => {
                        v1::produce_batch::Payload::Transactional(v1::TransactionalBatch {
                            transactional_id: transaction.id.clone(),
                            payload: Some(v1::transactional_batch::Payload::Encoded(
                                batch.to_bytes(),
                            )),
                        })
                    }
                    None => v1::produce_batch::Payload::Encoded(batch.to_bytes()),
                },
            ),
            BatchTarget::Anywhere(record, codec) => (
                None,
                v1::produce_batch::Payload::Records(plain(record, *codec)),
            ),
        };
        v1::ProduceStreamRequest {
            batch: Some(v1::ProduceBatch {
                topic: self.topic.as_str().to_owned(),
                partition,
                payload: Some(payload),
                expected_base_offset: self.expected.map(rpc::wire_offset),
            }),
            acks: v1::Acks::from(acks).into(),
        }
    }
}

fn plain(record: &Record, codec: Codec) -> v1::PlainRecords {
    v1::PlainRecords {
        records: vec![v1::Record {
            offset: None,
            ..record.clone().into()
        }],
        compression: v1::Compression::from(codec).into(),
        sequence: None,
    }
}

#[cfg(test)]
impl OutgoingBatch {
    /// A batch for a partition of the topic `t`, with a record for each value.
    pub(crate) fn of_values(partition: u32, values: &[&str]) -> Self {
        let mut builder = BatchBuilder::new(Codec::None);
        for value in values {
            builder.push(
                model::Timestamp::default(),
                None,
                Some(value.as_bytes()),
                &[],
            );
        }
        let (topic, batch) = (TopicName::new("t").unwrap(), builder.build().unwrap());
        Self::encoded(topic, PartitionIndex::new(partition), &batch)
    }
}
