//! A queue's consumers, and the order in which they receive messages.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use crate::message::{HeldState, LeaseHolder};
use crate::pages::{PageEntry, PagedSet};
use crate::{ConsumerNumber, ConsumerTerms, QueueSessionId};

pub(crate) type ConsumerKey = (QueueSessionId, ConsumerNumber);

/// Sorts consumers by descending priority, then by a reading of the table's clock.
type ConsumerRank = ((Reverse<i32>, u64), ConsumerKey);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct AttachedConsumer {
    pub(crate) key: ConsumerKey,
    pub(crate) terms: ConsumerTerms,
    /// The table's clock when it was attached.
    pub(crate) attached: u64,
    /// The table's clock when it was attached or last received messages.
    served: u64,
    /// The number of its leases.
    pub(crate) held: u32,
}

impl PageEntry for AttachedConsumer {
    type Key = ConsumerKey;

    fn key(&self) -> ConsumerKey {
        self.key
    }
}

impl AttachedConsumer {
    /// How many more messages its limit allows.
    fn credit(&self) -> u32 {
        self.terms.limit.saturating_sub(self.held)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct ConsumerTable {
    all: PagedSet<AttachedConsumer>,
    /// Counts attachments and deliveries.
    clock: u64,
    /// The consumer that last received messages.
    last_served: Option<ConsumerKey>,
    #[serde(skip)]
    is_single_active: bool,
    /// The consumers that have credit and do not pull, longest waiting first. With a single active consumer, all
    /// consumers, oldest first.
    #[serde(skip)]
    line: PagedSet<ConsumerRank>,
}

impl ConsumerTable {
    pub(crate) fn all(&self) -> &PagedSet<AttachedConsumer> {
        &self.all
    }

    pub(crate) fn first_of(&self, session: QueueSessionId) -> Option<ConsumerKey> {
        let first = self.all.iter_from((session, ConsumerNumber(0))).next()?;
        (first.key.0 == session).then_some(first.key)
    }

    /// The consumer that holds this message, if it is still attached.
    pub(crate) fn holder_of(&self, held: &HeldState) -> Option<AttachedConsumer> {
        let LeaseHolder::Consumer { number, attached } = held.holder else {
            return None;
        };
        let consumer = self.all.get((held.session, number))?;
        (consumer.attached == attached).then_some(consumer)
    }

    /// How many messages the consumer may receive now. A single active consumer that a higher priority displaces
    /// settles its messages before its successor receives any.
    pub(crate) fn credit_of(&self, consumer: &AttachedConsumer) -> u32 {
        if self.is_single_active {
            let previous = self.last_served.filter(|key| *key != consumer.key);
            let previous = previous.and_then(|key| self.all.get(key));
            if !self.is_active(consumer) || previous.is_some_and(|previous| previous.held > 0) {
                return 0;
            }
        }
        consumer.credit()
    }

    /// False while it waits behind a single active consumer.
    pub(crate) fn is_active(&self, consumer: &AttachedConsumer) -> bool {
        !self.is_single_active || self.line.first() == self.rank(consumer)
    }

    /// At most `most` consumers of the highest priority that has credit, in turn. None of them pulls.
    pub(crate) fn next_in_line(&self, most: u64) -> Vec<AttachedConsumer> {
        let Some(((priority, _), _)) = self.line.first() else {
            return Vec::new();
        };
        let most = most.min(if self.is_single_active { 1 } else { u64::MAX });
        self.line
            .iter()
            .take(usize::try_from(most).unwrap_or(usize::MAX))
            .take_while(|((other, _), _)| *other == priority)
            .filter_map(|(_, key)| self.all.get(key))
            .filter(|consumer| !consumer.terms.is_pulling && self.credit_of(consumer) > 0)
            .collect()
    }

    pub(crate) fn attach(&mut self, key: ConsumerKey, terms: ConsumerTerms) {
        self.clock += 1;
        self.insert(AttachedConsumer {
            key,
            terms,
            attached: self.clock,
            served: self.clock,
            held: 0,
        });
    }

    /// Returns whether the consumer was attached.
    pub(crate) fn detach(&mut self, key: ConsumerKey) -> bool {
        let Some(consumer) = self.all.remove(key) else {
            return false;
        };
        self.leave_line(&consumer);
        self.last_served = self.last_served.filter(|last| *last != key);
        true
    }

    /// Returns whether the consumer is attached.
    pub(crate) fn update(
        &mut self,
        key: ConsumerKey,
        change: impl FnOnce(&mut AttachedConsumer),
    ) -> bool {
        let Some(mut consumer) = self.all.get(key) else {
            return false;
        };
        self.leave_line(&consumer);
        change(&mut consumer);
        self.insert(consumer);
        true
    }

    /// Counts new leases of a consumer, and moves it to the end of the line.
    pub(crate) fn serve(&mut self, key: ConsumerKey, count: u32) {
        self.clock += 1;
        self.last_served = Some(key);
        let clock = self.clock;
        self.update(key, |consumer| {
            consumer.held = consumer.held.saturating_add(count);
            consumer.served = clock;
        });
    }

    /// Rebuilds the line for this mode.
    pub(crate) fn line_up(&mut self, is_single_active: bool) {
        self.is_single_active = is_single_active;
        let ranks = self.all.iter().filter_map(|consumer| self.rank(&consumer));
        self.line = ranks.collect();
    }

    /// Whether the line matches the consumers, and the clock is far from overflowing and not behind any reading.
    pub(crate) fn is_consistent(&self, mut holders: impl Iterator<Item = LeaseHolder>) -> bool {
        let mut rebuilt = self.clone();
        rebuilt.line_up(self.is_single_active);
        self.line.iter().eq(rebuilt.line.iter())
            && self.clock < u64::MAX / 2
            && self.all.iter().all(|one| one.attached <= self.clock)
            && holders.all(|holder| match holder {
                LeaseHolder::Consumer { attached, .. } => attached <= self.clock,
                LeaseHolder::Request(_) => true,
            })
    }

    fn insert(&mut self, consumer: AttachedConsumer) {
        self.all.insert(consumer);
        if let Some(rank) = self.rank(&consumer) {
            self.line.insert(rank);
        }
    }

    fn leave_line(&mut self, consumer: &AttachedConsumer) {
        if let Some(rank) = self.rank(consumer) {
            self.line.remove(rank);
        }
    }

    fn rank(&self, consumer: &AttachedConsumer) -> Option<ConsumerRank> {
        let priority = Reverse(consumer.terms.priority);
        if self.is_single_active {
            return Some(((priority, consumer.attached), consumer.key));
        }
        let is_waiting = !consumer.terms.is_pulling && consumer.credit() > 0;
        is_waiting.then_some(((priority, consumer.served), consumer.key))
    }
}
