//! Finds the first record at or after a timestamp. The log's index finds the batch, and the batch is then scanned for
//! the record.

use std::sync::Arc;

use bytes::Bytes;
use model::Isolation::ReadUncommitted;
use model::batch::{Batch, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;
use model::{Offset, Timestamp, TimestampType};
use replication::ReadFromError;
use replication::process::blocking;

use super::FoundOffset;
use crate::fetch::read_error;
use crate::partitions::LocalPartition;
use crate::{Broker, ListOffsetsError, PartitionError};

/// How many bytes are read at a time when more than one batch must be scanned.
const CHUNK_BYTES: usize = 1 << 20;

type TimestampLookup = Result<Option<FoundOffset>, ListOffsetsError>;

/// The first committed record, at or above the log start, with the timestamp `wanted` or a later one. If `wanted` is
/// `None`, searches for the largest timestamp in the log.
pub(super) async fn first_at(
    broker: &Broker,
    partition: Arc<LocalPartition>,
    wanted: Option<Timestamp>,
) -> TimestampLookup {
    let turn = broker.searches.clone().acquire_owned().await;
    let search = blocking(move || {
        let _turn = turn;
        let wanted = match wanted {
            None => largest(&partition)?,
            wanted => wanted,
        };
        wanted.map_or(Ok(None), |wanted| look_up(&partition, wanted))
    });
    search.await.map_err(|_| PartitionError::ShuttingDown)?
}

/// The largest timestamp of the committed records that are not deleted.
fn largest(partition: &LocalPartition) -> Result<Option<Timestamp>, ListOffsetsError> {
    let ends = *partition.group.watch().borrow();
    let log = partition.group.log();
    let segments = log.extents();
    let settled_end = log.settled_end();
    let is_clipped = !log
        .segments()
        .iter()
        .any(|it| it.base_offset == settled_end);
    // Use a segment's own maximum, unless it has deleted, settled or uncommitted records: then scan its batches.
    let is_whole = |one: &replication::SegmentInfo| {
        !(is_clipped && one.base_offset == settled_end)
            && one.base_offset >= ends.log_start
            && one.end_offset <= ends.high_watermark
    };
    let (whole, rest): (Vec<_>, Vec<_>) = segments.into_iter().partition(is_whole);
    let mut largest = whole.iter().filter_map(|one| one.max_timestamp).max();
    for segment in rest {
        let mut from = segment.base_offset.max(ends.log_start);
        let end = segment.end_offset.min(ends.high_watermark);
        while from < end {
            let read = partition
                .group
                .read_records(ReadUncommitted, from, CHUNK_BYTES);
            let read = read.map_err(read_error)?;
            for mut slice in read.batches {
                while let Ok(batch) = Batch::split_off(&mut slice) {
                    largest = largest.max(largest_in_batch(&batch, ends.log_start));
                }
            }
            if read.next_offset <= from {
                break;
            }
            from = read.next_offset;
        }
    }
    Ok(largest)
}

/// The largest timestamp among a batch's records at or above `log_start`. The header's maximum may belong to a deleted
/// record, so a batch that spans the log start is decoded.
fn largest_in_batch(batch: &Batch, log_start: Offset) -> Option<Timestamp> {
    if batch.header().base_offset() < log_start
        && let Ok(records) = Records::of(batch, DECOMPRESSED_BYTES_MAX)
    {
        let kept = records
            .without_headers()
            .flatten()
            .filter(|it| it.offset >= log_start);
        return kept.map(|it| it.timestamp).max();
    }
    Some(batch.header().max_timestamp())
}

fn look_up(partition: &LocalPartition, wanted: Timestamp) -> TimestampLookup {
    let located = partition.group.offset_for_timestamp(wanted);
    let located = located.map_err(read_error)?;
    let Some((base, _)) = located else {
        return Ok(None);
    };
    let mut log_start = partition.group.status().log_start;
    let mut from = base.max(log_start);
    // The first batch usually holds the record. More must be read only if that record was deleted, or the batch's
    // header misstates its timestamps.
    let mut bytes_max = 1;
    loop {
        let read = match partition
            .group
            .read_records(ReadUncommitted, from, bytes_max)
        {
            Err(ReadFromError::BelowLogStart { log_start: now, .. }) if now > from => {
                // The batch was deleted meanwhile: continue at the new log start.
                from = now;
                log_start = now;
                continue;
            }
            read => read.map_err(read_error)?,
        };
        for slice in read.batches {
            if let Some(found) = first_in_slice(slice, wanted, log_start)? {
                return Ok(Some(found));
            }
        }
        if read.next_offset <= from {
            return Ok(None);
        }
        from = read.next_offset;
        bytes_max = CHUNK_BYTES;
    }
}

fn first_in_slice(mut slice: Bytes, wanted: Timestamp, log_start: Offset) -> TimestampLookup {
    while !slice.is_empty() {
        // The log returns only whole, validated batches, so this fails only on a bug in the log.
        let Ok(batch) = Batch::split_off(&mut slice) else {
            return Ok(None);
        };
        if batch.header().max_timestamp() < wanted {
            continue;
        }
        let found = first_in_batch(&batch, wanted, log_start);
        let found = found.map_err(|reason| ListOffsetsError::Records { reason })?;
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

fn first_in_batch(
    batch: &Batch,
    wanted: Timestamp,
    log_start: Offset,
) -> Result<Option<FoundOffset>, model::batch::RecordError> {
    let header = batch.header();
    if header.timestamp_type() == TimestampType::LogAppendTime {
        // With log-append time, all records of a batch have the same timestamp.
        return Ok(Some(FoundOffset {
            offset: header.base_offset().max(log_start),
            timestamp: Some(header.max_timestamp()),
            leader_epoch: None,
        }));
    }
    for record in Records::of(batch, DECOMPRESSED_BYTES_MAX)?.without_headers() {
        let record = record?;
        if record.timestamp >= wanted && record.offset >= log_start {
            return Ok(Some(FoundOffset {
                offset: record.offset,
                timestamp: Some(record.timestamp),
                leader_epoch: None,
            }));
        }
    }
    Ok(None)
}
