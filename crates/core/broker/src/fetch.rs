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
pub use followed::FollowedPartitions;
pub(crate) use read::read_error;
pub use wait::PartitionReader;

use std::time::Duration;

use bytes::Bytes;
use model::{AbortedRange, BrokerId, Offset, PartitionIndex, TopicId, TopicName};
use tokio::sync::OwnedSemaphorePermit;

use replication::{FilePart, GroupEnds};

use crate::{At, FetchError};

/// What to read, and how long to wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FetchParams {
    /// Served in this order until `bytes_max` is reached.
    pub partitions: Vec<PartitionFetch>,
    /// How long to wait for `bytes_min`; cut to the broker's own limit.
    pub wait_max: Duration,
    /// Answer as soon as there are this many bytes; 0 counts as 1.
    pub bytes_min: u64,
    /// The most bytes of all partitions; `None`, or more than the broker's limit: that limit. The first batch
    /// comes whole, however large.
    pub bytes_max: Option<u64>,
}

/// From where to read one partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionFetch {
    pub topic: TopicName,
    /// Only this incarnation of it, where one is named.
    pub id: Option<TopicId>,
    pub partition: PartitionIndex,
    /// The first offset wanted.
    pub offset: Offset,
    /// The most bytes of this partition; `None`: as many as the request allows.
    pub bytes_max: Option<u64>,
}

/// The result of a fetch. Keep it until the bytes are sent: it counts against the fetch memory budget.
#[derive(Debug)]
pub struct FetchOutput {
    /// One for each partition asked for, in the same order.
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
    /// Whether it holds any bytes.
    pub const fn holds_memory(&self) -> bool {
        self.share.is_some()
    }
}

/// What was read of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FetchedPartition {
    /// Runs of whole, adjoining v2 batches as stored: slices of the segment's map. The first batch may begin
    /// before the offset asked for.
    pub batches: Vec<Bytes>,
    /// Each run's file range, for zero-copy sends; `None` if it is only in memory.
    pub files: Vec<Option<FilePart>>,
    /// The bytes of all runs.
    pub bytes: u64,
    /// The offset for the next fetch.
    pub next_offset: Offset,
    /// The end of the readable records (exclusive).
    pub high_watermark: Offset,
    /// Where reads of committed records end (exclusive).
    pub last_stable: Offset,
    /// What a client that gets markers and reads committed records must skip.
    pub aborted: Vec<AbortedRange>,
    /// The first offset there is.
    pub log_start: Offset,
    /// The follower that the client should read from instead; there are no records then.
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
