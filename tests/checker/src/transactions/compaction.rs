//! T6 and T7: a compacted partition lacks only superseded records and old tombstones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::TransactionAnomaly::{self, DeletionMissed, Lost};
use super::{Committed, Partition, RecordsRead, TransactionHistory, Written};

/// How many committed records some reader has found removed. Without any, T6 and T7 have shown little.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Removed {
    /// Those whose key had a later record.
    pub superseded: u64,
    /// Those that were their key's last record, and deleted it.
    pub tombstones: u64,
}

/// Counts what the cleaner has removed.
pub fn removed(history: &TransactionHistory) -> Removed {
    let committed = Committed::of(history);
    let versions = KeyVersions::of(&committed);
    let (mut removed, mut counted) = (Removed::default(), BTreeSet::new());
    for read in compacted_reads(history) {
        for (offset, write) in committed.missed_by(read) {
            if counted.insert((read.partition, offset)) {
                match versions.is_superseded(write, read.ended) {
                    true => removed.superseded += 1,
                    false => removed.tombstones += u64::from(write.content.value.is_none()),
                }
            }
        }
    }
    removed
}

pub(super) fn check(committed: &Committed<'_>, retention: Duration) -> Vec<TransactionAnomaly> {
    let versions = KeyVersions::of(committed);
    // By reader and key: when the reader asked for the value that it holds.
    let mut held = BTreeMap::<(u64, &str), Duration>::new();
    let mut found = Vec::new();
    for read in compacted_reads(committed.history) {
        for record in &read.records {
            let key = (read.reader, record.content.key.as_str());
            match record.content.value {
                Some(_) => held.insert(key, read.began),
                None => held.remove(&key),
            };
        }
        let (partition, broker) = (read.partition, read.broker);
        for (offset, write) in committed.missed_by(read) {
            if versions.is_superseded(write, read.ended) {
                continue;
            }
            if write.content.value.is_some() {
                found.push(Lost {
                    partition,
                    offset,
                    broker,
                });
                continue;
            }
            // A tombstone is kept for the retention after it is written, and after its key's value is last served.
            let served = held.get(&(read.reader, write.content.key.as_str()));
            let since = served.map_or(write.began, |served| write.began.max(*served));
            let behind = read.ended.saturating_sub(since);
            if behind < retention {
                found.push(DeletionMissed {
                    partition,
                    offset,
                    broker,
                    behind,
                });
            }
        }
    }
    found
}

fn compacted_reads(history: &TransactionHistory) -> impl Iterator<Item = &RecordsRead> {
    history
        .reads
        .iter()
        .filter(|it| it.partition.is_compacted())
}

/// The committed writes of each key.
struct KeyVersions<'a> {
    committed: &'a Committed<'a>,
    by_key: BTreeMap<(Partition, &'a str), Vec<&'a Written>>,
}

impl<'a> KeyVersions<'a> {
    fn of(committed: &'a Committed<'a>) -> Self {
        let mut by_key = BTreeMap::<_, Vec<_>>::new();
        for write in committed.writes() {
            let key = (write.partition, write.content.key.as_str());
            by_key.entry(key).or_default().push(write);
        }
        Self { committed, by_key }
    }

    /// Whether a later record of a committed write's key may have been committed by then.
    fn is_superseded(&self, write: &Written, time: Duration) -> bool {
        let mut all = self.by_key[&(write.partition, write.content.key.as_str())].iter();
        all.any(|later| later.offset > write.offset && self.committed.is_possible_at(later, time))
    }
}
