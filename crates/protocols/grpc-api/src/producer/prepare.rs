//! Converts a client's payload into per-partition batches.
//!
//! Encoded batches are parsed but not decoded, and pass through unchanged. Only plain records cost work per record.

use std::sync::Arc;

use model::access::{Operation, QuotaKey, Resource};
use model::batch::{Batch, Codec, InvalidBatch, ProducerStamp};
use model::{Acks, Clock, Offset, PartitionIndex, TopicName};
use prost::Message as _;
use rpc::v1::produce_batch::Payload;
use rpc::{InvalidField, v1};

use super::partitioner::RecordPartitioner;
use super::transactional::BatchOwner;
use crate::access::GrpcCaller;
use crate::codec_jobs::CodecJobs;

/// One per session.
#[derive(Clone)]
pub(super) struct Preparer {
    pub(super) placement: Arc<RecordPartitioner>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) jobs: CodecJobs,
    /// Caches the last validated topic name, which most batches repeat.
    pub(super) last_topic: Option<TopicName>,
}

pub(super) type PartitionedBatches = Vec<(PartitionIndex, Batch)>;

/// A batch that is ready for the broker.
pub(super) struct Prepared {
    pub(super) topic: TopicName,
    pub(super) parts: PartitionedBatches,
    /// The batch is refused unless it gets this base offset.
    pub(super) expected: Option<Offset>,
    /// Set for a batch of a transaction.
    pub(super) owner: Option<BatchOwner>,
}

impl Preparer {
    /// Checks the caller's right to write and what else can be checked without the broker, and encodes plain records.
    pub(super) async fn prepare(
        &mut self,
        caller: &GrpcCaller,
        batch: v1::ProduceBatch,
        acks: Acks,
    ) -> Result<Prepared, v1::Error> {
        let topic = self
            .topic(&batch.topic)
            .inspect_err(|_| caller.identity.nothing_to_check())?;
        caller
            .check(Operation::Write, Resource::topic(topic.as_str()))
            .await?;
        // Only now: a client that may not write must not use up the quota of a client id that it shares with others.
        caller.charge(QuotaKey::ProduceBytes, || batch.encoded_len());
        let in_topic = |error: InvalidField| v1::Error::from(error).in_topic(topic.as_str());
        let partition = batch
            .partition
            .map(|number| rpc::partition("partition", number));
        let partition = partition.transpose().map_err(in_topic)?;
        let expected = batch
            .expected_base_offset
            .map(|offset| rpc::offset("expected_base_offset", offset));
        let expected = expected.transpose().map_err(in_topic)?;
        if expected.is_some() && partition.is_none() {
            let needed = "a partition, since each has offsets of its own";
            return Err(in_topic(InvalidField::missing("partition", needed)));
        }
        let mut owner = None;
        let parts = match (batch.payload, partition) {
            (None, _) => {
                let expected = "either `records` or `encoded`";
                return Err(in_topic(InvalidField::missing("payload", expected)));
            }
            (Some(Payload::Transactional(_)), None) => {
                let expected = "a partition, since sequence numbers count per partition";
                return Err(in_topic(InvalidField::missing("partition", expected)));
            }
            (Some(Payload::Transactional(batch)), Some(partition)) => {
                // Boxed, so that it does not enlarge the future of every batch.
                let prepared = Box::pin(self.transactional(caller, batch, acks)).await;
                let (of, batch) =
                    prepared.map_err(|error| error.in_partition(&topic, partition))?;
                owner = Some(of);
                vec![(partition, batch)]
            }
            (Some(Payload::Encoded(_)), None) => {
                let expected = "a partition, since the broker does not look into an encoded batch";
                return Err(in_topic(InvalidField::missing("partition", expected)));
            }
            (Some(Payload::Encoded(bytes)), Some(partition)) => {
                let parsed = Batch::parse(bytes).map_err(InvalidBatch::from);
                let parsed = parsed.map_err(|error| v1::Error::from(&error));
                vec![(
                    partition,
                    parsed.map_err(|error| error.in_partition(&topic, partition))?,
                )]
            }
            (Some(Payload::Records(records)), Some(partition)) => {
                let stamp = stamp(&records).map_err(in_topic)?;
                let encoded = self
                    .encode(records.records, records.compression, stamp)
                    .await;
                vec![(
                    partition,
                    encoded.map_err(|error| error.in_partition(&topic, partition))?,
                )]
            }
            (Some(Payload::Records(records)), None) => {
                let encoded = self.partition_records(caller, &topic, records).await;
                encoded.map_err(|error| error.in_topic(topic.as_str()))?
            }
        };
        Ok(Prepared {
            topic,
            parts,
            expected,
            owner,
        })
    }

    fn topic(&mut self, name: &str) -> Result<TopicName, v1::Error> {
        match &self.last_topic {
            Some(last) if last.as_str() == name => Ok(last.clone()),
            _ => {
                let topic = TopicName::new(name)?;
                self.last_topic = Some(topic.clone());
                Ok(topic)
            }
        }
    }

    /// Groups records by the partitions they belong to, and encodes each group.
    async fn partition_records(
        &self,
        caller: &GrpcCaller,
        topic: &TopicName,
        records: v1::PlainRecords,
    ) -> Result<PartitionedBatches, v1::Error> {
        if records.sequence.is_some() {
            let expected = "a partition, since sequence numbers count per partition";
            return Err(InvalidField::missing("partition", expected).into());
        }
        let groups = self.placement.group(caller, topic, records.records).await?;
        let mut parts = PartitionedBatches::with_capacity(groups.len());
        for (partition, group) in groups {
            parts.push((
                partition,
                self.encode(group, records.compression, None).await?,
            ));
        }
        Ok(parts)
    }

    pub(super) async fn encode(
        &self,
        records: Vec<v1::Record>,
        compression: i32,
        stamp: Option<ProducerStamp>,
    ) -> Result<Batch, v1::Error> {
        let codec = Codec::from(v1::Compression::read("compression", compression)?);
        let now = self.clock.now();
        let bytes = records.iter().map(v1::Record::encoded_len).sum();
        let encode = move || rpc::encode(&records, codec, stamp, now);
        let encoded = self.jobs.compress(codec, bytes, encode).await?;
        encoded.map_err(|error| v1::Error::from(&error))
    }
}

pub(super) fn stamp(records: &v1::PlainRecords) -> Result<Option<ProducerStamp>, InvalidField> {
    let stamp = records.sequence.as_ref().map(rpc::producer_stamp);
    stamp.transpose().map_err(|error| error.within("sequence"))
}
