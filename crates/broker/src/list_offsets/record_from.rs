//! Finds the first record at or after an offset, to learn its age. Decodes only the batch header.

use std::sync::Arc;

use model::batch::Batch;
use model::{Isolation, Offset};
use replication::ReadFromError;
use replication::process::blocking;

use super::FoundOffset;
use super::by_time::CHUNK_BYTES;
use crate::fetch::read_error;
use crate::partitions::LocalPartition;
use crate::{FetchError, PartitionError};

type RecordLookup = Result<Option<FoundOffset>, FetchError>;

/// The first committed record with the offset `wanted` or a later one, with the first timestamp of its batch.
pub(super) async fn first_from(
    partition: Arc<LocalPartition>,
    wanted: Offset,
    isolation: Isolation,
) -> RecordLookup {
    if partition.group.is_hot(wanted) {
        return look_up(&partition, wanted, isolation);
    }
    let looked_up = blocking(move || look_up(&partition, wanted, isolation)).await;
    looked_up.unwrap_or(Err(PartitionError::ShuttingDown.into()))
}

fn look_up(partition: &LocalPartition, wanted: Offset, isolation: Isolation) -> RecordLookup {
    // A limit of one byte returns the first batch.
    let (mut from, mut bytes_max) = (wanted, 1);
    loop {
        let mut read = match partition.group.read_as(isolation, from, bytes_max) {
            Err(ReadFromError::BelowLogStart { log_start, .. }) if log_start > from => {
                from = log_start;
                continue;
            }
            Err(ReadFromError::AboveEnd { .. }) => return Ok(None),
            read => read.map_err(read_error)?,
        };
        read.retain_records();
        if read.bytes == 0 && read.next_offset > from {
            (from, bytes_max) = (read.next_offset, CHUNK_BYTES.min(bytes_max * 32));
            continue;
        }
        let first = read
            .batches
            .into_iter()
            .find_map(|mut run| Batch::split_off(&mut run).ok());
        return Ok(first.map(|batch| FoundOffset {
            offset: batch.header().base_offset().max(from),
            timestamp: Some(batch.header().base_timestamp()),
            leader_epoch: None,
        }));
    }
}
