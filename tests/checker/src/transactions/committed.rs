//! Derives what is committed, and so what each partition must hold.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Partition, RecordsRead, TransactionHistory, Written};
use crate::queues::Outcome;

pub(super) struct Committed<'a> {
    pub(super) history: &'a TransactionHistory,
    /// When a record of each transaction was first read.
    first_read: BTreeMap<usize, Duration>,
    /// Partition, offset and index of the committed writes. A faulty broker may give two of them one offset.
    log: BTreeSet<(Partition, u64, usize)>,
}

impl<'a> Committed<'a> {
    pub(super) fn of(history: &'a TransactionHistory) -> Self {
        let mut this = Self {
            history,
            first_read: BTreeMap::new(),
            log: BTreeSet::new(),
        };
        for read in &history.reads {
            let records = read.records.iter();
            for transaction in records.filter_map(|it| history.writes.get(it.write)?.transaction) {
                let first = this.first_read.entry(transaction).or_insert(read.ended);
                *first = read.ended.min(*first);
            }
        }
        for (index, write) in history.writes.iter().enumerate() {
            if let Some(offset) = write.offset
                && write
                    .transaction
                    .is_none_or(|it| this.known_at(it).is_some())
            {
                this.log.insert((write.partition, offset, index));
            }
        }
        this
    }

    pub(super) fn is_visible(&self, transaction: usize) -> bool {
        self.first_read.contains_key(&transaction)
    }

    /// When a client first learned that the transaction is committed.
    pub(super) fn known_at(&self, transaction: usize) -> Option<Duration> {
        let read = self.first_read.get(&transaction).copied();
        match self.history.transactions[transaction].commit?.outcome {
            Outcome::Done(at) => Some(read.map_or(at, |read| read.min(at))),
            Outcome::Refused | Outcome::Unknown => read,
        }
    }

    /// Whether all requests that commit the write had begun by then.
    pub(super) fn is_possible_at(&self, write: &Written, time: Duration) -> bool {
        let commit = |transaction: usize| self.history.transactions[transaction].commit;
        let is_requested = |it| commit(it).is_some_and(|commit| commit.began <= time);
        write.began <= time && write.transaction.is_none_or(is_requested)
    }

    /// The committed writes.
    pub(super) fn writes(&self) -> impl Iterator<Item = &'a Written> {
        let log = self.log.iter();
        log.map(|(_, _, index)| &self.history.writes[*index])
    }

    /// Those that the read has passed without returning them, with their offsets.
    pub(super) fn missed_by(&self, read: &RecordsRead) -> Vec<(u64, &'a Written)> {
        let end = if read.is_last {
            u64::MAX
        } else {
            read.next.max(read.from)
        };
        let seen: BTreeSet<_> = read.records.iter().map(|it| it.write).collect();
        self.log
            .range((read.partition, read.from, 0)..(read.partition, end, 0))
            .filter(|(_, _, index)| !seen.contains(index))
            .map(|(_, offset, index)| (*offset, &self.history.writes[*index]))
            .collect()
    }
}
