//! Finds the first record at or after an offset, skipping markers, aborted batches and gaps. Decodes a batch only if
//! some of its offsets have no record.

use std::sync::Arc;

use boxed::boxed;
use bytes::Bytes;
use model::batch::{Batch, BatchHeader, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;
use model::{Isolation, Offset};
use replication::ReadFromError;
use replication::process::blocking;

use super::known_gaps::GapScope;
use crate::fetch::read_error;
use crate::partitions::LocalPartition;
use crate::{Broker, FetchError, PartitionError};

/// How many batches a search looks at before it moves to a blocking thread. The first is usually the answer.
const HOT_BATCHES_MAX: usize = 4;

/// The byte limits of a search's successive reads on a blocking thread. A limit of one byte reads one batch.
const READ_BYTES: [usize; 6] = [1, 1 << 10, 32 << 10, 1 << 20, 4 << 20, 16 << 20];

/// A gap is cached once a read with at least this limit has not reached its end.
const LONG_GAP_BYTES: usize = 32 << 10;

/// How far a search for the next record got.
#[derive(Clone, Copy, Debug)]
pub struct GapEnd {
    /// The offset reached.
    pub offset: Offset,
    /// The header of the batch, if a record is at `offset`.
    pub header: Option<BatchHeader>,
}

impl LocalPartition {
    /// Skips the offsets without a record from `start` on, reading about 20 MiB at most. Long gaps are cached as the
    /// search proceeds, so the next search skips them even if this one is cancelled.
    #[boxed]
    pub async fn skip_gap(
        self: &Arc<Self>,
        broker: &Broker,
        isolation: Isolation,
        start: Offset,
    ) -> Result<GapEnd, FetchError> {
        let scope = GapScope {
            isolation,
            term: self.group.leader().term,
        };
        let mut from = self.gaps.skip(scope, start);
        let hot = self.skip_hot_gap(isolation, from);
        if hot.header.is_some() || hot.offset >= self.group.ends().end_for(isolation) {
            return Ok(hot);
        }
        from = hot.offset;
        for bytes_max in READ_BYTES {
            let partition = self.clone();
            let turn = broker.searches.clone().acquire_owned().await;
            let read = blocking(move || {
                let _turn = turn;
                let read = partition.group.read_records(isolation, from, bytes_max);
                read.map(|read| (first_record(read.batches, from), read.next_offset))
            });
            from = match read.await.map_err(|_| PartitionError::ShuttingDown)? {
                Ok((Some((offset, header)), _)) => {
                    return Ok(GapEnd {
                        offset,
                        header: Some(header),
                    });
                }
                Ok((None, next_offset)) if next_offset > from => next_offset,
                Err(ReadFromError::BelowLogStart { log_start, .. }) if log_start > from => {
                    log_start
                }
                Ok(_) | Err(ReadFromError::AboveEnd { .. }) => break,
                Err(error) => return Err(read_error(error)),
            };
            if bytes_max >= LONG_GAP_BYTES {
                self.gaps.add(scope, start..from);
            }
        }
        Ok(GapEnd {
            offset: from,
            header: None,
        })
    }

    /// Like [`LocalPartition::skip_gap`], over a few batches that are in memory. Does not block.
    pub fn skip_hot_gap(&self, isolation: Isolation, mut from: Offset) -> GapEnd {
        for _ in 0..HOT_BATCHES_MAX {
            let read =
                (self.group.is_hot(from)).then(|| self.group.read_records(isolation, from, 1));
            let Some(Ok(read)) = read else { break };
            match read.batches.first().map(|slice| BatchHeader::parse(slice)) {
                Some(Ok(header)) if is_dense(&header) => {
                    return GapEnd {
                        offset: header.base_offset().max(from),
                        header: Some(header),
                    };
                }
                None if read.next_offset > from => from = read.next_offset,
                _ => break,
            }
        }
        GapEnd {
            offset: from,
            header: None,
        }
    }
}

fn is_dense(header: &BatchHeader) -> bool {
    header.record_count() > header.last_offset_delta()
}

/// The first record at or after `from` in the slices of a read, with its batch's header. A record that cannot be
/// decoded counts as found.
fn first_record(slices: Vec<Bytes>, from: Offset) -> Option<(Offset, BatchHeader)> {
    for mut slice in slices {
        while let Ok(batch) = Batch::split_off(&mut slice) {
            let header = *batch.header();
            let start = header.base_offset().max(from);
            let records = (!is_dense(&header)).then(|| Records::of(&batch, DECOMPRESSED_BYTES_MAX));
            let Some(Ok(records)) = records else {
                return Some((start, header));
            };
            let mut offsets = records
                .without_headers()
                .map(|record| record.map_or(start, |it| it.offset));
            if let Some(offset) = offsets.find(|offset| *offset >= from) {
                return Some((offset, header));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use model::batch::{BatchBuilder, Codec};
    use model::{Term, Timestamp};

    use super::*;

    /// A batch over `offsets` offsets, of which only the first two have a record.
    fn batch(base: u64, offsets: i32) -> Vec<u8> {
        const LAST_OFFSET_DELTA: std::ops::Range<usize> = 23..27;
        let mut builder = BatchBuilder::new(Codec::Lz4);
        for _ in 0..2 {
            builder.push(Timestamp::from_millis(0), None, None, &[]);
        }
        let mut batch = builder.build().unwrap();
        batch.stamp(Offset::new(base), Term::new(1).unwrap());
        let mut bytes = batch.to_bytes().to_vec();
        bytes.splice(LAST_OFFSET_DELTA, (offsets - 1).to_be_bytes());
        bytes
    }

    #[test]
    fn offsets_without_a_record_are_passed_within_and_between_batches() {
        let first = |batches: &[Vec<u8>], from| {
            first_record(vec![batches.concat().into()], Offset::new(from)).map(|(at, _)| at.get())
        };
        assert_eq!(first(&[batch(10, 5)], 3), Some(10));
        assert_eq!(first(&[batch(10, 5)], 11), Some(11));
        assert_eq!(first(&[batch(10, 5)], 12), None);
        assert_eq!(first(&[batch(10, 5), batch(40, 2)], 12), Some(40));
    }
}
