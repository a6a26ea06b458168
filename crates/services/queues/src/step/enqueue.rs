//! Adds messages to a list, within its length limits.

use std::ops::Range;

use model::Offset;
use model::planted::Bug;

use super::{OperationResult, QueueStep, UnfinishedWork};
use crate::message::{DelayedState, QueuedMessage};
use crate::queue::EngineQueue;
use crate::ready::ReadyRun;
use crate::runs::{ALL_IDS, StateRun, saturate};
use crate::{DeathReason, EnqueueRun, OperationRefusal, OperationReply, QueueOverflow};

impl QueueStep<'_> {
    pub(super) fn enqueue(&mut self, run: &EnqueueRun, batch: &Range<u64>) -> OperationResult {
        let count = u64::from(run.count);
        if self.queue.window.is_some() || u64::from(run.first) + count > batch.end - batch.start {
            return Err(OperationRefusal::Invalid);
        }
        let first = batch.start + u64::from(run.first);
        let ids = first..first + count;
        let duplicate = self.queue.first_present(ids.clone(), self.high_watermark);
        if duplicate.is_some() {
            return Err(OperationRefusal::Invalid);
        }
        self.records.retain(ids.clone());

        let settings = &self.queue.settings;
        let ttl = run.ttl.into_iter().chain(settings.message_ttl).min();
        let message = QueuedMessage {
            since: self.now.plus(run.delay),
            ttl: ttl.into(),
            priority: run.priority.min(settings.priority_max),
            ..QueuedMessage::default()
        };
        // The leading messages count one byte more, so that the sizes add up to the total.
        let size = saturate(run.bytes.checked_div(count).unwrap_or(0));
        let split = first + run.bytes.checked_rem(count).unwrap_or(0);
        let mut accepted_end = first;
        for (ids, size) in [
            (first..split, size.saturating_add(1)),
            (split..ids.end, size),
        ] {
            let part = StateRun::new(ids, QueuedMessage { size, ..message });
            if part.count == 0 {
                continue;
            }
            if accepted_end == part.first {
                accepted_end = self.admit(part);
            } else {
                self.refuse(part);
            }
        }
        self.queue.enqueued += accepted_end - first;
        Ok(OperationReply::Count(accepted_end - first))
    }

    pub(super) fn enqueue_once(
        &mut self,
        mark: Offset,
        first: Offset,
        run: &EnqueueRun,
        batch: &Range<u64>,
    ) -> OperationResult {
        if mark == self.queue.intake_mark || Bug::IgnoreIntakeMark.is_planted() {
            let reply = (run.count > 0).then(|| self.enqueue(run, batch));
            let taken = match reply.transpose()? {
                // Otherwise the others have become dead letters.
                Some(OperationReply::Count(count))
                    if self.queue.settings.overflow != QueueOverflow::RejectAndDeadLetter =>
                {
                    count
                }
                _ => run.count.into(),
            };
            if taken > 0 || run.count == 0 {
                self.queue.intake_mark = first.plus(taken);
            }
        }
        Ok(OperationReply::Count(self.queue.intake_mark.get()))
    }

    /// Makes messages ready that have become due.
    pub(super) fn make_ready(&mut self, run: ReadyRun) {
        self.queue.ready.insert(run);
        if run.state.is_immediate() {
            self.dispatch();
            while let Some(rest) = self.queue.cut_waiting(run.ids(), |_| u64::MAX) {
                self.kill(rest, DeathReason::Expired);
            }
        }
    }

    /// Kills the oldest messages while the queue is over its limits, if that is its policy. Delayed ones go last.
    pub(super) fn drop_head(&mut self) {
        if self.queue.window.is_some() || self.queue.settings.overflow != QueueOverflow::DropHead {
            return;
        }
        while let Some(excess) = QueueExcess::of(self.queue) {
            // Consumers come first.
            if self.is_exhausted()
                || self.is_unfinished(UnfinishedWork::Dispatch)
                || self.is_unfinished(UnfinishedWork::Trim)
            {
                return self.leave_unfinished(UnfinishedWork::Trim);
            }
            let most = |message: &QueuedMessage| excess.messages_of(message.size);
            let Some(run) = self.queue.cut_waiting(ALL_IDS, most) else {
                return;
            };
            self.spend_run();
            self.kill(run, DeathReason::Overflow);
        }
    }

    /// How many more messages of this size the length limits allow.
    pub(super) fn capacity_for(&self, size: u32) -> u64 {
        let settings = &self.queue.settings;
        let free = |limit: Option<u64>, used: u64| limit.unwrap_or(u64::MAX).saturating_sub(used);
        let by_bytes = free(settings.bytes_max, self.queue.bytes()).checked_div(size.into());
        free(settings.length_max, self.queue.list_length()).min(by_bytes.unwrap_or(u64::MAX))
    }

    /// Returns the end of the ids that were accepted.
    fn admit(&mut self, run: ReadyRun) -> u64 {
        let (message, due) = (run.state, run.state.since);
        if due > self.now {
            let delayed = DelayedState { message, due };
            self.queue.delayed.insert(run.with(delayed));
        } else {
            self.make_ready(run);
            self.dispatch();
        }
        self.drop_head();
        let is_trimming = self.queue.settings.overflow == QueueOverflow::DropHead
            && self.is_unfinished(UnfinishedWork::Trim);
        let Some(excess) = QueueExcess::of(self.queue).filter(|_| !is_trimming) else {
            return run.end();
        };
        // Consumers took the run's head, so the messages that still wait are its tail.
        let refused = excess.messages_of(message.size).min(run.count.into());
        let tail = run.end() - refused..run.end();
        let mut accepted_end = run.end();
        while let Some(part) = self.queue.cut_waiting(tail.clone(), |_| u64::MAX) {
            accepted_end = accepted_end.min(part.first);
            self.refuse(part);
        }
        accepted_end
    }

    fn refuse(&mut self, run: ReadyRun) {
        if self.queue.settings.overflow == QueueOverflow::RejectAndDeadLetter {
            self.kill(run, DeathReason::Overflow);
        } else {
            self.forget(run.ids());
        }
    }
}

/// How far a list is over its limits.
#[derive(Clone, Copy)]
struct QueueExcess {
    messages: u64,
    bytes: u64,
}

impl QueueExcess {
    fn of(queue: &EngineQueue) -> Option<Self> {
        let over = |value: u64, limit: Option<u64>| value.saturating_sub(limit.unwrap_or(u64::MAX));
        let messages = over(queue.list_length(), queue.settings.length_max);
        let bytes = over(queue.bytes(), queue.settings.bytes_max);
        (messages > 0 || bytes > 0).then_some(Self { messages, bytes })
    }

    /// How many messages of this size must go; at least one.
    fn messages_of(self, size: u32) -> u64 {
        match (self.bytes, size) {
            (0, _) => self.messages,
            (_, 0) => u64::MAX,
            (bytes, size) => self.messages.max(bytes.div_ceil(size.into())),
        }
    }
}
