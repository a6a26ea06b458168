//! Settlements, timeouts and dead letters.

use super::*;
use crate::LeaseFault::{Ended, Unknown};

#[test]
fn each_way_back_keeps_the_messages_position_and_marks_it_differently() {
    for (how, failures, is_redelivered) in [
        (Settlement::Fail(None), 1, true),
        (Settlement::Requeue, 0, true),
        (Settlement::Unsent, 0, false),
    ] {
        let mut log = TestLog::list(|_| {});
        log.enqueue(plain(5));
        log.take(3);
        assert_eq!(log.settle(lease(1, 1, 1), how), []);
        let runs = log.take(9);
        let messages = run(1, 1);
        assert_eq!(
            runs[0],
            HandedRun {
                messages,
                serial: 2,
                failures,
                is_redelivered
            }
        );
        assert_eq!(ids(&runs), [1, 3, 4]);
        let counts = log.counts();
        assert_eq!(
            (counts.delivered_total, counts.redelivered_total),
            (6, is_redelivered.into())
        );
    }
}

#[test]
fn faults_tell_an_ended_lease_from_an_unknown_message() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(6));
    log.take(5);
    log.settle(lease(0, 1, 1), Settlement::Accept);
    log.settle(lease(2, 1, 1), Settlement::Reject);
    log.settle(lease(3, 1, 1), Settlement::Requeue);
    log.take(1);
    assert_eq!(
        log.settle(lease(0, u32::MAX, 1), Settlement::Accept),
        [
            (run(0, 1), Unknown),
            (run(2, 2), Ended),
            (run(5, 1), Ended),
            (run(6, u32::MAX - 6), Unknown)
        ]
    );
    assert_eq!(
        (log.states(), log.counts().accepted_total),
        ([1, 0, 1, 1], 3)
    );
    let beyond = lease(u64::MAX, 2, 1);
    assert_eq!(
        log.settle(beyond, Settlement::Accept),
        [(beyond.messages, Unknown)]
    );
}

#[test]
fn a_timed_lease_fails_at_its_end_unless_it_was_extended() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(3));
    log.take_as(2, timed(100));
    log.take(1);
    log.now = 99;
    assert_eq!(log.settle(lease(1, 2, 1), Settlement::Extend(ms(100))), []);
    let ends = [
        lease(0, 3, 1),
        lease(1, 2, 1),
        lease(2, 1, 1),
        lease(0, 1, 2),
    ]
    .map(|lease| log.engine.lease_end(Q, &lease).map(Timestamp::as_millis));
    assert_eq!(
        (ends, log.next_timer()),
        ([Some(100), Some(199), None, None], Some(100))
    );
    log.now = 100;
    assert_eq!(
        log.settle(lease(0, 1, 1), Settlement::Extend(ms(100))),
        [(run(0, 1), Ended)]
    );
    let located = LocatedRun {
        messages: run(1, 2),
        offset: Offset::new(1),
    };
    assert_eq!(log.engine.locate(Q, &lease(0, 3, 1)), [located]);
    assert_eq!(log.take(1)[0].failures, 1);
}

#[test]
fn backoff_doubles_up_to_its_limit_and_a_given_wait_replaces_it() {
    let mut log = TestLog::list(|settings| {
        settings.backoff = ms(10);
        settings.backoff_max = ms(30);
    });
    log.enqueue(plain(1));
    for (given, wait) in [
        (None, 10),
        (None, 20),
        (None, 30),
        (Some(ms(500)), 500),
        (None, 30),
    ] {
        let serial = log.take(1)[0].serial;
        log.settle(lease(0, 1, serial), Settlement::Fail(given));
        let due = log.now + wait;
        assert_eq!((log.states(), log.next_timer()), ([0, 1, 0, 0], Some(due)));
        log.tick(due);
    }
}

#[test]
fn a_message_dies_at_the_delivery_limit_and_a_redrive_restarts_it_with_a_new_serial() {
    let mut log = TestLog::list(|settings| {
        settings.failures_max = Some(2);
        settings.message_ttl = Some(ms(50));
    });
    log.enqueue(plain(2));
    log.now = 7;
    for serial in [1, 2] {
        log.take(2);
        log.settle(lease(0, 2, serial), Settlement::Fail(None));
    }
    let dead = DeadRun {
        located: LocatedRun {
            messages: run(1, 1),
            offset: Offset::new(1),
        },
        reason: DeathReason::DeliveryLimit,
        failures: 2,
        died_at: Timestamp::from_millis(7),
    };
    assert_eq!(log.engine.dead(Q, MessageId(1), 9), [dead]);
    assert_eq!(
        log.engine.dead(Q, MessageId(0), 1)[0].located.messages,
        run(0, 1)
    );
    assert_eq!(log.op(Op::Redrive(Some(vec![run(1, 9)]))), Reply::Count(1));
    log.tick(1000);
    let again = HandedRun {
        messages: run(1, 1),
        serial: 3,
        failures: 0,
        is_redelivered: true,
    };
    assert_eq!(log.take(9), [again]);
}

#[test]
fn the_policy_decides_what_becomes_of_dead_letters() {
    for (policy, kept, forwarded) in [
        (DeadLetterPolicy::Discard, 0, vec![]),
        (DeadLetterPolicy::Keep, 2, vec![]),
        (DeadLetterPolicy::Forward, 2, vec![Q]),
    ] {
        let mut log = TestLog::list(|settings| settings.dead_letters = policy);
        log.enqueue(plain(2));
        log.take(2);
        log.settle(lease(0, 2, 1), Settlement::Reject);
        assert_eq!((log.counts().dead, log.counts().dead_total), (kept, 2));
        assert_eq!(log.engine.to_forward(), forwarded);
        assert_eq!(log.engine.list_floor().is_some(), kept > 0);
        assert_eq!(log.op(Op::RemoveDead(None)), Reply::Count(kept));
        assert_eq!(
            (log.engine.to_forward(), log.engine.list_floor()),
            (vec![], None)
        );
    }
}

#[test]
fn an_owner_settles_by_id_and_can_be_released() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(4));
    for owner in [1, 2] {
        log.take_as(
            2,
            MessageTaker::Request(LeaseTerm::Timed(ms(9)), Some(OwnerTag(owner))),
        );
    }
    let owned = LeaseRun {
        messages: run(1, 2),
        claim: LeaseClaim::Owner(OwnerTag(1)),
    };
    assert_eq!(log.settle(owned, Settlement::Accept), [(run(2, 1), Ended)]);
    assert_eq!(log.op(Op::ReleaseOwner(OwnerTag(2))), Reply::Count(2));
    let runs = log.take(9);
    assert_eq!((ids(&runs), runs[0].failures), (vec![2, 3], 1));
}
