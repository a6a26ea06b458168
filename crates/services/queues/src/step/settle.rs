//! Ends and extends leases.

use std::ops::Range;
use std::time::Duration;

use model::planted::Bug;

use super::{QueueStep, add_to};
use crate::message::{DelayedState, HeldState, LeaseTrigger};
use crate::ready::ReadyRun;
use crate::runs::StateRun;
use crate::{DeathReason, LeaseFault, LeaseRun, MessageRun, QueueSettings, Settlement};

/// The limit of runs that one `Settle` reads to tell `Ended` from `Unknown`. Further faults are reported as `Ended`.
const FAULT_RUNS_MAX: u32 = 100_000;

type LeaseFaults = Vec<(MessageRun, LeaseFault)>;

impl QueueStep<'_> {
    pub(super) fn settle(&mut self, leases: &[LeaseRun], how: Settlement) -> LeaseFaults {
        let mut faults = Vec::new();
        let mut budget = FAULT_RUNS_MAX;
        for lease in leases {
            let mut ids = lease.messages.ids();
            if ids.end - ids.start < lease.messages.count.into() {
                faults.push((lease.messages, LeaseFault::Unknown));
                continue;
            }
            while !ids.is_empty() {
                let (claim, now) = (lease.claim, self.now);
                let held = self.queue.claimed(ids.clone(), claim, now).next();
                let unclaimed = ids.start..held.map_or(ids.end, |run| run.first);
                self.explain(unclaimed, &mut faults, &mut budget);
                let Some(run) = held else { break };
                self.end_lease(run, how);
                ids.start = run.end();
            }
        }
        if matches!(how, Settlement::Fail(_) | Settlement::Requeue) {
            // Returned messages count towards the length limits again.
            self.dispatch();
            self.drop_head();
        }
        faults
    }

    /// Fails the deliveries that this event ends, and returns their number.
    pub(super) fn fail_all(&mut self, ending: LeaseTrigger) -> u64 {
        let mut count = 0;
        while !self.is_exhausted()
            && let Some(run) = self.queue.held.first_with_key(ending)
        {
            self.spend_run();
            count += u64::from(run.count);
            self.end_lease(run, Settlement::Fail(None));
        }
        count
    }

    /// Settles a held run or a part of one. It hands nothing out.
    pub(super) fn end_lease(&mut self, held: StateRun<HeldState>, how: Settlement) {
        self.queue.held.cut(held.ids());
        let mut run = held.with(held.state.message);
        run.state.is_seen |= how != Settlement::Unsent;
        match how {
            Settlement::Extend(duration) => {
                let mut held = held;
                held.state.until = held.state.until.map(|_| self.now.plus(duration));
                return self.queue.held.insert(held);
            }
            Settlement::Accept if Bug::ReturnAccepted.is_planted() && run.state.serial == 1 => {
                self.give_back(run, Duration::ZERO);
            }
            Settlement::Accept => {
                add_to(&mut self.queue.totals.accepted, run.count);
                self.forget(run.ids());
            }
            Settlement::Fail(_) | Settlement::Requeue if Bug::LoseReleased.is_planted() => {
                self.forget(run.ids());
            }
            Settlement::Fail(wait) => self.fail(run, wait),
            Settlement::Requeue | Settlement::Unsent => self.give_back(run, Duration::ZERO),
            Settlement::Reject => self.kill(run, DeathReason::Rejected),
        }
        self.free_holder(held);
    }

    /// Returns the credit for leases that have ended.
    pub(super) fn free_holder(&mut self, run: StateRun<HeldState>) {
        let Some(holder) = self.queue.consumers.holder_of(&run.state) else {
            return;
        };
        self.queue.consumers.update(holder.key, |consumer| {
            consumer.held = consumer.held.saturating_sub(run.count);
        });
        if holder.terms.is_pulling {
            let notice = self.notice(holder.key);
            notice.freed = notice.freed.saturating_add(run.count);
        }
    }

    fn fail(&mut self, mut run: ReadyRun, wait: Option<Duration>) {
        let failures = run.state.failures.saturating_add(1);
        run.state.failures = failures;
        let settings = &self.queue.settings;
        if settings.failures_max.is_some_and(|most| failures >= most)
            && !Bug::IgnoreDeliveryLimit.is_planted()
        {
            self.kill(run, DeathReason::DeliveryLimit);
        } else {
            let wait = wait.unwrap_or_else(|| backoff(settings, failures));
            self.give_back(run, wait);
        }
    }

    fn give_back(&mut self, run: ReadyRun, wait: Duration) {
        let (message, due) = (run.state, self.now.plus(wait));
        if message.is_immediate() || message.is_expired(self.now) {
            self.kill(run, DeathReason::Expired);
        } else if due > self.now {
            let delayed = DelayedState { message, due };
            self.queue.delayed.insert(run.with(delayed));
        } else {
            self.queue.ready.insert(run);
        }
    }

    /// Reports a fault for each of these ids.
    fn explain(&self, mut ids: Range<u64>, faults: &mut LeaseFaults, budget: &mut u32) {
        while !ids.is_empty() && *budget > 0 {
            let present = self.queue.first_present(ids.clone(), self.high_watermark);
            *budget -= u32::from(present.is_some());
            let present = present.unwrap_or(ids.end..ids.end);
            push_fault(faults, ids.start..present.start, LeaseFault::Unknown);
            ids.start = present.end;
            push_fault(faults, present, LeaseFault::Ended);
        }
        push_fault(faults, ids, LeaseFault::Ended);
    }
}

/// The wait after this many failures; `failures` is at least 1.
fn backoff(settings: &QueueSettings, failures: u32) -> Duration {
    let factor = 2_u32.saturating_pow(failures - 1);
    let longest = settings.backoff_max.max(settings.backoff);
    settings.backoff.saturating_mul(factor).min(longest)
}

fn push_fault(faults: &mut LeaseFaults, ids: Range<u64>, fault: LeaseFault) {
    let run = StateRun::new(ids, ()).messages();
    let last = faults.last_mut().filter(|(_, last)| *last == fault);
    if run.count > 0 && !last.is_some_and(|(last, _)| last.try_join(run)) {
        faults.push((run, fault));
    }
}
