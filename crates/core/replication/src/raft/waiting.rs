//! Unanswered proposals of one Raft group.
//!
//! openraft keeps a responder until its entry is applied or discarded, and a partitioned leader does neither. So the
//! proposers are queued here and a responder holds only a position. A proposer that times out gets an unknown outcome
//! and is removed.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::responder::{Proposer, WriteOutcome};

/// A position in the proposal queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ProposalPosition(u64);

/// The waiting proposers, in the order of their proposals.
#[derive(Default)]
pub(crate) struct PendingProposals {
    queue: Mutex<ProposalQueue>,
    /// Notified when the queue becomes non-empty.
    came: Notify,
}

#[derive(Default)]
struct ProposalQueue {
    /// The position of the first waiter.
    first: u64,
    waiters: VecDeque<Option<Waiter>>,
}

struct Waiter {
    proposer: Proposer,
    term: u64,
    since: Instant,
}

impl PendingProposals {
    pub(crate) fn add(&self, proposer: Proposer, term: u64) -> ProposalPosition {
        let waiter = Waiter {
            proposer,
            term,
            since: Instant::now(),
        };
        let mut queue = self.queue.lock();
        let position = ProposalPosition(queue.first + queue.waiters.len() as u64);
        queue.waiters.push_back(Some(waiter));
        if queue.waiters.len() == 1 {
            self.came.notify_one();
        }
        position
    }

    /// Completes a proposal, unless it has timed out.
    pub(crate) fn answer(&self, position: ProposalPosition, outcome: WriteOutcome) {
        let waiter = self.queue.lock().take(position);
        if let Some(waiter) = waiter {
            waiter.proposer.answer(outcome);
        }
    }

    /// Resolves after the queue became non-empty. It may be empty again by then.
    pub(crate) async fn wait_non_empty(&self) {
        self.came.notified().await;
    }

    /// When the oldest pending proposal was added.
    pub(crate) fn since(&self) -> Option<Instant> {
        let queue = self.queue.lock();
        queue.waiters.front()?.as_ref().map(|first| first.since)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.lock().waiters.is_empty()
    }

    /// Frees the capacity that a burst has left.
    pub(crate) fn shrink(&self) {
        self.queue.lock().waiters.shrink_to_fit();
    }

    /// Answers all proposers with an unknown outcome. Called when the group has closed, because a proposal that raced
    /// the shutdown may get no other answer.
    pub(crate) fn give_all_up(&self) {
        let waiters = {
            let mut queue = self.queue.lock();
            queue.first += queue.waiters.len() as u64;
            std::mem::take(&mut queue.waiters)
        };
        for waiter in waiters.into_iter().flatten() {
            waiter.proposer.answer(WriteOutcome::Unknown);
        }
    }

    /// Completes proposals older than `before` with an unknown outcome, except those of term `led`. Returns their
    /// number.
    pub(crate) fn give_up(&self, before: Instant, led: Option<u64>) -> usize {
        let mut given_up = Vec::new();
        {
            let mut queue = self.queue.lock();
            for slot in &mut queue.waiters {
                match slot {
                    Some(waiter) if waiter.since >= before => break,
                    Some(waiter) if Some(waiter.term) != led => given_up.extend(slot.take()),
                    Some(_) | None => {}
                }
            }
            queue.drop_answered();
        }
        let count = given_up.len();
        for waiter in given_up {
            waiter.proposer.answer(WriteOutcome::Unknown);
        }
        count
    }
}

impl ProposalQueue {
    fn take(&mut self, position: ProposalPosition) -> Option<Waiter> {
        let at = usize::try_from(position.0.checked_sub(self.first)?).ok()?;
        let waiter = self.waiters.get_mut(at)?.take();
        self.drop_answered();
        waiter
    }

    /// Removes answered slots from the front, so that the first slot is always a pending proposal.
    fn drop_answered(&mut self) {
        while let Some(None) = self.waiters.front() {
            self.waiters.pop_front();
            self.first += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::sync::oneshot;

    use super::*;

    fn proposer() -> (Proposer, oneshot::Receiver<WriteOutcome>) {
        let (answer, answered) = oneshot::channel();
        let bytes = None;
        (Proposer::Caller { answer, bytes }, answered)
    }

    #[tokio::test(start_paused = true)]
    async fn each_is_answered_once_and_only_the_old_ones_of_a_term_not_led_are_given_up() {
        let waiting = PendingProposals::default();
        let mut answers = Vec::new();
        let mut positions = Vec::new();
        for term in [1, 1, 2, 2] {
            let (proposer, answered) = proposer();
            positions.push(waiting.add(proposer, term));
            answers.push(answered);
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        let now = Instant::now();
        waiting.answer(positions[1], WriteOutcome::NotLeader(None));
        assert_eq!(
            waiting.give_up(now - Duration::from_secs(1), Some(2)),
            1,
            "the first one"
        );
        assert_eq!(waiting.since(), Some(now - Duration::from_secs(2)));
        assert_eq!(
            waiting.give_up(now - Duration::from_secs(1), None),
            1,
            "the third one"
        );
        for position in positions {
            waiting.answer(position, WriteOutcome::NoQuorum);
        }
        assert_eq!(waiting.since(), None);
        let mut outcomes = Vec::new();
        for answered in answers {
            outcomes.push(answered.await.unwrap());
        }
        let expected = [
            WriteOutcome::Unknown,
            WriteOutcome::NotLeader(None),
            WriteOutcome::Unknown,
            WriteOutcome::NoQuorum,
        ];
        assert_eq!(outcomes, expected);
    }
}
