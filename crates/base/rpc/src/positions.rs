//! Converts offsets, partitions and producer ids to their protobuf form.

use model::{Offset, PartitionIndex, ProducerId, TopicName};

use crate::v1;

/// Converts a partition index. Partition limits keep it within `i32`.
pub fn wire_partition(partition: PartitionIndex) -> i32 {
    i32::try_from(partition.get()).unwrap_or(i32::MAX)
}

/// Groups partitions by topic. The input must be sorted by topic.
pub fn by_topic<'a>(
    partitions: impl IntoIterator<Item = (&'a TopicName, PartitionIndex)>,
) -> Vec<v1::TopicPartitions> {
    let mut topics: Vec<v1::TopicPartitions> = Vec::new();
    for (topic, partition) in partitions {
        let partition = wire_partition(partition);
        match topics.last_mut() {
            Some(last) if last.topic == topic.as_str() => last.partitions.push(partition),
            _ => topics.push(v1::TopicPartitions {
                topic: topic.to_string(),
                partitions: vec![partition],
            }),
        }
    }
    topics
}

/// Converts an offset. No log reaches an offset beyond `i64`.
pub fn wire_offset(offset: Offset) -> i64 {
    i64::try_from(offset.get()).unwrap_or(i64::MAX)
}

/// Converts a producer id. Ids never exceed Kafka's signed field.
pub fn wire_producer(id: ProducerId) -> i64 {
    i64::try_from(id.get()).unwrap_or(i64::MAX)
}
