//! Reads records by offset, with long polling.

mod aborted;
mod budget;
mod confirm;
mod covering;
mod followed;
mod handles;
mod nearest;
mod read;
mod wait;

pub(crate) use budget::FetchBudget;
pub use covering::CoveringBatches;
pub use followed::FollowedPartitions;
pub(crate) use read::read_error;
pub use wait::{FollowedOutput, PartitionReader};

use std::time::Duration;

use bytes::Bytes;
use model::{AbortedRange, BrokerId, Offset, PartitionIndex, TopicId, TopicName};
use tokio::sync::OwnedSemaphorePermit;

use replication::{FilePart, GroupEnds};

use crate::{At, FetchError};

/// What to read, and how long to wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchParams {
    /// The partitions to read, in this order, until `bytes_max` is reached.
    pub partitions: Vec<PartitionFetch>,
    /// How long to wait for `bytes_min`. Capped at the broker's `fetch_wait_max`.
    pub wait_max: Duration,
    /// Answer as soon as there are this many bytes; 0 counts as 1.
    pub bytes_min: u64,
    /// The byte limit over all partitions. `None`, or a value above the broker's `fetch_bytes_max`, means that setting.
    /// The first batch is returned whole, however large it is.
    pub bytes_max: Option<u64>,
}

/// From where to read one partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionFetch {
    pub topic: TopicName,
    /// If set, the topic must have this id, so that a recreated topic of the same name is not read.
    pub id: Option<TopicId>,
    pub partition: PartitionIndex,
    /// The first offset wanted.
    pub offset: Offset,
    /// The byte limit for this partition; with `None`, only the request's limit applies.
    pub bytes_max: Option<u64>,
}

/// The result of a fetch. Keep it until the bytes are sent: it counts against the fetch memory budget.
#[derive(Debug)]
pub struct FetchOutput {
    /// One result per requested partition, in request order.
    pub partitions: Vec<Result<FetchedPartition, At<FetchError>>>,
    /// Gives the bytes back to the broker's budget when it is dropped.
    pub permit: FetchPermit,
}

/// A share of the fetch memory budget.
#[derive(Debug, Default)]
pub struct FetchPermit {
    share: Option<OwnedSemaphorePermit>,
}

impl FetchPermit {
    /// Whether the permit holds any of the budget.
    pub const fn holds_memory(&self) -> bool {
        self.share.is_some()
    }
}

/// What was read of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchedPartition {
    /// Slices of the segment's memory mapping, each with whole, contiguous v2 batches as stored. The first batch
    /// may begin before the requested offset.
    pub batches: Vec<Bytes>,
    /// The file range of each slice in `batches`, for zero-copy sends; `None` for a slice that is only in memory.
    pub files: Vec<Option<FilePart>>,
    /// The total size of `batches`.
    pub bytes: u64,
    /// The offset for the next fetch.
    pub next_offset: Offset,
    /// The end of the readable records (exclusive).
    pub high_watermark: Offset,
    /// Where reads of committed records end (exclusive).
    pub last_stable: Offset,
    /// The aborted transactions among the batches. A read-committed client that receives markers must skip them.
    pub aborted: Vec<AbortedRange>,
    /// The first offset that is not deleted.
    pub log_start: Offset,
    /// A follower that the client should read from instead (KIP-392). If set, `batches` is empty.
    pub nearer: Option<BrokerId>,
}

impl FetchedPartition {
    fn ends(&self) -> GroupEnds {
        GroupEnds {
            log_start: self.log_start,
            high_watermark: self.high_watermark,
            last_stable: self.last_stable,
        }
    }
}
