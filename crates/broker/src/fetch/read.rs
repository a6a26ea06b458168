//! Reads several partitions once, without waiting.

use std::sync::Arc;

use model::Offset;
use replication::process::blocking;
use replication::{FetchedBatches, GroupEnds, ReadFromError, ReadLogError};

use super::handles::FoundPartition;
use super::{FetchedPartition, PartitionFetch};
use crate::partitions::LocalPartition;
use crate::{At, FetchError, PartitionError};

/// What was read of all partitions.
#[derive(Debug, Default)]
pub(super) struct ReadPass {
    pub(super) partitions: Vec<Result<FetchedPartition, At<FetchError>>>,
    /// For each partition, whether it was read as a current follower.
    pub(super) follows: Vec<bool>,
    pub(super) bytes: u64,
}

impl ReadPass {
    pub(super) fn has_errors(&self) -> bool {
        self.partitions.iter().any(Result::is_err)
    }

    /// The bytes that are on the heap. The others are page cache, which the kernel sends and may drop.
    pub(super) fn bytes_without_file(&self) -> u64 {
        let read = self.partitions.iter().flatten();
        let runs = read.flat_map(|read| read.batches.iter().zip(&read.files));
        let on_heap = runs.filter(|(_, file)| file.is_none());
        on_heap.map(|(run, _)| run.len() as u64).sum()
    }
}

/// How the caller sends the bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchDelivery {
    /// The caller reads them from memory.
    InMemory,
    /// The kernel sends them from their files.
    FromFiles,
}

/// Reads in the order given, at most `bytes_max` but for the first batch. What may have to come from the disk is read
/// on a blocking thread. Followers serve only a client that `is_near`.
pub(super) async fn read_all(
    wanted: &[PartitionFetch],
    found: &[FoundPartition],
    bytes_max: u64,
    delivery: FetchDelivery,
    is_near: bool,
) -> ReadPass {
    let mut all = ReadPass::default();
    for (wanted, found) in wanted.iter().zip(found) {
        let limits = PartitionReadLimits {
            left: bytes_max.saturating_sub(all.bytes),
            is_first: all.bytes == 0,
        };
        let follows = is_near
            && found
                .as_ref()
                .is_ok_and(|it| it.group.is_current_follower());
        all.follows.push(follows);
        let read = match found {
            Ok(partition) => read_one(partition, wanted, limits, delivery, follows).await,
            Err(error) => Err(error.clone()),
        };
        all.bytes += read.as_ref().map_or(0, |read| read.bytes);
        let read = read.map_err(|error| At::new(&wanted.topic, wanted.partition, error));
        all.partitions.push(read);
    }
    all
}

/// The request's remaining byte limit.
#[derive(Clone, Copy)]
struct PartitionReadLimits {
    left: u64,
    /// Only the very first batch may exceed it.
    is_first: bool,
}

async fn read_one(
    partition: &Arc<LocalPartition>,
    wanted: &PartitionFetch,
    limits: PartitionReadLimits,
    delivery: FetchDelivery,
    follows: bool,
) -> Result<FetchedPartition, FetchError> {
    match follows {
        true => partition.group.watch_commits(),
        false => partition.check_serves()?,
    }
    // Taken before the read: a fetch that waits for more continues as soon as the ends differ from these.
    let ends = partition.group.ends();
    if limits.left == 0 && !limits.is_first {
        return Ok(served(ends, wanted.offset, None));
    }
    let bytes_max = limits.left.min(wanted.bytes_max.unwrap_or(u64::MAX));
    let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
    let (group, from) = (&partition.group, wanted.offset);
    // At the end there is nothing to read.
    let is_at_end = from >= ends.high_watermark;
    let sent = match delivery {
        FetchDelivery::FromFiles => group.read_to_send(from, bytes_max),
        FetchDelivery::InMemory => None,
    };
    let read = match sent {
        Some(sent) => Ok(sent),
        None if is_at_end || group.is_hot(from) => group.read(from, bytes_max),
        None => {
            let cold = partition.clone();
            let read = blocking(move || cold.group.read(from, bytes_max)).await;
            read.map_err(|_| PartitionError::ShuttingDown)?
        }
    };
    let read = read.map_err(|error| match read_error(error) {
        error @ FetchError::Damaged { .. } => error,
        _ if follows => partition.not_leader(partition.group.leader().0).into(),
        error => error,
    })?;
    let is_fit = limits.is_first || read.bytes as u64 <= limits.left;
    Ok(served(ends, from, Some(read).filter(|_| is_fit)))
}

/// The answer for a partition. Its ends cover what was read, which may have been committed after they were taken.
fn served(ends: GroupEnds, from: Offset, read: Option<FetchedBatches>) -> FetchedPartition {
    let mut high_watermark = ends.high_watermark;
    let read = read.unwrap_or(FetchedBatches {
        next_offset: from,
        ..FetchedBatches::default()
    });
    if read.bytes > 0 {
        high_watermark = high_watermark.max(read.next_offset);
    }
    FetchedPartition {
        bytes: read.bytes as u64,
        batches: read.batches,
        files: read.files,
        next_offset: read.next_offset,
        high_watermark,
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
        ReadFromError::Stored(error) => stored_error(error),
    }
}

/// Converts a log's damage or I/O error.
pub(crate) fn stored_error(error: ReadLogError) -> FetchError {
    match error {
        ReadLogError::Damaged { file, byte, reason } => FetchError::Damaged { file, byte, reason },
        ReadLogError::Io { file, source } => FetchError::Unreadable {
            file,
            reason: source.to_string(),
        },
    }
}
