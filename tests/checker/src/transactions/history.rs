//! What transactional producers and readers of committed records did and saw. All times are of one monotonic clock.

use std::time::Duration;

use crate::queues::Outcome;

/// Transactions and writes are named by their index.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default)]
pub struct TransactionHistory {
    pub starts: Vec<ProducerStart>,
    pub transactions: Vec<Transaction>,
    pub writes: Vec<Written>,
    /// Each reader's are in order.
    pub reads: Vec<RecordsRead>,
    pub ends: Vec<EndsRead>,
    pub offsets: Vec<OffsetRead>,
    /// When the faults ended.
    pub healed: Option<Duration>,
}

/// A partition of one of the two topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Partition {
    /// It keeps every record.
    Whole(u32),
    /// It keeps each key's last value.
    Compacted(u32),
}

impl Partition {
    /// Its index in its topic.
    pub const fn index(self) -> u32 {
        match self {
            Self::Whole(index) | Self::Compacted(index) => index,
        }
    }

    /// Whether it may lose superseded records.
    pub const fn is_compacted(self) -> bool {
        matches!(self, Self::Compacted(_))
    }
}

/// A producer has taken a transactional id over, which fences the lower incarnations.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct ProducerStart {
    pub id: String,
    pub incarnation: u32,
    pub answered: Duration,
}

/// A transaction, as its producer meant it.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct Transaction {
    pub id: String,
    pub incarnation: u32,
    /// A group and its new offset, which is higher than those of earlier transactions.
    pub offset: Option<(String, u64)>,
    /// `None` if it was aborted or abandoned.
    pub commit: Option<CommitRequest>,
}

/// A request to commit, with all its repetitions. It follows the acknowledgement of all writes.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug)]
pub struct CommitRequest {
    pub began: Duration,
    pub outcome: Outcome,
}

/// A record's key and value.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    pub key: String,
    /// `None` is a tombstone.
    pub value: Option<String>,
}

/// A record that was sent. One without a transaction must be repeated until it is acknowledged.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct Written {
    pub partition: Partition,
    pub content: Content,
    pub transaction: Option<usize>,
    pub began: Duration,
    /// `None` until it is acknowledged.
    pub offset: Option<u64>,
}

/// One fetch of committed records, which has moved its reader from the offset `from` to `next`.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct RecordsRead {
    /// A reader has one partition, and never goes back.
    pub reader: u64,
    pub partition: Partition,
    pub broker: u32,
    pub began: Duration,
    pub ended: Duration,
    pub from: u64,
    pub next: u64,
    pub records: Vec<ReadRecord>,
    /// As the response says. It may be stale.
    pub last_stable: u64,
    /// Whether it has reached the partition's end, after all producers have stopped.
    pub is_last: bool,
}

/// A record as it was read.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct ReadRecord {
    pub offset: u64,
    /// The write that its header names.
    pub write: usize,
    pub content: Content,
}

/// A partition's ends, which a quorum has confirmed. Both are exclusive.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug)]
pub struct EndsRead {
    pub partition: Partition,
    pub began: Duration,
    pub ended: Duration,
    pub last_stable: u64,
    pub high_watermark: u64,
}

/// A group's offset, which its coordinator has called stable.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct OffsetRead {
    pub group: String,
    pub began: Duration,
    pub ended: Duration,
    pub offset: Option<u64>,
}
