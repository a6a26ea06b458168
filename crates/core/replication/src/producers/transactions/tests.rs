use model::batch::{BatchBuilder, Codec, ProducerStamp};
use model::{Term, Timestamp, TransactionOutcome};

use super::*;

const PRODUCER: ProducerId = ProducerId::new(1);
const ENDED: Verdict = Verdict::Refuse(ProduceRefusal::TransactionEnded { producer: PRODUCER });
const OPEN: Verdict = Verdict::Refuse(ProduceRefusal::TransactionOpen { producer: PRODUCER });

#[derive(Default)]
struct Partition {
    producers: Producers,
    end: Offset,
    /// The value of the next batches' record.
    value: &'static str,
    has_own_epoch: bool,
}

/// A producer's id, epoch and sequence.
type Stamp = (u64, i16, i32);

impl Partition {
    fn offer(
        &mut self,
        (id, epoch, base_sequence): Stamp,
        is_plain: bool,
        number: Option<u64>,
    ) -> Verdict {
        let mut builder = BatchBuilder::new(Codec::None);
        // Each attempt has another time, as with KafkaJS.
        let time = Timestamp::from_millis(self.end.get().cast_signed());
        builder.push(time, None, Some(self.value.as_bytes()), &[]);
        let mut batch = builder.build().unwrap();
        let stamp = ProducerStamp {
            id: ProducerId::new(id),
            epoch,
            base_sequence,
        };
        match is_plain {
            true => batch.set_producer(stamp),
            false => batch.set_transactional_producer(stamp),
        }
        batch.stamp(self.end, Term::ZERO);
        let terms = TransactionTerms {
            number: number.map(TransactionNumber),
            has_own_epoch: self.has_own_epoch,
        };
        let verdict = self.producers.judge_in(batch.header(), terms);
        if verdict == Verdict::Append {
            self.producers.record(batch.header());
            self.end = self.end.next();
        }
        verdict
    }

    fn write(&mut self, stamp: Stamp, number: Option<u64>) -> Verdict {
        self.offer(stamp, false, number)
    }

    /// Whether the marker is appended.
    fn write_marker(&mut self, id: u64, epoch: i16, number: Option<u64>) -> bool {
        let mut marker = TransactionMarker {
            producer: ProducerIdAndEpoch {
                id: ProducerId::new(id),
                epoch,
            },
            outcome: TransactionOutcome::Abort,
            number: number.map(TransactionNumber),
            first_offset: None,
        };
        let is_new = self.producers.judge_marker(&mut marker) == Verdict::Append;
        if is_new {
            self.producers.record_marker(&marker, self.end);
            self.end = self.end.next();
        }
        is_new
    }

    fn last_stable(&self) -> u64 {
        self.producers.last_stable(self.end).get()
    }
}

#[test]
fn the_oldest_open_transaction_holds_the_last_stable_offset() {
    let mut partition = Partition::default();
    partition.write((1, 0, 0), Some(5));
    partition.write((2, 0, 0), Some(5));
    assert_eq!(partition.write((1, 0, 1), None), Verdict::Append);
    assert_eq!(partition.last_stable(), 0);
    partition.write_marker(1, 0, Some(5));
    assert_eq!(partition.last_stable(), 1);
    partition.write_marker(2, 0, Some(5));
    assert_eq!(partition.last_stable(), 5);
}

#[test]
fn a_batch_that_its_marker_has_overtaken_opens_nothing_and_joins_no_later_transaction() {
    let mut partition = Partition::default();
    assert_eq!(partition.write((1, 0, 0), None), ENDED);
    assert!(partition.write_marker(1, 0, Some(5)));
    assert_eq!(partition.write((1, 0, 0), Some(5)), ENDED);
    assert_eq!(partition.write((1, 0, 0), Some(6)), Verdict::Append);
    assert_eq!(partition.write((1, 0, 1), Some(5)), ENDED);
}

const fn reused(found: i32) -> Verdict {
    let producer = PRODUCER;
    Verdict::Refuse(ProduceRefusal::SequenceReused { producer, found })
}

#[test]
fn no_batch_is_a_retry_of_one_before_the_marker() {
    for has_own_epoch in [false, true] {
        let mut partition = Partition {
            has_own_epoch,
            ..Partition::default()
        };
        for sequence in 0..8 {
            partition.write((1, 0, sequence), Some(5));
        }
        partition.write_marker(1, 0, Some(5));
        // The last five are remembered, and the others lie in the range that was written.
        for sequence in 0..8 {
            assert_eq!(partition.write((1, 0, sequence), Some(6)), reused(sequence));
        }
        assert_eq!(partition.write((1, 0, 8), Some(6)), Verdict::Append);
        assert_eq!(partition.write((1, 0, 7), None), reused(7));
    }
}

#[test]
fn a_batch_is_no_retry_of_a_delayed_one_with_other_records() {
    let mut partition = Partition::default();
    partition.write_marker(1, 0, Some(5));
    partition.value = "old";
    assert_eq!(partition.write((1, 0, 0), Some(6)), Verdict::Append);
    let base_offset = Offset::new(1);
    assert_eq!(
        partition.write((1, 0, 0), None),
        Verdict::Duplicate { base_offset }
    );
    partition.value = "new";
    assert_eq!(partition.write((1, 0, 0), None), reused(0));
}

#[test]
fn a_transaction_with_its_own_epoch_begins_at_sequence_zero() {
    let mut partition = Partition {
        has_own_epoch: true,
        ..Partition::default()
    };
    assert!(matches!(
        partition.write((1, 0, 1), Some(5)),
        Verdict::Refuse(ProduceRefusal::OutOfOrderSequence { expected: 0, .. })
    ));
    partition.has_own_epoch = false;
    assert_eq!(partition.write((1, 0, 1), Some(5)), Verdict::Append);
}

#[test]
fn a_repeated_marker_does_not_end_the_next_transaction() {
    let mut partition = Partition::default();
    partition.write_marker(1, 0, Some(5));
    partition.write((1, 0, 0), Some(6));
    assert!(!partition.write_marker(1, 0, Some(5)));
    assert_eq!(partition.last_stable(), 1);
}

#[test]
fn an_open_transaction_excludes_plain_batches_and_other_epochs_and_its_marker_fences() {
    let mut partition = Partition::default();
    partition.write((1, 0, 0), Some(5));
    assert_eq!(partition.offer((1, 0, 1), true, None), OPEN);
    assert_eq!(partition.write((1, 1, 0), Some(6)), OPEN);
    partition.write_marker(1, 1, Some(5));
    let late = partition.write((1, 0, 1), None);
    assert!(matches!(
        late,
        Verdict::Refuse(ProduceRefusal::Fenced { .. })
    ));
    assert_eq!(partition.write((1, 1, 0), Some(6)), Verdict::Append);
}

#[test]
fn an_operators_marker_needs_an_open_transaction_of_its_epoch() {
    let mut partition = Partition::default();
    assert!(!partition.write_marker(1, 0, None));
    partition.write((1, 0, 0), Some(5));
    assert!(!partition.write_marker(1, 1, None));
    assert!(partition.write_marker(1, 0, None));
    assert_eq!(partition.last_stable(), 2);
}

#[test]
fn open_transactions_are_limited_and_neither_evicted_nor_expired() {
    let mut partition = Partition::default();
    let limit = OPEN_TRANSACTIONS_MAX as u64;
    for id in 0..limit {
        assert_eq!(partition.write((id, 0, 0), Some(1)), Verdict::Append);
    }
    let refusal = ProduceRefusal::TooManyTransactions {
        producer: ProducerId::new(limit),
    };
    assert_eq!(
        partition.write((limit, 0, 0), Some(1)),
        Verdict::Refuse(refusal)
    );
    for id in limit..3 * limit {
        partition.write_marker(id, 0, Some(1));
    }
    assert!(partition.producers.tracked.len() <= PRODUCERS_MAX);
    partition.producers.expire(partition.end);
    assert!(partition.producers.tracked.keys().copied().eq(0..limit));
    assert!(!partition.producers.any_below(partition.end));
}

#[test]
fn golden_bytes_read_back_and_no_cut_of_them_does() {
    let mut partition = Partition::default();
    partition.write_marker(1, 0, Some(5));
    partition.write((2, 0, 0), Some(6));
    partition.offer((3, 0, 0), true, None);
    let mut plain = BytesMut::new();
    let mut bytes = BytesMut::new();
    partition.producers.encode(&mut plain);
    partition.producers.encode_transactions(&mut bytes);
    let numbers = [1, -1, 5, 0, 2, 1, -1, -1].map(i64::to_be_bytes).concat();
    assert_eq!(bytes, [&[0, 0, 0, 2][..], &numbers].concat());
    let decode = |mut bytes: &[u8]| {
        let mut producers = Producers::decode(&mut &plain[..])?;
        producers
            .decode_transactions(&mut bytes)
            .map(|()| producers)
    };
    assert_eq!(decode(&bytes), Some(partition.producers));
    assert!((0..bytes.len()).all(|cut| decode(&bytes[..cut]).is_none()));
}
