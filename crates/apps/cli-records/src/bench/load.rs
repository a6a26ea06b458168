//! The produce benchmark's load: one batch, encoded once and sent repeatedly.

use bytes::Bytes;
use model::Timestamp;
use model::batch::{Batch, BatchBuilder, Codec, HEADER_BYTES};

use crate::failure::{CliError, ExitKind};

/// Maximum encoding overhead of a record without a key or headers.
const RECORD_OVERHEAD_BYTES: u64 = 14;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BatchShape {
    pub(super) records: u32,
    pub(super) record_bytes: usize,
}

impl BatchShape {
    /// As many records as fit `batch_bytes`, at least one.
    pub(super) fn filling(batch_bytes: u64, record_bytes: usize) -> Self {
        let room = batch_bytes.saturating_sub(HEADER_BYTES as u64);
        let records = room / (record_bytes as u64).saturating_add(RECORD_OVERHEAD_BYTES);
        Self {
            records: u32::try_from(records.max(1)).unwrap_or(u32::MAX),
            record_bytes,
        }
    }

    /// Builds a batch of `records` records, each with different pseudo-random text that compresses poorly.
    pub(super) fn batch(
        &self,
        codec: Codec,
        records: u32,
        now: Timestamp,
    ) -> Result<Batch, CliError> {
        let too_large = |message| CliError::new(ExitKind::OverLimit, "BATCH_TOO_LARGE", message);
        // The builder checks the length only once it has all records in memory.
        let bytes = self
            .record_bytes
            .saturating_add(RECORD_OVERHEAD_BYTES as usize)
            .saturating_mul(records as usize);
        if i32::try_from(bytes).is_err() {
            return Err(too_large(format!(
                "a batch cannot hold {bytes} bytes; choose smaller records or batches"
            )));
        }
        let mut builder = BatchBuilder::new(codec);
        let mut random = 0x9e37_79b9_7f4a_7c15_u64;
        for _ in 0..records {
            let value: Bytes = (0..self.record_bytes)
                .map(|_| letter(&mut random))
                .collect();
            builder.push(now, None, Some(&value), &[]);
        }
        builder
            .build()
            .map_err(|error| too_large(error.to_string()))
    }
}

/// Returns a pseudo-random letter (xorshift64, Marsaglia 2003).
fn letter(random: &mut u64) -> u8 {
    *random ^= *random << 13;
    *random ^= *random >> 7;
    *random ^= *random << 17;
    b'a' + (*random >> 32) as u8 % 26
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_is_about_as_large_as_asked_for_and_never_empty() {
        let shape = BatchShape::filling(64 << 10, 100);
        let batch = shape
            .batch(Codec::None, shape.records, Timestamp::default())
            .unwrap();
        let bytes = batch.total_bytes();
        assert!((60 << 10..=64 << 10).contains(&bytes), "{bytes}");
        assert_eq!(BatchShape::filling(10, 100).records, 1);
    }

    #[test]
    fn too_many_tiny_records_are_refused_before_they_are_built() {
        let built = BatchShape::filling(1, 1).batch(Codec::None, 300_000_000, Timestamp::default());
        assert!(format!("{:?}", built.err()).contains("a batch cannot hold"));
    }
}
