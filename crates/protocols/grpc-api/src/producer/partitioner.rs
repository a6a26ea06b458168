//! Partitions records by key as Kafka does. All keyless records of a batch go to one partition.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::sync::atomic::{AtomicU32, Ordering};

use broker::MissingTopicError;
use model::partitioner::partition_for_key;
use model::{PartitionIndex, TopicName};
use rpc::{InvalidField, v1};

use crate::access::GrpcCaller;
use crate::failure;

#[derive(Default)]
pub(super) struct RecordPartitioner {
    turn: AtomicU32,
}

impl RecordPartitioner {
    /// Groups records by partition; their order within a partition stays. A missing topic may be created.
    pub(super) async fn group(
        &self,
        caller: &GrpcCaller,
        topic: &TopicName,
        records: Vec<v1::Record>,
    ) -> Result<BTreeMap<PartitionIndex, Vec<v1::Record>>, v1::Error> {
        if records.is_empty() {
            return Err(InvalidField::missing("records", "at least one record").into());
        }
        let partitions = NonZeroU32::new(caller.partitions_or_create(topic).await?);
        let partitions = partitions.ok_or_else(|| {
            let topic = topic.clone();
            failure::missing_topic(&MissingTopicError::Unknown { topic })
        })?;
        Ok(group(
            records,
            partitions,
            self.turn.fetch_add(1, Ordering::Relaxed),
        ))
    }
}

fn group(
    records: Vec<v1::Record>,
    partitions: NonZeroU32,
    turn: u32,
) -> BTreeMap<PartitionIndex, Vec<v1::Record>> {
    let keyless = PartitionIndex::new(turn % partitions);
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for record in records {
        let partition = match &record.key {
            Some(key) => partition_for_key(key, partitions),
            None => keyless,
        };
        groups.entry(partition).or_default().push(record);
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(key: Option<&'static str>, offset: i64) -> v1::Record {
        v1::Record {
            key: key.map(|key| bytes::Bytes::from_static(key.as_bytes())),
            offset: Some(offset),
            ..v1::Record::default()
        }
    }

    #[test]
    fn keys_go_where_kafka_puts_them_and_the_keyless_stay_together() {
        let ten = NonZeroU32::new(10).unwrap();
        let records = vec![
            record(Some("foobar"), 0),
            record(None, 1),
            record(Some("21"), 2),
            record(None, 3),
            record(Some("foobar"), 4),
        ];
        let groups = group(records, ten, 23);
        let offsets: Vec<_> = groups
            .iter()
            .map(|(partition, group)| {
                let offsets: Vec<_> = group.iter().map(|record| record.offset.unwrap()).collect();
                (partition.get(), offsets)
            })
            .collect();
        // murmur2("foobar") and murmur2("21") without their sign bits, modulo 10.
        assert_eq!(offsets, [(0, vec![2]), (3, vec![1, 3]), (6, vec![0, 4])]);
    }
}
