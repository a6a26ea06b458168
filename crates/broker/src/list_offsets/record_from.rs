//! Finds the first record at or after an offset, to learn its age. Decodes only the batch header.

use std::sync::Arc;

use model::Offset;
use model::batch::Batch;
use replication::ReadFromError;
use replication::process::blocking;

use super::FoundOffset;
use crate::fetch::read_error;
use crate::partitions::LocalPartition;
use crate::{FetchError, PartitionError};

type RecordLookup = Result<Option<FoundOffset>, FetchError>;

/// The first committed record with the offset `wanted` or a later one, with the first timestamp of its batch.
pub(super) async fn first_from(partition: Arc<LocalPartition>, wanted: Offset) -> RecordLookup {
    if partition.group.is_hot(wanted) {
        return look_up(&partition, wanted);
    }
    let looked_up = blocking(move || look_up(&partition, wanted)).await;
    looked_up.unwrap_or(Err(PartitionError::ShuttingDown.into()))
}

fn look_up(partition: &LocalPartition, wanted: Offset) -> RecordLookup {
    let mut from = wanted;
    loop {
        // A limit of one byte returns the first batch.
        let read = match partition.group.read(from, 1) {
            Err(ReadFromError::BelowLogStart { log_start, .. }) if log_start > from => {
                from = log_start;
                continue;
            }
            Err(ReadFromError::AboveEnd { .. }) => return Ok(None),
            read => read.map_err(read_error)?,
        };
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
