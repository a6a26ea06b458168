//! Makes batches of records, and says when each is to go. Pure: no I/O; the time is given.
//!
//! A batch goes when the next record does not fit, when its first record has waited for the linger time, or at once
//! where nothing is under way: who sends one record after the other and waits for each does not wait for company that
//! never comes (as with Nagle's algorithm). Where a partition has many batches under way already, its open one stays
//! open and grows: a slow broker gets larger batches, not more of them.
//!
//! Records without a key go where a batch is open, as long as it takes them, then to the next partition in turn
//! (KIP-480): a few large batches instead of many small ones.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use model::batch::{BatchBuilder, Codec};
use model::{PartitionIndex, Timestamp, TopicName};
use tokio::time::Instant;

use super::delivery::Undelivered;
use super::placement::Placement;
use super::record::OutgoingRecord;
use crate::topic_partition::TopicPartition;

/// Most batches of a partition under way while more are sent only if they are full: as many as go out at a time.
const UNDER_WAY_MAX: usize = 5;

/// A record that has been taken.
#[derive(Debug)]
pub(super) struct AcceptedRecord {
    pub(super) record: OutgoingRecord,
    /// What the record says, else when it was sent.
    pub(super) timestamp: Timestamp,
    /// When it must have its result.
    pub(super) deadline: Instant,
    pub(super) undelivered: Undelivered,
}

/// Some records of one partition, in order; not empty.
#[derive(Debug)]
pub(super) struct Accumulated {
    pub(super) partition: TopicPartition,
    pub(super) builder: BatchBuilder,
    pub(super) records: Vec<Undelivered>,
    /// That of the first record.
    pub(super) deadline: Instant,
    lingers_until: Instant,
}

/// The batches that have not been sent, and how many are under way.
#[derive(Debug)]
pub(super) struct Accumulator {
    codec: Codec,
    linger: Duration,
    open: BTreeMap<TopicPartition, Accumulated>,
    /// These take no more records.
    full: VecDeque<Accumulated>,
    /// Without the partitions that have none.
    under_way: HashMap<TopicPartition, usize>,
}

impl Accumulator {
    pub(super) fn new(codec: Codec, linger: Duration) -> Self {
        Self {
            codec,
            linger,
            open: BTreeMap::new(),
            full: VecDeque::new(),
            under_way: HashMap::new(),
        }
    }

    /// Adds a record behind the others of its partition. One that is larger than a batch should be gets one of its own:
    /// compressed it may be allowed, and where it is not, no other is refused with it.
    pub(super) fn push(
        &mut self,
        accepted: AcceptedRecord,
        placement: &mut Placement,
        now: Instant,
    ) {
        let record = &accepted.record;
        let bytes_max = placement.batch_bytes_max;
        let room_before = bytes_max.saturating_sub(record.bytes_max());
        let partition = match placement.fixed(record) {
            Some(partition) => of_topic(&record.topic, partition),
            None => self.sticky(&record.topic, placement, room_before),
        };
        self.close_beyond(&partition, room_before);
        let batch = self
            .open
            .entry(partition.clone())
            .or_insert_with(|| Accumulated {
                partition: partition.clone(),
                builder: BatchBuilder::new(self.codec),
                records: Vec::new(),
                deadline: accepted.deadline,
                lingers_until: now + self.linger,
            });
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        let headers = &record.headers;
        batch.builder.push(accepted.timestamp, key, value, headers);
        batch.records.push(accepted.undelivered);
        self.close_beyond(&partition, bytes_max.saturating_sub(1));
    }

    /// Takes the batches that are to go now, in order; they are under way then. With `at_once` none lingers.
    pub(super) fn take_ready(&mut self, now: Instant, at_once: bool) -> Vec<Accumulated> {
        let at_once = at_once || self.under_way.is_empty();
        let mut ready: Vec<_> = self.full.drain(..).collect();
        let under_way = &self.under_way;
        let is_due = |partition: &TopicPartition, batch: &mut Accumulated| {
            (at_once || batch.lingers_until <= now) && !is_busy(under_way, partition)
        };
        ready.extend(self.open.extract_if(.., is_due).map(|(_, batch)| batch));
        for batch in &ready {
            *self.under_way.entry(batch.partition.clone()).or_default() += 1;
        }
        ready
    }

    /// A batch of this partition has its result.
    pub(super) fn settle(&mut self, partition: &TopicPartition) {
        if let Some(batches) = self.under_way.get_mut(partition) {
            *batches -= 1;
            if *batches == 0 {
                self.under_way.remove(partition);
            }
        }
    }

    /// When the next batch has lingered long enough; `None` where only a record or a result changes anything.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let open = self.open.iter();
        let waiting = open.filter(|(partition, _)| !is_busy(&self.under_way, partition));
        waiting.map(|(_, batch)| batch.lingers_until).min()
    }

    /// The partition for a record without a key: that of the open batch, while there is one that takes it.
    fn sticky(
        &mut self,
        topic: &TopicName,
        placement: &mut Placement,
        room_before: usize,
    ) -> TopicPartition {
        let current = of_topic(topic, placement.sticky());
        self.close_beyond(&current, room_before);
        // Behind a partition that is slow or without a leader nobody waits who need not.
        if self.open.contains_key(&current) && !is_busy(&self.under_way, &current) {
            return current;
        }
        placement.move_on();
        of_topic(topic, placement.sticky())
    }

    /// Closes the partition's batch, where it has more bytes than these.
    fn close_beyond(&mut self, partition: &TopicPartition, bytes: usize) {
        let is_beyond = |batch: &Accumulated| batch.builder.plain_bytes() > bytes;
        if self.open.get(partition).is_some_and(is_beyond) {
            self.full.extend(self.open.remove(partition));
        }
    }
}

fn is_busy(under_way: &HashMap<TopicPartition, usize>, partition: &TopicPartition) -> bool {
    under_way
        .get(partition)
        .is_some_and(|batches| *batches >= UNDER_WAY_MAX)
}

fn of_topic(topic: &TopicName, partition: PartitionIndex) -> TopicPartition {
    TopicPartition {
        topic: topic.clone(),
        partition,
    }
}

#[cfg(test)]
mod tests;
