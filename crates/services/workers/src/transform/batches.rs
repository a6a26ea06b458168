//! Collects a job's outputs in batches that their topics take.

use std::collections::BTreeMap;

use formats::Misfit;
use model::batch::{BatchBuilder, Codec, HEADER_BYTES, RecordHeader};

use crate::{DestinationLimits, PartitionBatches, PlainRecord};

const BATCH_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct OutputBatches {
    /// That of the present input.
    pub(super) codec: Codec,
    /// Of all records, uncompressed.
    pub(super) bytes: usize,
    builders: BTreeMap<(usize, u32), Vec<BatchBuilder>>,
}

/// How a topic's batches are written.
#[derive(Clone, Copy)]
pub(super) struct BatchForm {
    codec: Codec,
    bytes_max: usize,
}

impl BatchForm {
    /// Records of this size fit even if compression enlarges them.
    fn safe_bytes(self) -> usize {
        (self.bytes_max / 8 * 7).saturating_sub(2 * HEADER_BYTES)
    }

    pub(super) fn takes(self, record: &PlainRecord) -> bool {
        record.bytes() <= self.safe_bytes()
            || self
                .alone(record)
                .build()
                .is_ok_and(|batch| batch.total_bytes() <= self.bytes_max)
    }

    fn alone(self, record: &PlainRecord) -> BatchBuilder {
        let mut builder = BatchBuilder::new(self.codec);
        append(&mut builder, record);
        builder
    }
}

impl OutputBatches {
    pub(super) fn form_for(&self, to: &DestinationLimits) -> BatchForm {
        BatchForm {
            codec: if to.is_intake {
                Codec::None
            } else {
                self.codec
            },
            bytes_max: to.batch_bytes_max,
        }
    }

    /// `None` if the record does not fit.
    pub(super) fn form_for_error(
        &self,
        bytes_max: usize,
        record: &PlainRecord,
    ) -> Option<BatchForm> {
        [self.codec, Codec::Zstd]
            .into_iter()
            .map(|codec| BatchForm { codec, bytes_max })
            .find(|form| form.takes(record))
    }

    pub(super) fn push(&mut self, to: usize, form: BatchForm, record: &PlainRecord) {
        let builders = self.builders.entry((to, record.partition)).or_default();
        let bytes = record.bytes();
        self.bytes += bytes;
        match builders.last_mut() {
            Some(last) if last.plain_bytes() + bytes <= form.safe_bytes().min(BATCH_BYTES) => {
                append(last, record)
            }
            _ => builders.push(form.alone(record)),
        }
    }

    pub(super) fn finish(self) -> Result<Vec<PartitionBatches>, Misfit> {
        let build = |builder: BatchBuilder| {
            builder
                .build()
                .map(|batch| batch.to_bytes())
                .map_err(Misfit::new)
        };
        let each = self
            .builders
            .into_iter()
            .map(|((destination, partition), builders)| {
                Ok(PartitionBatches {
                    destination,
                    partition,
                    batches: builders.into_iter().map(build).collect::<Result<_, _>>()?,
                })
            });
        each.collect()
    }
}

fn append(builder: &mut BatchBuilder, record: &PlainRecord) {
    let headers: Vec<_> = record
        .headers
        .iter()
        .cloned()
        .map(|(key, value)| RecordHeader { key, value })
        .collect();
    builder.push(
        record.timestamp,
        record.key.as_deref(),
        record.value.as_deref(),
        &headers,
    );
}
