//! Outcomes of produced batches and their delivery to the producer.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::{Offset, ProducerId, ReplicaId, Term};
use thiserror::Error;

use crate::producers::{OPEN_TRANSACTIONS_MAX, Verdict};

/// The outcome of a produced batch.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProduceOutcome {
    /// The batch is committed, at the topic's durability.
    Appended {
        base_offset: Offset,
        records: u32,
        term: Term,
    },
    /// The batch is a retry of one that was written earlier, at `base_offset`.
    Duplicate { base_offset: Offset },
    /// Rejected and not written.
    Refused(ProduceRefusal),
    /// This replica is not the leader, so the batch was certainly not written.
    NotLeader { leader: Option<ReplicaId> },
    /// This replica leads but cannot reach a quorum. The batch was certainly not written.
    NoQuorum,
    /// The batch may or may not have been written: leadership was lost or the group stopped while it was in flight.
    Unknown,
}

/// Why a batch was not written.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ProduceRefusal {
    /// A batch before this one is missing.
    #[error(
        "producer {producer} must continue with sequence {expected}, the batch has {found}: a batch before it was lost"
    )]
    OutOfOrderSequence {
        producer: ProducerId,
        expected: i32,
        found: i32,
    },
    /// A duplicate too old for its offset to be known.
    #[error(
        "producer {producer} must continue with sequence {expected}, the batch has {found}: it was written before"
    )]
    DuplicateSequence {
        producer: ProducerId,
        expected: i32,
        found: i32,
    },
    /// The batch starts at a sequence number that the producer used in an earlier transaction.
    #[error(
        "producer {producer} has used sequence {found} in an earlier transaction; abort this one, and begin another in a new epoch"
    )]
    SequenceReused { producer: ProducerId, found: i32 },
    /// A newer incarnation of the producer has taken over.
    #[error("producer {producer} is at epoch {current_epoch}, the batch has the older {found}")]
    Fenced {
        producer: ProducerId,
        current_epoch: i16,
        found: i16,
    },
    /// The batch would not get its expected offset.
    #[error("the batch was to be written at offset {expected}, the log ends at {actual}")]
    LogMovedOn { expected: Offset, actual: Offset },
    #[error("the transaction of producer {producer} has ended; abort it and begin another")]
    TransactionEnded { producer: ProducerId },
    #[error(
        "producer {producer} has a transaction open, and the batch is not part of it; end that first"
    )]
    TransactionOpen { producer: ProducerId },
    #[error(
        "producer {producer} cannot open a transaction in a partition that has {OPEN_TRANSACTIONS_MAX} open; try again when some have ended"
    )]
    TooManyTransactions { producer: ProducerId },
}

/// Receives the outcomes of produced batches. Called on a Raft task, so it must be quick and must not block.
pub trait AnswerSink: Send + Sync + 'static {
    /// Called once per batch, with the `tag` it was proposed with.
    fn answer(&self, tag: u64, outcome: ProduceOutcome);
}

/// Stored as the expected sequence of kind 2, to distinguish [`ProduceRefusal::SequenceReused`] from a sequence gap.
/// The refusal has no kind of its own because replicas of version 0.3.0 reject unknown kinds.
const REUSED: i32 = -1;

/// Encodes the payload of an answer entry, which takes the place of a duplicate or refused batch in the log.
///
/// The payload is a `u8 kind`, then `u64 offset` (kind 1), `u64 producer, i32 expected, i32 found` (kinds 2–4), or
/// `u64 expected, u64 actual` (kind 5). Kinds 6–8 are like 2–4, with zeros after the producer.
pub(crate) fn encode(verdict: &Verdict) -> Bytes {
    let mut bytes = BytesMut::new();
    match verdict {
        Verdict::Append => bytes.put_u8(0),
        Verdict::Duplicate { base_offset } => {
            bytes.put_u8(1);
            bytes.put_u64(base_offset.get());
        }
        Verdict::Refuse(refusal) => encode_refusal(refusal, &mut bytes),
    }
    bytes.freeze()
}

fn encode_refusal(refusal: &ProduceRefusal, bytes: &mut BytesMut) {
    let (kind, producer, expected, found) = match refusal {
        ProduceRefusal::OutOfOrderSequence {
            producer,
            expected,
            found,
        } => (2, producer, *expected, *found),
        ProduceRefusal::SequenceReused { producer, found } => (2, producer, REUSED, *found),
        ProduceRefusal::DuplicateSequence {
            producer,
            expected,
            found,
        } => (3, producer, *expected, *found),
        ProduceRefusal::Fenced {
            producer,
            current_epoch,
            found,
        } => (4, producer, i32::from(*current_epoch), i32::from(*found)),
        ProduceRefusal::TransactionEnded { producer } => (6, producer, 0, 0),
        ProduceRefusal::TransactionOpen { producer } => (7, producer, 0, 0),
        ProduceRefusal::TooManyTransactions { producer } => (8, producer, 0, 0),
        ProduceRefusal::LogMovedOn { expected, actual } => {
            bytes.put_u8(5);
            bytes.put_u64(expected.get());
            bytes.put_u64(actual.get());
            return;
        }
    };
    bytes.put_u8(kind);
    bytes.put_u64(producer.get());
    bytes.put_i32(expected);
    bytes.put_i32(found);
}

/// Decodes an answer entry's payload; `None` if malformed.
pub(crate) fn decode(mut payload: &[u8]) -> Option<ProduceOutcome> {
    let kind = payload.try_get_u8().ok()?;
    let number = payload.try_get_u64().ok()?;
    if kind == 1 {
        return Some(ProduceOutcome::Duplicate {
            base_offset: Offset::new(number),
        });
    }
    if kind == 5 {
        return Some(ProduceOutcome::Refused(ProduceRefusal::LogMovedOn {
            expected: Offset::new(number),
            actual: Offset::new(payload.try_get_u64().ok()?),
        }));
    }
    let producer = ProducerId::new(number);
    let expected = payload.try_get_i32().ok()?;
    let found = payload.try_get_i32().ok()?;
    Some(ProduceOutcome::Refused(match kind {
        2 if expected == REUSED => ProduceRefusal::SequenceReused { producer, found },
        2 => ProduceRefusal::OutOfOrderSequence {
            producer,
            expected,
            found,
        },
        3 => ProduceRefusal::DuplicateSequence {
            producer,
            expected,
            found,
        },
        4 => ProduceRefusal::Fenced {
            producer,
            current_epoch: i16::try_from(expected).ok()?,
            found: i16::try_from(found).ok()?,
        },
        6 => ProduceRefusal::TransactionEnded { producer },
        7 => ProduceRefusal::TransactionOpen { producer },
        8 => ProduceRefusal::TooManyTransactions { producer },
        _ => return None,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_verdict_reads_back_and_no_cut_of_it_panics() {
        let producer = ProducerId::new(9);
        let expected = 5;
        let found = 6;
        let refusals = [
            ProduceRefusal::TransactionEnded { producer },
            ProduceRefusal::TransactionOpen { producer },
            ProduceRefusal::TooManyTransactions { producer },
            ProduceRefusal::SequenceReused { producer, found },
            ProduceRefusal::OutOfOrderSequence {
                producer,
                expected,
                found,
            },
            ProduceRefusal::DuplicateSequence {
                producer,
                expected,
                found,
            },
            ProduceRefusal::Fenced {
                producer,
                current_epoch: 3,
                found: 2,
            },
            ProduceRefusal::LogMovedOn {
                expected: Offset::new(1 << 40),
                actual: Offset::new(8),
            },
        ];
        for refusal in refusals {
            let bytes = encode(&Verdict::Refuse(refusal.clone()));
            assert_eq!(decode(&bytes), Some(ProduceOutcome::Refused(refusal)));
            for cut in 0..bytes.len() {
                assert_eq!(decode(&bytes[..cut]), None);
            }
        }
        let base_offset = Offset::new(77);
        let bytes = encode(&Verdict::Duplicate { base_offset });
        assert_eq!(
            decode(&bytes),
            Some(ProduceOutcome::Duplicate { base_offset })
        );
    }
}
