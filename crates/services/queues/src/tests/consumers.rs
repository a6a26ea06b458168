//! Which consumer receives which message, and when a queue is unused.

use super::*;

fn detach(number: u64) -> Op {
    Op::Detach(ConsumerNumber(number))
}

#[test]
fn equal_consumers_share_runs_and_alternate_single_messages() {
    let mut log = TestLog::list(|_| {});
    log.op(attach(1, 100, |_| {}));
    log.op(attach(2, 100, |_| {}));
    log.enqueue(plain(4));
    assert_eq!(log.handed(), [(1, vec![0, 1]), (2, vec![2, 3])]);
    for _ in 0..3 {
        log.enqueue(plain(1));
    }
    assert_eq!(log.handed(), [(1, vec![4]), (2, vec![5]), (1, vec![6])]);
}

#[test]
fn a_lower_priority_receives_only_while_the_higher_is_at_its_limit() {
    let mut log = TestLog::list(|_| {});
    log.op(attach(1, 100, |_| {}));
    log.op(attach(2, 2, |terms| terms.priority = 5));
    log.enqueue(plain(3));
    assert_eq!(log.handed(), [(1, vec![2]), (2, vec![0, 1])]);
    log.settle(lease(0, 1, 1), Settlement::Accept);
    log.enqueue(plain(1));
    assert_eq!(log.handed(), [(2, vec![3])]);
}

#[test]
fn limits_of_the_consumer_and_of_the_queue_hold_messages_back() {
    let mut log = TestLog::list(|settings| settings.held_max = Some(3));
    log.enqueue(plain(9));
    log.op(attach(1, 1, |_| {}));
    assert_eq!(log.op(Op::SetLimit(ConsumerNumber(1), 9)), Reply::Done);
    assert_eq!(log.handed(), [(1, vec![0]), (1, vec![1, 2])]);
    assert_eq!(log.engine.takeable(Q, None), Some(0));
    assert_eq!(log.take(1), []);
    log.op(Op::SetLimit(ConsumerNumber(1), 1));
    log.settle(lease(0, 2, 1), Settlement::Accept);
    assert_eq!(log.handed(), []);
    assert_eq!(log.engine.takeable(Q, None), Some(2));
}

#[test]
fn an_exclusive_consumer_shares_with_none_and_unknown_ones_are_refused() {
    let mut log = TestLog::list(|_| {});
    let exclusive = attach(2, 1, |terms| terms.is_exclusive = true);
    log.op(attach(1, 1, |_| {}));
    assert_eq!(
        log.op(attach(1, 1, |_| {})),
        Reply::Refused(Refusal::Invalid)
    );
    let refused = Reply::Refused(Refusal::ExclusiveConsumer);
    assert_eq!(log.op(exclusive.clone()), refused);
    log.op(detach(1));
    assert_eq!(log.op(exclusive), Reply::Done);
    assert_eq!(log.op(attach(3, 1, |_| {})), refused);
    let taker = MessageTaker::Consumer(ConsumerNumber(2));
    for operation in [
        detach(2),
        Op::SetLimit(ConsumerNumber(2), 1),
        Op::Take { count: 1, taker },
    ] {
        assert_eq!(
            log.op_by(B, operation),
            Reply::Refused(Refusal::UnknownConsumer)
        );
    }
    assert_eq!(log.engine.takeable(Q, Some((B, ConsumerNumber(2)))), None);
}

#[test]
fn the_single_active_consumer_is_replaced_when_it_leaves_or_has_settled_for_a_higher_priority() {
    let mut log = TestLog::list(|settings| settings.is_single_active = true);
    log.op(attach(1, 1, |_| {}));
    log.op(attach(2, 1, |_| {}));
    log.enqueue(plain(9));
    assert_eq!(log.handed(), [(1, vec![0])]);
    log.op(detach(1));
    log.op(attach(3, 1, |terms| terms.priority = 1));
    assert_eq!(log.handed(), [(2, vec![1])]);
    log.settle(lease(1, 1, 1), Settlement::Accept);
    assert_eq!(log.handed(), [(3, vec![2])]);
    log.op(configure(2, MessageSource::List, |_| {}));
    assert_eq!(log.handed(), [(2, vec![3])]);
}

#[test]
fn a_pulling_consumer_takes_within_its_limit_and_learns_of_ended_leases() {
    let mut log = TestLog::list(|_| {});
    let consumer = ConsumerNumber(1);
    log.op(attach(1, 2, |terms| {
        terms.is_pulling = true;
        terms.lease = LeaseTerm::Timed(ms(10));
    }));
    log.enqueue(plain(5));
    assert_eq!(log.engine.takeable(Q, Some((A, consumer))), Some(2));
    assert_eq!(
        ids(&log.take_as(9, MessageTaker::Consumer(consumer))),
        [0, 1]
    );
    log.settle(lease(0, 2, 1), Settlement::Extend(ms(20)));
    assert_eq!(log.inbox, []);
    log.tick(20);
    assert_eq!(log.inbox, [(A, SessionEvent::Freed(consumer, 2))]);
}

#[test]
fn a_detached_consumers_messages_stay_held_and_do_not_count_for_its_successor() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(3));
    log.op(attach(1, 1, |_| {}));
    assert_eq!(log.op(detach(1)), Reply::Detached { is_unused: false });
    log.op(attach(1, 1, |_| {}));
    assert_eq!(log.settle(lease(0, 1, 1), Settlement::Accept), []);
    assert_eq!(log.handed(), [(1, vec![0]), (1, vec![1])]);
}

#[test]
fn no_delivery_follows_the_reply_to_a_detach() {
    let mut log = TestLog::list(|_| {});
    log.op(attach(1, 9, |_| {}));
    let batch = Some(log.batch(2));
    log.round(A, batch, vec![(Q, Op::Enqueue(plain(2))), (Q, detach(1))]);
    assert_eq!(log.inbox, []);
    let runs = log.take(9);
    assert_eq!((ids(&runs), runs[0].is_redelivered), (vec![0, 1], false));
}

#[test]
fn an_auto_delete_queue_is_unused_once_its_last_consumer_leaves() {
    let mut log = TestLog::list(|settings| settings.is_auto_delete = true);
    log.op(attach(1, 1, |_| {}));
    log.op(attach(2, 1, |_| {}));
    assert_eq!(log.op(detach(1)), Reply::Detached { is_unused: false });
    assert_eq!(log.engine.unused(), []);
    assert_eq!(log.op(detach(2)), Reply::Detached { is_unused: true });
    assert_eq!(log.engine.unused(), [Q]);
    assert_eq!(log.enqueue(plain(1)), Reply::Refused(Refusal::UnknownQueue));

    let mut log = TestLog::list(|settings| settings.is_auto_delete = true);
    log.op(attach(1, 1, |_| {}));
    log.apply(QueueAction::End(A));
    assert_eq!(log.engine.unused(), [Q]);
}

#[test]
fn a_queue_is_unused_after_its_time_without_a_consumer_a_take_or_a_touch() {
    let mut log = TestLog::list(|settings| settings.unused_after = Some(ms(100)));
    for (now, operation, timer) in [
        (10, Op::Touch, Some(110)),
        (
            20,
            Op::Take {
                count: 1,
                taker: timed(1),
            },
            Some(120),
        ),
        (30, Op::Purge, Some(120)),
        (40, attach(1, 1, |_| {}), None),
        (500, detach(1), Some(600)),
    ] {
        log.now = now;
        log.op(operation);
        assert_eq!(log.next_timer(), timer);
    }
    log.tick(600);
    assert_eq!((log.engine.unused(), log.next_timer()), (vec![Q], None));
}

#[test]
fn a_conditional_delete_leaves_an_unused_queue_that_a_plain_one_removes() {
    let mut log = TestLog::list(|_| {});
    log.op(attach(1, 1, |_| {}));
    log.enqueue(plain(2));
    assert_eq!(log.op(delete(true, false)), Reply::Refused(Refusal::InUse));
    assert_eq!(
        log.op(delete(false, true)),
        Reply::Refused(Refusal::NotEmpty)
    );
    log.op(Op::Purge);
    log.inbox.clear();
    assert_eq!(log.op(delete(false, true)), Reply::Count(0));
    assert_eq!(log.inbox, [(A, SessionEvent::Cancelled(ConsumerNumber(1)))]);
    assert_eq!((log.engine.unused(), log.states()), (vec![Q], [0; 4]));
    for operation in [
        configure(2, MessageSource::List, |_| {}),
        Op::Touch,
        Op::RemoveDead(None),
    ] {
        assert_eq!(log.op(operation), Reply::Refused(Refusal::UnknownQueue));
    }
    assert_eq!(log.op(delete(false, false)), Reply::Count(0));
    assert_eq!((log.engine.unused(), log.engine.counts(Q)), (vec![], None));
}
