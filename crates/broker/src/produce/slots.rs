//! The result slots of one session. Outcomes come in any order, from any thread; results leave in the order of
//! submission, all that are ready at once.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use model::{Acks, Durability, Timestamp};
use parking_lot::Mutex;
use replication::{AnswerSink, ByteShare, ProduceOutcome};
use tokio::sync::{Notify, Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::outcome::result_of;
use super::refused::{Numbered, Refused};
use super::{ProduceResult, Produced};
use crate::meters::Meters;
use crate::partitions::LocalPartition;
use crate::{At, ProduceError};

/// A slot's position in the order of one session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position(u64);

impl Position {
    pub(super) fn as_tag(self) -> u64 {
        self.0
    }

    /// The index relative to `first`; out of range for an earlier position.
    fn index(self, first: u64) -> usize {
        usize::try_from(self.0.wrapping_sub(first)).unwrap_or(usize::MAX)
    }
}

/// What is known of a batch that was proposed.
#[derive(Debug)]
pub(super) struct Proposed {
    pub(super) partition: Arc<LocalPartition>,
    pub(super) records: u32,
    pub(super) bytes: u64,
    /// What the topic promised when it was proposed.
    pub(super) durability: Durability,
    /// The log-append time, if the topic uses it.
    pub(super) append_time: Option<Timestamp>,
    /// When it was proposed.
    pub(super) at: Instant,
    /// Its share of the broker's memory, given back with the outcome.
    pub(super) _memory: ByteShare,
}

type Outcome = Result<Produced, At<ProduceError>>;

#[derive(Debug)]
enum State {
    /// Not proposed yet.
    Submitted,
    Proposed(Proposed),
    /// `None`: the caller has answered it.
    Done(Option<Outcome>),
}

struct Slot<L> {
    label: L,
    acks: Acks,
    /// The batch's sequence numbers, if it has any and its own refusal must be recorded.
    numbered: Option<Numbered>,
    /// When it was submitted.
    since: Instant,
    state: State,
}

struct Queue<L> {
    /// The position of the first slot.
    first: u64,
    slots: VecDeque<Slot<L>>,
    /// Proposed batches whose slots were given up: they hold their memory until Raft answers.
    given_up: HashMap<u64, Proposed>,
    refused: Refused,
    /// Nothing more will be submitted.
    has_ended: bool,
    /// Results are taken no longer.
    is_abandoned: bool,
}

/// The slots of one session.
pub(super) struct Slots<L> {
    queue: Mutex<Queue<L>>,
    /// The first slot is done, or there will be no more.
    ready: Notify,
    /// Results are taken no longer.
    abandoned: Notify,
    free: Semaphore,
    meters: Arc<Meters>,
}

impl<L> Slots<L> {
    pub(super) fn new(slots_max: u32, meters: Arc<Meters>) -> Self {
        let queue = Queue {
            first: 0,
            slots: VecDeque::new(),
            given_up: HashMap::new(),
            refused: Refused::default(),
            has_ended: false,
            is_abandoned: false,
        };
        Self {
            queue: Mutex::new(queue),
            ready: Notify::new(),
            abandoned: Notify::new(),
            free: Semaphore::new(slots_max as usize),
            meters,
        }
    }

    /// Waits for a free slot and takes it.
    pub(super) async fn begin(&self, label: L, acks: Acks, numbered: Option<Numbered>) -> Position {
        // The semaphore is never closed; without a permit the session would only be less bounded.
        if let Ok(permit) = self.free.acquire().await {
            SemaphorePermit::forget(permit);
        }
        let mut queue = self.queue.lock();
        let position = Position(queue.first + queue.slots.len() as u64);
        queue.slots.push_back(Slot {
            label,
            acks,
            numbered,
            since: Instant::now(),
            state: State::Submitted,
        });
        position
    }

    /// Marks a batch as proposed.
    ///
    /// # Errors
    /// The error of an earlier batch that the producer has not resent yet.
    pub(super) fn propose(&self, at: Position, proposed: Proposed) -> Result<(), ProduceError> {
        let queue = &mut *self.queue.lock();
        let Some(slot) = queue.slots.get_mut(at.index(queue.first)) else {
            queue.given_up.insert(at.0, proposed);
            return Ok(());
        };
        if let Some(numbered) = slot.numbered.take() {
            slot.numbered = Some(queue.refused.check(numbered, slot.since)?);
        }
        slot.state = State::Proposed(proposed);
        Ok(())
    }

    /// Records a batch's result. The first one wins.
    pub(super) fn finish(&self, at: Position, result: Outcome) {
        self.settle(at, |_| Some(result));
    }

    /// Records that the caller answered a batch, optionally with a new label. The first answer wins.
    pub(super) fn answered(&self, at: Position, label: Option<L>) {
        let queue = &mut *self.queue.lock();
        if let Some(slot) = queue.slots.get_mut(at.index(queue.first))
            && matches!(slot.state, State::Submitted)
        {
            if let Some(label) = label {
                slot.label = label;
            }
            slot.state = State::Done(None);
            self.done(queue, at);
        }
    }

    fn settle(&self, at: Position, result: impl FnOnce(&State) -> Option<Outcome>) {
        let queue = &mut *self.queue.lock();
        let Some(slot) = queue.slots.get_mut(at.index(queue.first)) else {
            if let Some(late) = queue.given_up.remove(&at.0).map(State::Proposed) {
                self.count(&late, result(&late).as_ref(), None);
            }
            return;
        };
        if matches!(slot.state, State::Done(_)) {
            return;
        }
        let Some(result) = result(&slot.state) else {
            return;
        };
        self.count(&slot.state, Some(&result), Some(slot.since));
        if let (Err(error), Some(numbered)) = (&result, &slot.numbered) {
            queue.refused.note(numbered, &error.error, Instant::now());
        }
        // Dropping the old state releases the memory permit.
        slot.state = State::Done(Some(result));
        self.done(queue, at);
    }

    fn done(&self, queue: &mut Queue<L>, at: Position) {
        if at.0 == queue.first {
            self.drop_unwanted(queue);
            if queue.is_ready() || queue.is_over() {
                self.ready.notify_one();
            }
        }
    }

    /// Moves the results that are ready to `results`, up to the first that is not, or to `most`. False once there will be
    /// none.
    pub(super) async fn take(&self, results: &mut Vec<ProduceResult<L>>, most: usize) -> bool {
        loop {
            {
                let queue = &mut *self.queue.lock();
                let before = results.len();
                while queue.is_ready() && results.len() - before < most {
                    self.take_first(queue, results);
                }
                if results.len() > before {
                    return true;
                }
                if queue.is_over() {
                    return false;
                }
            }
            self.ready.notified().await;
        }
    }

    /// Gives up that many slots, or all there are: a batch that is not done has no outcome.
    pub(super) fn give_up(&self, results: &mut Vec<ProduceResult<L>>, slots: usize) {
        let queue = &mut *self.queue.lock();
        for _ in 0..slots.min(queue.slots.len()) {
            self.take_first(queue, results);
        }
    }

    fn take_first(&self, queue: &mut Queue<L>, results: &mut Vec<ProduceResult<L>>) {
        let at = queue.first;
        let Some(slot) = self.pop(queue) else { return };
        let outcome = match slot.state {
            State::Done(outcome) => outcome,
            State::Submitted => None,
            State::Proposed(proposed) => {
                queue.given_up.insert(at, proposed);
                None
            }
        };
        if slot.acks == Acks::Quorum {
            let tag = slot.label;
            results.push(ProduceResult { tag, outcome });
        }
    }

    /// Drops leading results that no caller will take.
    fn drop_unwanted(&self, queue: &mut Queue<L>) {
        while queue.is_ready()
            && let Some(slot) = queue.slots.front()
            && (slot.acks == Acks::None || queue.is_abandoned)
        {
            self.pop(queue);
        }
    }

    fn pop(&self, queue: &mut Queue<L>) -> Option<Slot<L>> {
        let popped = queue.slots.pop_front()?;
        queue.first += 1;
        self.free.add_permits(1);
        Some(popped)
    }

    /// Says that nothing more will be submitted.
    pub(super) fn end(&self) {
        self.queue.lock().has_ended = true;
        self.ready.notify_one();
    }

    /// Says that results are taken no longer.
    pub(super) fn abandon(&self) {
        let queue = &mut *self.queue.lock();
        queue.is_abandoned = true;
        self.drop_unwanted(queue);
        self.abandoned.notify_waiters();
    }

    /// Waits until results are taken no longer.
    pub(super) async fn abandoned(&self) {
        let abandoned = self.abandoned.notified();
        if !self.queue.lock().is_abandoned {
            abandoned.await;
        }
    }

    fn count(&self, state: &State, result: Option<&Outcome>, since: Option<Instant>) {
        let meters = &self.meters;
        let (proposed, produced) = match (state, result) {
            (State::Proposed(proposed), Some(Ok(produced))) => (proposed, produced),
            (_, Some(Err(_))) => return meters.produce_refused.increment(1),
            _ => return,
        };
        let now = Instant::now();
        let since = since.unwrap_or(proposed.at);
        meters.produce_seconds.record(now.duration_since(since));
        if produced.duplicate {
            return;
        }
        meters
            .commit_seconds
            .record(now.duration_since(proposed.at));
        let (records, bytes) = (u64::from(produced.records), proposed.bytes);
        meters.produced_batches.increment(1);
        meters.produced_records.increment(records);
        meters.produced_bytes.increment(bytes);
        proposed.partition.traffic.produced(records, bytes);
    }
}

impl<L> Queue<L> {
    /// Whether the first slot is done.
    fn is_ready(&self) -> bool {
        let first = self.slots.front();
        first.is_some_and(|slot| matches!(slot.state, State::Done(_)))
    }

    fn is_over(&self) -> bool {
        self.has_ended && self.slots.is_empty()
    }
}

impl<L: Send + 'static> AnswerSink for Slots<L> {
    fn answer(&self, tag: u64, outcome: ProduceOutcome) {
        self.settle(Position(tag), |state| match state {
            State::Proposed(proposed) => Some(result_of(proposed, outcome)),
            State::Submitted | State::Done(_) => None,
        });
    }
}
