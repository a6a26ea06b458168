//! Finds the aborted transactions in a read-uncommitted fetch, so that the reader can flag their records.

use std::ops::Range;
use std::sync::Arc;

use model::{AbortedRange, Offset};
use replication::ReadFromError;
use replication::process::blocking;

use super::read::read_error;
use crate::partitions::LocalPartition;
use crate::{FetchError, PartitionError};

/// The aborted ranges within `offsets`. The result is complete for the offsets that were stable before the call.
pub(super) async fn among(
    partition: &Arc<LocalPartition>,
    offsets: Range<Offset>,
) -> Result<Vec<AbortedRange>, FetchError> {
    let log = partition.group.log().clone();
    // Settled files hold no aborted record.
    let offsets = offsets.start.max(log.settled_end())..offsets.end;
    if offsets.is_empty() {
        return Ok(Vec::new());
    }
    if let Some(found) = log.cached_aborted_ranges(offsets.clone()) {
        return Ok(found);
    }
    let found = blocking(move || log.aborted_ranges(offsets)).await;
    match found.map_err(|_| PartitionError::ShuttingDown)? {
        // The segment was deleted after the read. The reader's next position may still be valid, so the fetch must not
        // fail with this error.
        Err(ReadFromError::BelowLogStart { .. }) => Ok(Vec::new()),
        found => found.map_err(read_error),
    }
}
