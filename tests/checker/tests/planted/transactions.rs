//! Rules T1 to T8: a good history, and one change of it for each anomaly.

use std::ops::Range;
use std::time::Duration;

use checker::queues::Outcome;
use checker::transactions::Partition::{self, Compacted, Whole};
use checker::transactions::{
    CommitRequest, Content, EndsRead, OffsetRead, ProducerStart, ReadRecord, RecordsRead, Removed,
    Transaction, TransactionExpectations, TransactionHistory, Written, check_transactions, removed,
};

const EXPECTED: TransactionExpectations = TransactionExpectations {
    stable_within: at(15),
    delete_retention: at(50),
};

const COMMITTED: usize = 0;
const ABORTED: usize = 1;
const IN_DOUBT: usize = 2;

const fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// Without reads. Transaction `n` moves group `g` to offset `n`.
fn written() -> TransactionHistory {
    let commits = [
        Some((10, Outcome::Done(at(12)))),
        None,
        Some((20, Outcome::Unknown)),
    ];
    let transactions = commits
        .into_iter()
        .zip(0..)
        .map(|(commit, offset)| Transaction {
            id: "id".to_owned(),
            incarnation: 0,
            offset: Some(("g".to_owned(), offset)),
            commit: commit.map(|(began, outcome)| CommitRequest {
                began: at(began),
                outcome,
            }),
        });
    let writes = [
        (Whole(0), 0, "", Some("a"), Some(COMMITTED)),
        (Whole(0), 1, "", Some("b"), Some(ABORTED)),
        (Whole(0), 2, "", Some("c"), Some(IN_DOUBT)),
        (Whole(1), 0, "", Some("d"), Some(COMMITTED)),
        (Whole(1), 1, "", Some("e"), Some(IN_DOUBT)),
        (Compacted(0), 0, "kept", Some("old"), None),
        (Compacted(0), 1, "deleted", Some("old"), None),
        (Compacted(0), 2, "kept", Some("new"), Some(COMMITTED)),
        (Compacted(0), 3, "kept", Some("aborted"), Some(ABORTED)),
        (Compacted(0), 4, "deleted", None, None),
    ];
    let writes = writes.map(|(partition, offset, key, value, transaction)| Written {
        partition,
        content: Content {
            key: key.to_owned(),
            value: value.map(str::to_owned),
        },
        transaction,
        began: at(1),
        offset: Some(offset),
    });
    TransactionHistory {
        transactions: transactions.collect(),
        writes: writes.into(),
        healed: Some(at(100)),
        ..TransactionHistory::default()
    }
}

/// Adds what clients saw. Each request takes a second.
struct Observed(TransactionHistory);

fn history() -> Observed {
    Observed(written())
}

impl Observed {
    /// A read from offset 0 begins a new reader.
    fn read(mut self, time: u64, partition: Partition, passed: Range<u64>, seen: &[u64]) -> Self {
        let records = seen.iter().map(|&offset| {
            let mut writes = self.0.writes.iter();
            let write =
                writes.position(|it| (it.partition, it.offset) == (partition, Some(offset)));
            let write = write.unwrap();
            let content = self.0.writes[write].content.clone();
            ReadRecord {
                offset,
                write,
                content,
            }
        });
        self.0.reads.push(RecordsRead {
            reader: self.0.reads.last().map_or(0, |it| it.reader) + u64::from(passed.start == 0),
            partition,
            broker: 0,
            began: at(time),
            ended: at(time + 1),
            from: passed.start,
            next: passed.end,
            records: records.collect(),
            last_stable: passed.end,
            is_last: false,
        });
        self
    }

    fn ends(mut self, time: u64, last_stable: u64, high_watermark: u64) -> Self {
        self.0.ends.push(EndsRead {
            partition: Whole(0),
            began: at(time),
            ended: at(time + 1),
            last_stable,
            high_watermark,
        });
        self
    }

    fn offset(mut self, time: u64, transaction: Option<usize>) -> Self {
        self.0.offsets.push(OffsetRead {
            group: "g".to_owned(),
            began: at(time),
            ended: at(time + 1),
            offset: transaction.map(|it| it as u64),
        });
        self
    }

    fn successor(mut self, time: u64) -> Self {
        self.0.starts.push(ProducerStart {
            id: "id".to_owned(),
            incarnation: 1,
            answered: at(time),
        });
        self
    }

    fn with(mut self, change: impl FnOnce(&mut TransactionHistory)) -> Self {
        change(&mut self.0);
        self
    }

    #[track_caller]
    fn breaks(self, rules: &[u8]) {
        let found = check_transactions(&self.0, EXPECTED);
        let broken: Vec<_> = found.iter().map(|it| it.rule()).collect();
        assert_eq!(broken, rules, "{found:#?}");
    }
}

/// The commit of unknown outcome has taken effect.
fn all_read() -> Observed {
    history().read(30, Whole(0), 0..3, &[0, 2])
}

#[test]
fn a_commit_of_unknown_outcome_may_be_wholly_there_or_wholly_absent() {
    let there = all_read().read(30, Whole(1), 0..2, &[0, 1]);
    there.offset(40, Some(IN_DOUBT)).breaks(&[]);
    let absent = history().read(30, Whole(0), 0..3, &[0]);
    absent.offset(40, Some(COMMITTED)).breaks(&[]);
}

#[test]
fn a_torn_transaction_is_found_once_a_reader_has_passed_it() {
    all_read().read(30, Whole(1), 0..1, &[0]).breaks(&[]);
    all_read().read(30, Whole(1), 0..2, &[0]).breaks(&[1]);
}

#[test]
fn a_read_of_an_aborted_or_open_transaction_is_found() {
    history().read(30, Whole(0), 0..2, &[0, 1]).breaks(&[2]);
    history().read(5, Whole(0), 0..1, &[0]).breaks(&[2]);
    history().read(30, Compacted(0), 2..4, &[2, 3]).breaks(&[2]);
    all_read()
        .with(|it| it.reads[0].last_stable = 2)
        .breaks(&[2]);
}

#[test]
fn a_last_stable_offset_that_goes_back_is_found_unless_the_requests_overlap() {
    history().ends(30, 2, 3).ends(30, 1, 3).breaks(&[]);
    history().ends(30, 2, 3).ends(32, 1, 3).breaks(&[3]);
    all_read().ends(32, 2, 3).breaks(&[3]);
}

#[test]
fn a_lost_commit_is_found_also_at_the_end_of_a_log() {
    history().read(30, Whole(0), 0..3, &[]).breaks(&[4]);
    let empty = history().read(30, Whole(0), 0..0, &[]);
    empty.with(|it| it.reads[0].is_last = true).breaks(&[4]);
}

#[test]
fn a_record_that_is_there_twice_is_found() {
    let twice = || history().read(30, Whole(0), 0..2, &[0, 0]);
    twice().breaks(&[4]);
    twice()
        .with(|it| it.reads[0].records[1].offset = 1)
        .breaks(&[4]);
}

#[test]
fn a_refused_commit_that_is_visible_is_found() {
    let refuse = |it: &mut TransactionHistory| {
        it.transactions[IN_DOUBT].commit.as_mut().unwrap().outcome = Outcome::Refused;
    };
    history().with(refuse).breaks(&[]);
    all_read().with(refuse).breaks(&[4]);
}

#[test]
fn a_commit_of_a_fenced_producer_is_found() {
    all_read().successor(21).breaks(&[]);
    all_read().successor(19).breaks(&[4]);
    history().successor(9).breaks(&[4]);
}

#[test]
fn an_offset_without_its_transaction_is_found() {
    history().offset(5, Some(COMMITTED)).breaks(&[5]);
    history().offset(40, Some(ABORTED)).breaks(&[5]);
    history().offset(40, Some(IN_DOUBT)).breaks(&[5]);
}

#[test]
fn a_transaction_without_its_offset_is_found() {
    history().offset(11, None).breaks(&[]);
    history().offset(13, None).breaks(&[5]);
    all_read().offset(40, Some(COMMITTED)).breaks(&[5]);
}

#[test]
fn a_cleaner_may_remove_superseded_records_and_old_tombstones_which_are_counted() {
    for (seen, superseded, tombstones) in [(&[0, 1, 2, 4][..], 0, 0), (&[2, 4], 2, 0), (&[2], 2, 1)]
    {
        let once = history().read(60, Compacted(0), 0..5, seen);
        let twice = once.read(70, Compacted(0), 0..5, seen);
        assert_eq!(
            removed(&twice.0),
            Removed {
                superseded,
                tombstones
            }
        );
        twice.breaks(&[]);
    }
}

#[test]
fn a_value_that_gave_way_to_an_aborted_or_open_one_is_found() {
    history().read(60, Compacted(0), 0..5, &[4]).breaks(&[6]);
    history().read(5, Compacted(0), 0..2, &[1]).breaks(&[6]);
}

#[test]
fn a_value_that_the_cleaner_moved_or_changed_is_found() {
    let cleaned = || history().read(60, Compacted(0), 0..5, &[2]);
    cleaned()
        .with(|it| it.reads[0].records[0].offset = 0)
        .breaks(&[6]);
    cleaned()
        .with(|it| it.reads[0].records[0].content.value = None)
        .breaks(&[6]);
}

#[test]
fn a_missed_deletion_is_found_unless_the_reader_is_too_slow() {
    let begun = || history().read(100, Compacted(0), 0..3, &[1, 2]);
    begun().read(149, Compacted(0), 3..5, &[]).breaks(&[]);
    begun().read(148, Compacted(0), 3..5, &[]).breaks(&[7]);
    begun().read(102, Compacted(0), 0..5, &[2]).breaks(&[]);
}

#[test]
fn a_revived_key_and_a_tombstone_that_goes_early_are_found() {
    history()
        .read(500, Compacted(0), 0..5, &[1, 2])
        .breaks(&[7]);
    history().read(30, Compacted(0), 0..5, &[2]).breaks(&[7]);
}

#[test]
fn a_transaction_that_hangs_after_the_faults_is_found() {
    history().ends(30, 1, 3).ends(115, 1, 3).breaks(&[]);
    history().ends(30, 1, 3).ends(116, 1, 3).breaks(&[8]);
    history().ends(110, 1, 3).ends(126, 1, 3).breaks(&[]);
    history().ends(30, 1, 3).ends(116, 3, 9).breaks(&[]);
}
