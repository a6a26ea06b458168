//! A paced command and its ticks do what the plain command does at once.

use super::*;
use crate::engine::TIMER_STEPS_MAX;

const RUNS: u32 = 5 * TIMER_STEPS_MAX / 2;

/// Returns the end state of the paced action.
fn compare(prepare: impl Fn(&mut TestLog), act: impl Fn(&mut TestLog)) -> TestLog {
    let [mut at_once, mut paced] = [(); 2].map(|()| {
        let mut log = TestLog::scattered(RUNS, |_| None);
        prepare(&mut log);
        log
    });
    act(&mut at_once);
    let progress = |log: &TestLog| {
        let counts = log.engine.counts(Q).unwrap_or_default();
        [counts.ready, counts.held, log.engine.list_messages()]
    };
    let mut before = progress(&paced);
    (paced.is_paced, paced.is_unchecked) = (true, false);
    act(&mut paced);
    paced.is_paced = false;
    while paced.next_timer().is_some() {
        before = progress(&paced);
        paced.tick(0);
        let changes = before.into_iter().zip(progress(&paced));
        assert!(changes.map(|(a, b)| a.abs_diff(b)).max() <= Some(TIMER_STEPS_MAX.into()));
    }
    assert_ne!(before, progress(&paced));
    assert_eq!(progress(&paced), progress(&at_once));
    assert_eq!(paced.dead(Q), at_once.dead(Q));
    paced
}

fn limit_to(length: u64) -> Op {
    configure(2, MessageSource::List, |it| it.length_max = Some(length))
}

#[test]
#[ignore = "long"]
fn a_lowered_limit_trims_in_steps_and_refuses_no_message_meanwhile() {
    let log = compare(
        |_| {},
        |log| {
            log.op(limit_to(5));
            assert_eq!(log.enqueue(plain(2)), Reply::Count(2));
        },
    );
    assert_eq!(log.states(), [5, 0, 0, u64::from(RUNS) - 3]);
}

#[test]
#[ignore = "long"]
fn the_first_message_after_a_redrive_trims_in_steps() {
    let log = compare(
        |log| {
            log.op(limit_to(5));
            log.op(Op::Redrive(None));
        },
        |log| assert_eq!(log.enqueue(plain(2)), Reply::Count(2)),
    );
    assert_eq!(log.states(), [5, 0, 0, u64::from(RUNS) - 3]);
}

#[test]
#[ignore = "long"]
fn a_consumer_gets_its_messages_in_steps_and_before_a_limit_kills_them() {
    let mut log = compare(
        |_| {},
        |log| {
            log.round(
                A,
                None,
                vec![(Q, attach(1, RUNS - 3, |_| {})), (Q, limit_to(1))],
            );
        },
    );
    let handed: Vec<_> = log.handed().into_iter().flat_map(|(_, ids)| ids).collect();
    assert!(handed.is_sorted() && handed.len() == RUNS as usize - 3);
    assert_eq!(log.counts().dead, 2);
}

#[test]
#[ignore = "long"]
fn the_deliveries_of_an_ended_session_fail_in_steps() {
    let hold = |log: &mut TestLog| drop(log.op(attach(1, RUNS, |_| {})));
    for action in [QueueAction::End(A), QueueAction::Open(session(1, 1))] {
        let log = compare(hold, |log| {
            assert_eq!(log.apply(action.clone()), ActionOutcome::Applied)
        });
        assert_eq!(log.states(), [RUNS.into(), 0, 0, 0]);
    }
}

#[test]
#[ignore = "long"]
fn the_held_messages_of_a_deleted_queue_are_released_in_steps() {
    let log = compare(
        |log| drop(log.take(RUNS)),
        |log| drop(log.op(delete(false, false))),
    );
    assert_eq!(log.engine.list_floor(), None);
}

#[test]
#[ignore = "long"]
fn only_commands_with_much_to_do_need_pacing() {
    let mut log = TestLog::scattered(LARGE_STEP_RUNS as u32 + 10, |_| None);
    let is_large = |log: &TestLog, action| log.engine.paceable_runs(&action) > LARGE_STEP_RUNS;
    let round = |operation| {
        QueueAction::Round(SessionRound {
            session: A,
            sequence: 0,
            events_seen: 0,
            batch: None,
            operations: vec![(Q, operation)],
        })
    };
    let by_bytes = |most| configure(2, MessageSource::List, |it| it.bytes_max = Some(most));
    for (small, large) in [
        (limit_to(10), limit_to(9)),
        (by_bytes(100), by_bytes(90)),
        (attach(1, 65_535, |_| {}), attach(1, u32::MAX, |_| {})),
    ] {
        assert!(!is_large(&log, round(small)) && is_large(&log, round(large)));
    }
    let ends = || {
        [
            QueueAction::End(A),
            QueueAction::Open(session(1, 1)),
            round(delete(false, false)),
        ]
    };
    assert_eq!(ends().map(|action| is_large(&log, action)), [false; 3]);
    log.take(u32::MAX);
    assert_eq!(ends().map(|action| is_large(&log, action)), [true; 3]);
    assert!(!is_large(&log, QueueAction::End(B)) && !is_large(&log, QueueAction::Open(A)));
    log.op(limit_to(9));
    assert!(!is_large(&log, round(Op::Enqueue(plain(1)))));
    log.apply(QueueAction::End(A));
    assert!(is_large(&log, round(Op::Enqueue(plain(1)))));
}

#[test]
fn safe_times_never_leave_more_expired_runs_than_a_command_kills() {
    let mut log = TestLog::scattered(RUNS, |index| Some(ms(u64::from(index) + 1)));
    let wanted = Timestamp::from_millis(1_000_000);
    let mut ready = Vec::new();
    while log.engine.now() < wanted {
        log.tick(log.engine.next_safe_time(wanted).as_millis());
        ready.push(log.counts().ready);
    }
    assert_eq!(ready, [15_000, 5_000, 0]);
}
