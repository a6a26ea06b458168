//! Checks a history of transactions and compacted topics. Nothing but compaction may delete its records.
//!
//! | rule | anomaly |
//! |---|---|
//! | T1 | a part of a transaction is read, and a reader passes another part without seeing it |
//! | T2 | a record of an open or aborted transaction is read as committed |
//! | T3 | the last stable offset goes back |
//! | T4 | an acknowledged commit is not visible exactly once, a refused one is visible, or a fenced producer commits |
//! | T5 | a group's offset moves without its transaction, or stays behind it |
//! | T6 | a replica of a compacted partition lacks a key's last value, or has moved or changed a record |
//! | T7 | a reader that is less than `delete.retention.ms` behind misses a deletion |
//! | T8 | after the faults, the last stable offset stands still for too long |
//!
//! A commit of unknown outcome counts as done if any of its records was read. So each transaction must write to a
//! partition that is not compacted, and every partition must be read to its end at last.

mod anomaly;
mod atomicity;
mod committed;
mod compaction;
mod history;
mod offsets;
mod stable;

use std::time::Duration;

pub use anomaly::TransactionAnomaly;
use committed::Committed;
pub use compaction::{Removed, removed};
pub use history::{
    CommitRequest, Content, EndsRead, OffsetRead, Partition, ProducerStart, ReadRecord,
    RecordsRead, Transaction, TransactionHistory, Written,
};

/// What the rules must know of the cluster. Both must allow for the differences between the brokers' clocks.
#[derive(Clone, Copy, Debug)]
pub struct TransactionExpectations {
    /// Without faults, no transaction is open for longer: the longest timeout, and time for the markers.
    pub stable_within: Duration,
    /// The compacted topic's `delete.retention.ms`.
    pub delete_retention: Duration,
}

/// Returns every anomaly in the history once, ordered by rule.
pub fn check_transactions(
    history: &TransactionHistory,
    expected: TransactionExpectations,
) -> Vec<TransactionAnomaly> {
    let committed = Committed::of(history);
    let mut found = atomicity::check_reads(&committed);
    found.extend(atomicity::check_commits(&committed));
    found.extend(offsets::check(&committed));
    found.extend(compaction::check(&committed, expected.delete_retention));
    found.extend(stable::check(history, expected.stable_within));
    found.sort_by(|one, other| (one.rule(), one).cmp(&(other.rule(), other)));
    found.dedup();
    found
}
