//! Reads several partitions once, without waiting.

use std::sync::Arc;

use model::{Isolation, Offset};
use replication::process::blocking;
use replication::{FetchedBatches, GroupEnds, ReadFromError, ReadLogError};

use super::handles::FoundPartition;
use super::{FetchedPartition, PartitionFetch};
use crate::partitions::LocalPartition;
use crate::{At, FetchError, PartitionError};

/// The result of reading each partition of a fetch once.
#[derive(Debug, Default)]
pub(super) struct ReadPass {
    pub(super) partitions: Vec<Result<FetchedPartition, At<FetchError>>>,
    /// For each partition, whether it was read as a current follower.
    pub(super) follows: Vec<bool>,
    pub(super) bytes: u64,
    /// Whether a partition has advanced without any bytes, past markers or aborted batches.
    pub(super) has_skipped: bool,
}

impl ReadPass {
    pub(super) fn has_errors(&self) -> bool {
        self.partitions.iter().any(Result::is_err)
    }

    /// The bytes of the slices that are on the heap. The other slices are in the page cache, which the kernel sends from
    /// and may evict.
    pub(super) fn bytes_without_file(&self) -> u64 {
        let read = self.partitions.iter().flatten();
        let slices = read.flat_map(|read| read.batches.iter().zip(&read.files));
        let on_heap = slices.filter(|(_, file)| file.is_none());
        on_heap.map(|(slice, _)| slice.len() as u64).sum()
    }
}

/// How the caller sends the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchDelivery {
    /// The caller reads the batches from memory.
    InMemory,
    /// The kernel sends the batches from their files.
    FromFiles,
}

/// What a client sees of a partition.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ReaderView {
    /// Whether the client is in this broker's rack.
    pub(super) is_near: bool,
    pub(super) isolation: Isolation,
    /// Whether the client receives markers and aborted batches, and skips them itself.
    pub(super) gets_markers: bool,
    /// Whether the client must not receive the filler, the marker that stands for the last settled offset.
    pub(super) hides_filler: bool,
}

/// Reads the partitions in the given order, up to `bytes_max`, which only the first batch may exceed. A read that may
/// need the disk runs on a blocking thread. Followers serve only a client that `is_near`.
pub(super) async fn read_all(
    wanted: &[PartitionFetch],
    found: &[FoundPartition],
    bytes_max: u64,
    delivery: FetchDelivery,
    view: ReaderView,
) -> ReadPass {
    // Bytes that are read and then filtered out count against the limit too.
    let mut all = ReadPass::default();
    let mut left = bytes_max;
    for (wanted, found) in wanted.iter().zip(found) {
        let limits = PartitionReadLimits {
            left: &mut left,
            is_first: all.bytes == 0,
        };
        let follows = view.is_near
            && found
                .as_ref()
                .is_ok_and(|it| it.group.is_current_follower());
        all.follows.push(follows);
        let read = match found {
            Ok(partition) => read_one(partition, wanted, limits, delivery, view, follows).await,
            Err(error) => Err(error.clone()),
        };
        // A client that receives markers advances its position only by the batches that it receives. An empty response
        // would not advance it, so its fetch must keep waiting.
        all.has_skipped |= !view.gets_markers
            && read
                .as_ref()
                .is_ok_and(|it| it.bytes == 0 && it.next_offset > wanted.offset);
        all.bytes += read.as_ref().map_or(0, |read| read.bytes);
        let read = read.map_err(|error| At::new(&wanted.topic, wanted.partition, error));
        all.partitions.push(read);
    }
    all
}

/// The request's remaining byte limit.
struct PartitionReadLimits<'a> {
    left: &'a mut u64,
    /// Whether nothing was read yet. Only the first batch of a response may exceed the limit.
    is_first: bool,
}

async fn read_one(
    partition: &Arc<LocalPartition>,
    wanted: &PartitionFetch,
    limits: PartitionReadLimits<'_>,
    delivery: FetchDelivery,
    view: ReaderView,
    follows: bool,
) -> Result<FetchedPartition, FetchError> {
    match follows {
        true => partition.group.watch_commits(),
        false => partition.check_serves()?,
    }
    // Take the ends before the read, so that no commit is missed: a waiting fetch wakes as soon as the ends differ from
    // these.
    let mut ends = partition.group.ends();
    let isolation = view.isolation;
    if *limits.left == 0 && !limits.is_first {
        return Ok(served(ends, wanted.offset, None));
    }
    let bytes_max = wanted.bytes_max.unwrap_or(u64::MAX).min(*limits.left);
    let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
    let group = &partition.group;
    let from = wanted.offset;
    let mut next = from;
    let mut read = loop {
        // A read at the end touches no data, so it needs no blocking thread.
        let is_at_end = next >= ends.end_for(isolation);
        let sent = match delivery {
            FetchDelivery::FromFiles if view.gets_markers => {
                group.read_to_send(isolation, next, bytes_max)
            }
            _ => None,
        };
        let read = match sent {
            Some(sent) => Ok(sent),
            None if is_at_end || group.is_hot(next) => group.read_as(isolation, next, bytes_max),
            None => {
                let cold = partition.clone();
                let read = blocking(move || cold.group.read_as(isolation, next, bytes_max)).await;
                read.map_err(|_| PartitionError::ShuttingDown)?
            }
        };
        let mut read = read.map_err(|error| match read_error(error) {
            error @ FetchError::Damaged { .. } => error,
            _ if follows => partition.not_leader(partition.group.leader().leader).into(),
            error => error,
        })?;
        // If the read held only the filler, read on: the client can cross the gap only by receiving the records after
        // it.
        match view.hides_filler && read.remove_filler() && read.bytes == 0 {
            true => next = read.next_offset,
            false => break read,
        }
    };
    if !limits.is_first && read.bytes as u64 > *limits.left {
        return Ok(served(ends, from, None));
    }
    *limits.left = limits.left.saturating_sub(read.bytes as u64);
    // The ends must cover what was read, which may have been committed after they were taken.
    if read.bytes > 0 && read.next_offset > ends.end_for(isolation) {
        ends.high_watermark = ends.high_watermark.max(read.next_offset);
        ends.last_stable = group.ends().last_stable.min(ends.high_watermark);
    }
    if !view.gets_markers {
        read.retain_records();
        if isolation == Isolation::ReadUncommitted && read.has_transactions {
            read.aborted = super::aborted::among(partition, from..read.next_offset).await?;
        }
    }
    Ok(served(ends, from, Some(read)))
}

fn served(ends: GroupEnds, from: Offset, read: Option<FetchedBatches>) -> FetchedPartition {
    let read = read.unwrap_or(FetchedBatches {
        next_offset: from,
        ..FetchedBatches::default()
    });
    FetchedPartition {
        bytes: read.bytes as u64,
        batches: read.batches,
        files: read.files,
        next_offset: read.next_offset,
        high_watermark: ends.high_watermark,
        last_stable: ends.last_stable,
        aborted: read.aborted,
        log_start: ends.log_start,
        nearer: None,
    }
}

/// Converts a log's read error.
pub(crate) fn read_error(error: ReadFromError) -> FetchError {
    match error {
        ReadFromError::BelowLogStart { wanted, log_start } => {
            FetchError::BelowLogStart { wanted, log_start }
        }
        ReadFromError::AboveEnd { wanted, end } => FetchError::AboveLogEnd {
            wanted,
            log_end: end,
        },
        ReadFromError::NotCleaned { barrier } => PartitionError::NotCleaned { barrier }.into(),
        ReadFromError::Stored(error) => stored_error(error),
    }
}

/// Converts a log's damage or I/O error.
fn stored_error(error: ReadLogError) -> FetchError {
    match error {
        ReadLogError::Damaged { file, byte, reason } => FetchError::Damaged { file, byte, reason },
        ReadLogError::Io { file, source } => FetchError::Unreadable {
            file,
            reason: source.to_string(),
        },
    }
}
