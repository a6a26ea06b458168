//! Transactions whose markers are lost.

use std::collections::BTreeMap;

use model::TransactionOutcome::{Abort, Commit};
use model::batch::{Batch, ProducerStamp, TransactionMarker};
use model::{
    LogIndex, Offset, ProducerId, ProducerIdAndEpoch, Timestamp, TransactionNumber,
    TransactionOutcome,
};
use replication::offline::PartitionReplay;
use salvage::{RepairLossKind, RepairVerdict};
use segment_log::Log;

use crate::stage::{Stage, StrictEngine, orders_log, two_records};

fn records(producer: u64, epoch: i16) -> Batch {
    let mut batch = two_records(0);
    batch.set_transactional_producer(ProducerStamp {
        id: ProducerId::new(producer),
        epoch,
        base_sequence: 0,
    });
    batch
}

fn marker(producer: u64, outcome: TransactionOutcome, first: u64) -> Batch {
    let id = ProducerId::new(producer);
    let marker = TransactionMarker {
        producer: ProducerIdAndEpoch { id, epoch: 0 },
        outcome,
        number: Some(TransactionNumber(first)),
        first_offset: Some(Offset::new(first)),
    };
    marker.encode(Timestamp::from_millis(1))
}

fn replay(log: &Log) -> PartitionReplay {
    let mut replay = PartitionReplay::new::<StrictEngine>(None).unwrap();
    for index in (0..log.ends().end_index.get()).map(LogIndex::new) {
        let entries = log.read_entries(index..index.next(), 1).unwrap();
        replay.apply(index, &entries[0].1).unwrap();
    }
    replay
}

/// Loses these entries. Returns the first offsets of the transactions that the report names, the base offsets of the
/// batches that a reader of committed records gets, and whether a transaction is still open.
fn repaired(stage: &Stage, lost: &[usize]) -> (Vec<u64>, Vec<u64>, bool) {
    for entry in lost {
        stage.garble(&orders_log(), *entry);
    }
    let named = stage.repair().lost.into_iter();
    let named = named.filter(|it| it.kind == RepairLossKind::Changes);
    let named = named.filter_map(|it| it.first_offset).collect();
    assert_eq!(stage.repair().verdict(), RepairVerdict::Whole);
    stage.with_log(&orders_log(), |log| {
        let stable = replay(log).last_stable();
        let mut read = log.read_from(Offset::ZERO, stable, 1 << 20).unwrap();
        assert_eq!(read.next_offset, stable);
        read.aborted = log.aborted_ranges(Offset::ZERO..stable).unwrap();
        let mut ends = BTreeMap::new();
        for range in &read.aborted {
            let end = ends.insert(range.producer, range.marker_offset);
            assert!(end < Some(range.first_offset), "{:?}", read.aborted);
        }
        read.retain_records();
        let batches = (read.batches.into_iter())
            .flat_map(|mut run| std::iter::from_fn(move || Batch::split_off(&mut run).ok()));
        let headers = batches.map(|batch| *batch.header());
        let bases = headers.filter(|it| it.record_count() > 0);
        let bases = bases.map(|it| it.base_offset().get()).collect();
        (named, bases, stable < log.ends().end_offset)
    })
}

#[test]
fn a_transaction_that_has_lost_its_marker_takes_no_outcome_of_the_next() {
    let entries = || {
        Stage::with_orders(vec![
            records(1, 0),
            records(2, 0),
            marker(1, Abort, 0),
            marker(2, Abort, 2),
            records(1, 0),
            records(1, 0),
            marker(1, Commit, 6),
            records(2, 0),
            marker(2, Commit, 11),
        ])
    };
    assert_eq!(repaired(&entries(), &[3]), (vec![0], vec![6, 8, 11], false));
    assert_eq!(
        repaired(&entries(), &[3, 4, 5]),
        (vec![0, 2], vec![8, 11], false)
    );
    // Lost records change no outcome.
    assert_eq!(repaired(&entries(), &[6]), (vec![], vec![6, 11], false));
}

#[test]
fn a_transaction_that_may_have_lost_its_marker_does_not_stay_open() {
    let entries = |last| {
        Stage::with_orders(vec![
            records(1, 0),
            marker(1, Commit, 0),
            two_records(0),
            last,
        ])
    };
    assert_eq!(
        repaired(&entries(two_records(0)), &[2]),
        (vec![0], vec![3, 5], false)
    );
    // A transaction that began after the loss is left to its coordinator.
    for later in [records(2, 0), records(1, 1)] {
        assert_eq!(repaired(&entries(later), &[2]), (vec![0], vec![3], true));
    }
}

#[test]
fn a_checkpoint_tells_a_lost_marker_from_an_open_transaction() {
    let stage = Stage::with_orders(vec![
        records(1, 0),
        two_records(0),
        records(2, 0),
        marker(1, Abort, 0),
        records(2, 0),
    ]);
    stage.with_log(&orders_log(), |log| {
        let ends = log.ends();
        let mut next = records(2, 0);
        next.stamp(ends.end_offset, ends.last.unwrap().term);
        let state = replay(log).checkpoint();
        (log.append_in_new_segment(ends.end_index, vec![next], Box::new(drop))).unwrap();
        log.sync().unwrap();
        log.write_checkpoint(ends.end_index, &state).unwrap();
    });
    assert_eq!(repaired(&stage, &[4]), (vec![0], vec![2], true));
}

#[test]
fn a_new_marker_lies_before_the_lost_start_of_the_next_transaction() {
    let stage = Stage::with_orders(vec![
        records(1, 0),
        records(2, 0),
        marker(1, Commit, 0),
        records(1, 1),
        marker(2, Commit, 2),
        records(2, 1),
        records(1, 1),
        marker(1, Abort, 5),
        marker(2, Commit, 8),
    ]);
    assert_eq!(repaired(&stage, &[3, 4, 5]), (vec![0, 2], vec![8], false));
}

#[test]
fn each_of_two_gaps_has_a_place_for_its_marker() {
    let two_transactions = |producer, first| {
        let (batch, plain) = (records(producer, 0), two_records(0));
        let (lost, kept) = (
            marker(producer, Commit, first),
            marker(producer, Commit, first + 7),
        );
        [batch.clone(), lost, plain.clone(), plain, batch, kept]
    };
    let stage = Stage::with_orders([two_transactions(1, 0), two_transactions(2, 10)].concat());
    assert_eq!(
        repaired(&stage, &[2, 3, 8, 9]),
        (vec![0, 10], vec![5, 7, 15, 17], false)
    );
}

#[test]
fn a_new_marker_follows_its_records_and_may_take_an_earlier_gap() {
    let plain = || two_records(0);
    let entries = || {
        let first = [records(1, 0), plain(), records(1, 0), marker(1, Abort, 0)];
        let second = [plain(), plain(), records(1, 0), marker(1, Commit, 11)];
        Stage::with_orders([first, second].concat())
    };
    assert_eq!(
        repaired(&entries(), &[4, 6]),
        (vec![0], vec![2, 7, 11], false)
    );
    assert_eq!(
        repaired(&entries(), &[2, 4]),
        (vec![0], vec![7, 9, 11], false)
    );
}
