//! Detects moves that make no progress and explains why, as far as brokers report it. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use model::BrokerId;
use strandline_client::{BrokerDescription, BrokerState, Move, MoveState};
use tokio::time::Instant;

/// Time without progress after which something counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(5);

/// The last progress of each tracked item.
#[derive(Debug, Default)]
pub(super) struct StallDetector {
    seen: BTreeMap<String, LastProgress>,
}

#[derive(Debug)]
struct LastProgress {
    state: Option<MoveState>,
    /// The lowest remainder seen so far. New writes can raise the remainder, which is not progress.
    left: Option<u64>,
    since: Instant,
}

impl StallDetector {
    /// Returns the first stuck move.
    pub(super) fn stuck_move<'a>(&mut self, moves: &[&'a Move], now: Instant) -> Option<&'a Move> {
        let mut stuck = None;
        for one in moves {
            if self.is_stuck(&partition_label(one), Some(one.state), one.lag, now) {
                stuck = stuck.or(Some(*one));
            }
        }
        stuck
    }

    /// Whether a remaining count has not decreased for `STUCK_AFTER`.
    pub(super) fn is_count_stuck(&mut self, what: &str, left: u64, now: Instant) -> bool {
        self.is_stuck(what, None, Some(left), now)
    }

    fn is_stuck(
        &mut self,
        what: &str,
        state: Option<MoveState>,
        left: Option<u64>,
        now: Instant,
    ) -> bool {
        let mark = self.seen.entry(what.to_owned()).or_insert(LastProgress {
            state,
            left,
            since: now,
        });
        let is_less = match (left, mark.left) {
            (Some(left), Some(before)) => left < before,
            (Some(_), None) => true,
            (None, _) => false,
        };
        if mark.state != state || is_less {
            *mark = LastProgress {
                state,
                left,
                since: now,
            };
        }
        now.duration_since(mark.since) >= STUCK_AFTER
    }
}

/// Explains why a move is stuck.
pub(super) fn explain_stall(one: &Move, brokers: &[BrokerDescription]) -> String {
    let mut reasons = Vec::new();
    if !one.problem.is_empty() {
        reasons.push(one.problem.clone());
    }
    let mut involved: Vec<BrokerId> = one.from.iter().chain(&one.to).copied().collect();
    involved.sort();
    involved.dedup();
    reasons.extend(unreachable(brokers, |id| involved.contains(&id)));
    let coming: Vec<_> = one.to.iter().filter(|to| !one.from.contains(to)).collect();
    let coming: Vec<_> = coming.iter().map(ToString::to_string).collect();
    match (one.state, one.lag) {
        (MoveState::CatchingUp, Some(lag)) if !coming.is_empty() => {
            let on = coming.join(" or ");
            reasons.push(format!(
                "the replica on broker {on} is {lag} batches behind"
            ));
        }
        (MoveState::Waiting, _) if reasons.is_empty() => {
            reasons.push("its leader has not begun".to_owned());
        }
        _ => {}
    }
    if reasons.is_empty() {
        reasons.push(format!("it is {}", one.state.as_str()));
    }
    format!(
        "{} comes no further: {}",
        partition_label(one),
        reasons.join("; ")
    )
}

/// Names the selected brokers that are unreachable, if any.
pub(super) fn unreachable(
    brokers: &[BrokerDescription],
    counts: impl Fn(BrokerId) -> bool,
) -> Option<String> {
    let gone = brokers
        .iter()
        .filter(|broker| broker.state == BrokerState::Unreachable && counts(broker.id))
        .map(|broker| format!("broker {} is unreachable", broker.id));
    let gone: Vec<_> = gone.collect();
    (!gone.is_empty()).then(|| gone.join(", "))
}

fn partition_label(one: &Move) -> String {
    format!("{}-{}", one.topic, one.partition)
}

#[cfg(test)]
mod tests {
    use model::PartitionIndex;

    use super::*;

    fn a_move(state: MoveState, lag: Option<u64>) -> Move {
        Move {
            topic: "orders".to_owned(),
            partition: PartitionIndex::new(4),
            from: [0, 1].map(BrokerId::new).to_vec(),
            to: [1, 3].map(BrokerId::new).to_vec(),
            state,
            lag,
            bytes: None,
            problem: String::new(),
            epoch: 1,
        }
    }

    fn broker(id: u32, state: BrokerState) -> BrokerDescription {
        BrokerDescription {
            id: BrokerId::new(id),
            grpc_address: String::new(),
            peer_address: String::new(),
            rack: String::new(),
            state,
            leaders: 0,
            leads_alone: 0,
            replicas: 0,
            disk_bytes: None,
            needed_by: 0,
            is_needed_by_metadata: false,
            must_return_for: 0,
        }
    }

    #[test]
    fn a_move_is_stuck_when_its_state_stays_and_its_lag_does_not_decrease() {
        let mut watch = StallDetector::default();
        let start = Instant::now();
        let mut is_stuck = |after: u64, one: Move| {
            let now = start + Duration::from_secs(after);
            watch.stuck_move(&[&one], now).is_some()
        };
        assert!(!is_stuck(0, a_move(MoveState::Waiting, None)));
        assert!(!is_stuck(6, a_move(MoveState::CatchingUp, None)));
        assert!(!is_stuck(12, a_move(MoveState::CatchingUp, Some(100))));
        assert!(!is_stuck(16, a_move(MoveState::CatchingUp, Some(120))));
        assert!(is_stuck(17, a_move(MoveState::CatchingUp, Some(140))));
        assert!(!is_stuck(18, a_move(MoveState::CatchingUp, Some(99))));
        assert!(!is_stuck(30, a_move(MoveState::Leaving, Some(99))));
    }

    #[test]
    fn the_note_names_the_lagging_replica_and_the_unreachable_broker() {
        let brokers = [
            broker(0, BrokerState::Active),
            broker(2, BrokerState::Unreachable),
            broker(3, BrokerState::Unreachable),
        ];
        assert_eq!(
            explain_stall(&a_move(MoveState::CatchingUp, Some(7)), &brokers),
            "orders-4 comes no further: broker 3 is unreachable; the replica on broker 3 is 7 batches behind"
        );
        assert_eq!(
            explain_stall(&a_move(MoveState::Waiting, None), &brokers[..1]),
            "orders-4 comes no further: its leader has not begun"
        );
    }
}
