//! Puts ready messages under leases.

use std::time::Duration;

use model::planted::Bug;

use super::{OperationResult, QueueStep, UnfinishedWork, add_to};
use crate::consumers::AttachedConsumer;
use crate::message::{HeldState, LeaseHolder, QueuedMessage};
use crate::ready::ReadyRun;
use crate::runs::{StateRun, saturate};
use crate::{
    DeathReason, HandedRun, LeaseTerm, MessageTaker, OperationRefusal, OperationReply,
    QueueSessionId, Settlement,
};

/// A shorter lease would have ended before its holder could learn of it.
const LEASE_MIN: Duration = Duration::from_millis(1);

impl QueueStep<'_> {
    /// Divides a list's ready messages evenly among the consumers that are next in line, until either run out.
    pub(crate) fn dispatch(&mut self) {
        while self.queue.window.is_none() && !self.is_unfinished(UnfinishedWork::Dispatch) {
            let mut left = self.queue.available(self.high_watermark);
            let line = self.queue.consumers.next_in_line(left);
            if line.is_empty() {
                return;
            }
            if self.is_exhausted() {
                return self.leave_unfinished(UnfinishedWork::Dispatch);
            }
            self.release_early_if_planted();
            for (consumer, waiting) in line.iter().zip((1..=line.len() as u64).rev()) {
                let credit = self.queue.consumers.credit_of(consumer);
                let share = credit.min(saturate(left.div_ceil(waiting)));
                left -= u64::from(share);
                for run in self.hand_to(consumer, share) {
                    push_joined(&mut self.notice(consumer.key).handed, run);
                }
            }
        }
    }

    pub(super) fn take(
        &mut self,
        session: QueueSessionId,
        count: u32,
        taker: MessageTaker,
    ) -> OperationResult {
        self.release_early_if_planted();
        let count = count.min(saturate(self.queue.available(self.high_watermark)));
        let runs = match taker {
            MessageTaker::Consumer(number) => {
                let consumer = self.queue.consumers.all().get((session, number));
                let consumer = consumer.ok_or(OperationRefusal::UnknownConsumer)?;
                let credit = self.queue.consumers.credit_of(&consumer);
                self.hand_to(&consumer, count.min(credit))
            }
            MessageTaker::Request(term, owner) => {
                self.lease(session, LeaseHolder::Request(owner), term, count)
            }
        };
        self.queue.used_at = self.now;
        let ready = self.queue.ready_count(self.high_watermark);
        Ok(OperationReply::Taken { runs, ready })
    }

    fn hand_to(&mut self, consumer: &AttachedConsumer, most: u32) -> Vec<HandedRun> {
        let ((session, number), attached) = (consumer.key, consumer.attached);
        let holder = LeaseHolder::Consumer { number, attached };
        let runs = self.lease(session, holder, consumer.terms.lease, most);
        let count = runs.iter().map(|run| run.messages.count).sum();
        if count > 0 {
            self.queue.consumers.serve(consumer.key, count);
        }
        runs
    }

    fn lease(
        &mut self,
        session: QueueSessionId,
        holder: LeaseHolder,
        term: LeaseTerm,
        mut most: u32,
    ) -> Vec<HandedRun> {
        let until = match term {
            LeaseTerm::Session => None,
            LeaseTerm::Timed(duration) => Some(self.now.plus(duration.max(LEASE_MIN))),
        };
        let mut handed = Vec::new();
        while most > 0
            && !self.is_exhausted()
            && let Some(run) = self.pop_ready(most).or_else(|| self.pop_unread(most))
        {
            self.spend_run();
            most -= run.count;
            let mut message = run.state;
            message.serial = message.serial.wrapping_add(1);
            if let Some(window) = &mut self.queue.window {
                window.serial_max = window.serial_max.max(message.serial);
            }
            add_to(&mut self.queue.totals.delivered, run.count);
            if message.is_seen {
                add_to(&mut self.queue.totals.redelivered, run.count);
            }
            self.queue.held.insert(run.with(HeldState {
                message,
                session,
                holder,
                until,
            }));
            let run = HandedRun {
                messages: run.messages(),
                serial: message.serial,
                failures: message.failures,
                is_redelivered: message.is_seen,
            };
            push_joined(&mut handed, run);
        }
        handed
    }

    /// Kills the expired messages that it meets, because their timers may be overdue.
    fn pop_ready(&mut self, most: u32) -> Option<ReadyRun> {
        loop {
            let run = self.queue.ready.next()?;
            if run.state.is_immediate() || !run.state.is_expired(self.now) {
                let run = run.head(most.into());
                self.queue.ready.remove(run);
                return Some(run);
            }
            self.queue.ready.remove(run);
            self.kill(run, DeathReason::Expired);
        }
    }

    fn pop_unread(&mut self, most: u32) -> Option<ReadyRun> {
        let window = self.queue.window.as_mut()?;
        let mut message = QueuedMessage::default();
        let mut end = self.high_watermark;
        if window.next < window.replay_end {
            message.serial = window.replay_serial;
            end = end.min(window.replay_end);
        }
        let run = StateRun::new(window.next..end, message).head(most.into());
        window.next = run.end();
        (run.count > 0).then_some(run)
    }

    fn release_early_if_planted(&mut self) {
        if Bug::HandToSecondHolder.is_planted()
            && let Some(run) = self.queue.held.first()
            && run.state.message.serial == 1
        {
            self.end_lease(run, Settlement::Requeue);
        }
    }
}

fn push_joined(runs: &mut Vec<HandedRun>, run: HandedRun) {
    let history = |run: &HandedRun| (run.serial, run.failures, run.is_redelivered);
    let last = runs.last_mut();
    let last = last.filter(|last| history(last) == history(&run));
    if !last.is_some_and(|last| last.messages.try_join(run.messages)) {
        runs.push(run);
    }
}
