//! The counts of dropped messages. The twin shows that snapshots keep them.

use super::*;

#[test]
fn each_death_is_counted_by_its_reason_only_where_it_is_discarded() {
    let outcomes = [
        (
            DeadLetterPolicy::Discard,
            "2 rejected, 4 expired, 1 overflow, 3 delivery_limit",
        ),
        (DeadLetterPolicy::Keep, ""),
    ];
    for (policy, expected) in outcomes {
        let mut log = TestLog::list(|settings| {
            settings.dead_letters = policy;
            (settings.length_max, settings.failures_max) = (Some(9), Some(1));
            settings.message_ttl = Some(ms(10));
        });
        log.enqueue(plain(10));
        log.take(5);
        log.settle(lease(1, 2, 1), Settlement::Reject);
        log.settle(lease(3, 3, 1), Settlement::Fail(None));
        log.tick(10);
        assert_eq!(log.counts().dropped.to_string(), expected);
        log.op(delete(false, false));
        assert_eq!(log.engine.drops().count(), 0);
    }
}

#[test]
fn what_an_operator_removes_is_not_counted_but_a_letter_without_a_route_is() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(9));
    log.take(6);
    log.settle(lease(0, 6, 1), Settlement::Reject);
    assert_eq!(log.op(Op::Purge), Reply::Count(3));
    assert_eq!(
        log.op(Op::RemoveDead(Some(vec![run(0, 1)]))),
        Reply::Count(1)
    );
    assert_eq!(
        log.op(DropReason::Unroutable.removal(vec![run(0, 3)])),
        Reply::Count(2)
    );
    assert_eq!(
        log.op(DropReason::Cycle.removal(vec![run(3, 1)])),
        Reply::Count(1)
    );
    assert_eq!(log.op(Op::RemoveDead(None)), Reply::Count(2));
    assert_eq!(log.counts().dropped.to_string(), "2 unroutable, 1 cycle");
}

#[test]
fn retention_counts_a_windows_messages_in_every_state_but_not_accepted_ones() {
    let mut log = TestLog::new();
    log.op(configure(1, MessageSource::Window(None), |_| {}));
    log.batch(10);
    log.take(5);
    log.settle(lease(0, 1, 1), Settlement::Accept);
    log.settle(lease(1, 1, 1), Settlement::Reject);
    log.settle(lease(2, 1, 1), Settlement::Requeue);
    log.settle(lease(3, 1, 1), Settlement::Fail(Some(ms(5))));
    log.advance_log_start(8);
    assert_eq!(log.counts().dropped.to_string(), "7 retention");
    assert_eq!(log.states(), [2, 0, 0, 0]);
}

#[test]
fn a_take_shrinks_so_that_one_bad_message_dies_alone() {
    for attempts in [2, 3, 5, 21] {
        let mut log = TestLog::list(|settings| {
            settings.dead_letters = DeadLetterPolicy::Discard;
            settings.failures_max = Some(attempts);
        });
        log.enqueue(plain(200));
        while log.counts().ready > 0 {
            let taken = log.take(log.engine.take_size(Q, 500));
            let how = match ids(&taken).contains(&77) {
                true => Settlement::Fail(None),
                false => Settlement::Accept,
            };
            for one in taken {
                log.settle(one.lease(), how);
            }
        }
        assert_eq!(log.counts().accepted_total, 199, "{attempts} attempts");
    }
}

#[test]
fn the_size_of_a_take_halves_from_half_the_limit_on() {
    let settings = QueueSettings {
        failures_max: Some(6),
        ..QueueSettings::default()
    };
    let size = |runs: &[(u32, u32)]| settings.take_size(100, runs.iter().copied());
    assert_eq!(
        [0, 1, 2, 3, 4, 5].map(|failures| size(&[(100, failures)])),
        [100, 100, 100, 50, 25, 1]
    );
    assert_eq!(size(&[(7, 0), (1, 5), (90, 0)]), 7);
    assert_eq!(size(&[(7, 0), (1, 4), (90, 0)]), 25);
}
