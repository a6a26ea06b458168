//! One change to one queue: an operation, its due timers, or the end of a session.

mod enqueue;
mod hand_out;
mod membership;
mod removal;
mod settle;

use std::ops::Range;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use model::Timestamp;
use serde::{Deserialize, Serialize};

use crate::consumers::ConsumerKey;
use crate::message::{LeaseTrigger, PackedTtl, QueuedMessage};
use crate::queue::EngineQueue;
use crate::records::RecordTable;
use crate::runs::ALL_IDS;
use crate::session::{ConsumerNotice, ConsumerNotices};
use crate::{
    DeathReason, DropCounts, DropReason, MessageRun, OperationRefusal, OperationReply, QueueNumber,
    QueueOperation, QueueSessionId, QueueSettings, Settlement,
};

/// A queue and the parts of the engine that changing it affects.
pub(crate) struct QueueStep<'a> {
    pub(crate) number: QueueNumber,
    pub(crate) queue: &'a mut EngineQueue,
    pub(crate) records: &'a mut RecordTable,
    pub(crate) dropped: &'a mut Vector<Arc<EngineQueue>>,
    pub(crate) drops: &'a mut OrdMap<QueueNumber, DropCounts>,
    pub(crate) unfinished: &'a mut OrdSet<(QueueNumber, UnfinishedWork)>,
    /// How many more runs it may hand out, trim or fail. `None` is no limit.
    pub(crate) runs_left: Option<u32>,
    pub(crate) notices: &'a mut ConsumerNotices,
    pub(crate) now: Timestamp,
    pub(crate) log_start: u64,
    pub(crate) high_watermark: u64,
}

/// What a paced command has left to the ticks, which do it in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum UnfinishedWork {
    /// Handing ready messages to consumers.
    Dispatch,
    /// Killing the messages above a length limit.
    Trim,
    /// Failing the deliveries of a session that has ended.
    Session(QueueSessionId),
}

type OperationResult = Result<OperationReply, OperationRefusal>;

impl QueueStep<'_> {
    /// `batch` holds the offsets of the round's records. After a `Delete` without conditions, the caller removes the queue.
    pub(crate) fn operate(
        &mut self,
        session: QueueSessionId,
        operation: &QueueOperation,
        batch: &Range<u64>,
    ) -> OperationResult {
        use QueueOperation as Op;
        match operation {
            Op::Skip => Ok(OperationReply::Skipped),
            Op::Delete {
                if_unused,
                if_empty,
            } => self.delete(*if_unused, *if_empty),
            Op::DeleteIfDrained { if_unused } => self.delete_if_drained(*if_unused),
            // The leader forwards the dead letters of an unused queue until it is deleted.
            Op::RemoveDead(which) if !self.queue.is_unused || self.queue.dead.count() > 0 => {
                let count = for_dead(which.as_deref(), |ids| self.drop_dead(ids));
                if let Some(reason) = which.as_deref().and_then(DropReason::of_removal) {
                    self.count_dropped(reason, count);
                }
                Ok(OperationReply::Count(count))
            }
            Op::RemoveDead(_) => Err(OperationRefusal::UnknownQueue),
            _ if self.queue.is_unused => Err(OperationRefusal::UnknownQueue),
            Op::Configure {
                revision, settings, ..
            } => Ok(self.configure(*revision, settings)),
            Op::Settle(leases, how) => Ok(OperationReply::Settled(self.settle(leases, *how))),
            Op::ReleaseOwner(owner) => {
                let failed = self.fail_all(LeaseTrigger::Owner(*owner));
                Ok(OperationReply::Count(failed))
            }
            Op::Touch => {
                self.queue.used_at = self.now;
                Ok(OperationReply::Done)
            }
            Op::Enqueue(run) => self.enqueue(run, batch),
            Op::EnqueueOnce { mark, first, run } => self.enqueue_once(*mark, *first, run, batch),
            Op::Attach(number, terms) => self.attach((session, *number), *terms),
            Op::SetLimit(number, limit) => self.set_limit((session, *number), *limit),
            Op::Detach(number) => self.detach((session, *number)),
            Op::Take { count, taker } => self.take(session, *count, *taker),
            Op::Purge => Ok(OperationReply::Count(self.purge())),
            Op::Redrive(which) => {
                let count = for_dead(which.as_deref(), |ids| self.redrive(ids));
                Ok(OperationReply::Count(count))
            }
            Op::RedriveWithinLimits(which) => Ok(self.redrive_within_limits(which.as_deref())),
            Op::ResetWindow(to) => self.reset_window(*to),
            Op::PassGap(gap) => self.pass_gap(gap),
        }
    }

    /// Ends leases, delays and times to live that are due, one run per unit of `budget`.
    pub(crate) fn run_timers(&mut self, budget: &mut u32) {
        while *budget > 0
            && let Some(run) = self.queue.held.first_by_key(LeaseTrigger::Time(self.now))
        {
            *budget -= 1;
            self.end_lease(run, Settlement::Fail(None));
        }
        while *budget > 0
            && let Some(run) = self.queue.delayed.first_by_key(self.now)
        {
            *budget -= 1;
            self.queue.delayed.cut(run.ids());
            self.make_ready(run.with(run.state.message));
        }
        while *budget > 0
            && let Some(run) = self.queue.ready.first_expired(self.now)
        {
            *budget -= 1;
            self.queue.ready.remove(run);
            self.kill(run, DeathReason::Expired);
        }
        self.queue.is_unused |= self.queue.unused_at().is_some_and(|at| at <= self.now);
    }

    /// Continues work that is no longer listed as unfinished. Dispatching follows every change anyway.
    pub(crate) fn resume(&mut self, work: UnfinishedWork) {
        match work {
            UnfinishedWork::Dispatch => {}
            UnfinishedWork::Trim => self.drop_head(),
            UnfinishedWork::Session(session) => self.end_session(session),
        }
    }

    fn is_unfinished(&self, work: UnfinishedWork) -> bool {
        self.unfinished.contains(&(self.number, work))
    }

    fn leave_unfinished(&mut self, work: UnfinishedWork) {
        self.unfinished.insert((self.number, work));
    }

    fn is_exhausted(&self) -> bool {
        self.runs_left == Some(0)
    }

    fn spend_run(&mut self) {
        self.runs_left = self.runs_left.map(|left| left.saturating_sub(1));
    }

    fn configure(&mut self, revision: u64, settings: &QueueSettings) -> OperationReply {
        if revision > self.queue.revision {
            if settings.unused_after != self.queue.settings.unused_after {
                self.queue.used_at = self.now;
            }
            self.queue.revision = revision;
            self.queue.settings = settings.clone().into();
            self.queue.consumers.line_up(settings.is_single_active);
            self.dispatch();
            self.drop_head();
        }
        OperationReply::Done
    }

    fn redrive(&mut self, ids: Range<u64>) -> u64 {
        let mut count = 0;
        while let Some(run) = self.queue.dead.cut(ids.clone()) {
            count += u64::from(run.count);
            self.queue.ready.insert(run.with(QueuedMessage {
                failures: 0,
                ttl: PackedTtl::default(),
                ..run.state.message
            }));
        }
        count
    }

    fn redrive_within_limits(&mut self, which: Option<&[MessageRun]>) -> OperationReply {
        let mut is_full = false;
        let count = for_dead(which, |mut ids| {
            let mut count = 0;
            while !ids.is_empty() {
                let Some(run) = self.queue.dead.within(ids.clone()).next() else {
                    return count;
                };
                // A letter that would not fit the empty queue must not hold up the later ones.
                let size = u64::from(run.state.message.size);
                if self
                    .queue
                    .settings
                    .bytes_max
                    .is_some_and(|most| size > most)
                {
                    (ids.start, is_full) = (run.end(), true);
                    continue;
                }
                let fitting = run.head(self.capacity_for(run.state.message.size));
                if fitting.count == 0 {
                    is_full = true;
                    return count;
                }
                count += self.redrive(fitting.ids());
            }
            count
        });
        OperationReply::Redriven { count, is_full }
    }

    fn notice(&mut self, consumer: ConsumerKey) -> &mut ConsumerNotice {
        self.notices.entry((consumer, self.number)).or_default()
    }
}

/// Applies `action` to the named ids, or to all, and adds up its counts.
fn for_dead(which: Option<&[MessageRun]>, mut action: impl FnMut(Range<u64>) -> u64) -> u64 {
    match which {
        Some(runs) => runs.iter().map(|run| action(run.ids())).sum(),
        None => action(ALL_IDS),
    }
}

fn add_to(total: &mut u64, count: u32) {
    *total = total.saturating_add(count.into());
}
