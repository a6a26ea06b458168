//! Converts between Kafka's signed integers, where -1 means none, and the broker's types.

use std::collections::{BTreeMap, BTreeSet};

use kafka_wire::ErrorCode;
use model::{
    BrokerId, Isolation, Offset, PartitionIndex, ProducerId, ProducerIdAndEpoch, Term, TopicName,
};

/// `None` if negative.
pub(crate) fn partition(index: i32) -> Option<PartitionIndex> {
    u32::try_from(index).ok().map(PartitionIndex::new)
}

/// Partitions are fewer than `i32::MAX`.
pub(crate) fn wire_partition(partition: PartitionIndex) -> i32 {
    partition.get().cast_signed()
}

/// An offset, unless it is negative.
pub(crate) fn offset(offset: i64) -> Option<Offset> {
    u64::try_from(offset).ok().map(Offset::new)
}

/// Offsets never exceed `i64::MAX`.
pub(crate) fn wire_offset(offset: Offset) -> i64 {
    i64::try_from(offset.get()).unwrap_or(i64::MAX)
}

/// A leader epoch, or -1.
pub(crate) fn wire_epoch(epoch: Option<Term>) -> i32 {
    epoch.map_or(-1, Term::as_leader_epoch)
}

/// A broker id, or -1.
pub(crate) fn wire_broker(broker: Option<BrokerId>) -> i32 {
    broker.map_or(-1, |broker| broker.get().cast_signed())
}

/// A broker, unless the number is negative.
pub(crate) fn broker(number: i32) -> Option<BrokerId> {
    u32::try_from(number).ok().map(BrokerId::new)
}

/// A producer, unless its id is negative.
pub(crate) fn producer(id: i64, epoch: i16) -> Result<ProducerIdAndEpoch, ErrorCode> {
    let id = u64::try_from(id).map_err(|_| ErrorCode::InvalidProducerIdMapping)?;
    Ok(ProducerIdAndEpoch {
        id: ProducerId::new(id),
        epoch,
    })
}

/// Producer ids never exceed `i64::MAX`.
pub(crate) fn wire_producer(id: ProducerId) -> i64 {
    i64::try_from(id.get()).unwrap_or(i64::MAX)
}

/// An unknown level counts as the stricter one.
pub(crate) fn isolation(level: i8) -> Isolation {
    match level {
        0 => Isolation::ReadUncommitted,
        _ => Isolation::ReadCommitted,
    }
}

pub(crate) fn topic(name: &str) -> Result<TopicName, ErrorCode> {
    TopicName::new(name).map_err(|_| ErrorCode::InvalidTopicException)
}

/// A request's partitions by topic, each once.
pub(crate) fn by_topic(
    topics: impl Iterator<Item = (String, Vec<i32>)>,
) -> BTreeMap<String, BTreeSet<i32>> {
    let mut merged: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (name, partitions) in topics {
        merged.entry(name).or_default().extend(partitions);
    }
    merged
}

/// Clamps a negative duration or count to 0.
pub(crate) fn non_negative(number: i32) -> u32 {
    u32::try_from(number).unwrap_or(0)
}

/// A partition's replicas; `None` if an id is negative or repeated.
pub(crate) fn replicas(ids: &[i32]) -> Option<Vec<BrokerId>> {
    let are_distinct = BTreeSet::from_iter(ids).len() == ids.len();
    are_distinct.then(|| ids.iter().copied().map(broker).collect())?
}
