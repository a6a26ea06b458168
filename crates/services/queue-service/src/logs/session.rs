//! A link's session: numbers its rounds and decides what to send again. No I/O.
//!
//! The engine applies only the next round, so after any failure all rounds not known to be applied are sent again, in
//! order. A round ends with its `Replies` event, which every later leader has too.

use std::collections::{BTreeMap, VecDeque};

use model::batch::Batch;
use model::{PartitionIndex, SpacePriority};
use queues::{
    ActionOutcome, BatchClaim, OperationReply, QueueAction, QueueNumber, QueueOperation,
    QueueSessionId, SessionEvent, SessionRound,
};
use tokio::time::Instant;

use super::protocol::LeaderFault;
use super::round::{LinkRound, configure};

const ROUNDS_IN_FLIGHT_MAX: usize = 4;

/// Once the received but unacknowledged events reach this [`event_weight`], the link sends an empty round to
/// acknowledge them, so that the engine can drop them. An empty round causes no event.
pub(super) const UNACKNOWLEDGED_MAX: usize = 1024;

#[derive(Debug)]
pub(super) struct LinkSession {
    pub(super) id: QueueSessionId,
    opening: SendState,
    pub(super) rounds: VecDeque<SentRound>,
    last_sequence: u64,
    /// The last round that is known to be applied.
    pub(super) last_applied: u64,
    /// Counts how often sending has restarted, so that several rounds that fail together cause only one restart.
    restart_count: u64,
    pub(super) events_seen: u64,
    unacknowledged: usize,
    /// The send time of the latest request that a leader has answered. No leader counts the session timeout from an
    /// earlier time.
    pub(super) heard: Instant,
    /// The revision of each queue that a recent round has configured.
    pub(super) configured: BTreeMap<QueueNumber, u64>,
}

#[derive(Debug)]
pub(super) struct SentRound {
    pub(super) round: LinkRound,
    sequence: u64,
    /// Sent before the round's own operations.
    configures: Vec<(QueueNumber, QueueOperation)>,
    state: SendState,
    /// The number of attempts that may have taken effect.
    uncertain_attempts: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SendState {
    Due,
    Sent,
    Applied,
}

/// One attempt to have an action applied.
#[derive(Debug)]
pub(super) struct RoundAttempt {
    pub(super) tag: AttemptTag,
    pub(super) action: QueueAction,
    pub(super) batch: Option<Batch>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct AttemptTag {
    pub(super) session: QueueSessionId,
    restart_count: u64,
    /// `None` for `Open`.
    sequence: Option<u64>,
    pub(super) has_batch: bool,
    pub(super) is_transient: bool,
    pub(super) priority: SpacePriority,
    sent: Instant,
}

impl LinkSession {
    pub(super) fn new(id: QueueSessionId) -> Self {
        Self {
            id,
            opening: SendState::Due,
            rounds: VecDeque::new(),
            last_sequence: 0,
            last_applied: 0,
            restart_count: 0,
            events_seen: 0,
            unacknowledged: 0,
            heard: Instant::now(),
            configured: BTreeMap::new(),
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.opening == SendState::Applied
    }

    /// Whether another round would be the next thing sent.
    pub(super) fn takes_round(&self) -> bool {
        let is_due = |sent: &SentRound| sent.state == SendState::Due;
        self.is_open()
            && self.rounds.len() < ROUNDS_IN_FLIGHT_MAX
            && !self.rounds.iter().any(is_due)
    }

    pub(super) fn owes_acknowledgement(&self) -> bool {
        self.unacknowledged >= UNACKNOWLEDGED_MAX
    }

    /// Seals and numbers a round.
    pub(super) fn add(&mut self, mut round: LinkRound, partition: PartitionIndex) {
        round.seal();
        let mut configures = Vec::new();
        for queue in round.definitions() {
            if self.configured.get(&queue.number) < Some(&queue.revision) {
                self.configured.insert(queue.number, queue.revision);
                configures.extend(configure(queue, partition).map(|it| (queue.number, it)));
            }
        }
        self.last_sequence += 1;
        self.unacknowledged = 0;
        self.rounds.push_back(SentRound {
            round,
            sequence: self.last_sequence,
            configures,
            state: SendState::Due,
            uncertain_attempts: 0,
        });
    }

    /// What to send next.
    pub(super) fn next_attempt(&mut self) -> Option<RoundAttempt> {
        let mut tag = AttemptTag {
            session: self.id,
            restart_count: self.restart_count,
            sequence: None,
            has_batch: false,
            is_transient: false,
            priority: SpacePriority::Consuming,
            sent: Instant::now(),
        };
        if self.opening == SendState::Due {
            self.opening = SendState::Sent;
            let action = QueueAction::Open(self.id);
            let batch = None;
            return Some(RoundAttempt { tag, action, batch });
        }
        let sent = (self.rounds.iter_mut()).find(|sent| sent.state == SendState::Due)?;
        sent.state = SendState::Sent;
        sent.uncertain_attempts += 1;
        let batch = sent.round.batch.clone();
        tag.sequence = Some(sent.sequence);
        tag.has_batch = batch.is_some();
        // An empty round may be for a window's topic, which must not get an unsynced tail.
        tag.is_transient = sent.round.is_transient && !sent.round.operations.is_empty();
        if tag.has_batch {
            tag.priority = sent.round.priority;
        }
        let configures = sent.configures.iter().cloned();
        let action = QueueAction::Round(SessionRound {
            session: self.id,
            sequence: sent.sequence,
            events_seen: self.events_seen,
            batch: batch.as_ref().map(claim_of),
            operations: configures.chain(sent.round.to_send()).collect(),
        });
        Some(RoundAttempt { tag, action, batch })
    }

    /// Notes that an attempt was applied, and so all rounds before it.
    pub(super) fn applied(&mut self, tag: AttemptTag) {
        self.opening = SendState::Applied;
        self.heard = self.heard.max(tag.sent);
        self.last_applied = self.last_applied.max(tag.sequence.unwrap_or(0));
        let is_earlier = |sent: &SentRound| Some(sent.sequence) <= tag.sequence;
        for sent in self.rounds.iter_mut().filter(|sent| is_earlier(sent)) {
            sent.state = SendState::Applied;
        }
        (self.rounds).retain(|sent| !(is_earlier(sent) && sent.round.operations.is_empty()));
    }

    /// Notes any answer other than `Applied`. Returns whether sending restarts, in which case the caller pauses first.
    pub(super) fn failed(
        &mut self,
        tag: AttemptTag,
        answer: &Result<ActionOutcome, LeaderFault>,
    ) -> bool {
        let sent = (self.rounds.iter_mut()).find(|sent| Some(sent.sequence) == tag.sequence);
        let state = match sent {
            Some(sent) => {
                sent.uncertain_attempts -=
                    u32::from(!matches!(answer, Err(LeaderFault::Unknown(_))));
                if let (Err(LeaderFault::NoSpace(reason)), true) = (answer, tag.has_batch) {
                    sent.round.drop_batch(reason.clone());
                }
                sent.state
            }
            None => self.opening,
        };
        if state == SendState::Applied || tag.restart_count != self.restart_count {
            return false;
        }
        self.restart_count += 1;
        let states = self.rounds.iter_mut().map(|sent| &mut sent.state);
        for state in states.chain([&mut self.opening]) {
            if *state == SendState::Sent {
                *state = SendState::Due;
            }
        }
        true
    }

    /// Counts an event as received.
    pub(super) fn saw(&mut self, event: &SessionEvent) {
        self.events_seen += 1;
        self.unacknowledged += event_weight(event);
    }

    /// Removes the round that these replies answer. Strips the replies to its `configures`, which leaves one reply for
    /// each of the round's own operations.
    pub(super) fn replied(
        &mut self,
        sequence: u64,
        replies: &mut Vec<OperationReply>,
    ) -> Option<LinkRound> {
        self.last_applied = self.last_applied.max(sequence);
        // Earlier rounds that are still here have no operations.
        self.rounds.retain(|sent| sent.sequence >= sequence);
        let sent = self.rounds.pop_front_if(|sent| sent.sequence == sequence)?;
        replies.drain(..sent.configures.len().min(replies.len()));
        Some(sent.round)
    }
}

impl SentRound {
    pub(super) fn may_have_applied(&self) -> bool {
        self.uncertain_attempts > 0 || self.state == SendState::Applied
    }
}

pub(super) fn claim_of(batch: &Batch) -> BatchClaim {
    BatchClaim {
        crc: batch.header().crc(),
        records: u32::try_from(batch.header().record_count()).unwrap_or(0),
    }
}

/// An event's size, in runs and replies.
pub(super) fn event_weight(event: &SessionEvent) -> usize {
    let of_reply = |reply: &OperationReply| match reply {
        OperationReply::Taken { runs, .. } => 1 + runs.len(),
        OperationReply::Settled(faults) => 1 + faults.len(),
        _ => 1,
    };
    1 + match event {
        SessionEvent::Replies { replies, .. } => replies.iter().map(of_reply).sum(),
        SessionEvent::Handed(_, runs) => runs.len(),
        SessionEvent::Freed(..) | SessionEvent::Cancelled(_) => 0,
    }
}
