//! Tests through the engine's public interface, and the log that drives it.

mod chaos;
mod collections;
mod consumers;
mod drops;
mod formats;
mod leases;
mod lists;
mod naive;
mod pace;
mod random;
mod scale;
mod sessions;
mod windows;

use std::collections::BTreeMap;
use std::ops::Range;
use std::process::{Command, Output};
use std::time::Duration;

use model::{Offset, ReplicaId, Timestamp};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::OperationRefusal as Refusal;
use crate::OperationReply as Reply;
use crate::QueueOperation as Op;
use crate::*;

const Q: QueueNumber = QueueNumber(1);
const A: QueueSessionId = session(1, 0);
const B: QueueSessionId = session(2, 0);

/// Drives an engine. After every command it checks the invariants, and that a twin restored from a snapshot agrees.
#[derive(Default)]
struct TestLog {
    engine: QueueEngine,
    twin: QueueEngine,
    /// Whether the twin is not restored before every command.
    keeps_twin: bool,
    is_unchecked: bool,
    is_paced: bool,
    now: i64,
    end: u64,
    /// Each session's last round and last event.
    sessions: BTreeMap<QueueSessionId, (u64, u64)>,
    /// The events other than replies that a test has not read.
    inbox: Vec<(QueueSessionId, SessionEvent)>,
    replies: Vec<Reply>,
}

impl TestLog {
    /// Opens the sessions `A` and `B`.
    fn new() -> Self {
        let mut log = Self::default();
        log.apply(QueueAction::Open(A));
        log.apply(QueueAction::Open(B));
        log
    }

    /// `Q` is a list that keeps its dead letters.
    fn list(change: impl FnOnce(&mut QueueSettings)) -> Self {
        let mut log = Self::new();
        log.op(configure(1, MessageSource::List, change));
        log
    }

    /// An unchecked list of `runs` messages, each a run of its own.
    fn scattered(runs: u32, ttl: impl Fn(u32) -> Option<Duration>) -> Self {
        let mut log = Self::list(|_| {});
        log.is_unchecked = true;
        let every_other = |index| EnqueueRun {
            first: index * 2,
            ttl: ttl(index),
            ..plain(1)
        };
        let operations = (0..runs).map(|index| (Q, Op::Enqueue(every_other(index))));
        let batch = Some(log.batch(2 * runs));
        log.round(A, batch, operations.collect());
        log
    }

    fn apply(&mut self, action: QueueAction) -> ActionOutcome {
        let command = QueueCommand {
            is_paced: self.is_paced,
            now: Timestamp::from_millis(self.now),
            log_start: Offset::ZERO,
            action,
        };
        self.apply_command(&command)
    }

    fn apply_command(&mut self, command: &QueueCommand) -> ActionOutcome {
        let end = Offset::new(self.end);
        let outcome = self.both(|engine| engine.apply(command, end));
        self.poll();
        outcome
    }

    fn both<R: PartialEq + std::fmt::Debug>(&mut self, step: impl Fn(&mut QueueEngine) -> R) -> R {
        if self.is_unchecked {
            return step(&mut self.engine);
        }
        if !self.keeps_twin {
            self.restore_twin();
        }
        let result = step(&mut self.engine);
        assert_eq!(step(&mut self.twin), result);
        self.engine.check().unwrap();
        assert_eq!(self.twin.encode(), self.engine.encode());
        result
    }

    fn restore_twin(&mut self) {
        self.twin = QueueEngine::decode(&self.engine.encode()).unwrap();
    }

    fn poll(&mut self) {
        for session in self.engine.sessions() {
            let (_, seen) = self.sessions.entry(session).or_default();
            for event in self.engine.events(session, *seen, usize::MAX).unwrap() {
                *seen += 1;
                match event {
                    SessionEvent::Replies { replies, .. } => self.replies = replies,
                    event => self.inbox.push((session, event)),
                }
            }
        }
    }

    fn batch(&mut self, records: u32) -> BatchClaim {
        let crc = self.end as u32 ^ 0xabcd;
        let offsets = offsets(self.end..self.end + u64::from(records));
        self.end = offsets.end.get();
        self.both(|engine| engine.batch(crc, offsets.clone()));
        BatchClaim { crc, records }
    }

    fn next_round(
        &mut self,
        session: QueueSessionId,
        batch: Option<BatchClaim>,
        operations: Vec<(QueueNumber, Op)>,
    ) -> SessionRound {
        let (sequence, seen) = self.sessions.entry(session).or_default();
        *sequence += 1;
        SessionRound {
            session,
            sequence: *sequence,
            events_seen: *seen,
            batch,
            operations,
        }
    }

    fn round(
        &mut self,
        session: QueueSessionId,
        batch: Option<BatchClaim>,
        operations: Vec<(QueueNumber, Op)>,
    ) -> Vec<Reply> {
        let round = QueueAction::Round(self.next_round(session, batch, operations));
        assert_eq!(self.apply(round), ActionOutcome::Applied);
        std::mem::take(&mut self.replies)
    }

    fn op_by(&mut self, session: QueueSessionId, operation: Op) -> Reply {
        self.round(session, None, vec![(Q, operation)]).remove(0)
    }

    fn op(&mut self, operation: Op) -> Reply {
        self.op_by(A, operation)
    }

    fn enqueue(&mut self, run: EnqueueRun) -> Reply {
        let batch = Some(self.batch(run.count));
        self.round(A, batch, vec![(Q, Op::Enqueue(run))]).remove(0)
    }

    fn take_as(&mut self, count: u32, taker: MessageTaker) -> Vec<HandedRun> {
        match self.op(Op::Take { count, taker }) {
            Reply::Taken { runs, .. } => runs,
            other => panic!("{other:?}"),
        }
    }

    fn take(&mut self, count: u32) -> Vec<HandedRun> {
        self.take_as(count, MessageTaker::Request(LeaseTerm::Session, None))
    }

    /// Returns the faults.
    fn settle(&mut self, lease: LeaseRun, how: Settlement) -> Vec<(MessageRun, LeaseFault)> {
        match self.op(Op::Settle(vec![lease], how)) {
            Reply::Settled(faults) => faults,
            other => panic!("{other:?}"),
        }
    }

    fn tick(&mut self, now: i64) {
        self.now = now;
        self.apply(QueueAction::Tick);
    }

    fn advance_log_start(&mut self, wanted: u64) -> u64 {
        let start = self.both(|engine| engine.advance_log_start(Offset::new(wanted)));
        self.poll();
        start.get()
    }

    /// The consumers and ids of the deliveries since the last call.
    fn handed(&mut self) -> Vec<(u64, Vec<u64>)> {
        let events = self.inbox.drain(..).map(|(_, event)| match event {
            SessionEvent::Handed(consumer, runs) => (consumer.0, ids(&runs)),
            other => panic!("{other:?}"),
        });
        events.collect()
    }

    fn counts(&self) -> QueueCounts {
        self.engine.counts(Q).unwrap()
    }

    /// Ready, delayed, held and dead.
    fn states(&self) -> [u64; 4] {
        let counts = self.counts();
        [counts.ready, counts.delayed, counts.held, counts.dead]
    }

    fn dead(&self, queue: QueueNumber) -> Vec<(u64, DeathReason)> {
        let runs = self.engine.dead(queue, MessageId(0), u32::MAX).into_iter();
        runs.flat_map(|run| run.located.messages.ids().map(move |id| (id, run.reason)))
            .collect()
    }

    fn next_timer(&self) -> Option<i64> {
        self.engine.next_timer().map(Timestamp::as_millis)
    }
}

const fn session(replica: u64, serial: u64) -> QueueSessionId {
    QueueSessionId {
        replica: ReplicaId::new(replica),
        start: 1,
        serial,
    }
}

fn configure(revision: u64, source: MessageSource, change: impl FnOnce(&mut QueueSettings)) -> Op {
    let mut settings = Box::new(QueueSettings {
        dead_letters: DeadLetterPolicy::Keep,
        ..QueueSettings::default()
    });
    change(&mut settings);
    Op::Configure {
        revision,
        source,
        settings,
    }
}

/// Messages of 10 bytes.
fn plain(count: u32) -> EnqueueRun {
    EnqueueRun {
        first: 0,
        count,
        bytes: u64::from(count) * 10,
        priority: 0,
        delay: Duration::ZERO,
        ttl: None,
    }
}

fn attach(number: u64, limit: u32, change: impl FnOnce(&mut ConsumerTerms)) -> Op {
    let mut terms = ConsumerTerms {
        limit,
        priority: 0,
        is_exclusive: false,
        is_pulling: false,
        lease: LeaseTerm::Session,
    };
    change(&mut terms);
    Op::Attach(ConsumerNumber(number), terms)
}

fn delete(if_unused: bool, if_empty: bool) -> Op {
    Op::Delete {
        if_unused,
        if_empty,
    }
}

fn timed(millis: u64) -> MessageTaker {
    MessageTaker::Request(LeaseTerm::Timed(ms(millis)), None)
}

fn run(first: u64, count: u32) -> MessageRun {
    let first = MessageId(first);
    MessageRun { first, count }
}

fn lease(first: u64, count: u32, serial: u32) -> LeaseRun {
    LeaseRun {
        messages: run(first, count),
        claim: LeaseClaim::Serial(serial),
    }
}

fn ids(runs: &[HandedRun]) -> Vec<u64> {
    runs.iter().flat_map(|run| run.messages.ids()).collect()
}

fn offsets(range: Range<u64>) -> Range<Offset> {
    Offset::new(range.start)..Offset::new(range.end)
}

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn seeded() -> StdRng {
    StdRng::seed_from_u64(test_features::seed())
}

/// Runs one test in a process of its own.
fn run_alone(test: &str, variables: &[(&str, &str)]) -> Output {
    Command::new(std::env::current_exe().unwrap())
        .args(["--exact", test, "--include-ignored", "--nocapture"])
        .envs(variables.iter().copied())
        .output()
        .unwrap()
}
