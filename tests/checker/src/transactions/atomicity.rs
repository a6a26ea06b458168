//! T1, T2 and T4: readers see the committed records, each once, and no others.

use super::TransactionAnomaly::{
    self, DirtyRead, FencedCommit, Lost, Misplaced, RefusedButVisible, Torn, UnstableRead,
};
use super::{Committed, RecordsRead};
use crate::queues::Outcome;

pub(super) fn check_reads(committed: &Committed<'_>) -> Vec<TransactionAnomaly> {
    let mut found = Vec::new();
    for read in &committed.history.reads {
        found.extend(check_records(committed, read));
        let (partition, broker) = (read.partition, read.broker);
        if partition.is_compacted() {
            continue;
        }
        for (offset, write) in committed.missed_by(read) {
            found.push(match write.transaction {
                Some(transaction) if committed.is_visible(transaction) => Torn {
                    transaction,
                    partition,
                    offset,
                },
                _ => Lost {
                    partition,
                    offset,
                    broker,
                },
            });
        }
    }
    found
}

fn check_records(committed: &Committed<'_>, read: &RecordsRead) -> Vec<TransactionAnomaly> {
    let (partition, broker, last_stable) = (read.partition, read.broker, read.last_stable);
    let (mut found, mut position) = (Vec::new(), read.from);
    for record in &read.records {
        let (offset, write) = (record.offset, committed.history.writes.get(record.write));
        let is_as_written = write.is_some_and(|write| {
            (write.partition, &write.content) == (partition, &record.content)
                && write.offset.is_none_or(|written| written == offset)
        });
        if !is_as_written || offset < position {
            found.push(Misplaced {
                partition,
                offset,
                broker,
            });
        }
        position = offset + 1;
        if offset >= last_stable {
            found.push(UnstableRead {
                partition,
                offset,
                last_stable,
            });
        }
        if let Some(write) = write
            && let Some(transaction) = write.transaction
            && !committed.is_possible_at(write, read.ended)
        {
            found.push(DirtyRead {
                transaction,
                partition,
                offset,
            });
        }
    }
    found
}

pub(super) fn check_commits(committed: &Committed<'_>) -> Vec<TransactionAnomaly> {
    let mut found = Vec::new();
    for (transaction, one) in committed.history.transactions.iter().enumerate() {
        let (Some(commit), Some(_)) = (one.commit, committed.known_at(transaction)) else {
            continue;
        };
        if commit.outcome == Outcome::Refused {
            found.push(RefusedButVisible { transaction });
        }
        let is_fenced = committed.history.starts.iter().any(|start| {
            start.incarnation > one.incarnation
                && start.answered < commit.began
                && start.id == one.id
        });
        if is_fenced {
            let id = one.id.clone();
            found.push(FencedCommit { transaction, id });
        }
    }
    found
}
