//! The result slots of one produce session. Outcomes arrive in any order and from any thread. Results are taken in
//! submission order, as many at a time as are ready.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use model::{Acks, Durability, Timestamp};
use parking_lot::Mutex;
use replication::{AnswerSink, ByteShare, ProduceOutcome};
use tokio::sync::{Notify, Semaphore, SemaphorePermit};
use tokio::time::Instant;

use super::outcome::result_of;
use super::refused::{BatchSequence, RecentRefusals};
use super::{CommittedBatch, ProduceResult};
use crate::meters::BrokerMeters;
use crate::partitions::LocalPartition;
use crate::{At, ProduceBatchError};

/// A slot's position in the order of one session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SlotPosition(u64);

impl SlotPosition {
    pub(super) fn as_tag(self) -> u64 {
        self.0
    }

    /// The index relative to `first`; out of range for an earlier position.
    fn index(self, first: u64) -> usize {
        usize::try_from(self.0.wrapping_sub(first)).unwrap_or(usize::MAX)
    }
}

/// What a slot keeps about a batch between its proposal and its outcome.
#[derive(Debug)]
pub(super) struct Proposed {
    pub(super) partition: Arc<LocalPartition>,
    pub(super) records: u32,
    pub(super) bytes: u64,
    /// The topic's durability at the time of the proposal.
    pub(super) durability: Durability,
    /// The log-append time, if the topic uses it.
    pub(super) append_time: Option<Timestamp>,
    /// When the batch was proposed.
    pub(super) at: Instant,
    /// The batch's share of the broker's produce budget, released when the outcome arrives.
    pub(super) _memory: ByteShare,
}

type BatchOutcome = Result<CommittedBatch, At<ProduceBatchError>>;

#[derive(Debug)]
enum ResultSlotState {
    /// Not proposed yet.
    Submitted,
    Proposed(Proposed),
    /// Holds `None` if the caller has answered the batch itself.
    Done(Option<BatchOutcome>),
}

struct ResultSlot<L> {
    label: L,
    acks: Acks,
    /// The batch's sequence numbers, if it has any and its own refusal must be recorded.
    numbered: Option<BatchSequence>,
    /// When the batch was submitted.
    since: Instant,
    state: ResultSlotState,
}

struct SlotQueue<L> {
    /// The position of the first slot.
    first: u64,
    slots: VecDeque<ResultSlot<L>>,
    /// Proposed batches whose slots were given up, by position. They hold their memory until Raft answers.
    given_up: HashMap<u64, Proposed>,
    refused: RecentRefusals,
    /// The only slot whose outcome wakes the task that takes results; `None` means the first slot.
    awaited: Option<SlotPosition>,
    /// Whether the session has ended, so that nothing more will be submitted.
    has_ended: bool,
    /// Whether the receiver of the results was dropped.
    is_abandoned: bool,
}

/// The slots of one session.
pub(super) struct ResultSlots<L> {
    queue: Mutex<SlotQueue<L>>,
    /// Notified when the first or the awaited slot is done, or the session has ended.
    ready: Notify,
    /// Notified when the receiver of the results is dropped.
    abandoned: Notify,
    free: Semaphore,
    meters: Arc<BrokerMeters>,
}

impl<L> ResultSlots<L> {
    pub(super) fn new(slots_max: u32, meters: Arc<BrokerMeters>) -> Self {
        let queue = SlotQueue {
            first: 0,
            slots: VecDeque::new(),
            given_up: HashMap::new(),
            refused: RecentRefusals::default(),
            awaited: None,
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
    pub(super) async fn begin(
        &self,
        label: L,
        acks: Acks,
        numbered: Option<BatchSequence>,
    ) -> SlotPosition {
        // The semaphore is never closed; without a permit the session would only be less bounded.
        match self.free.try_acquire() {
            Ok(permit) => permit.forget(),
            Err(_) => drop(self.free.acquire().await.map(SemaphorePermit::forget)),
        }
        let mut queue = self.queue.lock();
        let position = SlotPosition(queue.first + queue.slots.len() as u64);
        queue.slots.push_back(ResultSlot {
            label,
            acks,
            numbered,
            since: Instant::now(),
            state: ResultSlotState::Submitted,
        });
        position
    }

    /// Marks a batch as proposed.
    ///
    /// # Errors
    /// The error of an earlier batch that the producer has not resent yet.
    pub(super) fn propose(
        &self,
        at: SlotPosition,
        proposed: Proposed,
    ) -> Result<(), ProduceBatchError> {
        let queue = &mut *self.queue.lock();
        let Some(slot) = queue.slots.get_mut(at.index(queue.first)) else {
            queue.given_up.insert(at.0, proposed);
            return Ok(());
        };
        if let Some(numbered) = slot.numbered.take() {
            slot.numbered = Some(queue.refused.check(numbered, slot.since)?);
        }
        slot.state = ResultSlotState::Proposed(proposed);
        Ok(())
    }

    /// Records a batch's result, unless its slot is already done.
    pub(super) fn finish(&self, at: SlotPosition, result: BatchOutcome) {
        self.complete(at, |_| Some(result));
    }

    /// Records that the caller answered a batch, optionally with a new label. The first answer wins.
    pub(super) fn answered(&self, at: SlotPosition, label: Option<L>) {
        let queue = &mut *self.queue.lock();
        if let Some(slot) = queue.slots.get_mut(at.index(queue.first))
            && matches!(slot.state, ResultSlotState::Submitted)
        {
            if let Some(label) = label {
                slot.label = label;
            }
            slot.state = ResultSlotState::Done(None);
            self.done(queue, at);
        }
    }

    fn complete(
        &self,
        at: SlotPosition,
        result: impl FnOnce(&ResultSlotState) -> Option<BatchOutcome>,
    ) {
        let queue = &mut *self.queue.lock();
        let Some(slot) = queue.slots.get_mut(at.index(queue.first)) else {
            if let Some(late) = queue.given_up.remove(&at.0).map(ResultSlotState::Proposed) {
                self.count(&late, result(&late).as_ref(), None);
            }
            return;
        };
        if matches!(slot.state, ResultSlotState::Done(_)) {
            return;
        }
        let Some(result) = result(&slot.state) else {
            return;
        };
        self.count(&slot.state, Some(&result), Some(slot.since));
        if let (Err(error), Some(numbered)) = (&result, &slot.numbered) {
            queue.refused.record(numbered, &error.error, Instant::now());
        }
        // Dropping the old state releases the memory permit.
        slot.state = ResultSlotState::Done(Some(result));
        self.done(queue, at);
    }

    fn done(&self, queue: &mut SlotQueue<L>, at: SlotPosition) {
        let is_first = at.0 == queue.first;
        self.drop_unwanted(queue);
        let wakes = match queue.awaited {
            Some(awaited) => at == awaited,
            None => is_first && (queue.is_ready() || queue.is_over()),
        };
        if wakes {
            self.ready.notify_one();
        }
    }

    /// Waits until the first `count` slots are done. Outcomes arrive mostly in order, so this sleeps until the last
    /// unfinished slot is done and then checks again.
    pub(super) async fn await_first(&self, count: usize) {
        loop {
            {
                let queue = &mut *self.queue.lock();
                let is_open =
                    |slot: &ResultSlot<L>| !matches!(slot.state, ResultSlotState::Done(_));
                let last = queue.slots.iter().take(count).rposition(is_open);
                queue.awaited = last.map(|index| SlotPosition(queue.first + index as u64));
                if last.is_none() {
                    return;
                }
            }
            self.ready.notified().await;
        }
    }

    /// Waits for the first slot, then moves up to `most` consecutive ready results to `results`. Returns false once
    /// there will be no more results.
    pub(super) async fn take(&self, results: &mut Vec<ProduceResult<L>>, most: usize) -> bool {
        loop {
            {
                let queue = &mut *self.queue.lock();
                queue.awaited = None;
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

    /// Takes up to `slots` slots without waiting. The result of an unfinished batch has no outcome.
    pub(super) fn give_up(&self, results: &mut Vec<ProduceResult<L>>, slots: usize) {
        let queue = &mut *self.queue.lock();
        for _ in 0..slots.min(queue.slots.len()) {
            self.take_first(queue, results);
        }
    }

    fn take_first(&self, queue: &mut SlotQueue<L>, results: &mut Vec<ProduceResult<L>>) {
        let at = queue.first;
        let Some(slot) = self.pop(queue) else { return };
        // The client will send an unfinished batch again, and no later one may overtake it.
        if let Some(numbered) = &slot.numbered
            && !matches!(slot.state, ResultSlotState::Done(_))
        {
            let unknown = ProduceBatchError::OutcomeUnknown;
            queue.refused.record(numbered, &unknown, Instant::now());
        }
        let has_result = slot.acks == Acks::Quorum || slot.is_refused();
        let outcome = match slot.state {
            ResultSlotState::Done(outcome) => outcome,
            ResultSlotState::Submitted => None,
            ResultSlotState::Proposed(proposed) => {
                queue.given_up.insert(at, proposed);
                None
            }
        };
        if has_result {
            let tag = slot.label;
            results.push(ProduceResult { tag, outcome });
        }
    }

    /// Drops the results at the front that no caller will take. A client that wants no acknowledgements may never read,
    /// so even its refusals are dropped once no slot is free.
    fn drop_unwanted(&self, queue: &mut SlotQueue<L>) {
        let waits = |slot: &ResultSlot<L>| {
            slot.acks == Acks::Quorum || (slot.is_refused() && self.free.available_permits() > 0)
        };
        while queue.is_ready()
            && let Some(slot) = queue.slots.front()
            && (queue.is_abandoned || !waits(slot))
        {
            self.pop(queue);
        }
    }

    fn pop(&self, queue: &mut SlotQueue<L>) -> Option<ResultSlot<L>> {
        let popped = queue.slots.pop_front()?;
        queue.first += 1;
        self.free.add_permits(1);
        Some(popped)
    }

    /// Records that nothing more will be submitted.
    pub(super) fn end(&self) {
        self.queue.lock().has_ended = true;
        self.ready.notify_one();
    }

    /// Records that the receiver of the results was dropped.
    pub(super) fn abandon(&self) {
        let queue = &mut *self.queue.lock();
        queue.is_abandoned = true;
        self.drop_unwanted(queue);
        self.abandoned.notify_waiters();
    }

    /// Waits until the receiver of the results is dropped.
    pub(super) async fn abandoned(&self) {
        let abandoned = self.abandoned.notified();
        if !self.queue.lock().is_abandoned {
            abandoned.await;
        }
    }

    fn count(
        &self,
        state: &ResultSlotState,
        result: Option<&BatchOutcome>,
        since: Option<Instant>,
    ) {
        let meters = &self.meters;
        let (proposed, produced) = match (state, result) {
            (ResultSlotState::Proposed(proposed), Some(Ok(produced))) => (proposed, produced),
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
        let records = u64::from(produced.records);
        let bytes = proposed.bytes;
        meters.produced_batches.increment(1);
        meters.produced_records.increment(records);
        meters.produced_bytes.increment(bytes);
        proposed.partition.traffic.produced(records, bytes);
    }
}

impl<L> ResultSlot<L> {
    fn is_refused(&self) -> bool {
        matches!(&self.state, ResultSlotState::Done(Some(Err(it))) if it.error != ProduceBatchError::OutcomeUnknown)
    }
}

impl<L> SlotQueue<L> {
    /// Whether the first slot is done.
    fn is_ready(&self) -> bool {
        let first = self.slots.front();
        first.is_some_and(|slot| matches!(slot.state, ResultSlotState::Done(_)))
    }

    fn is_over(&self) -> bool {
        self.has_ended && self.slots.is_empty()
    }
}

impl<L: Send + 'static> AnswerSink for ResultSlots<L> {
    fn answer(&self, tag: u64, outcome: ProduceOutcome) {
        self.complete(SlotPosition(tag), |state| match state {
            ResultSlotState::Proposed(proposed) => Some(result_of(proposed, outcome)),
            ResultSlotState::Submitted | ResultSlotState::Done(_) => None,
        });
    }
}
