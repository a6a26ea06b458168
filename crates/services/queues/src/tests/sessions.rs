//! Rounds, batches, outboxes and the end of a session.

use super::*;

#[test]
fn only_the_next_round_applies() {
    let mut log = TestLog::list(|_| {});
    let batch = log.batch(2);
    let first = log.next_round(A, Some(batch), vec![(Q, Op::Enqueue(plain(2)))]);
    let second = log.next_round(A, None, vec![(Q, Op::Purge)]);
    let (first, second) = (QueueAction::Round(first), QueueAction::Round(second));
    assert_eq!(log.apply(second.clone()), ActionOutcome::Resend);
    assert_eq!(log.apply(first.clone()), ActionOutcome::Applied);
    log.engine.batch(batch.crc, offsets(2..4));
    assert_eq!(log.apply(first), ActionOutcome::Applied);
    assert_eq!(log.counts().ready, 2);
    assert_eq!(log.apply(second), ActionOutcome::Applied);
    assert_eq!(log.replies, [Reply::Count(2)]);
}

#[test]
fn a_claim_matches_only_the_last_batch_and_only_once() {
    let mut log = TestLog::list(|_| {});
    let (earlier, last) = (log.batch(1), log.batch(1));
    let mut round = log.next_round(A, Some(earlier), vec![(Q, Op::Enqueue(plain(1)))]);
    for (batch, outcome) in [
        (earlier, ActionOutcome::Resend),
        (BatchClaim { records: 2, ..last }, ActionOutcome::Resend),
        (last, ActionOutcome::Applied),
    ] {
        round.batch = Some(batch);
        assert_eq!(log.apply(QueueAction::Round(round.clone())), outcome);
    }
    assert_eq!(ids(&log.take(9)), [1]);
    let again = log.next_round(B, Some(last), vec![(Q, Op::Enqueue(plain(1)))]);
    assert_eq!(log.apply(QueueAction::Round(again)), ActionOutcome::Resend);
}

#[test]
fn a_batch_below_the_log_start_cannot_be_claimed() {
    let mut log = TestLog::list(|_| {});
    let batch = log.batch(2);
    assert_eq!(log.advance_log_start(1), 1);
    let round = log.next_round(A, Some(batch), vec![(Q, Op::Enqueue(plain(2)))]);
    assert_eq!(log.apply(QueueAction::Round(round)), ActionOutcome::Resend);
}

#[test]
fn events_stay_until_they_are_seen_and_replies_precede_deliveries() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(1));
    let operations = vec![
        (Q, attach(7, 1, |_| {})),
        (QueueNumber(9), Op::Skip),
        (QueueNumber(9), Op::Touch),
    ];
    log.round(B, None, operations);
    let events = log.engine.events(B, 0, 9).unwrap();
    let replies = vec![
        Reply::Done,
        Reply::Skipped,
        Reply::Refused(Refusal::UnknownQueue),
    ];
    assert_eq!(
        events[0],
        SessionEvent::Replies {
            sequence: 1,
            replies
        }
    );
    assert!(matches!(
        events[1..],
        [SessionEvent::Handed(ConsumerNumber(7), _)]
    ));
    assert_eq!(log.engine.events(B, 0, 1).unwrap(), events[..1]);
    assert_eq!(log.engine.events(B, 1, 9).unwrap(), events[1..]);

    let mut round = log.next_round(B, None, Vec::new());
    round.events_seen = 1;
    log.apply(QueueAction::Round(round));
    assert_eq!(log.engine.events(B, 0, 9).unwrap(), []);
    assert_eq!(log.engine.events(B, 1, 9).unwrap(), events[1..]);
}

#[test]
fn a_later_session_ends_the_earlier_one_for_good() {
    let mut log = TestLog::list(|_| {});
    assert_eq!(log.apply(QueueAction::Open(A)), ActionOutcome::Applied);
    log.enqueue(plain(1));
    log.take(1);
    let later = session(1, 1);
    assert_eq!(log.apply(QueueAction::Open(later)), ActionOutcome::Applied);
    assert_eq!(log.engine.sessions(), [later, B]);
    assert_eq!(log.states(), [1, 0, 0, 0]);
    assert_eq!(log.engine.events(A, 0, 1), None);
    let round = QueueAction::Round(log.next_round(A, None, Vec::new()));
    assert_eq!(log.apply(round), ActionOutcome::SessionEnded);
    assert_eq!(log.apply(QueueAction::Open(A)), ActionOutcome::SessionEnded);
    log.apply(QueueAction::End(A));
    assert_eq!(log.engine.sessions(), [later, B]);
    log.apply(QueueAction::End(later));
    assert_eq!(
        log.apply(QueueAction::Open(later)),
        ActionOutcome::SessionEnded
    );
}

#[test]
fn the_end_of_a_session_fails_its_deliveries_but_not_timed_ones() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(2));
    log.take_as(1, timed(100));
    log.op(attach(1, 5, |_| {}));
    log.op_by(B, attach(2, 5, |_| {}));
    assert_eq!(log.handed(), [(1, vec![1])]);
    log.apply(QueueAction::End(A));
    let again = HandedRun {
        messages: run(1, 1),
        serial: 2,
        failures: 1,
        is_redelivered: true,
    };
    assert_eq!(
        log.inbox,
        [(B, SessionEvent::Handed(ConsumerNumber(2), vec![again]))]
    );
    assert_eq!(log.counts().consumers, 1);
    let accept = Op::Settle(vec![lease(0, 1, 1)], Settlement::Accept);
    assert_eq!(log.op_by(B, accept), Reply::Settled(Vec::new()));
}

#[test]
fn time_never_goes_back() {
    let mut log = TestLog::new();
    log.tick(50);
    log.tick(20);
    assert_eq!(log.engine.now(), Timestamp::from_millis(50));
}

#[test]
fn a_clone_does_not_see_later_commands() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(5));
    let (clone, bytes) = (log.engine.clone(), log.engine.encode());
    log.take(3);
    log.settle(lease(0, 3, 1), Settlement::Accept);
    assert_eq!(clone.encode(), bytes);
}
