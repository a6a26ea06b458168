//! Encoded records of one partition.

use bytes::Bytes;
use model::Offset;
use model::batch::{Batch, Record, Records};
use model::limits::DECOMPRESSED_BYTES_MAX;
use rpc::v1;

use super::error::{Damage, DamagedError};
use super::outcome::{RecordOutcome, UncommittedBatches};
use crate::topic_partition::TopicPartition;
use crate::wire::{self, Problem};

/// Encoded records of one partition, in order.
#[derive(Clone, Debug)]
pub struct Chunk {
    /// The partition.
    pub partition: TopicPartition,
    /// The first requested offset; the first batch may start before it.
    pub from: Offset,
    /// The offset to read next, after the last record.
    pub next_offset: Offset,
    /// End offset of the partition's readable records (exclusive).
    pub high_watermark: Offset,
    /// Each element holds consecutive whole batches.
    encoded: Vec<Bytes>,
    uncommitted: UncommittedBatches,
}

impl Chunk {
    pub(crate) fn read(
        partition: TopicPartition,
        from: Offset,
        result: v1::FetchResult,
    ) -> Result<Self, Problem> {
        let next_offset = wire::offset("next_offset", result.next_offset)?;
        if next_offset < from {
            return Err(format!(
                "next offset {next_offset} of {partition} is below the requested offset {from}"
            ));
        }
        Ok(Self {
            from,
            next_offset,
            high_watermark: wire::offset("high_watermark", result.high_watermark)?,
            uncommitted: UncommittedBatches::of(&result),
            encoded: result.batches,
            partition,
        })
    }

    /// What has become of the transaction of the record at this offset.
    pub fn outcome_at(&self, offset: Offset) -> RecordOutcome {
        self.uncommitted.outcome_at(offset)
    }

    /// Iterates over the batches, verifying checksums but not decompressing. Ends after the first error.
    pub fn batches(&self) -> impl Iterator<Item = Result<Batch, DamagedError>> {
        let mut rest = self.encoded.iter().cloned();
        let mut bytes = Bytes::new();
        let mut at = self.from;
        let mut done = false;
        std::iter::from_fn(move || {
            while bytes.is_empty() && !done {
                bytes = rest.next()?;
            }
            if done {
                return None;
            }
            let batch =
                Batch::split_off(&mut bytes).and_then(|batch| batch.check_crc().map(|()| batch));
            match batch {
                Ok(batch) => {
                    at = batch.header().end_offset();
                    Some(Ok(batch))
                }
                Err(error) => {
                    done = true;
                    Some(Err(self.damaged(at, Damage::Batch(error))))
                }
            }
        })
    }

    /// Iterates over the requested records, decompressing one batch at a time. Ends after the first error.
    pub fn records(&self) -> impl Iterator<Item = Result<Record, DamagedError>> {
        self.clone().into_records()
    }

    /// Owning version of `records`.
    pub(crate) fn into_records(self) -> ChunkRecords {
        let batches: Vec<_> = self.batches().collect();
        ChunkRecords {
            batches: batches.into_iter(),
            records: None,
            chunk: self,
        }
    }

    fn damaged(&self, at: Offset, damage: Damage) -> DamagedError {
        DamagedError {
            partition: self.partition.clone(),
            at,
            damage,
        }
    }
}

/// Iterator over a chunk's records.
#[derive(Debug)]
pub(crate) struct ChunkRecords {
    pub(crate) chunk: Chunk,
    batches: std::vec::IntoIter<Result<Batch, DamagedError>>,
    /// Base offset and records of the current batch.
    records: Option<(Offset, Records)>,
}

impl ChunkRecords {
    fn read(&mut self) -> Result<Option<Record>, DamagedError> {
        let wanted = self.chunk.from..self.chunk.next_offset;
        loop {
            if let Some((base, records)) = &mut self.records {
                for record in records {
                    let base = *base;
                    let damaged = |error| self.chunk.damaged(base, Damage::Records(error));
                    let record = record.map_err(damaged)?;
                    if wanted.contains(&record.offset) {
                        return Ok(Some(record));
                    }
                }
            }
            let Some(batch) = self.batches.next() else {
                return Ok(None);
            };
            let batch = batch?;
            let base = batch.header().base_offset();
            let records = Records::of(&batch, DECOMPRESSED_BYTES_MAX);
            let damaged = |error| self.chunk.damaged(base, Damage::Records(error));
            self.records = Some((base, records.map_err(damaged)?));
        }
    }
}

impl Iterator for ChunkRecords {
    type Item = Result<Record, DamagedError>;

    fn next(&mut self) -> Option<Self::Item> {
        let read = self.read();
        if read.is_err() {
            // Iteration ends at the first damaged batch.
            self.batches = Vec::new().into_iter();
            self.records = None;
        }
        read.transpose()
    }
}
