//! Counts the records of replicas whose offsets are not all records: compacted ones, and those with transactions.
//!
//! No file stores such a count, so it is read from the batches' headers: a bounded part for each sample, and each part once.

use std::collections::HashMap;

use broker::{Broker, Located, ReplicaStats, TopicReplicas};
use model::batch::{Batch, KeyedBatch};
use model::{Isolation, Offset, PartitionIndex, TopicId};

/// The most that one sample reads.
const SAMPLE_BYTES: usize = 32 << 20;
const READ_BYTES: usize = 1 << 20;

/// What is counted so far, for the replicas that need it.
#[derive(Default)]
pub(super) struct RecordCounts(HashMap<(TopicId, PartitionIndex), CountedPrefix>);

/// The committed records from a replica's log start up to `end`.
#[derive(Default)]
struct CountedPrefix {
    log_start: Offset,
    /// The end and the bytes of the settled files. A cleaning changes them, and the count begins again.
    settled: (Offset, u64),
    end: Offset,
    records: u64,
}

/// A replica's number of records.
pub(super) struct RecordCount {
    pub(super) records: u64,
    /// Whether it includes offsets that are not examined yet.
    pub(super) is_bound: bool,
}

impl RecordCounts {
    /// Counts on in these topics. Blocks.
    pub(super) fn advance(&mut self, broker: &Broker, topics: &[TopicReplicas]) {
        let mut budget = SAMPLE_BYTES;
        for topic in topics.iter().filter(|it| !it.is_internal) {
            for replica in &topic.replicas {
                let key = (topic.id, replica.partition);
                let Ok(local) = broker.find_partition(&topic.name, replica.partition) else {
                    continue;
                };
                if self.0.contains_key(&key) || has_gaps(&local) {
                    let counted = self.0.entry(key).or_default();
                    // Retention and the cleaner would restart the count of a larger one before it ends.
                    if replica.bytes <= SAMPLE_BYTES as u64 {
                        counted.advance(&local, &mut budget);
                    }
                }
            }
        }
        let exists = |id| broker.state(|state| state.topic(id).is_some());
        self.0.retain(|(id, _), _| exists(*id));
    }

    pub(super) fn of(&self, topic: TopicId, replica: &ReplicaStats) -> RecordCount {
        let offsets = replica.high_watermark.since(replica.log_start);
        let Some(counted) = self.0.get(&(topic, replica.partition)) else {
            return RecordCount {
                records: offsets,
                is_bound: false,
            };
        };
        let unexamined = replica
            .high_watermark
            .since(counted.end.max(replica.log_start));
        RecordCount {
            records: counted.records + unexamined,
            is_bound: unexamined > 0,
        }
    }
}

fn has_gaps(local: &Located) -> bool {
    let group = &local.partition.group;
    let has_transactions = || {
        let producers = group.producers();
        producers
            .iter()
            .any(|it| it.ended.is_some() || it.open_from.is_some())
    };
    group.is_cleaned() || has_transactions()
}

impl CountedPrefix {
    fn advance(&mut self, local: &Located, budget: &mut usize) {
        let group = &local.partition.group;
        let (ends, log) = (group.ends(), group.log());
        let files = log.settled().into_iter().flat_map(|it| it.entries());
        let settled = (log.settled_end(), files.map(|it| it.bytes).sum());
        if (self.log_start, self.settled) != (ends.log_start, settled) {
            *self = Self {
                log_start: ends.log_start,
                settled,
                end: ends.log_start,
                records: 0,
            };
        }
        while self.end < ends.last_stable && *budget > 0 {
            // After an error the rest stays unexamined. The replica's readers report it.
            let Ok(mut read) = group.read_as(Isolation::ReadCommitted, self.end, READ_BYTES) else {
                return;
            };
            if read.next_offset <= self.end {
                return;
            }
            *budget = budget.saturating_sub(read.bytes.max(1));
            read.retain_records();
            let batches = read.batches.into_iter().flat_map(Batch::split_all);
            self.records += batches.map(|it| records_from(&it, self.end)).sum::<u64>();
            self.end = read.next_offset;
        }
    }
}

/// The log start may lie inside a batch.
fn records_from(batch: &Batch, from: Offset) -> u64 {
    let header = batch.header();
    let straddling = (header.base_offset() < from).then(|| KeyedBatch::of(batch));
    match straddling.flatten() {
        Some(keyed) => keyed.records().filter(|it| it.offset >= from).count() as u64,
        None => header.record_count().unsigned_abs().into(),
    }
}
