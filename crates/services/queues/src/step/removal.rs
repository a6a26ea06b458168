//! The ways in which messages leave a queue without being accepted.

use std::mem::take;
use std::ops::Range;
use std::sync::Arc;

use model::Offset;

use super::{OperationResult, QueueStep, add_to};
use crate::message::DeadState;
use crate::queue::{EngineQueue, WINDOW_DEAD_MAX};
use crate::ready::ReadyRun;
use crate::runs::ALL_IDS;
use crate::{DeadLetterPolicy, DeathReason, DropReason, OperationRefusal, OperationReply};

impl QueueStep<'_> {
    /// Drops a window's messages below the log start.
    pub(crate) fn follow_log_start(&mut self) {
        if let Some(window) = &mut self.queue.window {
            let unread = self.log_start.saturating_sub(window.next);
            window.next += unread;
            let read = self.drop_living(0..self.log_start) + self.drop_dead(0..self.log_start);
            self.count_dropped(DropReason::Retention, unread + read);
        }
    }

    pub(super) fn count_dropped(&mut self, reason: DropReason, count: u64) {
        if count > 0 {
            (self.drops.entry(self.number).or_default()).add(reason, count);
        }
    }

    /// Makes a dead letter of messages that were removed from their state.
    pub(super) fn kill(&mut self, run: ReadyRun, reason: DeathReason) {
        add_to(&mut self.queue.totals.dead, run.count);
        if self.queue.settings.dead_letters == DeadLetterPolicy::Discard {
            self.count_dropped(reason.into(), run.count.into());
            return self.forget(run.ids());
        }
        let dead = &mut self.queue.dead;
        dead.insert(run.with(DeadState {
            message: run.state,
            reason,
            died_at: self.now,
        }));
        let before = dead.count();
        while self.queue.window.is_some()
            && dead.count() > WINDOW_DEAD_MAX
            && let Some(oldest) = dead.first()
        {
            dead.cut(oldest.head(dead.count() - WINDOW_DEAD_MAX).ids());
        }
        let excess = before - dead.count();
        self.count_dropped(DropReason::DeadLetterLimit, excess);
    }

    /// Releases the records of messages that were removed from their state.
    pub(super) fn forget(&mut self, ids: Range<u64>) {
        if self.queue.window.is_none() {
            self.records.release(ids);
        }
    }

    /// Like `forget` for any number of runs, in constant time. The engine releases their records in steps.
    fn forget_all(&mut self, messages: EngineQueue) {
        if self.queue.window.is_none() && messages.runs().next().is_some() {
            self.dropped.push_back(Arc::new(messages));
        }
    }

    pub(super) fn purge(&mut self) -> u64 {
        let count = self.queue.length(self.high_watermark);
        let waiting = EngineQueue {
            ready: take(&mut self.queue.ready),
            delayed: take(&mut self.queue.delayed),
            ..EngineQueue::default()
        };
        self.forget_all(waiting);
        if let Some(window) = &mut self.queue.window {
            window.next = self.high_watermark;
        }
        count
    }

    /// Empties the queue and marks it unused, so that it accepts no message before the topology has deleted it too.
    pub(super) fn delete(&mut self, if_unused: bool, if_empty: bool) -> OperationResult {
        let count = self.queue.length(self.high_watermark);
        if if_unused && !self.queue.consumers.all().is_empty() {
            return Err(OperationRefusal::InUse);
        }
        if if_empty && count > 0 {
            return Err(OperationRefusal::NotEmpty);
        }
        let consumers = take(&mut self.queue.consumers);
        for consumer in consumers.all().iter() {
            self.notice(consumer.key).is_cancelled = true;
        }
        self.purge();
        if self.runs_left.is_some() {
            let held = take(&mut self.queue.held);
            self.forget_all(EngineQueue {
                held,
                ..EngineQueue::default()
            });
        }
        self.drop_living(ALL_IDS);
        self.drop_dead(ALL_IDS);
        self.queue.is_unused = true;
        Ok(OperationReply::Count(count))
    }

    pub(super) fn delete_if_drained(&mut self, if_unused: bool) -> OperationResult {
        if self.queue.held.count() + self.queue.dead.count() > 0 {
            return Err(OperationRefusal::NotEmpty);
        }
        self.delete(if_unused, true)
    }

    /// Dead messages below the new start stay; the others become unread.
    pub(super) fn reset_window(&mut self, to: Option<Offset>) -> OperationResult {
        let window = self.queue.window.as_mut();
        let window = window.ok_or(OperationRefusal::Invalid)?;
        let to = to.map_or(u64::MAX, Offset::get);
        let to = to.min(self.high_watermark).max(self.log_start);
        window.replay_end = window.replay_end.max(window.next);
        window.replay_serial = window.serial_max;
        window.next = to;
        (self.queue.ready, self.queue.delayed) = Default::default();
        self.drop_living(ALL_IDS);
        self.drop_dead(to..ALL_IDS.end);
        Ok(OperationReply::Done)
    }

    pub(super) fn pass_gap(&mut self, gap: &Range<Offset>) -> OperationResult {
        let window = self.queue.window.as_mut();
        let window = window.ok_or(OperationRefusal::Invalid)?;
        if gap.contains(&Offset::new(window.next)) {
            window.next = gap.end.get().min(self.high_watermark);
        }
        Ok(OperationReply::Done)
    }

    /// Returns the number of messages dropped.
    pub(super) fn drop_dead(&mut self, ids: Range<u64>) -> u64 {
        if ids == ALL_IDS {
            let dead = take(&mut self.queue.dead);
            let count = dead.count();
            self.forget_all(EngineQueue {
                dead,
                ..EngineQueue::default()
            });
            return count;
        }
        let mut count = 0;
        while let Some(run) = self.queue.dead.cut(ids.clone()) {
            count += u64::from(run.count);
            self.forget(run.ids());
        }
        count
    }

    /// Returns the number of messages dropped.
    fn drop_living(&mut self, ids: Range<u64>) -> u64 {
        let mut count = 0;
        while let Some(run) = self.queue.cut_waiting(ids.clone(), |_| u64::MAX) {
            count += u64::from(run.count);
            self.forget(run.ids());
        }
        while let Some(run) = self.queue.held.cut(ids.clone()) {
            count += u64::from(run.count);
            self.free_holder(run);
            self.forget(run.ids());
        }
        count
    }
}
