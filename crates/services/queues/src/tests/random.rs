//! Random clients against the engine and against `naive.rs`.

use model::planted::{Bug, plant_by_name};
use rand::Rng;
use rand::seq::IndexedRandom;

use super::naive::{NaiveLease, NaiveQueue, NaiveState};
use super::*;

/// Queues 0 to 2 are lists. A consumer has the number of its queue.
const WINDOW: usize = 3;

#[test]
#[ignore = "long"]
fn the_engine_agrees_with_a_naive_model() {
    plant_by_name(&std::env::var("PLANTED_BUG").unwrap_or_default());
    let mut random = seeded();
    for _ in 0..8 {
        let mut world = RandomWorld::new(StdRng::seed_from_u64(random.random()));
        for _ in 0..300 {
            world.step();
            world.compare();
        }
    }
}

#[test]
fn the_model_finds_every_planted_bug() {
    for bug in Bug::OF_QUEUES {
        let name = format!("{bug:?}");
        let variables = [("PLANTED_BUG", name.as_str()), ("STRAND_TEST_SEED", "1")];
        let output = run_alone(
            "tests::random::the_engine_agrees_with_a_naive_model",
            &variables,
        );
        let printed = String::from_utf8_lossy(&output.stderr);
        let panic = printed
            .lines()
            .find(|line| line.contains("panicked at"))
            .unwrap_or_default();
        let is_found = panic.contains("tests/random.rs") || panic.contains("tests/naive.rs");
        assert!(!output.status.success() && is_found, "{bug:?}: {printed}");
    }
}

struct RandomWorld {
    random: StdRng,
    log: TestLog,
    queues: Vec<NaiveQueue>,
    sessions: [QueueSessionId; 2],
    consumers: BTreeMap<(QueueSessionId, ConsumerNumber), ConsumerTerms>,
    /// The log: the offset at which each record was first written.
    records: BTreeMap<u64, u64>,
    /// Every delivery so far, with its queue.
    leases: Vec<(usize, HandedRun)>,
    last_round: Option<SessionRound>,
}

impl RandomWorld {
    fn new(mut random: StdRng) -> Self {
        let mut log = TestLog::new();
        log.keeps_twin = true;
        let queues = (0..=WINDOW).map(|index| {
            let is_window = index == WINDOW;
            let policies = [DeadLetterPolicy::Discard, DeadLetterPolicy::Keep];
            let settings = QueueSettings {
                priority_max: random.random_range(0..3),
                length_max: (index == 0).then_some(6),
                failures_max: random.random_bool(0.7).then(|| random.random_range(1..4)),
                backoff: ms(random.random_range(0..2) * 15),
                dead_letters: *policies.choose(&mut random).unwrap(),
                ..QueueSettings::default()
            };
            let source = if is_window {
                MessageSource::Window(None)
            } else {
                MessageSource::List
            };
            let create = configure(1, source, |new| *new = settings.clone());
            log.round(A, None, vec![(QueueNumber(index as u64), create)]);
            NaiveQueue {
                settings,
                is_window,
                ..NaiveQueue::default()
            }
        });
        Self {
            queues: queues.collect(),
            random,
            log,
            sessions: [A, B],
            consumers: BTreeMap::new(),
            records: BTreeMap::new(),
            leases: Vec::new(),
            last_round: None,
        }
    }

    fn step(&mut self) {
        let index = self.random.random_range(0..=WINDOW);
        let side = self.random.random_range(0..2);
        let session = self.sessions[side];
        match self.random.random_range(0..100) {
            0..18 => self.enqueue(session, index % WINDOW),
            18..36 => self.take(session, index),
            36..66 => self.settle(session),
            66..76 => {
                self.log
                    .tick(self.log.now + self.random.random_range(0..20));
                self.queues
                    .iter_mut()
                    .for_each(|queue| queue.tick(self.log.now));
            }
            76..78 => self.attach(session, index % WINDOW),
            78..80 => self.replace_session(side),
            80..84 => self.resend(),
            84..87 => self.move_records(),
            87..90 => self.advance_log_start(),
            90..93 => self.log.restore_twin(),
            _ => self.clear(session, index),
        }
        self.receive();
    }

    fn write(&mut self, originals: Vec<u64>) -> BatchClaim {
        let first = self.log.end;
        let batch = self.log.batch(originals.len() as u32);
        self.records.extend((first..).zip(originals));
        self.queues[WINDOW].add(first..self.log.end, &plain(1));
        batch
    }

    fn send(&mut self, session: QueueSessionId, index: usize, operation: Op) -> Reply {
        let operations = vec![(QueueNumber(index as u64), operation)];
        self.log.round(session, None, operations).remove(0)
    }

    fn enqueue(&mut self, session: QueueSessionId, index: usize) {
        let (base, records) = (self.log.end, self.random.random_range(1..6));
        let batch = self.write((base..base + u64::from(records)).collect());
        let mut operations = Vec::new();
        for index in [index, (index + 1) % WINDOW] {
            let first = self.random.random_range(0..records);
            let run = EnqueueRun {
                first,
                priority: self.random.random_range(0..4),
                delay: ms(if self.random.random_bool(0.2) { 25 } else { 0 }),
                ttl: self.random.random_bool(0.2).then_some(ms(40)),
                ..plain(records - first)
            };
            self.queues[index].add(base + u64::from(first)..self.log.end, &run);
            operations.push((QueueNumber(index as u64), Op::Enqueue(run)));
        }
        let round = self.log.next_round(session, Some(batch), operations);
        self.log.apply(QueueAction::Round(round.clone()));
        self.last_round = Some(round);
        self.receive();
        if index != 1 {
            self.queues[0].drop_head();
        }
    }

    fn resend(&mut self) {
        let Some(mut round) = self.last_round.clone() else {
            return;
        };
        let records = u64::from(round.batch.unwrap().records);
        round.batch = Some(self.write((self.log.end..self.log.end + records).collect()));
        self.log.apply(QueueAction::Round(round));
    }

    fn term(&mut self) -> LeaseTerm {
        *[LeaseTerm::Session, LeaseTerm::Timed(ms(30))]
            .choose(&mut self.random)
            .unwrap()
    }

    fn until(&self, term: LeaseTerm) -> Option<i64> {
        match term {
            LeaseTerm::Session => None,
            LeaseTerm::Timed(duration) => Some(self.queues[0].after(duration)),
        }
    }

    fn take(&mut self, session: QueueSessionId, index: usize) {
        let (count, term) = (self.random.random_range(1..6), self.term());
        let owner = self.random.random_bool(0.3).then_some(OwnerTag(1));
        let taker = MessageTaker::Request(term, owner);
        let Reply::Taken { runs, ready } = self.send(session, index, Op::Take { count, taker })
        else {
            panic!("a take was refused");
        };
        let mut line = self.queues[index].line();
        let rest = line.split_off(line.len().min(count as usize));
        assert_eq!((ids(&runs), ready), (line, rest.len() as u64));
        let lease = NaiveLease {
            session,
            consumer: None,
            owner,
            until: self.until(term),
        };
        self.queues[index].hand(&runs, lease);
        self.leases.extend(runs.iter().map(|run| (index, *run)));
    }

    /// Settles a recent lease, which may have ended, and sometimes its neighbours.
    fn settle(&mut self, session: QueueSessionId) {
        let recent = &self.leases[self.leases.len().saturating_sub(12)..];
        let Some(&(index, handed)) = recent.choose(&mut self.random) else {
            return;
        };
        let first = handed.messages.first.0 + self.random.random_range(0..2);
        let mut lease = lease(first, self.random.random_range(1..6), handed.serial);
        if self.random.random_bool(0.1) {
            lease.claim = LeaseClaim::Owner(OwnerTag(1));
        }
        let how = match self.random.random_range(0..10) {
            0..3 => Settlement::Accept,
            3..5 => Settlement::Fail(None),
            5 => Settlement::Fail(Some(ms(7))),
            6 => Settlement::Requeue,
            7 => Settlement::Unsent,
            8 => Settlement::Reject,
            _ => Settlement::Extend(ms(45)),
        };
        let Reply::Settled(faults) = self.send(session, index, Op::Settle(vec![lease], how)) else {
            panic!("a settlement was refused");
        };
        let found = faults
            .iter()
            .flat_map(|(run, fault)| run.ids().map(|id| (id, *fault)));
        let queue = &mut self.queues[index];
        let wanted = lease
            .messages
            .ids()
            .filter_map(|id| Some((id, queue.settle(id, lease.claim, how)?)));
        assert_eq!(found.collect::<Vec<_>>(), wanted.collect::<Vec<_>>());
        if index == 0 && matches!(how, Settlement::Fail(_) | Settlement::Requeue) {
            self.receive();
            self.queues[0].drop_head();
        }
    }

    fn attach(&mut self, session: QueueSessionId, index: usize) {
        let (limit, lease) = (self.random.random_range(1..5), self.term());
        let operation = attach(index as u64, limit, |terms| terms.lease = lease);
        if let Op::Attach(number, terms) = operation {
            self.consumers.entry((session, number)).or_insert(terms);
        }
        self.send(session, index, operation);
    }

    fn replace_session(&mut self, side: usize) {
        let old = self.sessions[side];
        self.sessions[side].serial += 1;
        self.log.apply(QueueAction::Open(self.sessions[side]));
        self.consumers.retain(|(session, _), _| *session != old);
        for queue in &mut self.queues {
            queue.fail_where(|lease| lease.session == old && lease.until.is_none());
        }
    }

    fn move_records(&mut self) {
        let start = self.random.random_range(0..=self.log.end / 2);
        let from = self
            .log
            .engine
            .live_records(offsets(start..self.log.end), 8);
        let originals = from
            .iter()
            .flat_map(|(first, count)| run(first.get(), *count).ids());
        let originals: Vec<_> = originals.map(|offset| self.records[&offset]).collect();
        if !originals.is_empty() {
            let batch = self.write(originals);
            assert_eq!(
                self.log.apply(QueueAction::Moved { batch, from }),
                ActionOutcome::Applied
            );
        }
    }

    fn advance_log_start(&mut self) {
        let start = self.log.advance_log_start(self.log.end.saturating_sub(10));
        self.records.retain(|offset, _| *offset >= start);
        self.queues[WINDOW].messages.retain(|id, _| *id >= start);
    }

    fn clear(&mut self, session: QueueSessionId, index: usize) {
        let queue = &mut self.queues[index];
        let dead = queue.ids_where(|state| matches!(state, NaiveState::Dead(_)));
        let (operation, count) = match self.random.random_range(0..4) {
            0 => {
                dead.iter().for_each(|id| queue.redrive(*id));
                (Op::Redrive(None), dead.len() as u64)
            }
            1 => {
                queue.messages.retain(|id, _| !dead.contains(id));
                (Op::RemoveDead(None), dead.len() as u64)
            }
            2 => {
                let waiting = queue.waiting();
                queue.messages.retain(|id, _| !waiting.contains(id));
                (Op::Purge, waiting.len() as u64)
            }
            _ => (
                Op::ReleaseOwner(OwnerTag(1)),
                queue.fail_where(|lease| lease.owner.is_some()),
            ),
        };
        assert_eq!(self.send(session, index, operation), Reply::Count(count));
    }

    /// Checks that consumers received the heads of their queues.
    fn receive(&mut self) {
        let lines: Vec<_> = self.queues.iter().map(NaiveQueue::line).collect();
        for (session, event) in std::mem::take(&mut self.log.inbox) {
            let SessionEvent::Handed(consumer, runs) = event else {
                panic!("{event:?}");
            };
            let until = self.until(self.consumers[&(session, consumer)].lease);
            let index = consumer.0 as usize;
            let lease = NaiveLease {
                session,
                consumer: Some(consumer),
                owner: None,
                until,
            };
            self.queues[index].hand(&runs, lease);
            self.leases.extend(runs.iter().map(|run| (index, *run)));
        }
        for (queue, line) in self.queues.iter().zip(lines) {
            assert!(line.ends_with(&queue.line()), "a message was overtaken");
        }
    }

    fn compare(&self) {
        for (index, queue) in self.queues.iter().enumerate() {
            self.compare_queue(QueueNumber(index as u64), queue);
        }
        let timers = self.queues.iter().filter_map(NaiveQueue::next_timer);
        assert_eq!(self.log.next_timer(), timers.min());
        for ((session, number), terms) in &self.consumers {
            let queue = &self.queues[number.0 as usize];
            let held = queue.ids_where(|state| {
                matches!(state, NaiveState::Held(lease) if lease.session == *session && lease.consumer.is_some())
            });
            let limit = terms.limit as usize;
            assert!(held.len() == limit || (held.len() < limit && queue.line().is_empty()));
        }

        let newest: BTreeMap<_, _> = self
            .records
            .iter()
            .map(|(offset, id)| (*id, *offset))
            .collect();
        let listed = self.queues[..WINDOW]
            .iter()
            .flat_map(|queue| queue.messages.keys());
        let live: Vec<_> = listed.map(|id| newest[id]).collect();
        let engine = &self.log.engine;
        assert_eq!(
            engine.list_floor().map(Offset::get),
            live.iter().min().copied()
        );
        let half = 0..self.log.end / 2;
        let inside = live.iter().filter(|offset| half.contains(offset)).count();
        assert_eq!(engine.live_estimate(offsets(half)), inside as u64);
    }

    fn compare_queue(&self, number: QueueNumber, queue: &NaiveQueue) {
        let (mut counts, mut dead) = ([0; 3], Vec::new());
        for (id, message) in &queue.messages {
            match message.state {
                NaiveState::Ready => counts[0] += 1,
                NaiveState::Delayed(_) => counts[1] += 1,
                NaiveState::Held(_) => {
                    counts[2] += 1;
                    let located = self
                        .log
                        .engine
                        .locate(number, &lease(*id, 1, message.serial));
                    let offset = located
                        .first()
                        .expect("a lease has ended early")
                        .offset
                        .get();
                    assert_eq!(
                        if queue.is_window {
                            offset
                        } else {
                            self.records[&offset]
                        },
                        *id
                    );
                }
                NaiveState::Dead(reason) => dead.push((*id, reason)),
            }
        }
        let found = self.log.engine.counts(number).unwrap();
        assert_eq!(
            [found.ready, found.delayed, found.held],
            counts,
            "queue {number}"
        );
        assert_eq!(self.log.dead(number), dead);
    }
}
