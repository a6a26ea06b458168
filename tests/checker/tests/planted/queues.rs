//! The rules for queues: each finds its anomaly, and none is fooled by unknown outcomes or by clocks.

use std::time::Duration;

use checker::queues::Verdict::{Accept, Extend, Fail, Reject, Requeue};
use checker::queues::{
    Dead, Delivered, Handled, Message, Outcome, QueueAnomaly, QueueExpectations, QueueHistory,
    Sent, Settled, Verdict, check_queue,
};

const LIMIT: u32 = 2;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn message() -> Message {
    Message {
        id: "0-1".to_owned(),
        value: "a".to_owned(),
    }
}

/// The history of one message, which is confirmed at 1 ms. Requests take 1 ms, and leases last for 1 s.
#[derive(Clone)]
struct Story(QueueHistory);

impl Story {
    fn sent(outcome: Outcome) -> Self {
        let (value, began) = (message().value, ms(0));
        Self(QueueHistory {
            sends: vec![Sent {
                value,
                began,
                outcome,
            }],
            ..QueueHistory::default()
        })
    }

    fn confirmed() -> Self {
        Self::sent(Outcome::Done(ms(1)))
    }

    /// Lease 1 arrives at 100 ms.
    fn held() -> Self {
        Self::confirmed().delivered(100, 1, 0)
    }

    fn delivered(mut self, at: u64, serial: u32, failures: u32) -> Self {
        self.0.deliveries.push(Delivered {
            message: message(),
            serial,
            failures,
            arrived: ms(at),
            promised: Some(ms(at + 1_000)),
        });
        self
    }

    fn asked(mut self, at: u64, serial: u32, verdict: Verdict, outcome: Outcome) -> Self {
        self.0.settlements.push(Settled {
            id: message().id,
            serial,
            verdict,
            began: ms(at),
            outcome,
        });
        self
    }

    fn settled(self, at: u64, serial: u32, verdict: Verdict) -> Self {
        self.asked(at, serial, verdict, Outcome::Done(ms(at + 1)))
    }

    fn handled(mut self, began: u64, ended: u64, is_done: bool) -> Self {
        self.0.handlers.push(Handled {
            message: message(),
            failures: 0,
            began: ms(began),
            ended: ms(ended),
            is_done,
        });
        self
    }

    fn dead(mut self, failures: u32, is_over_limit: bool) -> Self {
        self.0.dead.push(Dead {
            message: message(),
            failures,
            is_over_limit,
        });
        self
    }

    fn drained(mut self) -> Self {
        self.0.drained = Some(ms(10_000));
        self
    }

    fn changed(mut self, change: impl FnOnce(&mut QueueHistory)) -> Self {
        change(&mut self.0);
        self
    }

    fn rules(&self, clocks_apart: u64) -> Vec<u8> {
        let expected = QueueExpectations {
            failures_max: LIMIT,
            clocks_apart: ms(clocks_apart),
        };
        let found = check_queue(&self.0, expected);
        found.iter().map(QueueAnomaly::rule).collect()
    }

    #[track_caller]
    fn passes(self) {
        assert_eq!(self.rules(0), [0_u8; 0]);
    }

    #[track_caller]
    fn breaks(self, rule: u8) {
        assert_eq!(self.rules(0), [rule]);
    }
}

#[test]
fn a_message_that_ends_neither_accepted_nor_dead_is_lost() {
    Story::confirmed().drained().breaks(1);
    Story::held().settled(200, 1, Fail).drained().breaks(1);
    Story::held().settled(200, 1, Reject).drained().breaks(1);
    let asked = |outcome| Story::held().asked(200, 1, Accept, outcome).drained();
    asked(Outcome::Refused).breaks(1);
    asked(Outcome::Unknown).passes();
    asked(Outcome::Unknown).delivered(2_000, 2, 1).breaks(1);
    asked(Outcome::Done(ms(201))).passes();
    let rejected = Story::held().settled(200, 1, Reject);
    rejected.drained().dead(0, false).passes();
    Story::confirmed().handled(5, 9, false).drained().breaks(1);
    Story::confirmed().handled(5, 9, true).drained().passes();
}

#[test]
fn a_message_is_lost_only_if_it_was_in_the_queue_before_the_drain() {
    Story::confirmed().passes();
    let unknown = Story::sent(Outcome::Unknown).drained();
    unknown.clone().passes();
    unknown.clone().delivered(20_000, 1, 0).passes();
    unknown.delivered(100, 1, 0).breaks(1);
}

#[test]
fn a_second_lease_during_the_first_is_found() {
    Story::held().delivered(500, 2, 0).breaks(2);
    Story::held().delivered(5_000, 1, 0).breaks(2);
    Story::held().delivered(1_100, 2, 1).passes();
    let asked = |outcome| Story::held().asked(200, 1, Requeue, outcome);
    asked(Outcome::Refused).delivered(500, 2, 0).breaks(2);
    asked(Outcome::Unknown).delivered(500, 2, 0).passes();
    let too_late = Story::held().asked(900, 1, Requeue, Outcome::Unknown);
    too_late.delivered(500, 2, 0).breaks(2);
    let of_session = Story::held().changed(|all| all.deliveries[0].promised = None);
    of_session.delivered(500, 2, 1).passes();
}

#[test]
fn only_a_certain_extension_lengthens_a_lease_and_any_may_shorten_it() {
    let extended = Story::held().settled(900, 1, Extend(ms(1_000)));
    extended.clone().delivered(1_500, 2, 1).breaks(2);
    let shortened = extended.asked(200, 1, Extend(ms(300)), Outcome::Unknown);
    shortened.clone().delivered(1_200, 2, 1).passes();
    shortened.delivered(1_000, 2, 1).breaks(2);
    let unknown = Story::held().asked(900, 1, Extend(ms(1_000)), Outcome::Unknown);
    unknown.delivered(1_500, 2, 1).passes();
}

#[test]
fn a_leader_whose_clock_is_ahead_may_end_a_lease_that_much_earlier() {
    let leases = Story::held().delivered(500, 2, 1);
    let handlers = Story::confirmed().handled(100, 1_100, false);
    for story in [leases, handlers.handled(500, 600, true)] {
        assert_eq!((story.rules(500), story.rules(600)), (vec![2], vec![]));
    }
}

#[test]
fn handlers_of_one_message_may_not_overlap() {
    let first = Story::confirmed().handled(100, 200, true);
    first.clone().handled(200, 300, true).passes();
    first.handled(50, 101, false).breaks(2);
}

#[test]
fn an_accepted_or_rejected_message_that_returns_is_found() {
    for verdict in [Accept, Reject] {
        let ended = Story::held().settled(200, 1, verdict);
        ended.delivered(300, 2, 0).breaks(3);
    }
    let accepted = Story::held().settled(200, 1, Accept);
    accepted.dead(0, false).breaks(3);
    let unknown = Story::held().asked(200, 1, Accept, Outcome::Unknown);
    unknown.delivered(2_000, 2, 1).passes();
    let second = Story::confirmed().delivered(2_000, 2, 1);
    let overtaken = second.settled(2_100, 2, Accept).delivered(3_000, 1, 0);
    let overtaken = overtaken.changed(|all| all.deliveries[1].promised = Some(ms(1_000)));
    overtaken.passes();
}

#[test]
fn a_lease_that_settles_after_its_end_is_found() {
    let replaced = Story::held().delivered(2_000, 2, 1);
    replaced.clone().settled(2_100, 1, Accept).breaks(4);
    assert_eq!(
        replaced.clone().settled(2_100, 1, Accept).rules(60_000),
        [4]
    );
    replaced.asked(2_100, 1, Accept, Outcome::Refused).passes();
    let ended = Story::held().settled(200, 1, Requeue);
    ended.clone().settled(200, 1, Accept).breaks(4);
    ended.clone().settled(300, 1, Extend(ms(50))).breaks(4);
    ended.settled(200, 1, Extend(ms(50))).passes();
}

#[test]
fn a_value_in_two_messages_is_found() {
    let twice = Story::held().delivered(100, 1, 0);
    let other = |all: &mut QueueHistory| all.deliveries[1].message.id = "0-2".to_owned();
    twice.changed(other).breaks(5);
}

#[test]
fn a_value_that_was_not_sent_is_found() {
    Story::held().changed(|all| all.sends.clear()).breaks(6);
    Story::sent(Outcome::Refused).dead(0, false).breaks(6);
    let later = Story::sent(Outcome::Unknown).changed(|all| all.sends[0].began = ms(200));
    later.handled(100, 150, true).breaks(6);
    let swapped = Story::held().delivered(2_000, 2, 1).changed(|all| {
        all.sends.push(all.sends[0].clone());
        all.sends[1].value = "b".to_owned();
        all.deliveries[1].message.value = "b".to_owned();
    });
    swapped.breaks(6);
}

#[test]
fn a_delivery_limit_that_does_not_hold_is_found() {
    let failed = Story::held().settled(200, 1, Fail);
    failed.clone().delivered(300, 2, 0).breaks(7);
    failed.clone().dead(1, true).breaks(7);
    let twice = failed.delivered(300, 2, 1).settled(400, 2, Fail);
    twice.clone().drained().dead(LIMIT, true).passes();
    twice.clone().delivered(500, 3, LIMIT).breaks(7);
    twice.delivered(500, 3, 1).breaks(7);
    let handled = Story::confirmed().handled(5, 9, true);
    handled
        .changed(|all| all.handlers[0].failures = LIMIT)
        .breaks(7);
    let unknown = Story::held().asked(200, 1, Fail, Outcome::Unknown);
    unknown.delivered(300, 2, 0).passes();
}
