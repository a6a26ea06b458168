//! Kafka's numbers, which are signed and say "none" with -1, and the broker's words.

use std::collections::BTreeSet;

use kafka_wire::ErrorCode;
use model::{BrokerId, Offset, PartitionIndex, Term, TopicName};

/// A partition; none has a negative number.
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

/// Offsets end where Kafka's do.
pub(crate) fn wire_offset(offset: Offset) -> i64 {
    i64::try_from(offset.get()).unwrap_or(i64::MAX)
}

/// A leader epoch, or -1.
pub(crate) fn wire_epoch(epoch: Option<Term>) -> i32 {
    epoch.map_or(-1, Term::as_leader_epoch)
}

/// A broker's number, or -1.
pub(crate) fn wire_broker(broker: Option<BrokerId>) -> i32 {
    broker.map_or(-1, |broker| broker.get().cast_signed())
}

/// A broker, unless the number is negative.
pub(crate) fn broker(number: i32) -> Option<BrokerId> {
    u32::try_from(number).ok().map(BrokerId::new)
}

/// A topic's name as it comes from a client.
pub(crate) fn topic(name: &str) -> Result<TopicName, ErrorCode> {
    TopicName::new(name).map_err(|_| ErrorCode::InvalidTopicException)
}

/// What lies between a number and zero, as a length of time in milliseconds or a count.
pub(crate) fn positive(number: i32) -> u32 {
    u32::try_from(number).unwrap_or(0)
}

/// The brokers of one partition; `None` where a number is negative or stands twice.
pub(crate) fn replicas(ids: &[i32]) -> Option<Vec<BrokerId>> {
    let are_distinct = BTreeSet::from_iter(ids).len() == ids.len();
    are_distinct.then(|| ids.iter().copied().map(broker).collect())?
}
