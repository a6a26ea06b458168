//! Rounds of arbitrary operations with extreme values, on sound and on damaged snapshots. Nothing may panic or break an invariant.

use rand::Rng;

use super::*;

#[test]
fn arbitrary_commands_keep_the_invariants() {
    let mut random = seeded();
    for _ in 0..30 {
        let mut log = TestLog::new();
        for _ in 0..40 {
            step(&mut log, &mut random);
        }
    }
}

#[test]
fn a_damaged_snapshot_is_refused_or_keeps_working() {
    let mut random = seeded();
    let (mut refused, mut accepted) = (0, 0);
    for _ in 0..20 {
        let mut log = TestLog::new();
        log.is_unchecked = true;
        for _ in 0..20 {
            step(&mut log, &mut random);
        }
        for _ in 0..40 {
            let mut bytes = log.engine.encode().to_vec();
            let at = random.random_range(0..bytes.len());
            bytes[at] = if random.random() {
                random.random()
            } else {
                bytes[at] ^ 1
            };
            let Ok(engine) = QueueEngine::decode(&bytes) else {
                refused += 1;
                continue;
            };
            accepted += 1;
            let (sessions, end) = (log.sessions.clone(), log.end);
            let mut damaged = TestLog {
                engine,
                sessions,
                end,
                is_unchecked: true,
                ..TestLog::default()
            };
            for _ in 0..3 {
                step(&mut damaged, &mut random);
            }
            damaged.engine.check().unwrap();
        }
    }
    assert!(refused > 0 && accepted > 0);
}

fn step(log: &mut TestLog, random: &mut StdRng) {
    let records = number(random).clamp(1, u32::MAX.into()) as u32;
    let batch = log.batch(records);
    let session = log.engine.sessions().pop().unwrap_or(B);
    let action = match random.random_range(0..20) {
        0 => QueueAction::Open(QueueSessionId {
            serial: session.serial + 1,
            ..session
        }),
        1 | 2 => {
            let first = log
                .engine
                .list_floor()
                .unwrap_or(Offset::new(number(random)));
            QueueAction::Moved {
                batch,
                from: vec![(first, records)],
            }
        }
        _ => {
            let operations = (0..6).map(|_| {
                let queue = QueueNumber(random.random_range(0..2));
                (queue, operation(log, random, queue, records))
            });
            let operations = operations.collect();
            QueueAction::Round(log.next_round(session, Some(batch), operations))
        }
    };
    log.now += random.random_range(-1..4);
    let is_extreme = random.random_ratio(1, 100);
    let command = QueueCommand {
        is_paced: false,
        now: Timestamp::from_millis(if is_extreme { i64::MAX } else { log.now }),
        log_start: Offset::new(if is_extreme {
            u64::MAX
        } else {
            random.random_range(0..9)
        }),
        action,
    };
    assert_eq!(QueueCommand::decode(&command.encode()).unwrap(), command);
    log.apply_command(&command);
}

fn operation(log: &TestLog, random: &mut StdRng, queue: QueueNumber, records: u32) -> Op {
    let consumer = ConsumerNumber(random.random_range(0..3));
    let count = number(random) as u32;
    let term = maybe(random).map_or(LeaseTerm::Session, |millis| LeaseTerm::Timed(ms(millis)));
    let runs = vec![
        run(number(random), count),
        run(log.end.saturating_sub(20), count),
    ];
    let is_new = log.engine.counts(queue).is_none();
    match if is_new {
        0
    } else {
        random.random_range(0..32)
    } {
        0 | 1 => {
            let source = [
                MessageSource::List,
                MessageSource::Window(maybe(random).map(Offset::new)),
            ];
            configure(
                log.end,
                source[usize::from(random.random_ratio(1, 4))],
                |new| *new = settings(random),
            )
        }
        2..10 => Op::Enqueue(EnqueueRun {
            first: random.random_range(0..2),
            count: count.min(records),
            bytes: number(random),
            priority: number(random) as u8,
            delay: ms(maybe(random).unwrap_or(0)),
            ttl: maybe(random).map(ms),
        }),
        10..13 => attach(consumer.0, count, |terms| {
            (terms.priority, terms.lease) = (number(random) as i32, term);
            terms.is_pulling = random.random_ratio(1, 3);
        }),
        13 => Op::SetLimit(consumer, count),
        14 | 15 => Op::Detach(consumer),
        16 => Op::Take {
            count,
            taker: MessageTaker::Consumer(consumer),
        },
        17..20 => Op::Take {
            count,
            taker: MessageTaker::Request(term, maybe(random).map(OwnerTag)),
        },
        20..26 => {
            let wait = [ms(number(random)), Duration::MAX][random.random_range(0..2)];
            let all = [
                Settlement::Accept,
                Settlement::Fail(None),
                Settlement::Fail(Some(wait)),
                Settlement::Requeue,
                Settlement::Reject,
                Settlement::Extend(wait),
            ];
            let claim = LeaseClaim::Serial(random.random_range(1..3));
            let leases = runs
                .into_iter()
                .map(|messages| LeaseRun { messages, claim });
            Op::Settle(leases.collect(), all[random.random_range(0..all.len())])
        }
        26 => Op::ReleaseOwner(OwnerTag(number(random))),
        27 => Op::Redrive(random.random_bool(0.5).then_some(runs)),
        28 => Op::RemoveDead(Some(runs)),
        29 if random.random_bool(0.5) => Op::ResetWindow(maybe(random).map(Offset::new)),
        29 => Op::PassGap(Offset::new(number(random))..Offset::new(number(random))),
        30 => Op::Purge,
        _ => delete(false, random.random_ratio(1, 4)),
    }
}

fn settings(random: &mut StdRng) -> QueueSettings {
    let overflows = [
        QueueOverflow::DropHead,
        QueueOverflow::Reject,
        QueueOverflow::RejectAndDeadLetter,
    ];
    let policies = [
        DeadLetterPolicy::Discard,
        DeadLetterPolicy::Keep,
        DeadLetterPolicy::Forward,
    ];
    QueueSettings {
        priority_max: number(random) as u8,
        message_ttl: maybe(random).map(ms),
        length_max: maybe(random),
        bytes_max: maybe(random),
        overflow: overflows[random.random_range(0..3)],
        failures_max: maybe(random).map(|most| most as u32),
        backoff: ms(number(random)),
        backoff_max: ms(number(random)),
        held_max: maybe(random).map(|most| most as u32),
        dead_letters: policies[random.random_range(0..3)],
        is_single_active: random.random_ratio(1, 3),
        is_auto_delete: random.random_ratio(1, 9),
        unused_after: maybe(random).map(|millis| ms(millis.saturating_mul(20))),
    }
}

fn number(random: &mut StdRng) -> u64 {
    match random.random_range(0..20) {
        0 => u64::MAX,
        1 => u32::MAX.into(),
        _ => random.random_range(0..8),
    }
}

fn maybe(random: &mut StdRng) -> Option<u64> {
    random.random_ratio(1, 3).then(|| number(random))
}
