//! Collects records into batches and decides when each is ready. Pure: no I/O; the caller supplies the time.
//!
//! A batch is ready when the next record does not fit, when its first record has waited for the linger time, or at once
//! if nothing is in flight, so a caller that awaits each record never lingers (as with Nagle's algorithm). While a
//! partition has many batches in flight, its open batch keeps growing: a slow broker gets larger batches, not more.
//!
//! Records without a key fill one partition's open batch, then move to the next partition (KIP-480), which yields few
//! large batches.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use model::batch::{BatchBuilder, Codec};
use model::{PartitionIndex, Timestamp, TopicName};
use tokio::time::Instant;

use super::delivery::Undelivered;
use super::placement::StickyPartitioner;
use super::record::OutgoingRecord;
use crate::settings::capped;
use crate::topic_partition::TopicPartition;

/// With this many batches of a partition in flight, only full ones are sent. Matches the idempotent in-flight limit.
const IN_FLIGHT_MAX: usize = 5;

/// A record that `send` has accepted.
#[derive(Debug)]
pub(super) struct AcceptedRecord {
    pub(super) record: OutgoingRecord,
    /// The record's own timestamp, or the send time.
    pub(super) timestamp: Timestamp,
    pub(super) deadline: Instant,
    pub(super) undelivered: Undelivered,
}

/// A non-empty batch of one partition's records, in order.
#[derive(Debug)]
pub(super) struct Accumulated {
    pub(super) partition: TopicPartition,
    pub(super) builder: BatchBuilder,
    pub(super) records: Vec<Undelivered>,
    /// The first record's deadline.
    pub(super) deadline: Instant,
    lingers_until: Instant,
}

/// The unsent batches, and the number in flight per partition.
#[derive(Debug)]
pub(super) struct Accumulator {
    codec: Codec,
    linger: Duration,
    open: BTreeMap<TopicPartition, Accumulated>,
    /// Batches that accept no more records.
    full: VecDeque<Accumulated>,
    /// Has no zero counts.
    under_way: HashMap<TopicPartition, usize>,
}

impl Accumulator {
    pub(super) fn new(codec: Codec, linger: Duration) -> Self {
        Self {
            codec,
            linger: capped(linger),
            open: BTreeMap::new(),
            full: VecDeque::new(),
            under_way: HashMap::new(),
        }
    }

    /// Appends a record to its partition's batch. An oversized record gets its own batch: it may fit once compressed,
    /// and otherwise fails alone.
    pub(super) fn push(
        &mut self,
        accepted: AcceptedRecord,
        placement: &mut StickyPartitioner,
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

    /// Takes the ready batches, in order, and counts them as in flight. `at_once` ignores the linger time.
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

    /// Records that one of the partition's batches has its result.
    pub(super) fn settle(&mut self, partition: &TopicPartition) {
        if let Some(batches) = self.under_way.get_mut(partition) {
            *batches -= 1;
            if *batches == 0 {
                self.under_way.remove(partition);
            }
        }
    }

    /// The earliest linger expiry; `None` if only a new record or a result can make a batch ready.
    pub(super) fn next_due(&self) -> Option<Instant> {
        let open = self.open.iter();
        let waiting = open.filter(|(partition, _)| !is_busy(&self.under_way, partition));
        waiting.map(|(_, batch)| batch.lingers_until).min()
    }

    /// Chooses the partition for a record without a key, keeping the current one while its open batch has space.
    fn sticky(
        &mut self,
        topic: &TopicName,
        placement: &mut StickyPartitioner,
        room_before: usize,
    ) -> TopicPartition {
        let current = of_topic(topic, placement.sticky());
        self.close_beyond(&current, room_before);
        // Skip a slow or leaderless partition.
        if self.open.contains_key(&current) && !is_busy(&self.under_way, &current) {
            return current;
        }
        placement.advance();
        of_topic(topic, placement.sticky())
    }

    /// Closes the partition's open batch if it exceeds `bytes`.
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
        .is_some_and(|batches| *batches >= IN_FLIGHT_MAX)
}

fn of_topic(topic: &TopicName, partition: PartitionIndex) -> TopicPartition {
    TopicPartition {
        topic: topic.clone(),
        partition,
    }
}

#[cfg(test)]
mod tests;
