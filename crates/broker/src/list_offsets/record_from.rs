//! Finds the first record at or after an offset, past markers and aborted batches. Decodes only batch headers.

use std::sync::Arc;

use boxed::boxed;
use model::batch::BatchHeader;
use model::{Isolation, Offset};
use replication::ReadFromError;
use replication::process::blocking;

use super::FoundOffset;
use crate::fetch::read_error;
use crate::partitions::LocalPartition;
use crate::{FetchError, PartitionError};

/// The limits of one search's reads. One byte gives the first batch, which is usually the answer.
const READ_BYTES: [usize; 6] = [1, 1 << 10, 32 << 10, 1 << 20, 4 << 20, 16 << 20];

/// The first committed record with the offset `from` or a later one, with the first timestamp of its batch.
pub(super) async fn first_from(
    partition: Arc<LocalPartition>,
    mut from: Offset,
    isolation: Isolation,
) -> Result<Option<FoundOffset>, FetchError> {
    loop {
        let (offset, header) = partition.pass_gap(isolation, from).await?;
        if header.is_some() || offset == from {
            return Ok(header.map(|header| FoundOffset {
                offset,
                timestamp: Some(header.base_timestamp()),
                leader_epoch: None,
            }));
        }
        from = offset;
    }
}

impl LocalPartition {
    /// Passes the offsets without a record from `from` on, for about 20 MiB at most. Returns the offset that it has
    /// reached, and the header of the batch there if that ended the search.
    #[boxed]
    pub async fn pass_gap(
        self: &Arc<Self>,
        isolation: Isolation,
        mut from: Offset,
    ) -> Result<(Offset, Option<BatchHeader>), FetchError> {
        for bytes_max in READ_BYTES {
            let partition = self.clone();
            let read = move || partition.group.read_records(isolation, from, bytes_max);
            let read = match bytes_max == 1 && self.group.is_hot(from) {
                true => read(),
                false => (blocking(read).await).map_err(|_| PartitionError::ShuttingDown)?,
            };
            from = match read {
                Ok(read) => match read.batches.first().map(|run| BatchHeader::parse(run)) {
                    Some(Ok(header)) => return Ok((header.base_offset().max(from), Some(header))),
                    _ if read.next_offset > from => read.next_offset,
                    _ => break,
                },
                Err(ReadFromError::BelowLogStart { log_start, .. }) if log_start > from => {
                    log_start
                }
                Err(ReadFromError::AboveEnd { .. }) => break,
                Err(error) => return Err(read_error(error)),
            };
        }
        Ok((from, None))
    }
}
