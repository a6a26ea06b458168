//! The state machine: applies batches and commands to the queues and sessions of one log.

mod check;
mod footprint;
mod index;
mod inspect;
mod pace;
mod read;
mod snapshot;

use std::ops::Range;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use model::planted::Bug;
use model::{Offset, ReplicaId, Timestamp};
use serde::{Deserialize, Serialize};

use self::index::{QueueIndexes, QueueMarks};
pub use self::pace::LARGE_STEP_RUNS;
use crate::queue::{EngineQueue, WindowCursor};
use crate::records::RecordTable;
use crate::runs::ALL_IDS;
use crate::session::{ConsumerNotices, EngineSession};
use crate::step::{QueueStep, UnfinishedWork};
use crate::{
    ActionOutcome, BatchClaim, DropCounts, MessageSource, OperationRefusal, OperationReply,
    QueueAction, QueueCommand, QueueNumber, QueueOperation, QueueSessionId, QueueSettings,
    SessionEvent, SessionRound,
};

/// The limit of runs and queues whose timers one command handles. The rest stay due. It also limits a paced command.
pub(crate) const TIMER_STEPS_MAX: u32 = 10_000;

/// The queues of one log. Equal inputs lead to equal states. A clone shares its memory and takes constant time.
#[derive(Clone, Debug, Default)]
pub struct QueueEngine {
    position: EnginePosition,
    sessions: OrdMap<ReplicaId, Arc<EngineSession>>,
    queues: OrdMap<QueueNumber, Arc<EngineQueue>>,
    records: RecordTable,
    /// Messages that lists have dropped all at once, and whose records are not released yet.
    dropped: Vector<Arc<EngineQueue>>,
    /// Only of queues that have dropped a message by a rule. No outcome depends on them.
    drops: OrdMap<QueueNumber, DropCounts>,
    unfinished: OrdSet<(QueueNumber, UnfinishedWork)>,
    /// How many more runs the paced command that is being applied may change.
    runs_left: Option<u32>,
    indexes: QueueIndexes,
    /// At least the queues that the end of each replica's session changes.
    visited: OrdSet<(ReplicaId, QueueNumber)>,
}

/// What the engine knows of time and of its log.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct EnginePosition {
    now: Timestamp,
    log_start: u64,
    high_watermark: u64,
    /// The end offset of the last batch.
    batch_end: u64,
    /// The last batch, until a command claims it.
    batch: Option<BatchClaim>,
}

impl EnginePosition {
    /// The offsets of the last batch; empty once it is claimed.
    fn unclaimed(&self) -> Range<u64> {
        let records = self.batch.map_or(0, |batch| batch.records);
        self.batch_end.saturating_sub(records.into())..self.batch_end
    }

    fn claim(&mut self, claim: BatchClaim) -> Option<Range<u64>> {
        let offsets = self.unclaimed();
        self.batch.take_if(|batch| *batch == claim).map(|_| offsets)
    }
}

impl QueueEngine {
    /// Notes a committed record batch, which a following command may claim. It hands nothing out.
    pub fn batch(&mut self, crc: u32, offsets: Range<Offset>) {
        let position = &mut self.position;
        // Offsets are message ids, so a batch that repeats some cannot be claimed.
        let is_new = position.batch_end <= offsets.start.get() && offsets.start < offsets.end;
        let records = u32::try_from(offsets.end.since(offsets.start)).ok();
        let records = records.filter(|_| is_new);
        position.batch = records.map(|records| BatchClaim { crc, records });
        position.batch_end = position.batch_end.max(offsets.end.get());
        position.high_watermark = position.high_watermark.max(position.batch_end);
    }

    /// Applies a committed command: first its log start and its time, then its action.
    pub fn apply(&mut self, command: &QueueCommand, high_watermark: Offset) -> ActionOutcome {
        let position = &mut self.position;
        position.now = position.now.max(command.now);
        position.high_watermark = position.high_watermark.max(high_watermark.get());
        let mut notices = ConsumerNotices::new();
        self.follow_log_start(command.log_start, &mut notices);
        self.run_timers(&mut notices);
        let dropped = self.dropped.len();
        self.runs_left = command.is_paced.then_some(TIMER_STEPS_MAX);
        let outcome = match &command.action {
            QueueAction::Tick => {
                self.resume_unfinished(&mut notices);
                ActionOutcome::Applied
            }
            QueueAction::Open(session) => self.open(*session, &mut notices),
            QueueAction::Round(round) => self.round(round, &mut notices),
            QueueAction::End(session) => {
                self.end(*session, &mut notices);
                ActionOutcome::Applied
            }
            QueueAction::Moved { batch, from } => self.moved(*batch, from),
        };
        self.runs_left = None;
        if self.dropped.len() > dropped || matches!(command.action, QueueAction::Tick) {
            self.release_dropped();
        }
        self.post(notices);
        outcome
    }

    /// Returns how far the log start may advance: to `wanted`, but not above a list's record. Windows follow the result.
    pub fn advance_log_start(&mut self, wanted: Offset) -> Offset {
        let start = self.list_floor().map_or(wanted, |floor| floor.min(wanted));
        let mut notices = ConsumerNotices::new();
        self.follow_log_start(start, &mut notices);
        self.post(notices);
        start
    }

    fn follow_log_start(&mut self, start: Offset, notices: &mut ConsumerNotices) {
        let start = start.get().min(self.position.high_watermark);
        if start <= self.position.log_start {
            return;
        }
        self.position.log_start = start;
        if self.position.unclaimed().start < start {
            self.position.batch = None;
        }
        for number in self.indexes.windows.clone() {
            self.change(number, notices, |step| step.follow_log_start());
        }
    }

    fn run_timers(&mut self, notices: &mut ConsumerNotices) {
        let timers = self.indexes.timers.iter();
        let due = timers.take_while(|(at, _)| *at <= self.position.now);
        let due: Vec<_> = due.take(TIMER_STEPS_MAX as usize).copied().collect();
        let mut budget = TIMER_STEPS_MAX;
        for (_, number) in due {
            if budget == 0 {
                break;
            }
            self.change(number, notices, |step| step.run_timers(&mut budget));
            budget = budget.saturating_sub(1);
        }
    }

    /// Releases the records of a bounded number of dropped runs. Ticks release the rest.
    fn release_dropped(&mut self) {
        for _ in 0..TIMER_STEPS_MAX {
            let Some(first) = self.dropped.front_mut().map(Arc::make_mut) else {
                return;
            };
            let waiting = first
                .cut_waiting(ALL_IDS, |_| u64::MAX)
                .map(|run| run.ids());
            let found = waiting.or_else(|| Some(first.dead.cut(ALL_IDS)?.ids()));
            match found.or_else(|| Some(first.held.cut(ALL_IDS)?.ids())) {
                Some(ids) => self.records.release(ids),
                None => drop(self.dropped.pop_front()),
            }
        }
    }

    fn open(&mut self, id: QueueSessionId, notices: &mut ConsumerNotices) -> ActionOutcome {
        if self.session(id).is_some() {
            return ActionOutcome::Applied;
        }
        match self.sessions.get(&id.replica).map(|latest| latest.id) {
            Some(latest) if latest >= id => return ActionOutcome::SessionEnded,
            Some(earlier) => self.end(earlier, notices),
            None => {}
        }
        let session = EngineSession::new(id, true);
        self.sessions.insert(id.replica, Arc::new(session));
        ActionOutcome::Applied
    }

    fn end(&mut self, id: QueueSessionId, notices: &mut ConsumerNotices) {
        let Some(session) = self.session_mut(id) else {
            return;
        };
        *session = EngineSession::new(id, false);
        while let Some(&(replica, number)) = self.visited.get_next(&(id.replica, QueueNumber(0)))
            && replica == id.replica
        {
            self.visited.remove(&(replica, number));
            let queue = self.queues.get(&number);
            if queue.is_some_and(|queue| queue.depends_on(id)) {
                self.change(number, notices, |step| step.end_session(id));
            }
        }
    }

    fn round(&mut self, round: &SessionRound, notices: &mut ConsumerNotices) -> ActionOutcome {
        let Some(applied) = self.session(round.session).map(|session| session.sequence) else {
            return ActionOutcome::SessionEnded;
        };
        let is_repeated = round.sequence <= applied;
        if is_repeated && !Bug::ApplyRoundTwice.is_planted() {
            return ActionOutcome::Applied;
        }
        if round.sequence.saturating_sub(applied) > 1 {
            return ActionOutcome::Resend;
        }
        let batch = round.batch.map(|claim| self.position.claim(claim));
        let Some(batch) = batch.unwrap_or(Some(0..0)) else {
            return ActionOutcome::Resend;
        };
        let operations = round.operations.iter();
        let replies: Vec<_> = operations
            .map(|(number, operation)| {
                self.operate(round.session, *number, operation, &batch, notices)
                    .unwrap_or_else(OperationReply::Refused)
            })
            .collect();
        if let Some(session) = self.session_mut(round.session).filter(|_| !is_repeated) {
            let sequence = round.sequence;
            session.sequence = sequence;
            session.acknowledge(round.events_seen);
            if !replies.is_empty() {
                session.push(SessionEvent::Replies { sequence, replies });
            }
        }
        ActionOutcome::Applied
    }

    fn operate(
        &mut self,
        session: QueueSessionId,
        number: QueueNumber,
        operation: &QueueOperation,
        batch: &Range<u64>,
        notices: &mut ConsumerNotices,
    ) -> Result<OperationReply, OperationRefusal> {
        match operation {
            QueueOperation::Skip => return Ok(OperationReply::Skipped),
            QueueOperation::Configure {
                revision,
                source,
                settings,
            } if !self.queues.contains_key(&number) => {
                self.create(number, *revision, *source, settings);
            }
            _ => {}
        }
        self.defer_trim(number, operation);
        let spared = self.runs_left.take_if(|_| !pace::is_paceable(operation));
        let result = self.change(number, notices, |step| {
            step.operate(session, operation, batch)
        });
        self.runs_left = self.runs_left.or(spared);
        let reply = result.ok_or(OperationRefusal::UnknownQueue)??;
        match operation {
            QueueOperation::Attach(..) | QueueOperation::Take { .. } => {
                self.visited.insert((session.replica, number));
            }
            QueueOperation::Delete {
                if_unused: false,
                if_empty: false,
            } => self.remove(number),
            _ => {}
        }
        Ok(reply)
    }

    fn create(
        &mut self,
        number: QueueNumber,
        revision: u64,
        source: MessageSource,
        settings: &QueueSettings,
    ) {
        let position = self.position;
        let window = match source {
            MessageSource::List => None,
            MessageSource::Window(start) => {
                let next = start.map_or(u64::MAX, Offset::get);
                Some(WindowCursor {
                    next: next.min(position.high_watermark).max(position.log_start),
                    ..WindowCursor::default()
                })
            }
        };
        let mut queue = EngineQueue {
            revision,
            settings: settings.clone().into(),
            window,
            used_at: position.now,
            ..EngineQueue::default()
        };
        queue.consumers.line_up(settings.is_single_active);
        self.indexes.add(number, &queue);
        self.queues.insert(number, Arc::new(queue));
    }

    fn remove(&mut self, number: QueueNumber) {
        if let Some(queue) = self.queues.remove(&number) {
            let marks = QueueMarks::of(&queue);
            self.indexes.update(number, marks, QueueMarks::default());
        }
        self.drops.remove(&number);
        for replica in self.sessions.keys() {
            self.visited.remove(&(*replica, number));
        }
    }

    /// Moves nothing unless `from` names one earlier record for each copy.
    fn moved(&mut self, batch: BatchClaim, from: &[(Offset, u32)]) -> ActionOutcome {
        let Some(copies) = self.position.claim(batch) else {
            return ActionOutcome::Resend;
        };
        let originals = from
            .iter()
            .map(|(first, count)| first.get()..first.plus((*count).into()).get());
        let total: u64 = from.iter().map(|(_, count)| u64::from(*count)).sum();
        if total != u64::from(batch.records) || originals.clone().any(|run| run.end > copies.start)
        {
            return ActionOutcome::Resend;
        }
        let mut to = copies.start;
        for run in originals {
            self.records.relocate(run.clone(), to);
            to += run.end - run.start;
        }
        ActionOutcome::Applied
    }

    /// Changes a queue, hands out what that has made possible, and updates the indexes. `None` if there is no such queue.
    fn change<R>(
        &mut self,
        number: QueueNumber,
        notices: &mut ConsumerNotices,
        change: impl FnOnce(&mut QueueStep<'_>) -> R,
    ) -> Option<R> {
        let queue = Arc::make_mut(self.queues.get_mut(&number)?);
        let before = QueueMarks::of(queue);
        let mut step = QueueStep {
            number,
            queue,
            records: &mut self.records,
            dropped: &mut self.dropped,
            drops: &mut self.drops,
            unfinished: &mut self.unfinished,
            runs_left: self.runs_left,
            notices,
            now: self.position.now,
            log_start: self.position.log_start,
            high_watermark: self.position.high_watermark,
        };
        let result = change(&mut step);
        step.dispatch();
        self.runs_left = step.runs_left;
        self.indexes.update(number, before, QueueMarks::of(queue));
        Some(result)
    }

    fn post(&mut self, notices: ConsumerNotices) {
        for (((session, consumer), _), notice) in notices {
            if let Some(session) = self.session_mut(session) {
                notice.post(consumer, session);
            }
        }
    }

    /// The session, if it is open.
    fn session(&self, id: QueueSessionId) -> Option<&EngineSession> {
        let session = self.sessions.get(&id.replica)?;
        (session.id == id && session.is_open).then_some(session)
    }

    fn session_mut(&mut self, id: QueueSessionId) -> Option<&mut EngineSession> {
        self.session(id)?;
        self.sessions.get_mut(&id.replica).map(Arc::make_mut)
    }
}
