//! A link's ledger against a real engine, with the test as the network and the leader.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use model::batch::Record;
use model::{Offset, PartitionIndex, ReplicaId, SpacePriority, Timestamp};
use queues::{
    ActionOutcome, ConsumerNumber, ConsumerTerms, LeaseClaim, LeaseFault, LeaseRun, LeaseTerm,
    MessageId, MessageRun, MessageTaker, OperationReply, QueueAction, QueueCommand, QueueCounts,
    QueueEngine, QueueOperation, QueueSessionId, Settlement,
};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio::time::Instant;
use topology::{
    FieldTable, FieldValue, Publication, QueueDeclaration, QueueDefinition, QueuePath,
    QueueStorage, Topology, TopologyChange,
};

use super::ledger::{IDLE_MAX, LinkLedger, PollPosition};
use super::protocol::{
    LeaderAnswer, LeaderFault, LeaderReply, QueueCall, decode_answer, decode_call, decode_head,
    encode_answer, encode_call, encode_head,
};
use super::records::record_bytes;
use super::session::{RoundAttempt, UNACKNOWLEDGED_MAX};
use super::{ANSWER_WAIT_MAX, PendingReply};
use crate::QueueError;

struct LinkBench {
    ledger: LinkLedger,
    engine: QueueEngine,
    queue: Arc<QueueDefinition>,
    now: Timestamp,
    end: Offset,
    sessions: u64,
}

impl LinkBench {
    fn new(arguments: FieldTable) -> Self {
        let declaration = QueueDeclaration {
            path: QueuePath::new("/", "q"),
            is_durable: true,
            is_auto_delete: false,
            owner: None,
            arguments,
            share_group: None,
        };
        let log = PartitionIndex::new(1);
        let storage = QueueStorage::List { log };
        let mut topology = Topology::default();
        let declare = TopologyChange::DeclareQueue {
            declaration,
            storage,
        };
        topology.apply(&declare).unwrap();
        Self {
            ledger: LinkLedger::new(PartitionIndex::new(0)),
            engine: QueueEngine::default(),
            queue: topology.queue("/", "q").unwrap().clone(),
            now: Timestamp::default(),
            end: Offset::ZERO,
            sessions: 0,
        }
    }

    /// With an open session, and messages 0 to `held` held under serial 1.
    fn holding(held: u32) -> Self {
        let mut bench = Self::new(FieldTable::default());
        (0..held).for_each(|_| drop(bench.publish()));
        bench.take(held);
        bench.drain();
        bench
    }

    fn publish(&mut self) -> PendingReply {
        let publication = Publication {
            value: Some(Bytes::from_static(b"body")),
            ..Publication::default()
        };
        let round = self.ledger.round_for(record_bytes(&publication));
        let queues = std::slice::from_ref(&self.queue);
        round.enqueue(queues, &publication, Timestamp::default())
    }

    fn submit(&mut self, operation: QueueOperation) -> PendingReply {
        (self.ledger).submit(self.queue.number, Some(&self.queue), operation)
    }

    fn take(&mut self, count: u32) -> PendingReply {
        let taker = MessageTaker::Request(LeaseTerm::Session, None);
        self.submit(QueueOperation::Take { count, taker })
    }

    fn attach(&mut self, lease: LeaseTerm) -> ConsumerNumber {
        let terms = ConsumerTerms {
            limit: 10,
            priority: 0,
            is_exclusive: false,
            is_pulling: false,
            lease,
        };
        let (consumer, _) = self.ledger.attach(&self.queue, terms, Arc::default());
        consumer
    }

    fn next(&mut self) -> Option<RoundAttempt> {
        self.ledger.next_attempt(|| {
            self.sessions += 1;
            QueueSessionId {
                replica: ReplicaId::new(0),
                start: 1,
                serial: self.sessions,
            }
        })
    }

    fn command(&mut self, action: QueueAction) -> ActionOutcome {
        let command = QueueCommand {
            is_paced: false,
            now: self.now,
            log_start: Offset::ZERO,
            action,
        };
        self.engine.apply(&command, self.end)
    }

    fn apply(&mut self, attempt: &RoundAttempt) -> ActionOutcome {
        if let Some(batch) = &attempt.batch {
            let end = self.end.plus(batch.header().record_count() as u64);
            self.engine.batch(batch.header().crc(), self.end..end);
            self.end = end;
        }
        self.command(attempt.action.clone())
    }

    fn poll(&mut self) {
        if let Some(position) = self.ledger.poll_position() {
            let PollPosition { session, after } = position;
            let is_intact = (self.engine).has_reached(session, self.ledger.last_applied(), after);
            match self
                .engine
                .events(session, after, 100)
                .filter(|_| is_intact)
            {
                Some(events) => self.ledger.receive(position, events),
                None => self.ledger.lose_session(session),
            }
        }
    }

    /// Sends until nothing is left. Returns the number of attempts.
    fn drain(&mut self) -> usize {
        for attempts in 0..1000 {
            self.poll();
            let Some(attempt) = self.next() else {
                return attempts;
            };
            let outcome = self.apply(&attempt);
            self.ledger.answered(attempt.tag, Ok(outcome));
        }
        panic!("the link never comes to rest");
    }

    fn counts(&self) -> QueueCounts {
        self.engine.counts(self.queue.number).unwrap()
    }
}

fn run(first: u64, count: u32) -> MessageRun {
    let first = MessageId(first);
    MessageRun { first, count }
}

fn accept(first: u64, count: u32) -> QueueOperation {
    let messages = run(first, count);
    let claim = LeaseClaim::Serial(1);
    QueueOperation::Settle(vec![LeaseRun { messages, claim }], Settlement::Accept)
}

fn operations(attempt: &RoundAttempt) -> Vec<QueueOperation> {
    let QueueAction::Round(round) = &attempt.action else {
        panic!("{attempt:?}");
    };
    round.operations.iter().map(|(_, it)| it.clone()).collect()
}

#[test]
fn every_publish_is_stored_once_whatever_is_lost_delayed_or_reordered() {
    let mut chance = StdRng::seed_from_u64(test_features::seed());
    for _ in 0..50 {
        let mut bench = LinkBench::new(FieldTable::default());
        let mut pending_replies = Vec::new();
        let mut sent = Vec::new();
        let mut late = Vec::new();
        for _ in 0..300 {
            match chance.random_range(0..6) {
                0 => pending_replies.push(bench.publish()),
                1 | 2 => sent.extend(bench.next()),
                3 if !late.is_empty() => {
                    bench.apply(&late.swap_remove(chance.random_range(0..late.len())));
                }
                4 if !sent.is_empty() => {
                    let attempt: RoundAttempt = sent.remove(chance.random_range(0..sent.len()));
                    let tag = attempt.tag;
                    let answer = match chance.random_range(0..4) {
                        0 => Err(LeaderFault::Unavailable("not the leader".into())),
                        1 => {
                            late.push(attempt);
                            Err(LeaderFault::Unknown("timed out".into()))
                        }
                        _ => Ok(bench.apply(&attempt)),
                    };
                    bench.ledger.answered(tag, answer);
                }
                _ => bench.poll(),
            }
        }
        for attempt in sent {
            let lost = Err(LeaderFault::Unknown("lost".into()));
            bench.ledger.answered(attempt.tag, lost);
        }
        bench.drain();
        assert!(
            pending_replies
                .iter()
                .all(|pending| pending.stored().is_ok())
        );
        assert_eq!(bench.counts().ready, pending_replies.len() as u64);
    }
}

#[test]
fn publishes_merge_and_only_those_beyond_the_limit_are_refused() {
    let reject = FieldValue::from("reject-publish");
    let arguments = FieldTable::default().with("x-max-length", FieldValue::from(2_i64));
    let mut bench = LinkBench::new(arguments.with("x-overflow", reject));
    let pending_replies = [(); 4].map(|()| bench.publish());
    assert_eq!(bench.drain(), 2, "one to open, one round");
    let is_full = |pending: PendingReply| match pending.stored() {
        Err(QueueError::QueueFull { .. }) => true,
        stored => stored.map(|()| false).unwrap(),
    };
    assert_eq!(pending_replies.map(is_full), [false, false, true, true]);
}

#[test]
fn merged_settles_report_only_their_own_faults() {
    let mut bench = LinkBench::holding(3);
    let pending_replies = [accept(0, 2), accept(2, 2), accept(1, 1)].map(|it| bench.submit(it));
    let attempt = bench.next().unwrap();
    assert_eq!(operations(&attempt), [accept(0, 4), accept(1, 1)]);
    bench.apply(&attempt);
    bench.poll();
    let faults = |id: Option<u64>| {
        let faults = id.map(|id| (run(id, 1), LeaseFault::Unknown));
        OperationReply::Settled(faults.into_iter().collect())
    };
    let replies = pending_replies.map(|pending| pending.reply().unwrap());
    assert_eq!(replies, [None, Some(3), Some(1)].map(faults));
}

#[test]
fn on_a_full_disk_acknowledgements_pass_but_not_those_of_a_transaction() {
    let mut bench = LinkBench::holding(2);
    let published = bench.publish();
    let plain = bench.submit(accept(0, 1));
    let tied = (bench.ledger.round_for(0)).push(bench.queue.number, None, accept(1, 1), true);
    let attempt = bench.next().unwrap();
    let full = Err(LeaderFault::NoSpace("full".into()));
    assert!(bench.ledger.answered(attempt.tag, full));
    bench.drain();
    for pending in [published, tied] {
        assert!(matches!(pending.stored(), Err(QueueError::NoSpace { .. })));
    }
    assert_eq!(plain.reply().unwrap(), OperationReply::Settled(Vec::new()));
    assert_eq!((bench.counts().ready, bench.counts().held), (0, 1));
}

#[test]
fn a_purge_lends_its_priority_to_a_refused_acknowledgement_before_it() {
    let mut bench = LinkBench::holding(1);
    bench.submit(accept(0, 1));
    let refused = bench.next().unwrap();
    assert_eq!(refused.tag.priority, SpacePriority::Consuming);
    let purged = bench.submit(QueueOperation::Purge);
    let full = Err(LeaderFault::NoSpace("full".into()));
    assert!(bench.ledger.answered(refused.tag, full));
    let again = bench.next().unwrap();
    assert_eq!(again.tag.priority, SpacePriority::Freeing);
    let outcome = bench.apply(&again);
    bench.ledger.answered(again.tag, Ok(outcome));
    bench.drain();
    assert_eq!(purged.reply(), Ok(OperationReply::Count(0)));
    bench.take(1);
    assert_eq!(bench.next().unwrap().tag.priority, SpacePriority::Consuming);
}

#[test]
fn a_call_with_a_priority_and_one_without_are_read_by_both_versions() {
    let call = || QueueCall::AwaitTopology { version: 300 };
    for priority in SpacePriority::ALL {
        let head = encode_call(&call(), priority);
        assert_eq!(decode_call(&head), Some((call(), Some(priority))));
        assert_eq!(decode_head(&head).map(|(call, _)| call), Some(call()));
    }
    assert_eq!(decode_call(&encode_head(&call())), Some((call(), None)));
}

#[test]
fn after_the_deadline_settles_still_apply_and_late_takes_are_returned() {
    let mut bench = LinkBench::holding(1);
    bench.publish();
    bench.drain();
    let taken = bench.take(1);
    let in_flight = bench.next().unwrap();
    let published = bench.publish();
    let accepted = bench.submit(accept(0, 1));
    bench
        .ledger
        .tick(Instant::now() + ANSWER_WAIT_MAX, ANSWER_WAIT_MAX);
    for pending in [taken, accepted] {
        let reply = pending.reply();
        assert!(matches!(reply, Err(QueueError::OutcomeUnknown { .. })));
    }
    let stored = published.stored();
    assert!(matches!(stored, Err(QueueError::Unavailable { .. })));
    bench.apply(&in_flight);
    bench.drain();
    let counts = bench.counts();
    assert_eq!(
        (counts.ready, counts.held, counts.accepted_total),
        (1, 0, 1)
    );
}

#[test]
fn an_ended_session_fails_what_was_sent_and_passes_the_rest_on() {
    let mut bench = LinkBench::holding(0);
    let attached = bench.attach(LeaseTerm::Session);
    bench.drain();
    let sent = bench.publish();
    bench.next().unwrap();
    let unsent = bench.publish();
    let attaching = bench.attach(LeaseTerm::Session);
    let session = bench.ledger.poll_position().unwrap().session;
    bench.command(QueueAction::End(session));
    bench.drain();
    let stored = sent.stored();
    assert!(matches!(stored, Err(QueueError::OutcomeUnknown { .. })));
    unsent.stored().unwrap();
    let mut event = |consumer| bench.ledger.consumers.get_mut(&consumer)?.take();
    assert!(matches!(
        event(attached),
        Some(Err(QueueError::SessionLost))
    ));
    assert!(matches!(event(attaching), Some(Ok(_))));
}

#[test]
fn an_unsent_transaction_does_not_pass_to_the_next_session() {
    let mut bench = LinkBench::holding(1);
    let unsent = bench.publish();
    bench.ledger.round_for(0).is_pinned = true;
    let session = bench.ledger.poll_position().unwrap().session;
    bench.command(QueueAction::End(session));
    bench.drain();
    let stored = unsent.stored();
    assert!(matches!(stored, Err(QueueError::Unavailable { .. })));
    assert_eq!(bench.counts().ready, 1);
}

#[test]
fn a_log_that_has_lost_an_applied_round_gets_a_new_session() {
    for sees_replies in [false, true] {
        let mut bench = LinkBench::holding(0);
        let engine_before = bench.engine.clone();
        let end_before = bench.end;
        bench.publish();
        let attempt = bench.next().unwrap();
        let outcome = bench.apply(&attempt);
        bench.ledger.answered(attempt.tag, Ok(outcome));
        if sees_replies {
            bench.poll();
        }
        bench.engine = engine_before;
        bench.end = end_before;
        let published = bench.publish();
        bench.drain();
        published.stored().unwrap();
        assert_eq!((bench.sessions, bench.counts().ready), (2, 1));
    }
}

#[test]
fn an_unanswered_session_is_given_up_only_if_it_has_leases_or_consumers() {
    let mut bench = LinkBench::holding(0);
    bench.ledger.holding.clear();
    let timeout = Duration::from_secs(10);
    let unheard_max = Duration::from_secs(8);
    let later = Instant::now() + unheard_max;
    assert!(!bench.ledger.fence(timeout, later));
    let consumer = bench.attach(LeaseTerm::Session);
    bench.drain();
    let session = bench.ledger.poll_position().unwrap().session;
    bench.ledger.heard(session, later);
    assert!(!bench.ledger.fence(timeout, later + unheard_max / 2));
    assert!(bench.ledger.fence(timeout, later + unheard_max));
    let end = &bench.ledger.consumers[&consumer].end;
    assert!(matches!(end, Some(QueueError::SessionLost)));

    let mut bench = LinkBench::holding(1);
    assert!(bench.ledger.fence(timeout, Instant::now() + unheard_max));
    assert!(bench.ledger.has_lost_leases);
}

#[test]
fn a_dropped_consumer_and_a_dropped_take_return_their_messages() {
    let mut bench = LinkBench::holding(0);
    let consumer = bench.attach(LeaseTerm::Session);
    bench.publish();
    bench.drain();
    bench.publish();
    let in_flight = bench.next().unwrap();
    bench.ledger.detach(consumer);
    let taken = bench.take(2);
    bench.ledger.abandon(bench.queue.number, &taken);
    bench.apply(&in_flight);
    bench.drain();
    assert_eq!((bench.counts().ready, bench.counts().held), (2, 0));
    assert!(bench.ledger.consumers.is_empty());
}

#[test]
fn the_inbox_of_a_consumer_that_does_not_read_keeps_only_what_it_can_hold() {
    let mut bench = LinkBench::holding(0);
    let consumer = bench.attach(LeaseTerm::Timed(Duration::from_millis(1)));
    bench.publish();
    bench.drain();
    for now in 1..100 {
        bench.now = Timestamp::from_millis(now);
        bench.command(QueueAction::Tick);
        bench.drain();
    }
    let handed = &bench.ledger.consumers[&consumer].handed;
    assert!(handed.iter().map(|run| run.serial).eq(91..=100));
}

#[test]
fn a_long_outbox_is_acknowledged_by_one_empty_round() {
    let mut bench = LinkBench::holding(0);
    assert_eq!(bench.drain(), 0);
    (0..UNACKNOWLEDGED_MAX).for_each(|_| drop(bench.submit(QueueOperation::Touch)));
    assert_eq!(bench.drain(), 2);
    let PollPosition { session, after } = bench.ledger.poll_position().unwrap();
    assert_eq!(bench.engine.events(session, after - 1, 1), Some(Vec::new()));
}

#[test]
fn a_link_is_not_idle_while_it_may_hold_messages() {
    let mut bench = LinkBench::holding(1);
    let later = Instant::now() + IDLE_MAX + Duration::from_secs(1);
    assert!(!bench.ledger.tick(later, ANSWER_WAIT_MAX));
    let held: BTreeSet<_> = std::mem::take(&mut bench.ledger.holding)
        .into_keys()
        .collect();
    assert_eq!(held, BTreeSet::from([bench.queue.number]));
    assert!(bench.ledger.tick(later, ANSWER_WAIT_MAX));
}

#[test]
fn an_answer_reads_back_and_no_cut_of_it_does() {
    let answer = || LeaderAnswer {
        reply: LeaderReply::Offset(Offset::new(300)),
        records: Vec::from([90, 7].map(|offset| Record {
            offset: Offset::new(offset),
            timestamp: Timestamp::from_millis(offset as i64),
            key: None,
            value: Some(Bytes::from_static(b"body")),
            headers: Vec::new(),
        })),
    };
    let mut message = encode_answer(Ok(answer()));
    assert_eq!(message.head[..], [1, 0, 7, 0xac, 2, 2, 90, 7]);
    assert_eq!(decode_answer(&message), Ok(answer()));
    while !message.head.is_empty() {
        message.head.truncate(message.head.len() - 1);
        assert_eq!(decode_answer(&message), Err(LeaderFault::malformed()));
    }
}

#[test]
fn a_lingering_acknowledgement_shares_the_next_round_and_delays_no_earlier_operation() {
    let mut bench = LinkBench::holding(2);
    let accept = |bench: &mut LinkBench, id| {
        (bench.ledger).submit_lingering(bench.queue.number, None, accept(id, 1));
    };
    let sends_both = |bench: &mut LinkBench| matches!(bench.next().unwrap().action, QueueAction::Round(it) if it.operations.len() == 2);
    accept(&mut bench, 0);
    assert!(bench.next().is_none());
    bench.take(1);
    assert!(sends_both(&mut bench));
    bench.take(1);
    accept(&mut bench, 1);
    assert!(sends_both(&mut bench));
    accept(&mut bench, 1);
    bench.ledger.pending();
    assert!(bench.next().is_some(), "a flush ends the wait");

    let mut bench = LinkBench::holding(2);
    accept(&mut bench, 0);
    assert!(bench.ledger.has_news && bench.ledger.linger_timer().is_some());
    bench.take(1);
    assert!(sends_both(&mut bench));
    bench.ledger.has_news = false;
    accept(&mut bench, 1);
    assert!(!bench.ledger.has_news, "the timer still runs");
}
