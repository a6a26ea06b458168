//! Transactions and their offsets.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::time::Duration;

use model::TransactionOutcome::{Abort, Commit};
use model::{
    Offset, PartitionIndex, ProducerId, ProducerIdAndEpoch, TransactionNumber, TransactionOutcome,
    TransactionalId,
};

use super::stage::{Stage, group, named_partition, topic};
use crate::TransactionAction::{Add, Complete, End, Init, Verify};
use crate::TransactionError::{Fenced, NotAdded, NotOngoing, StaleConnection, StillEnding};
use crate::TransactionPhase::{Ending, Ongoing};
use crate::state::{CoordinatorChange, CoordinatorEntry};
use crate::*;

const TIMEOUT: Duration = Duration::from_secs(60);

type Answer = Result<TransactionGrant, TransactionError>;

fn id() -> TransactionalId {
    TransactionalId::new("payer").unwrap()
}

fn init(current: Option<ProducerIdAndEpoch>) -> TransactionAction {
    Init {
        timeout_ms: 60_000,
        current,
    }
}

/// The number's tens name the producer.
fn group_marker(number: u64, outcome: TransactionOutcome) -> EndPendingOffsets {
    EndPendingOffsets {
        group: group(),
        producer: ProducerId::new(number / 10),
        number: TransactionNumber(number),
        outcome,
    }
}

/// A coordinator with a transaction that has begun in partition 0.
fn begun() -> (Stage, ProducerIdAndEpoch, TransactionNumber) {
    let mut stage = Stage::of(&[("t", 100)]);
    let producer = stage.act(init(None)).unwrap().producer;
    let number = stage.add(producer, 0..1).unwrap().number;
    (stage, producer, number)
}

impl Stage {
    /// A parked request gives `StillEnding`.
    fn act_as(&mut self, name: &str, action: TransactionAction) -> Answer {
        let id = TransactionalId::new(name).unwrap();
        let spare = Some(ProducerId::new(self.machine.groups().version));
        let answer = self.ask(&mut TransactionRequest::new(id.clone(), action, spare));
        answer.map_or(Err(StillEnding(id)), Result::unwrap)
    }

    fn act(&mut self, action: TransactionAction) -> Answer {
        self.act_as("payer", action)
    }

    fn partitions(&self, indexes: std::ops::Range<u32>) -> BTreeSet<Participant> {
        let topic = self.cluster.topic_named(&topic("t")).unwrap().id();
        let ids = indexes
            .map(PartitionIndex::new)
            .map(|partition| PartitionId { topic, partition });
        ids.map(Participant::Partition).collect()
    }

    fn add(&mut self, producer: ProducerIdAndEpoch, indexes: std::ops::Range<u32>) -> Answer {
        self.act(Add(producer, self.partitions(indexes)))
    }

    fn record(&self) -> &TransactionRecord {
        &self.machine.transactions()[&id()]
    }

    /// Whether the offset is accepted. The number's tens name the producer.
    fn send_offset(&mut self, number: u64, offset: u64) -> bool {
        let new = NewOffset {
            offset: Some(Offset::new(offset)),
            leader_epoch: None,
            metadata: String::new(),
        };
        let commit = CommitOffsets {
            group: group(),
            by: None,
            offsets: vec![(named_partition("t", 0), new)],
        };
        let request = CommitPendingOffsets {
            commit,
            needs_empty_group: false,
            producer: ProducerId::new(number / 10),
            number: TransactionNumber(number),
        };
        self.answer(request).unwrap() == Some(vec![Ok(())])
    }

    fn mark_group(&mut self, number: u64, outcome: TransactionOutcome) {
        self.answer(group_marker(number, outcome)).unwrap();
    }

    /// The committed offset, and whether it is stable.
    fn stable_offset(&mut self) -> (Option<u64>, bool) {
        let request = FetchOffsets {
            group: group(),
            partitions: None,
        };
        let mut offsets = self.answer(FetchStableOffsets(request)).unwrap();
        (
            offsets
                .committed
                .pop()
                .map(|(_, it)| it.unwrap().offset.get()),
            offsets.pending.is_empty(),
        )
    }
}

#[test]
fn participants_accumulate_and_the_next_transaction_waits_for_the_markers() {
    let (mut stage, producer, number) = begun();
    assert_eq!(
        stage.act(Verify(producer, stage.partitions(0..2))),
        Err(NotAdded(id()))
    );
    assert_eq!(stage.add(producer, 1..3).unwrap().number, number);
    let next = stage
        .act(End(producer, Commit, EndOrigin::Epoch))
        .unwrap()
        .producer;
    assert_eq!((producer.epoch, next.epoch), (0, 1));
    assert_eq!(stage.record().phase, Ending(Commit, next));
    assert_eq!(*stage.record().participants, stage.partitions(0..3));
    assert_eq!(stage.add(next, 5..6), Err(StillEnding(id())));
    let actions = [Complete(number), Add(next, stage.partitions(5..6))];
    stage.round(|context| {
        actions.map(|it| {
            TransactionRequest::new(id(), it, None)
                .decide(context)
                .unwrap()
        })
    });
    assert!(stage.record().number > number);
    assert_eq!(*stage.record().participants, stage.partitions(5..6));
}

#[test]
fn an_end_can_be_repeated_until_the_next_transaction_which_it_does_not_end() {
    let (mut stage, producer, number) = begun();
    let end = |outcome| End(producer, outcome, EndOrigin::Epoch);
    let ended = stage.act(end(Commit));
    assert_eq!(stage.act(end(Commit)), ended);
    assert_eq!(stage.act(end(Abort)), Err(Fenced(id())));
    stage.act(Complete(number)).unwrap();
    assert_eq!(stage.act(end(Commit)), ended);
    stage.add(ended.unwrap().producer, 0..1).unwrap();
    assert_eq!(stage.act(end(Commit)), Err(Fenced(id())));
    assert_eq!(stage.record().phase, Ongoing);
}

#[test]
fn an_old_clients_delayed_end_is_recognized_by_its_connection() {
    let (mut stage, producer, number) = begun();
    let old = EndOrigin::Connection {
        since: stage.machine.next_transaction(),
        added: Some(number),
    };
    for _ in 0..2 {
        assert_eq!(
            stage.act(End(producer, Commit, old)).unwrap().producer,
            producer
        );
        assert_eq!(stage.act(End(producer, Abort, old)), Err(NotOngoing(id())));
        stage.act(Complete(number)).unwrap();
    }
    stage.add(producer, 0..1).unwrap();
    assert_eq!(
        stage.act(End(producer, Commit, old)),
        Err(StaleConnection(id()))
    );
    let new = EndOrigin::Connection {
        since: stage.machine.next_transaction(),
        added: None,
    };
    stage.act(End(producer, Abort, new)).unwrap();
    stage.act(Complete(number)).unwrap();
    assert_eq!(stage.record().phase, Ending(Abort, producer));
}

#[test]
fn a_new_producer_aborts_the_old_ones_transaction_and_fences_it_for_good() {
    let (mut stage, old, number) = begun();
    assert_eq!(stage.act(init(None)), Err(StillEnding(id())));
    assert!(matches!(stage.record().phase, Ending(Abort, by) if by.epoch == 1));
    for _ in 0..2 {
        for action in [
            End(old, Commit, EndOrigin::Epoch),
            End(old, Abort, EndOrigin::Epoch),
            init(Some(old)),
        ] {
            assert_eq!(stage.act(action), Err(Fenced(id())));
        }
        stage.act(Complete(number)).unwrap();
        stage.act(init(None)).unwrap();
    }
}

#[test]
fn a_transaction_times_out_from_its_start_and_its_producer_can_recover() {
    let (mut stage, producer, number) = begun();
    stage.pass(TIMEOUT / 2);
    stage.add(producer, 1..2).unwrap();
    stage.pass(TIMEOUT / 2);
    assert_eq!(
        stage.act(End(producer, Commit, EndOrigin::Epoch)),
        Err(Fenced(id()))
    );
    stage.act(Complete(number)).unwrap();
    let recovered = stage.act(init(Some(producer)));
    assert_eq!(stage.act(init(Some(producer))), recovered);
    stage.add(recovered.unwrap().producer, 0..1).unwrap();
}

#[test]
fn the_last_epoch_goes_to_the_markers_and_the_producer_gets_a_new_id() {
    let mut stage = Stage::of(&[("t", 1)]);
    let mut request = TransactionRequest::new(id(), init(None), Some(ProducerId::new(99)));
    stage.round(|context| (0..i16::MAX).for_each(|_| drop(request.decide(context))));
    let producer = stage.record().producer;
    stage.add(producer, 0..1).unwrap();
    let ended = stage.act(End(producer, Commit, EndOrigin::Epoch)).unwrap();
    assert!(ended.producer.id != producer.id && ended.producer.epoch == 0);
    assert_eq!(
        stage.record().phase,
        Ending(
            Commit,
            ProducerIdAndEpoch {
                epoch: i16::MAX,
                ..producer
            }
        )
    );
    assert_eq!(
        stage.act(End(producer, Commit, EndOrigin::Epoch)),
        Ok(ended)
    );
}

#[test]
fn only_unused_ids_make_way_or_expire_and_participants_are_bounded() {
    let (mut stage, producer, _) = begun();
    assert!(matches!(
        stage.add(producer, 0..100),
        Err(TransactionError::TooManyParticipants { .. })
    ));
    assert_eq!(
        stage.add(producer, 100..101),
        Err(TransactionError::UnknownPartition(id()))
    );
    for name in 0..20 {
        stage.act_as(&name.to_string(), init(None)).unwrap();
    }
    assert_eq!(stage.machine.transactions().len(), 10);
    stage.pass(Duration::from_secs(7 * 24 * 3600));
    assert!(stage.machine.transactions().keys().eq([&id()]));
    for name in (0..9).map(|name| name.to_string()) {
        let producer = stage.act_as(&name, init(None)).unwrap().producer;
        stage
            .act_as(&name, Add(producer, stage.partitions(0..1)))
            .unwrap();
    }
    assert!(matches!(
        stage.act_as("more", init(None)),
        Err(TransactionError::TooManyIds { .. })
    ));
}

impl Stage {
    /// Commits transactions of a new id, with the old protocol: the epoch stays 0.
    fn use_id(&mut self, name: &str, transactions: usize) {
        let producer = self.act_as(name, init(None)).unwrap().producer;
        for _ in 0..transactions {
            let add = Add(producer, self.partitions(0..1));
            let number = self.act_as(name, add).unwrap().number;
            let origin = EndOrigin::Connection {
                since: number,
                added: Some(number),
            };
            self.act_as(name, End(producer, Commit, origin)).unwrap();
            self.act_as(name, Complete(number)).unwrap();
        }
        self.pass(Duration::from_secs(1));
    }

    fn knows(&self, name: &str) -> bool {
        let id = TransactionalId::new(name).unwrap();
        self.machine.transactions().contains_key(&id)
    }
}

#[test]
fn ids_that_were_used_once_make_way_before_an_idle_producer() {
    let mut stage = Stage::of(&[("t", 1)]);
    stage.use_id("idle", 2);
    for checkpoint in 0..20 {
        stage.use_id(&checkpoint.to_string(), 1);
    }
    assert!(stage.knows("idle") && stage.knows("11") && !stage.knows("10"));
}

#[test]
fn unused_ids_are_listed_by_their_last_use_from_any_on() {
    let (mut stage, ..) = begun();
    for name in ["c", "a", "b"] {
        stage.use_id(name, 1);
    }
    let listed = |start| {
        let unused = stage.machine.unused_transactions(start);
        Vec::from_iter(unused.map(|(id, _)| id.as_str()))
    };
    assert_eq!(listed(Bound::Unbounded), ["c", "a", "b"]);
    let first = TransactionalId::new("c").unwrap();
    let since = stage.machine.transactions()[&first].since;
    assert_eq!(listed(Bound::Excluded((since, first))), ["a", "b"]);
}

#[test]
fn open_transactions_are_listed_by_their_start_from_any_on() {
    let mut stage = Stage::of(&[("t", 1)]);
    stage.use_id("ended", 1);
    // Their deadlines are in the opposite order.
    for (name, timeout_ms) in [("c", 90_000), ("a", 60_000), ("b", 30_000)] {
        let current = None;
        let producer = stage.act_as(
            name,
            Init {
                timeout_ms,
                current,
            },
        );
        let add = Add(producer.unwrap().producer, stage.partitions(0..1));
        stage.act_as(name, add).unwrap();
        stage.pass(Duration::from_secs(1));
    }
    let listed = |start| {
        let open = stage.machine.open_transactions_from(start);
        Vec::from_iter(open.map(|(id, _)| id.as_str()))
    };
    assert_eq!(listed(Bound::Unbounded), ["c", "a", "b"]);
    let first = TransactionalId::new("c").unwrap();
    let since = stage.machine.transactions()[&first].since;
    assert_eq!(listed(Bound::Excluded((since, first))), ["a", "b"]);
}

#[test]
fn a_new_id_does_not_make_way_at_once_among_idle_producers() {
    let mut stage = Stage::of(&[("t", 1)]);
    for idle in 0..10 {
        stage.use_id(&idle.to_string(), 2);
    }
    stage.use_id("new", 0);
    stage.use_id("newer", 0);
    assert!(stage.knows("new") && !stage.knows("1") && stage.knows("2"));
}

#[test]
fn offsets_move_with_their_own_marker_only() {
    let mut stage = Stage::of(&[("t", 1)]);
    assert!(stage.send_offset(1, 10));
    assert_eq!(stage.stable_offset(), (None, false));
    stage.mark_group(1, Commit);
    assert!(!stage.send_offset(1, 11), "after its marker");
    assert_eq!(stage.stable_offset(), (Some(10), true));
    assert!(stage.send_offset(2, 20));
    stage.mark_group(1, Commit);
    stage.pass(10 * TIMEOUT);
    stage.forget_the_old(TIMEOUT);
    assert_eq!(stage.stable_offset(), (Some(10), false));
    stage.mark_group(2, Abort);
    assert_eq!(stage.stable_offset(), (Some(10), true));
    assert_eq!(stage.machine.snapshot()[0], 2);
    stage.pass(10 * TIMEOUT);
    stage.forget_the_old(TIMEOUT);
    assert_eq!(stage.machine.snapshot()[0], 1, "nothing is left of it");
}

#[test]
fn a_late_marker_undoes_no_later_commit_or_deletion() {
    for order in [[10, 20], [20, 10]] {
        let mut stage = Stage::of(&[("t", 1)]);
        assert!(stage.send_offset(10, 1) && stage.send_offset(20, 2));
        for number in order {
            stage.mark_group(number, Commit);
        }
        assert_eq!(stage.stable_offset(), (Some(2), true));
        assert!(stage.send_offset(11, 3));
        stage.answer(DeleteGroup { group: group() }).unwrap();
        stage.mark_group(11, Commit);
        assert_eq!(stage.stable_offset(), (None, true));
    }
}

#[test]
fn remembered_markers_are_bounded_and_only_new_producers_wait() {
    let mut stage = Stage::of(&[("t", 1)]);
    assert!(stage.send_offset(1, 7));
    (1..10).for_each(|producer| stage.mark_group(10 * producer, Abort));
    let refused = stage.answer(group_marker(100, Abort));
    assert!(matches!(
        refused,
        Err(GroupError::TooManyTransactions { limit: 10, .. })
    ));
    stage.mark_group(1, Commit);
    assert_eq!(stage.stable_offset(), (Some(7), true));
    stage.pass(3 * TIMEOUT);
    stage.forget_the_old(100 * TIMEOUT);
    stage.mark_group(100, Abort);
}

#[test]
fn a_snapshot_with_transactions_keeps_its_bytes() {
    let (mut stage, ..) = begun();
    assert!(stage.send_offset(1, 7));
    let snapshot = stage.machine.snapshot();
    let hex = String::from_iter(snapshot.iter().map(|byte| format!("{byte:02x}")));
    assert_eq!(
        hex,
        concat!(
            "02030000",
            "010570617965720000003c00010180a0abfef96201000000000000000000000000000000000100",
            "010772656164657273000100010000000000000000000000000000000100020107000080a0abfef962"
        )
    );
}

#[test]
fn a_full_disk_takes_the_end_of_a_transaction_and_no_new_one() {
    let (mut stage, producer, _) = begun();
    let is_taken = |stage: &Stage| {
        let record = Some(stage.record().clone());
        let entry = CoordinatorEntry {
            version: 0,
            metadata: 0,
            changes: vec![CoordinatorChange::Transaction { id: id(), record }],
        };
        GroupsMachine::only_deletes(&machine::encode(&entry).unwrap())
    };
    assert!(!is_taken(&stage));
    stage.pass(TIMEOUT);
    assert!(matches!(stage.record().phase, Ending(Abort, by) if by.id == producer.id));
    assert!(is_taken(&stage));
}

#[test]
fn a_quorum_confirms_outcomes_and_final_refusals_but_not_numbers() {
    let (mut stage, producer, _) = begun();
    let mut is_confirmed = |action: TransactionAction| {
        let answer = stage.act(action.clone());
        TransactionRequest::new(id(), action, None).needs_quorum(&answer)
    };
    assert!(!is_confirmed(Verify(producer, BTreeSet::new())));
    assert!(is_confirmed(End(producer, Commit, EndOrigin::Epoch)));
    assert!(is_confirmed(Verify(producer, BTreeSet::new())), "fenced");
}
