//! The state of a link: its unsent rounds, its session and its consumers. The ledger does no I/O; the driver sends and
//! polls for it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use model::{PartitionIndex, SpacePriority};
use queues::{
    ActionOutcome, ConsumerNumber, ConsumerTerms, HandedRun, LeaseTerm, MessageTaker,
    OperationRefusal, OperationReply, QueueNumber, QueueOperation, QueueSessionId, SessionEvent,
    Settlement,
};
use tokio::sync::Notify;
use tokio::time::Instant;
use topology::QueueDefinition;

use super::consumer::ConsumerInbox;
use super::missed::MissedRecords;
use super::pending::{PendingReply, ReplyPosition, SharedOutcome};
use super::protocol::LeaderFault;
use super::records::check_size;
use super::round::{LinkRound, operation_bytes, split_settlement};
use super::session::{AttemptTag, LinkSession, RoundAttempt};
use crate::QueueError;
use crate::operate::deleted;

/// How long a link stays open without a consumer, an operation or a held message.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(30);

/// How long before the session timeout the link gives up a session that no leader answers. The margin covers one tick
/// of the driver, and the time to notify the clients.
const FENCE_MARGIN: Duration = Duration::from_secs(2);

/// Beyond this many bytes of unsent operations the link gives up its session.
const BACKLOG_BYTES_MAX: usize = 64 << 20;

/// How long an operation that is not urgent may be held back, so that the next operation can share its round.
const LINGER: Duration = Duration::from_millis(1);

const ENDED: &str = "this broker's session with the queue's log has ended; try again";

#[derive(Debug)]
pub(super) struct LinkLedger {
    partition: PartitionIndex,
    /// Whether a driver runs.
    pub(super) is_running: bool,
    /// Whether the driver may have something new to send.
    pub(super) has_news: bool,
    /// Whether a session that may have held messages was lost, and the clients are not notified yet.
    pub(super) has_lost_leases: bool,
    waiting: VecDeque<LinkRound>,
    /// Set while the only unsent operation came from [`LinkLedger::submit_lingering`].
    pub(super) lingers_until: Option<Instant>,
    /// When the driver next checks `lingers_until`. The timer keeps running after its operation is sent, so the next
    /// lingering operation need not wake the driver.
    linger_timer: Option<Instant>,
    session: Option<LinkSession>,
    pub(super) consumers: BTreeMap<ConsumerNumber, ConsumerInbox>,
    last_consumer: u64,
    /// The queues in which the session may hold messages, each with the time of its last delivery.
    pub(super) holding: BTreeMap<QueueNumber, Instant>,
    /// Records that were sent to a deleted queue. The driver takes them, and decides whether they count as stored.
    pub(super) missed: Vec<MissedRecords>,
    /// How many sessions have ended.
    pub(super) ended_sessions: u64,
    used: Instant,
    /// Why the last attempt failed.
    problem: Option<String>,
}

/// Where a link continues to read its session's outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct PollPosition {
    pub(super) session: QueueSessionId,
    /// The number of the last event that the link has received.
    pub(super) after: u64,
}

impl LinkLedger {
    pub(super) fn new(partition: PartitionIndex) -> Self {
        Self {
            partition,
            is_running: false,
            has_news: false,
            has_lost_leases: false,
            waiting: VecDeque::new(),
            lingers_until: None,
            linger_timer: None,
            session: None,
            consumers: BTreeMap::new(),
            last_consumer: 0,
            holding: BTreeMap::new(),
            missed: Vec::new(),
            ended_sessions: 0,
            used: Instant::now(),
            problem: None,
        }
    }

    /// The last unsent round, if it has this priority, and both its size limit and its reserved memory allow `bytes`
    /// more.
    pub(super) fn round_with_memory(
        &mut self,
        bytes: usize,
        priority: SpacePriority,
    ) -> Option<&mut LinkRound> {
        let last = self.waiting.back_mut();
        last.filter(|it| it.priority == priority && it.accepts(bytes) && it.records.covers(bytes))
    }

    /// Like [`LinkLedger::round_for`], where `bytes` include records of this priority. A round's records share one
    /// priority.
    pub(super) fn round_for_records(
        &mut self,
        bytes: usize,
        priority: SpacePriority,
    ) -> &mut LinkRound {
        if let Some(last) = self.waiting.back_mut() {
            last.is_open &= last.accepts_priority(priority);
        }
        let round = self.round_for(bytes);
        round.priority = priority;
        round
    }

    /// The unsent round that takes `bytes` more of records and operations: the last one, or else a new one.
    pub(super) fn round_for(&mut self, bytes: usize) -> &mut LinkRound {
        self.has_news |= self.lingers_until.take().is_some();
        if !(self.waiting.back()).is_some_and(|round| round.accepts(bytes)) {
            self.waiting.push_back(LinkRound::new(Instant::now()));
            self.has_news = true;
        }
        let last = self.waiting.len() - 1;
        &mut self.waiting[last]
    }

    /// Adds an operation. With a `definition`, the queue is configured first if need be. If a `Settle` is too long and
    /// is split, the reply reports only the faults of its last part.
    pub(super) fn submit(
        &mut self,
        queue: QueueNumber,
        definition: Option<&Arc<QueueDefinition>>,
        mut operation: QueueOperation,
    ) -> PendingReply {
        while let Some(part) = split_settlement(&mut operation) {
            self.submit(queue, definition, part);
        }
        let bytes = operation_bytes(&operation);
        match check_size(bytes) {
            Ok(()) => self
                .round_for(bytes)
                .push(queue, definition, operation, false),
            Err(error) => PendingReply::finished(Err(error)),
        }
    }

    /// Like [`LinkLedger::submit`], but the operation waits briefly for the next one, so that both share a round and a
    /// sync.
    pub(super) fn submit_lingering(
        &mut self,
        queue: QueueNumber,
        definition: Option<&Arc<QueueDefinition>>,
        operation: QueueOperation,
    ) -> PendingReply {
        let is_first = self.waiting.is_empty();
        let had_news = self.has_news;
        let pending = self.submit(queue, definition, operation);
        self.lingers_until = is_first.then(|| Instant::now() + LINGER);
        if is_first && self.linger_timer.is_some() {
            self.has_news = had_news;
        }
        pending
    }

    /// The time at which the driver must call [`LinkLedger::linger_timer_fired`].
    pub(super) fn linger_timer(&mut self) -> Option<Instant> {
        self.linger_timer = self.linger_timer.or(self.lingers_until);
        self.linger_timer
    }

    pub(super) fn linger_timer_fired(&mut self) {
        self.linger_timer = None;
        self.lingers_until.take_if(|until| *until <= Instant::now());
    }

    /// Requeues messages that no client has seen.
    pub(super) fn give_back(&mut self, queue: QueueNumber, runs: &[HandedRun]) {
        if !runs.is_empty() {
            let runs = runs.iter().map(HandedRun::lease).collect();
            let operation = QueueOperation::Settle(runs, Settlement::Unsent);
            self.submit(queue, None, operation);
        }
    }

    /// Requeues the messages of a `Take` whose caller has stopped waiting: now, or when its reply arrives.
    pub(super) fn abandon(&mut self, queue: QueueNumber, pending: &PendingReply) {
        if let Ok(OperationReply::Taken { runs, .. }) = pending.reply() {
            return self.give_back(queue, &runs);
        }
        let is_own = |round: &&mut LinkRound| Arc::ptr_eq(&round.outcome, &pending.outcome);
        if let ReplyPosition::Operation { index, .. } = pending.position
            && let Some(round) = self.rounds().find(is_own)
        {
            round.operations[index].is_abandoned = true;
        }
    }

    /// Adds a consumer. Its events notify `wake`.
    pub(super) fn attach(
        &mut self,
        queue: &Arc<QueueDefinition>,
        terms: ConsumerTerms,
        wake: Arc<Notify>,
    ) -> (ConsumerNumber, PendingReply) {
        self.last_consumer += 1;
        let number = ConsumerNumber(self.last_consumer);
        let inbox = ConsumerInbox::new(queue.clone(), terms, wake);
        self.consumers.insert(number, inbox);
        let attach = QueueOperation::Attach(number, terms);
        (number, self.submit(queue.number, Some(queue), attach))
    }

    /// Removes a consumer and requeues its unread messages. `None` if the consumer has ended already.
    pub(super) fn detach(&mut self, consumer: ConsumerNumber) -> Option<PendingReply> {
        let inbox = self.consumers.get_mut(&consumer)?;
        if inbox.end.is_some() {
            self.consumers.remove(&consumer);
            return None;
        }
        inbox.is_leaving = true;
        let queue = inbox.queue.number;
        let unread = std::mem::take(&mut inbox.handed);
        // Detach first, so that the requeued messages go to another consumer.
        let pending = self.submit(queue, None, QueueOperation::Detach(consumer));
        self.give_back(queue, &unread);
        Some(pending)
    }

    /// The outcomes of all unanswered rounds that have operations. A lingering operation becomes due at once.
    pub(super) fn pending(&mut self) -> Vec<Arc<SharedOutcome>> {
        self.has_news |= self.lingers_until.take().is_some();
        let rounds = self.rounds().filter(|round| !round.operations.is_empty());
        rounds.map(|round| round.outcome.clone()).collect()
    }

    fn rounds(&mut self) -> impl Iterator<Item = &mut LinkRound> {
        let sent = self.session.iter_mut().flat_map(|it| &mut it.rounds);
        sent.map(|sent| &mut sent.round).chain(&mut self.waiting)
    }

    /// What to send next. Begins a session if operations need one.
    pub(super) fn next_attempt(
        &mut self,
        new_session: impl FnOnce() -> QueueSessionId,
    ) -> Option<RoundAttempt> {
        if self.session.is_none() && !self.waiting.is_empty() {
            self.session = Some(LinkSession::new(new_session()));
        }
        let session = self.session.as_mut()?;
        if session.takes_round() && self.lingers_until.is_none() {
            if let Some(round) = self.waiting.pop_front() {
                for one in &round.operations {
                    if let QueueOperation::Attach(consumer, _) = &one.operation
                        && let Some(inbox) = self.consumers.get_mut(consumer)
                    {
                        inbox.session = Some(session.id);
                    }
                }
                self.used = Instant::now();
                session.add(round, self.partition);
            } else if session.owes_acknowledgement() {
                session.add(LinkRound::new(Instant::now()), self.partition);
            }
        }
        let mut attempt = session.next_attempt()?;
        // Rounds apply in order, so on a full disk the rounds before a purge need its priority too.
        if !attempt.tag.has_batch && self.is_freeing() {
            attempt.tag.priority = SpacePriority::Freeing;
        }
        Some(attempt)
    }

    fn is_freeing(&mut self) -> bool {
        self.rounds().any(|round| round.is_freeing())
    }

    /// Notes the leader's answer to an attempt. Returns whether to pause before the next one.
    pub(super) fn answered(
        &mut self,
        tag: AttemptTag,
        answer: Result<ActionOutcome, LeaderFault>,
    ) -> bool {
        let Some(session) = self.session.as_mut().filter(|it| it.id == tag.session) else {
            return false;
        };
        if matches!(answer, Ok(ActionOutcome::Applied)) {
            session.applied(tag);
            self.problem = None;
            return false;
        }
        let restarts = session.failed(tag, &answer);
        let may_succeed_later =
            tag.has_batch || (tag.priority < SpacePriority::Freeing && self.is_freeing());
        match answer {
            Ok(ActionOutcome::SessionEnded) => self.lose_session(tag.session),
            Ok(_) => {}
            // The disk has no space even for a command, so waiting for the deadline would only hide the cause.
            Err(LeaderFault::NoSpace(reason)) if !may_succeed_later => {
                let error = QueueError::NoSpace { reason };
                self.fail_rounds(|_, may_have_applied| (!may_have_applied).then(|| error.clone()));
            }
            Err(fault) => self.problem = Some(fault.to_string()),
        }
        restarts
    }

    /// `None` while no session is open.
    pub(super) fn poll_position(&self) -> Option<PollPosition> {
        let session = self.session.as_ref().filter(|it| it.is_open())?;
        Some(PollPosition {
            session: session.id,
            after: session.events_seen,
        })
    }

    /// The session's last round that is known to be applied.
    pub(super) fn last_applied(&self) -> u64 {
        self.session.as_ref().map_or(0, |it| it.last_applied)
    }

    /// Handles the events that follow a poll position.
    pub(super) fn receive(&mut self, polled: PollPosition, events: Vec<SessionEvent>) {
        if self.poll_position() != Some(polled) || events.is_empty() {
            return;
        }
        self.has_news = true;
        let now = Instant::now();
        for event in events {
            self.session.iter_mut().for_each(|it| it.saw(&event));
            match event {
                SessionEvent::Replies { sequence, replies } => self.replied(sequence, replies, now),
                SessionEvent::Handed(consumer, runs) => self.handed(consumer, runs, now),
                SessionEvent::Freed(consumer, count) => {
                    if let Some(inbox) = self.consumers.get_mut(&consumer) {
                        inbox.free(count);
                    }
                }
                SessionEvent::Cancelled(consumer) => {
                    if let Some(inbox) = self.consumers.get_mut(&consumer) {
                        inbox.finish(deleted(&inbox.queue));
                    }
                }
            }
        }
    }

    fn handed(&mut self, consumer: ConsumerNumber, runs: Vec<HandedRun>, now: Instant) {
        let Some(inbox) = self.consumers.get_mut(&consumer) else {
            return;
        };
        let queue = inbox.queue.number;
        self.holding.insert(queue, now);
        match inbox.is_leaving {
            true => self.give_back(queue, &runs),
            false => inbox.hand(runs),
        }
    }

    fn replied(&mut self, sequence: u64, mut replies: Vec<OperationReply>, now: Instant) {
        let session = self.session.as_mut();
        let Some(round) = session.and_then(|it| it.replied(sequence, &mut replies)) else {
            return;
        };
        for (one, reply) in round.operations.iter().zip(&replies) {
            match (&one.operation, reply) {
                (QueueOperation::Detach(consumer), _) => drop(self.consumers.remove(consumer)),
                (QueueOperation::Take { taker, .. }, OperationReply::Taken { runs, .. }) => {
                    if one.is_abandoned || round.outcome.is_done() {
                        self.give_back(one.queue, runs);
                    } else if !matches!(taker, MessageTaker::Request(LeaseTerm::Timed(_), _)) {
                        self.holding.insert(one.queue, now);
                    }
                }
                (QueueOperation::Delete { .. } | QueueOperation::DeleteIfDrained { .. }, _)
                | (_, OperationReply::Refused(OperationRefusal::UnknownQueue)) => {
                    if let Some(session) = &mut self.session {
                        session.configured.remove(&one.queue);
                    }
                }
                _ => {}
            }
        }
        self.missed.extend(round.complete(replies));
    }

    /// Ends the session's consumers and fails its rounds. Unsent operations go to the next session.
    pub(super) fn lose_session(&mut self, id: QueueSessionId) {
        let Some(session) = self.session.take_if(|session| session.id == id) else {
            return;
        };
        for mut sent in session.rounds {
            let reason = ENDED.into();
            sent.round.fail(failure(reason, sent.may_have_applied()));
            for one in &sent.round.operations {
                if let QueueOperation::Detach(consumer) = &one.operation {
                    self.consumers.remove(consumer);
                }
            }
        }
        self.ended_sessions += 1;
        self.fail_rounds(|round, _| round.is_pinned.then(|| failure(ENDED.into(), false)));
        // A consumer whose `Attach` is unsent attaches in the next session.
        self.consumers.retain(|_, inbox| {
            if inbox.session.is_some() {
                inbox.finish(QueueError::SessionLost);
            }
            !(inbox.is_leaving && inbox.session.is_some())
        });
        self.has_lost_leases |= !self.holding.is_empty();
        self.holding.clear();
        self.has_news = true;
    }

    /// Notes that a leader has answered a poll that was sent at `sent`.
    pub(super) fn heard(&mut self, id: QueueSessionId, sent: Instant) {
        if let Some(session) = self.session.as_mut().filter(|it| it.id == id) {
            session.heard = session.heard.max(sent);
        }
    }

    /// Gives up a session that has consumers or leases shortly before the leader could time it out and redeliver its
    /// messages. Returns whether the session was given up.
    pub(super) fn fence(&mut self, session_timeout: Duration, now: Instant) -> bool {
        let is_unheard = |it: &&LinkSession| now + FENCE_MARGIN >= it.heard + session_timeout;
        let Some(id) = self.session.as_ref().filter(is_unheard).map(|it| it.id) else {
            return false;
        };
        let is_attached = |inbox: &ConsumerInbox| inbox.session == Some(id) && inbox.end.is_none();
        let is_needed = !self.holding.is_empty() || self.consumers.values().any(is_attached);
        if is_needed {
            self.lose_session(id);
        }
        is_needed
    }

    /// Fails the rounds that have waited too long, and returns whether the link is idle. Called every second.
    pub(super) fn tick(&mut self, now: Instant, wait_max: Duration) -> bool {
        let problem = self.problem.clone();
        self.fail_rounds(|round, may_have_applied| {
            (now >= round.created + wait_max).then(|| {
                let problem = problem.as_deref().unwrap_or("it is overloaded");
                let seconds = wait_max.as_secs();
                let reason = format!("the queue's log has not answered in {seconds} s: {problem}");
                failure(reason, may_have_applied)
            })
        });
        // Close the waiting rounds, so that later operations get a new round with its own deadline.
        (self.waiting.iter_mut()).for_each(|round| round.is_open = false);
        if let Some(session) = &mut self.session {
            // Clearing bounds the map. The next operation on a queue then sends `Configure` again, which recreates the
            // queue if the log has deleted it but the topology never did.
            session.configured.clear();
        }
        let backlog = self.waiting.iter().map(LinkRound::operation_bytes);
        if backlog.sum::<usize>() > BACKLOG_BYTES_MAX {
            let reason = "too many operations wait for the queue's log; try again".to_owned();
            self.reset(&QueueError::Unavailable { reason });
        }
        self.rounds().next().is_none()
            && self.consumers.values().all(|inbox| inbox.is_leaving)
            && self.holding.is_empty()
            && now >= self.used + IDLE_MAX
    }

    fn fail_rounds(&mut self, error_of: impl Fn(&LinkRound, bool) -> Option<QueueError>) {
        let sent = self.session.iter_mut().flat_map(|it| &mut it.rounds);
        let sent = sent.map(|sent| (sent.may_have_applied(), &mut sent.round));
        let unsent = self.waiting.iter_mut().map(|round| (false, round));
        for (may_have_applied, round) in sent.chain(unsent) {
            if !round.outcome.is_done()
                && let Some(error) = error_of(round, may_have_applied)
            {
                round.fail(error);
            }
        }
        self.waiting.retain(LinkRound::is_wanted);
    }

    /// Answers every operation and ends every consumer as if its queue had been deleted.
    pub(super) fn topic_deleted(&mut self) {
        let sent = self.session.take().into_iter().flat_map(|it| it.rounds);
        for round in sent.map(|sent| sent.round).chain(self.waiting.drain(..)) {
            let refused = OperationReply::Refused(OperationRefusal::UnknownQueue);
            let replies = vec![refused; round.operations.len()];
            round.complete(replies);
        }
        (self.consumers.values_mut()).for_each(|inbox| inbox.finish(deleted(&inbox.queue)));
    }

    /// Fails all operations and consumers. Returns the session that the leader may still have.
    pub(super) fn reset(&mut self, error: &QueueError) -> Option<QueueSessionId> {
        let session = self.session.as_ref().map(|session| session.id);
        session.into_iter().for_each(|id| self.lose_session(id));
        (self.waiting.drain(..)).for_each(|mut round| round.fail(error.clone()));
        self.consumers.retain(|_, inbox| {
            inbox.finish(QueueError::SessionLost);
            !inbox.is_leaving
        });
        self.holding.clear();
        self.linger_timer = None;
        self.has_news = false;
        session
    }
}

fn failure(reason: String, may_have_applied: bool) -> QueueError {
    match may_have_applied {
        true => QueueError::OutcomeUnknown { reason },
        false => QueueError::Unavailable { reason },
    }
}
