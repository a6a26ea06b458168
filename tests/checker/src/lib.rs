//! Checks a [history] against the cluster's guarantees.
//!
//! It is written from the rules alone and shares no code with the broker.
//!
//! | rule | anomaly |
//! |---|---|
//! | 1 | two values at one offset |
//! | 2 | one value at two offsets |
//! | 3 | a value is read whose send certainly failed |
//! | 4 | a lost write: later records were read, it never was; or the final read misses it |
//! | 5 | an acknowledgement names another offset than the one the value is read at |
//! | 6 | one process's sends are out of order |
//! | 7 | a batch is torn: its values are not adjacent and in order |
//! | 8, 9 | a consumer's next poll goes back, or skips |
//! | 10 | the same within one poll |
//! | 11 | a value is read before it was sent |
//! | 12 | an end that goes back, or does not cover what was acknowledged before |
//! | 13 | a send that began after another one's acknowledgement has a lower offset |
//! | 14 | replicas hold different entries at one log index ([`diverging`]: from their disks, not from a history) |
//! | 15 | a consumer group: a partition with two owners in one generation, a commit by a non-owner, a lost commit, or a commit of unread records |
//! | 16 | no progress after faults end |
//!
//! Cycles are not checked: transactions may interleave, as in Kafka. [`queues`] has the rules for work queues, and
//! [`transactions`] those for transactions and compacted topics.

pub mod history;
pub mod queues;
pub mod transactions;

mod anomaly;
mod facts;
mod replicas;
mod rules;
mod running_max;

use std::time::Duration;

pub use anomaly::Anomaly;
pub use replicas::{ReplicaEntries, diverging};

use crate::history::{BadHistory, Event, operations};
use facts::Facts;

/// Test-specific limits.
#[derive(Clone, Copy, Debug)]
pub struct Expectations {
    /// Time after the last `heal` within which every partition must accept a send. Also bounds each operation from then
    /// on.
    pub progress_within: Duration,
}

/// Returns every anomaly in the history.
pub fn check(events: &[Event], expectations: Expectations) -> Result<Vec<Anomaly>, BadHistory> {
    let operations = operations(events)?;
    let facts = Facts::gather(&operations);
    let mut anomalies = Vec::new();
    anomalies.extend(rules::versions::check(&facts));
    anomalies.extend(rules::sends::check(&facts));
    anomalies.extend(rules::lost::check(&facts));
    anomalies.extend(rules::polls::check(&facts));
    anomalies.extend(rules::phantoms::check(&facts));
    anomalies.extend(rules::real_time::check(&facts));
    anomalies.extend(rules::groups::check(&facts));
    anomalies.extend(rules::progress::check(&facts, expectations.progress_within));
    Ok(anomalies)
}
