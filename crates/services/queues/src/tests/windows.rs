//! Queues over a partition's own records.

use super::*;

fn window(records: u32, start: Option<u64>) -> TestLog {
    let mut log = TestLog::new();
    log.batch(records);
    log.op(configure(
        1,
        MessageSource::Window(start.map(Offset::new)),
        |_| {},
    ));
    log
}

fn start_of(log: &TestLog) -> u64 {
    log.counts().window_start.unwrap().get()
}

#[test]
fn a_window_starts_within_the_log_and_is_only_pulled() {
    for (start, first) in [(Some(2), 2), (None, 5), (Some(99), 5)] {
        let mut log = window(5, start);
        log.op(attach(1, 9, |_| {}));
        log.batch(2);
        assert_eq!(log.engine.takeable(Q, None), Some(7 - first));
        log.tick(1);
        assert_eq!(log.inbox, []);
        assert_eq!(ids(&log.take(9)), Vec::from_iter(first..7));
        assert_eq!(log.enqueue(plain(1)), Reply::Refused(Refusal::Invalid));
    }
}

#[test]
fn the_start_passes_accepted_and_dead_records_and_returned_ones_go_first() {
    let mut log = window(9, Some(0));
    log.take(4);
    log.settle(lease(1, 1, 1), Settlement::Accept);
    log.settle(lease(2, 1, 1), Settlement::Requeue);
    assert_eq!(start_of(&log), 0);
    log.settle(lease(0, 1, 1), Settlement::Reject);
    assert_eq!(start_of(&log), 2);
    assert_eq!(ids(&log.take(2)), [2, 4]);
    assert_eq!((log.counts().bytes, log.counts().oldest_age), (0, None));
    assert_eq!(log.op(Op::Purge), Reply::Count(4));
    assert_eq!(log.states(), [0, 0, 3, 1]);
}

#[test]
fn messages_below_the_log_start_vanish_in_every_state() {
    let mut log = window(9, Some(0));
    log.op(attach(1, 9, |terms| terms.is_pulling = true));
    log.take_as(5, MessageTaker::Consumer(ConsumerNumber(1)));
    log.settle(lease(0, 1, 1), Settlement::Reject);
    log.settle(lease(1, 1, 1), Settlement::Fail(Some(ms(9))));
    log.settle(lease(2, 1, 1), Settlement::Requeue);
    log.inbox.clear();
    assert_eq!(log.advance_log_start(4), 4);
    assert_eq!(log.states(), [4, 0, 1, 0]);
    assert_eq!(log.inbox, [(A, SessionEvent::Freed(ConsumerNumber(1), 1))]);
    log.apply_command(&QueueCommand {
        is_paced: false,
        now: Timestamp::from_millis(0),
        log_start: Offset::new(7),
        action: QueueAction::Tick,
    });
    assert_eq!((log.states(), start_of(&log)), ([2, 0, 0, 0], 7));
}

#[test]
fn a_reset_ends_leases_and_never_repeats_a_serial() {
    let mut log = window(5, Some(0));
    log.take(3);
    log.settle(lease(0, 2, 1), Settlement::Reject);
    assert_eq!(log.op(Op::ResetWindow(Some(Offset::new(1)))), Reply::Done);
    assert_eq!(log.states(), [4, 0, 0, 1]);
    let runs = log.take(9);
    let serials: Vec<_> = runs.iter().map(|run| (run.messages, run.serial)).collect();
    assert_eq!(serials, [(run(1, 2), 2), (run(3, 2), 1)]);
    assert_eq!(
        log.settle(lease(2, 1, 1), Settlement::Accept),
        [(run(2, 1), LeaseFault::Ended)]
    );
    log.op(Op::ResetWindow(None));
    assert_eq!((log.states(), start_of(&log)), ([0, 0, 0, 1], 5));
}

#[test]
fn a_window_keeps_its_newest_hundred_thousand_dead_messages_and_counts_the_others() {
    let mut log = window(100_010, Some(0));
    log.take(u32::MAX);
    log.settle(lease(0, 100_010, 1), Settlement::Reject);
    let dead = log.engine.dead(Q, MessageId(0), u32::MAX);
    assert_eq!(dead[0].located.messages, run(10, 100_000));
    assert_eq!(log.counts().dropped.to_string(), "10 dead_letter_limit");
}

#[test]
fn a_window_passes_only_a_gap_that_it_has_reached() {
    let mut log = window(9, Some(0));
    let pass = |from, to| Op::PassGap(Offset::new(from)..Offset::new(to));
    assert_eq!(
        postcard::to_extend(&pass(1, 5), Vec::new()).unwrap(),
        [15, 1, 5]
    );
    assert_eq!(log.op(pass(1, 5)), Reply::Done);
    assert_eq!(ids(&log.take(2)), [0, 1]);
    log.op(pass(1, 5));
    assert_eq!(ids(&log.take(1)), [5]);
    log.op(pass(1, 5));
    assert_eq!(log.states(), [3, 0, 3, 0]);
    log.op(pass(6, 99));
    log.batch(1);
    assert_eq!(ids(&log.take(9)), [9]);
}
