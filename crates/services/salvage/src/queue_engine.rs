//! The queue engine of a log with lost entries.
//!
//! A broker's engine applies only a session's next round, and only with the batch that it names, so one lost entry
//! would void the rest of the session. This one goes on. Lost settlements make messages come again, which queues allow.
//! They also fill a queue, so its limits may drop messages that the broker kept. Those are counted.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use model::batch::BatchHeader;
use model::{LogIndex, Offset, ReplicaId};
use queues::{
    LeaseClaim, LeaseRun, LeaseTerm, LocatedRun, MessageId, MessageRun, MessageSource,
    MessageTaker, OperationReply, QueueAction, QueueCommand, QueueEngine, QueueNumber,
    QueueOperation, QueueSessionId, SessionEvent, SessionRound, Settlement,
};
use replication::AttachedMachine;

#[derive(Debug)]
pub(crate) struct SalvageEngine {
    pub(crate) engine: QueueEngine,
    /// Whether entries may be missing before the next one.
    is_after_loss: bool,
    /// How many rounds each session has lost. Has only the sessions with a round since the last gap.
    rounds_lost: BTreeMap<QueueSessionId, u64>,
    /// Whether the batch before the next command is lost.
    is_batch_lost: bool,
    /// The last batch, until a command follows.
    unclaimed: Option<Range<Offset>>,
    /// Batches whose command is lost, so that their queues are unknown.
    pub(crate) orphaned: Vec<Range<Offset>>,
    /// The highest queue number in any command.
    pub(crate) last_queue: u64,
    high_watermark: Offset,
    /// Each list's messages at the first gap, and those sent to it since.
    expected: BTreeMap<QueueNumber, u64>,
    /// The offset up to which each list's intake is counted in `expected`.
    intake_ends: BTreeMap<QueueNumber, Offset>,
}

impl Default for SalvageEngine {
    /// The commands before its first may be lost.
    fn default() -> Self {
        Self {
            engine: QueueEngine::default(),
            is_after_loss: true,
            rounds_lost: BTreeMap::new(),
            is_batch_lost: true,
            unclaimed: None,
            orphaned: Vec::new(),
            last_queue: 0,
            high_watermark: Offset::ZERO,
            expected: BTreeMap::new(),
            intake_ends: BTreeMap::new(),
        }
    }
}

impl AttachedMachine for SalvageEngine {
    fn batch(&mut self, header: &BatchHeader, stable: Range<Offset>) {
        self.is_batch_lost = header.record_count() == 0;
        if !self.is_batch_lost {
            self.engine.batch(header.crc(), stable.clone());
            self.unclaimed = Some(stable);
        }
    }

    fn command(&mut self, command: &[u8], high_watermark: Offset) -> Result<Bytes, String> {
        let mut command = QueueCommand::decode(command).map_err(|error| error.to_string())?;
        (self.high_watermark, self.unclaimed) = (high_watermark, None);
        if let QueueAction::Round(round) = &mut command.action {
            let numbers = round.operations.iter().map(|(number, _)| number.0);
            self.last_queue = numbers.fold(self.last_queue, u64::max);
            if self.is_after_loss {
                self.admit(round);
            }
        }
        Ok(self.engine.apply(&command, high_watermark).encode())
    }

    fn log_start(&mut self, wanted: Offset) -> Offset {
        self.engine.advance_log_start(wanted)
    }

    fn freeze(&self) -> Box<dyn FnOnce() -> Bytes + Send> {
        let engine = self.engine.clone();
        Box::new(move || engine.encode())
    }

    fn restore(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.engine = QueueEngine::decode(bytes).map_err(|error| error.to_string())?;
        (self.is_after_loss, self.is_batch_lost) = (false, false);
        Ok(())
    }
}

impl SalvageEngine {
    /// Entries are lost before the next one.
    pub(crate) fn pass_gap(&mut self) {
        self.is_after_loss = true;
        self.rounds_lost.clear();
        self.orphaned.extend(self.unclaimed.take());
    }

    /// Makes [`SalvageEngine::dropped`] count from here, and not from the first command.
    pub(crate) fn count_drops_from_here(&mut self) {
        self.intake_ends.clear();
        let queues = self.engine.queues();
        self.expected = queues
            .map(|(queue, _)| (queue, self.accounted(queue)))
            .collect();
    }

    /// How many messages each list has refused or dropped, or holds while it awaits its deletion.
    pub(crate) fn dropped(&self) -> Vec<(QueueNumber, u64)> {
        let expected = self.expected.iter();
        let dropped =
            expected.map(|(queue, count)| (*queue, count.saturating_sub(self.accounted(*queue))));
        dropped.filter(|(_, count)| *count > 0).collect()
    }

    /// The messages that a list keeps, and those that its consumers have accepted. 0 for a window.
    fn accounted(&self, queue: QueueNumber) -> u64 {
        let counts = self.engine.counts(queue);
        let Some(counts) = counts.filter(|counts| counts.window_start.is_none()) else {
            return 0;
        };
        let is_in_use = self.engine.takeable(queue, None).is_some();
        let living = counts.ready + counts.delayed + counts.held;
        counts.accepted_total + counts.dead + if is_in_use { living } else { 0 }
    }

    /// Changes a round, and the engine, so that the round applies as it once did.
    fn admit(&mut self, round: &mut SessionRound) {
        let session = round.session;
        if !self.rounds_lost.contains_key(&session) {
            self.act(QueueAction::Open(session));
            let lost = round.sequence.saturating_sub(self.last_round(session) + 1);
            self.rounds_lost.insert(session, lost);
        }
        let lost = self.rounds_lost.get(&session).copied().unwrap_or(0);
        round.sequence = round.sequence.saturating_sub(lost);
        if let Some(claim) = round.batch.filter(|_| self.is_batch_lost) {
            // Its messages exist until the end of the replay, which shows whether they were settled.
            let end = self.high_watermark;
            let first = Offset::new(end.get().saturating_sub(claim.records.into()));
            self.engine.batch(claim.crc, first..end);
            self.is_batch_lost = false;
        }
        let mut operations = Vec::new();
        for (number, operation) in std::mem::take(&mut round.operations) {
            let mut restored = None;
            self.count_sent(number, &operation);
            match &operation {
                // The first of a round names a mark that the list has had, perhaps by a lost round.
                QueueOperation::EnqueueOnce { mark, .. }
                    if !operations.iter().any(|(of, it)| {
                        *of == number && matches!(it, QueueOperation::EnqueueOnce { .. })
                    }) =>
                {
                    let known = self.engine.intake_mark(number);
                    restored = (known < *mark).then(|| QueueOperation::EnqueueOnce {
                        mark: known,
                        first: *mark,
                        run: Default::default(),
                    });
                }
                // A lost consumer or message may have refused it. If none did, the topology has deleted the queue.
                QueueOperation::Delete {
                    if_unused: true, ..
                }
                | QueueOperation::Delete { if_empty: true, .. }
                | QueueOperation::DeleteIfDrained { .. } => {
                    operations.push((number, QueueOperation::Skip));
                    continue;
                }
                _ => {}
            }
            if matches!(
                operation,
                QueueOperation::Enqueue(_) | QueueOperation::EnqueueOnce { .. }
            ) && self.engine.counts(number).is_none()
            {
                // The leader replaces these settings with the topology's, or deletes the queue.
                let configure = QueueOperation::Configure {
                    revision: 0,
                    source: MessageSource::List,
                    settings: Box::default(),
                };
                operations.push((number, configure));
            }
            operations.extend(restored.map(|it| (number, it)));
            operations.push((number, operation));
        }
        round.operations = operations;
    }

    fn count_sent(&mut self, queue: QueueNumber, operation: &QueueOperation) {
        let count = match operation {
            QueueOperation::Enqueue(run) => run.count.into(),
            // An intake sends again what its list has refused.
            QueueOperation::EnqueueOnce { first, run, .. } if run.count > 0 => {
                let counted = self
                    .intake_ends
                    .entry(queue)
                    .or_insert(self.engine.intake_mark(queue));
                let (start, end) = ((*first).max(*counted), first.plus(run.count.into()));
                *counted = end.max(*counted);
                end.since(start)
            }
            _ => return,
        };
        *self.expected.entry(queue).or_default() += count;
    }

    /// The number of the last round that was applied to an open session.
    fn last_round(&self, session: QueueSessionId) -> u64 {
        highest_where(|round| self.engine.has_reached(session, round, 0))
    }

    /// Ends all sessions, and removes the lists' messages whose records are at these offsets. Returns how many each
    /// queue has lost. A delayed message, or one under a timed lease, stays until its delivery rejects it.
    pub(crate) fn drop_lost(
        &mut self,
        lost: &[Range<Offset>],
        (last, end): (LogIndex, Offset),
    ) -> Vec<(QueueNumber, u64)> {
        self.high_watermark = end;
        self.end_sessions();
        // No broker has this replica id. The index makes the session later than those of earlier repairs.
        let session = QueueSessionId {
            replica: ReplicaId::new(u64::MAX),
            start: last.get(),
            serial: 0,
        };
        self.act(QueueAction::Open(session));
        let counts = self.count_lost(session, lost);
        for (queue, _) in &counts {
            self.drop_from(session, *queue, lost);
        }
        self.end_sessions();
        counts
    }

    /// Deletes one queue after another from a copy, and observes how many messages with lost records remain.
    fn count_lost(
        &self,
        session: QueueSessionId,
        lost: &[Range<Offset>],
    ) -> Vec<(QueueNumber, u64)> {
        let mut copy = Self {
            engine: self.engine.clone(),
            high_watermark: self.high_watermark,
            ..Self::default()
        };
        let remaining = |copy: &mut Self| {
            // Ticks release the records of deleted queues.
            while copy
                .engine
                .next_timer()
                .is_some_and(|due| due <= copy.engine.now())
            {
                copy.act(QueueAction::Tick);
            }
            let each = lost
                .iter()
                .map(|offsets| copy.engine.live_estimate(offsets.clone()));
            each.sum::<u64>()
        };
        let (mut left, mut counts) = (remaining(&mut copy), Vec::new());
        for (queue, _) in self.engine.queues() {
            if left == 0 {
                break;
            }
            let delete = QueueOperation::Delete {
                if_unused: false,
                if_empty: false,
            };
            copy.operate(session, queue, delete);
            let before = std::mem::replace(&mut left, remaining(&mut copy));
            counts.extend((before > left).then(|| (queue, before - left)));
        }
        counts
    }

    /// Takes all ready messages, accepts the lost ones and returns the others. Also removes lost dead letters.
    fn drop_from(&mut self, session: QueueSessionId, queue: QueueNumber, lost: &[Range<Offset>]) {
        let (mut taken, mut gone) = (Vec::new(), Vec::new());
        let take = QueueOperation::Take {
            count: u32::MAX,
            taker: MessageTaker::Request(LeaseTerm::Session, None),
        };
        while let Some(OperationReply::Taken { runs, .. }) =
            self.operate(session, queue, take.clone())
            && !runs.is_empty()
        {
            for run in runs {
                let claim = LeaseClaim::Serial(run.serial);
                let lease = LeaseRun {
                    messages: run.messages,
                    claim,
                };
                let located = self.engine.locate(queue, &lease);
                let parts = located.iter().flat_map(|run| lost_parts(run, lost));
                gone.extend(parts.map(|messages| LeaseRun { messages, claim }));
                taken.push(lease);
            }
        }
        for (runs, settlement) in [(gone, Settlement::Accept), (taken, Settlement::Unsent)] {
            self.operate(session, queue, QueueOperation::Settle(runs, settlement));
        }
        let dead = self.engine.dead(queue, MessageId(0), u32::MAX);
        let dead = dead.iter().flat_map(|run| lost_parts(&run.located, lost));
        let remove = QueueOperation::RemoveDead(Some(dead.collect()));
        self.operate(session, queue, remove);
    }

    fn end_sessions(&mut self) {
        for session in self.engine.sessions() {
            self.act(QueueAction::End(session));
        }
    }

    /// Applies an operation as the session's next round.
    fn operate(
        &mut self,
        session: QueueSessionId,
        queue: QueueNumber,
        operation: QueueOperation,
    ) -> Option<OperationReply> {
        // Each round has had one event: its reply.
        let done = self.last_round(session);
        self.act(QueueAction::Round(SessionRound {
            session,
            sequence: done + 1,
            events_seen: done,
            batch: None,
            operations: vec![(queue, operation)],
        }));
        match self.engine.events(session, done, 1)?.pop()? {
            SessionEvent::Replies { mut replies, .. } => replies.pop(),
            _ => None,
        }
    }

    /// Applies an action without advancing the time.
    fn act(&mut self, action: QueueAction) {
        let command = QueueCommand {
            is_paced: false,
            now: self.engine.now(),
            log_start: Offset::ZERO,
            action,
        };
        self.engine.apply(&command, self.high_watermark);
    }
}

/// The messages of a run whose records are lost.
fn lost_parts(run: &LocatedRun, lost: &[Range<Offset>]) -> impl Iterator<Item = MessageRun> {
    let end = run.offset.plus(run.messages.count.into());
    lost.iter().filter_map(move |lost| {
        let first = lost.start.max(run.offset);
        let count = u32::try_from(lost.end.min(end).since(first)).ok()?;
        let first = MessageId(run.messages.first.0 + first.since(run.offset));
        (count > 0).then_some(MessageRun { first, count })
    })
}

/// The highest number for which `holds` is true, or 0. It must be true for all numbers from 1 up to that one.
pub(crate) fn highest_where(holds: impl Fn(u64) -> bool) -> u64 {
    let bits = (0..u64::BITS).rev().map(|bit| 1_u64 << bit);
    bits.fold(0, |found, bit| match holds(found | bit) {
        true => found | bit,
        false => found,
    })
}
