//! Enqueueing: priorities, delays, expiry, length limits; and the records that lists keep alive.

use super::*;
use crate::DeathReason::{Expired, Overflow};

fn living(millis: u64, count: u32) -> EnqueueRun {
    EnqueueRun {
        ttl: Some(ms(millis)),
        ..plain(count)
    }
}

fn delayed(millis: u64, count: u32) -> EnqueueRun {
    EnqueueRun {
        delay: ms(millis),
        ..plain(count)
    }
}

#[test]
fn higher_priorities_go_first_up_to_the_queues_highest() {
    for (highest, order) in [(2, [1, 3, 4, 2, 0]), (u8::MAX, [4, 3, 1, 2, 0])] {
        let mut log = TestLog::list(|settings| settings.priority_max = highest);
        for priority in [0, 2, 1, 200, 255] {
            log.enqueue(EnqueueRun {
                priority,
                ..plain(1)
            });
        }
        assert_eq!(ids(&log.take(9)), order);
    }
}

#[test]
fn a_delayed_message_takes_its_position_when_due_and_lives_from_then_on() {
    let mut log = TestLog::list(|settings| settings.message_ttl = Some(ms(200)));
    log.enqueue(delayed(100, 2));
    log.enqueue(plain(1));
    log.tick(99);
    assert_eq!((log.states(), log.counts().bytes), ([1, 2, 0, 0], 30));
    log.tick(100);
    assert_eq!(ids(&log.take(1)), [0]);
    log.tick(299);
    assert_eq!(
        (log.dead(Q), log.next_timer()),
        (vec![(2, Expired)], Some(300))
    );
}

#[test]
fn the_shorter_time_to_live_applies_anywhere_in_the_queue() {
    let mut log = TestLog::list(|settings| settings.message_ttl = Some(ms(100)));
    log.enqueue(living(500, 1));
    log.enqueue(living(10, 1));
    log.tick(10);
    assert_eq!(
        (log.dead(Q), log.next_timer()),
        (vec![(1, Expired)], Some(100))
    );
}

#[test]
fn a_held_message_does_not_expire_but_keeps_its_expiry() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(living(100, 3));
    log.take(3);
    log.now = 50;
    log.settle(lease(0, 1, 1), Settlement::Requeue);
    log.tick(100);
    assert_eq!(log.states(), [0, 0, 2, 1]);
    log.settle(lease(1, 1, 1), Settlement::Requeue);
    assert_eq!(log.dead(Q), [(0, Expired), (1, Expired)]);
    assert_eq!(log.settle(lease(2, 1, 1), Settlement::Accept), []);
}

#[test]
fn a_time_to_live_of_zero_delivers_when_due_or_never() {
    let mut log = TestLog::list(|settings| settings.message_ttl = Some(ms(0)));
    log.op(attach(1, 2, |_| {}));
    assert_eq!(log.enqueue(plain(1)), Reply::Count(1));
    log.enqueue(delayed(10, 2));
    log.tick(15);
    assert_eq!(log.enqueue(plain(1)), Reply::Count(1));
    assert_eq!(log.handed(), [(1, vec![0]), (1, vec![1])]);
    assert_eq!(log.dead(Q), [(2, Expired), (3, Expired)]);
}

#[test]
fn a_full_queue_follows_its_overflow_policy_after_serving_consumers() {
    for (overflow, accepted, dead, left) in [
        (QueueOverflow::DropHead, 5, vec![1, 2], [3, 4]),
        (QueueOverflow::Reject, 3, vec![], [1, 2]),
        (QueueOverflow::RejectAndDeadLetter, 3, vec![3, 4], [1, 2]),
    ] {
        for (length_max, bytes_max) in [(Some(2), None), (None, Some(29))] {
            let mut log = TestLog::list(|settings| {
                (settings.length_max, settings.bytes_max) = (length_max, bytes_max);
                settings.overflow = overflow;
            });
            log.op(attach(1, 1, |_| {}));
            assert_eq!(
                log.enqueue(EnqueueRun {
                    bytes: 54,
                    ..plain(5)
                }),
                Reply::Count(accepted)
            );
            assert_eq!(log.handed(), [(1, vec![0])]);
            let dead: Vec<_> = dead.iter().map(|id| (*id, Overflow)).collect();
            assert_eq!(log.dead(Q), dead);
            assert_eq!(ids(&log.take(9)), left);
        }
    }
}

#[test]
fn a_message_that_returns_to_a_full_queue_is_its_head_and_is_dropped() {
    let mut log = TestLog::list(|settings| settings.length_max = Some(2));
    log.enqueue(plain(2));
    let serial = log.take(1)[0].serial;
    log.enqueue(plain(1));
    log.op(Op::Settle(vec![lease(0, 1, serial)], Settlement::Requeue));
    assert_eq!(log.dead(Q), [(0, Overflow)]);
    assert_eq!(ids(&log.take(9)), [1, 2]);
}

#[test]
fn delayed_messages_count_towards_the_length() {
    for (overflow, accepted) in [(QueueOverflow::Reject, 2), (QueueOverflow::DropHead, 3)] {
        let mut log = TestLog::list(|settings| {
            (settings.length_max, settings.overflow) = (Some(2), overflow);
        });
        assert_eq!(log.enqueue(delayed(10, 3)), Reply::Count(accepted));
        assert_eq!(log.counts().delayed, 2);
    }
}

#[test]
fn only_a_newer_revision_replaces_the_settings() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(3));
    for (revision, ready) in [(1, 3), (2, 1)] {
        let shorter = configure(revision, MessageSource::Window(None), |new| {
            new.length_max = Some(1)
        });
        assert_eq!(log.op(shorter), Reply::Done);
        assert_eq!(
            (log.counts().ready, log.counts().window_start),
            (ready, None)
        );
    }
    assert_eq!(log.engine.queues().collect::<Vec<_>>(), [(Q, 2)]);
}

#[test]
fn records_outside_the_batch_or_already_in_the_queue_are_refused() {
    let mut log = TestLog::list(|_| {});
    let invalid = Reply::Refused(Refusal::Invalid);
    assert_eq!(log.op(Op::Enqueue(plain(1))), invalid);
    assert_eq!(log.op(Op::ResetWindow(None)), invalid);
    let batch = Some(log.batch(3));
    let runs = [(2, 2), (1, 2), (0, 2), (0, 1)];
    let runs = runs.map(|(first, count)| {
        (
            Q,
            Op::Enqueue(EnqueueRun {
                first,
                ..plain(count)
            }),
        )
    });
    let replies = log.round(A, batch, runs.to_vec());
    assert_eq!(
        replies,
        [invalid.clone(), Reply::Count(2), invalid, Reply::Count(1)]
    );
}

#[test]
fn counts_give_exact_bytes_and_the_oldest_age() {
    let mut log = TestLog::list(|_| {});
    assert_eq!(log.counts(), QueueCounts::default());
    log.enqueue(EnqueueRun {
        bytes: 11,
        ..plain(3)
    });
    assert_eq!(log.counts().bytes, 11);
    assert_eq!(log.take(3).len(), 1);
    log.now = 40;
    log.enqueue(plain(1));
    log.tick(100);
    assert_eq!(
        (log.counts().bytes, log.counts().oldest_age),
        (10, Some(ms(100)))
    );
    log.settle(lease(0, 3, 1), Settlement::Accept);
    assert_eq!(log.counts().oldest_age, Some(ms(60)));
}

#[test]
fn purge_spares_held_and_dead_messages_and_delete_does_not() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(3));
    log.enqueue(delayed(10, 1));
    log.take(2);
    log.settle(lease(0, 1, 1), Settlement::Reject);
    assert_eq!(log.op(Op::Purge), Reply::Count(2));
    assert_eq!(log.states(), [0, 0, 1, 1]);
    log.enqueue(delayed(10, 4));
    assert_eq!(log.op(delete(false, false)), Reply::Count(4));
    assert_eq!((log.engine.list_floor(), log.next_timer()), (None, None));
}

#[test]
fn a_move_frees_the_log_start_for_every_queue_of_a_record() {
    let mut log = TestLog::list(|_| {});
    let other = QueueNumber(2);
    let batch = Some(log.batch(4));
    let operations = vec![
        (Q, Op::Enqueue(plain(4))),
        (other, configure(1, MessageSource::List, |_| {})),
        (
            other,
            Op::Enqueue(EnqueueRun {
                first: 3,
                ..plain(1)
            }),
        ),
        (
            other,
            Op::Take {
                count: 1,
                taker: timed(9),
            },
        ),
    ];
    log.round(A, batch, operations);
    log.take(4);
    log.settle(lease(1, 1, 1), Settlement::Accept);
    assert_eq!(log.advance_log_start(4), 0);
    assert_eq!(log.engine.live_estimate(offsets(1..9)), 3);
    assert_eq!(
        log.engine.live_records(offsets(0..9), 2),
        [(Offset::ZERO, 1), (Offset::new(2), 1)]
    );
    let from = log.engine.live_records(offsets(0..9), 9);
    assert_eq!(from, [(Offset::ZERO, 1), (Offset::new(2), 2)]);

    let batch = log.batch(2);
    let miscounted = QueueAction::Moved {
        batch,
        from: from.clone(),
    };
    assert_eq!(log.apply(miscounted), ActionOutcome::Resend);
    log.settle(lease(0, 1, 1), Settlement::Accept);
    let moved = QueueAction::Moved {
        batch: log.batch(3),
        from,
    };
    assert_eq!(log.apply(moved.clone()), ActionOutcome::Applied);
    assert_eq!(log.apply(moved), ActionOutcome::Resend);
    assert_eq!(log.advance_log_start(9), 7);
    let at = |messages, offset| {
        [LocatedRun {
            messages,
            offset: Offset::new(offset),
        }]
    };
    assert_eq!(log.engine.locate(Q, &lease(0, 4, 1)), at(run(2, 2), 7));
    assert_eq!(log.engine.locate(other, &lease(0, 4, 1)), at(run(3, 1), 8));
}

#[test]
fn a_list_takes_records_only_at_its_mark_and_moves_it_past_those_it_takes() {
    let mut log =
        TestLog::list(|it| (it.length_max, it.overflow) = (Some(5), QueueOverflow::Reject));
    // New, repeated, half of it over the limit, all of it.
    for (mark, first, count, reached, ready) in [
        (0, 2, 3, 5, 3),
        (0, 2, 3, 5, 3),
        (5, 6, 4, 8, 5),
        (8, 9, 1, 8, 5),
    ] {
        let batch = Some(log.batch(count));
        let operation = Op::EnqueueOnce {
            mark: Offset::new(mark),
            first: Offset::new(first),
            run: plain(count),
        };
        assert_eq!(
            log.round(A, batch, vec![(Q, operation)]),
            [Reply::Count(reached)]
        );
        assert_eq!(log.counts().ready, ready);
    }
}

#[test]
fn a_list_is_drained_only_without_waiting_held_and_dead_messages() {
    let mut log = TestLog::list(|_| {});
    let close = Op::DeleteIfDrained { if_unused: false };
    let not_empty = Reply::Refused(Refusal::NotEmpty);
    log.enqueue(plain(1));
    assert_eq!(log.op(close.clone()), not_empty);
    log.take(1);
    assert_eq!(log.op(close.clone()), not_empty);
    log.settle(lease(0, 1, 1), Settlement::Reject);
    assert_eq!(log.states(), [0, 0, 0, 1]);
    assert_eq!(log.op(close.clone()), not_empty);
    log.op(Op::RemoveDead(None));
    assert_eq!(log.op(close), Reply::Count(0));
    let closed = Reply::Refused(Refusal::UnknownQueue);
    assert_eq!(log.enqueue(plain(1)), closed);
}

#[test]
fn a_redrive_stops_at_each_length_limit() {
    for (length_max, bytes_max) in [(Some(3), None), (None, Some(39))] {
        let mut log = TestLog::list(|it| (it.length_max, it.bytes_max) = (length_max, bytes_max));
        log.enqueue(plain(7));
        log.take(2);
        assert_eq!(log.states(), [1, 0, 2, 4]);
        for is_full in [true, false] {
            let reply = log.op(Op::RedriveWithinLimits(None));
            assert_eq!(reply, Reply::Redriven { count: 2, is_full });
            assert_eq!(log.counts().ready, 3);
            log.take(2);
        }
    }
}

#[test]
fn a_dead_letter_larger_than_the_queue_holds_up_no_later_one() {
    let mut log = TestLog::list(|it| it.bytes_max = Some(25));
    log.enqueue(EnqueueRun {
        bytes: 30,
        ..plain(1)
    });
    log.enqueue(plain(3));
    log.take(2);
    assert_eq!(log.states(), [0, 0, 2, 2]);
    let reply = log.op(Op::RedriveWithinLimits(None));
    assert_eq!(
        reply,
        Reply::Redriven {
            count: 1,
            is_full: true
        }
    );
}
