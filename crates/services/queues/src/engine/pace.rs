//! Keeps each command short. A leader asks before it proposes, and then paces the command or advances the time in steps.

use model::Timestamp;

use super::{QueueEngine, TIMER_STEPS_MAX};
use crate::message::LeaseTrigger;
use crate::queue::EngineQueue;
use crate::runs::RunMap;
use crate::session::ConsumerNotices;
use crate::step::UnfinishedWork;
use crate::{
    QueueAction, QueueNumber, QueueOperation, QueueOverflow, QueueSessionId, QueueSettings,
    SessionRound, Settlement,
};

/// A command that may change more runs than this should be paced.
pub const LARGE_STEP_RUNS: u64 = 100_000;

impl QueueEngine {
    /// About how many runs an action would change if it is not paced, counting only work that pacing divides.
    pub fn paceable_runs(&self, action: &QueueAction) -> u64 {
        match action {
            QueueAction::Open(new) => {
                let earlier = self.sessions.get(&new.replica).filter(|it| it.id < *new);
                earlier.map_or(0, |earlier| self.runs_held_by(earlier.id))
            }
            QueueAction::End(session) => self.runs_held_by(*session),
            QueueAction::Round(round) => {
                let operations = round.operations.iter().filter(|(_, it)| is_paceable(it));
                let runs = operations.filter_map(|(number, operation)| {
                    Some(runs_changed(self.queues.get(number)?, operation))
                });
                runs.sum::<u64>() + self.most_runs_to_trim(round)
            }
            QueueAction::Tick | QueueAction::Moved { .. } => 0,
        }
    }

    /// The latest time up to `wanted` at which no list has more expired runs than one command kills. A delivery kills
    /// all those before its message.
    pub fn next_safe_time(&self, wanted: Timestamp) -> Timestamp {
        let due = (self.indexes.timers.iter()).take_while(|(at, _)| *at <= wanted);
        let queues = due.filter_map(|(_, number)| self.queues.get(number));
        let levels = queues.flat_map(|queue| queue.ready.levels());
        let limits = levels.filter_map(|level| {
            let expiries = level.keys_from(level.first_key()?);
            (expiries.take_while(|at| *at <= wanted)).nth(TIMER_STEPS_MAX as usize)
        });
        limits.min().unwrap_or(wanted)
    }

    pub(super) fn resume_unfinished(&mut self, notices: &mut ConsumerNotices) {
        self.runs_left = Some(TIMER_STEPS_MAX);
        while let Some(left) = self.runs_left.filter(|left| *left > 0)
            && let Some((number, work)) = self.unfinished.remove_min()
        {
            self.runs_left = Some(left - 1);
            self.change(number, notices, |step| step.resume(work));
        }
    }

    /// In a paced command, leaves a long trim to the ticks.
    pub(super) fn defer_trim(&mut self, number: QueueNumber, operation: &QueueOperation) {
        if self.runs_left.is_some() && self.runs_to_trim(number, operation) > TIMER_STEPS_MAX.into()
        {
            self.unfinished.insert((number, UnfinishedWork::Trim));
        }
    }

    fn most_runs_to_trim(&self, round: &SessionRound) -> u64 {
        if self.list_messages() <= LARGE_STEP_RUNS {
            return 0;
        }
        let runs = (round.operations.iter()).map(|(number, it)| self.runs_to_trim(*number, it));
        runs.max().unwrap_or(0)
    }

    /// A redrive or the end of a session can leave a list far above its limit, until a message is added or returned.
    fn runs_to_trim(&self, number: QueueNumber, operation: &QueueOperation) -> u64 {
        use QueueOperation::{Enqueue, EnqueueOnce, Settle};
        let trims = matches!(
            operation,
            Enqueue(_) | EnqueueOnce { .. } | Settle(_, Settlement::Fail(_) | Settlement::Requeue)
        );
        if !trims || self.unfinished.contains(&(number, UnfinishedWork::Trim)) {
            return 0;
        }
        let list = self.queues.get(&number).filter(|it| it.window.is_none());
        list.map_or(0, |list| runs_of(list, excess(list, &list.settings)))
    }

    /// Stops counting soon above [`LARGE_STEP_RUNS`].
    fn runs_held_by(&self, session: QueueSessionId) -> u64 {
        if self.indexes.held <= LARGE_STEP_RUNS {
            return 0;
        }
        let visits = (session.replica, QueueNumber(0))..=(session.replica, QueueNumber(u64::MAX));
        let queues = (self.visited.range(visits)).filter_map(|(_, number)| self.queues.get(number));
        let key = LeaseTrigger::Session(session);
        let runs = queues.flat_map(|queue| queue.held.keys_from(key).take_while(|it| *it == key));
        runs.take(LARGE_STEP_RUNS as usize + 1).count() as u64
    }
}

/// The other operations name their messages or a count, which their senders limit.
pub(super) fn is_paceable(operation: &QueueOperation) -> bool {
    use QueueOperation::{Attach, Configure, Delete, Detach, SetLimit};
    matches!(
        operation,
        Configure { .. } | Attach(..) | SetLimit(..) | Detach(_) | Delete { .. }
    )
}

fn runs_changed(queue: &EngineQueue, operation: &QueueOperation) -> u64 {
    // What the consumers get when a single active one leaves, or a limit of held messages rises.
    let credit = || {
        let consumers = queue.consumers.all().iter();
        let credits = consumers.map(|one| u64::from(one.terms.limit.saturating_sub(one.held)));
        credits.sum::<u64>()
    };
    let messages = match operation {
        QueueOperation::Delete { .. } => return queue.held.run_count(),
        _ if queue.window.is_some() || queue.list_length() == 0 => return 0,
        QueueOperation::Attach(_, terms) => terms.limit.into(),
        QueueOperation::SetLimit(_, limit) => (*limit).into(),
        QueueOperation::Detach(_) if queue.settings.is_single_active => credit(),
        QueueOperation::Configure {
            revision, settings, ..
        } if *revision > queue.revision => credit() + excess(queue, settings),
        _ => return 0,
    };
    runs_of(queue, messages)
}

/// About how many of a list's messages the limits of these settings would kill.
fn excess(queue: &EngineQueue, settings: &QueueSettings) -> u64 {
    let length = queue.list_length();
    let by_bytes = (settings.bytes_max).map(|most| most / (queue.bytes() / length.max(1)).max(1));
    let limits = settings.length_max.into_iter().chain(by_bytes);
    let kept = (limits.min()).filter(|_| settings.overflow == QueueOverflow::DropHead);
    length.saturating_sub(kept.unwrap_or(length))
}

/// The most runs that this many waiting messages form.
fn runs_of(queue: &EngineQueue, messages: u64) -> u64 {
    // Counting the runs takes a step per page.
    if messages < TIMER_STEPS_MAX.into() {
        return messages.min(queue.list_length());
    }
    let ready: u64 = queue.ready.levels().map(RunMap::run_count).sum();
    messages.min(ready + queue.delayed.run_count())
}
