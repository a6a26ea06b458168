//! Transaction markers: Kafka's control batches, with one record and one offset.
//!
//! ```text
//! header  control and transactional bits, producer id and epoch, sequence -1
//! key     i16 version 0, i16 type: 0 abort, 1 commit
//! value   i16 version 0, i32 coordinator epoch 0, i64 number, i64 first offset; -1: none
//! ```
//! Kafka's value ends before the number. Its clients ignore the rest.

use bytes::{Buf, BufMut, BytesMut};

use super::record::put_record;
use super::{Batch, BatchHeader, ProducerStamp, Records};
use crate::{
    AbortedRange, Offset, ProducerIdAndEpoch, Timestamp, TransactionNumber, TransactionOutcome,
};

const VALUE_PREFIX: [u8; 6] = [0; 6];

/// Ends a producer's transaction in one partition.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionMarker {
    pub producer: ProducerIdAndEpoch,
    pub outcome: TransactionOutcome,
    /// `None` in an operator's abort, which ends whichever transaction is open.
    pub number: Option<TransactionNumber>,
    /// Where the transaction's records begin, if it has any here. The leader sets it when it appends the marker.
    pub first_offset: Option<Offset>,
}

impl TransactionMarker {
    /// The size of every marker's batch.
    pub const BYTES: usize = 94;

    /// Builds the unstamped batch.
    pub fn encode(&self, now: Timestamp) -> Batch {
        let key = [
            0,
            0,
            0,
            u8::from(self.outcome == TransactionOutcome::Commit),
        ];
        let mut value = VALUE_PREFIX.to_vec();
        value.put_u64(self.number.map_or(u64::MAX, |number| number.0));
        value.put_u64(self.first_offset.map_or(u64::MAX, Offset::get));
        let mut block = BytesMut::new();
        put_record(&mut block, 0, 0, Some(&key), Some(&value), &[]);
        let mut header = BatchHeader::blank();
        header.set_control();
        header.set_transactional();
        header.set_timestamps(now, now);
        header.set_last_offset_delta(0);
        header.set_record_count(1);
        header.set_producer(ProducerStamp {
            id: self.producer.id,
            epoch: self.producer.epoch,
            base_sequence: -1,
        });
        Batch::assemble(header, block.freeze())
    }

    /// `None` for any other batch, and for a malformed marker.
    pub fn decode(batch: &Batch) -> Option<Self> {
        if !batch.header().is_marker() {
            return None;
        }
        let ProducerStamp { id, epoch, .. } = batch.header().producer()?;
        let record = Records::of_marker(batch, Self::BYTES)?;
        let outcome = match record.key.as_deref()? {
            [0, 0, 0, 0] => TransactionOutcome::Abort,
            [0, 0, 0, 1] => TransactionOutcome::Commit,
            _ => return None,
        };
        let mut value = record.value.as_deref()?.strip_prefix(&VALUE_PREFIX)?;
        let (number, first) = (value.try_get_i64().ok()?, value.try_get_i64().ok()?);
        value.is_empty().then_some(Self {
            producer: ProducerIdAndEpoch { id, epoch },
            outcome,
            number: u64::try_from(number).ok().map(TransactionNumber),
            first_offset: u64::try_from(first).ok().map(Offset::new),
        })
    }
}

impl AbortedRange {
    /// The range that a stored batch ends, if it is the abort marker of any records.
    pub fn ended_by(batch: &Batch) -> Option<Self> {
        let marker = TransactionMarker::decode(batch)?;
        (marker.outcome == TransactionOutcome::Abort).then_some(Self {
            producer: marker.producer.id,
            first_offset: marker.first_offset?,
            marker_offset: batch.header().base_offset(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ProducerId;

    #[test]
    fn golden_bytes_read_back_and_no_cut_of_them_does() {
        let marker = TransactionMarker {
            producer: ProducerIdAndEpoch {
                id: ProducerId::new(7),
                epoch: 3,
            },
            outcome: TransactionOutcome::Commit,
            number: Some(TransactionNumber(9)),
            first_offset: None,
        };
        let batch = marker.encode(Timestamp::default());
        #[rustfmt::skip]
        let record = [
            64, 0, 0, 0,  8, 0, 0, 0, 1,  44, 0, 0, 0, 0, 0, 0,
            0, 0, 0, 0, 0, 0, 0, 9,  255, 255, 255, 255, 255, 255, 255, 255,  0,
        ];
        assert_eq!(batch.records()[..], record);
        assert_eq!(batch.total_bytes(), TransactionMarker::BYTES);
        assert_eq!(TransactionMarker::decode(&batch), Some(marker));
        for cut in 0..record.len() {
            let short = Batch::assemble(*batch.header(), batch.records().slice(..cut));
            assert_eq!(TransactionMarker::decode(&short), None);
        }
    }
}
