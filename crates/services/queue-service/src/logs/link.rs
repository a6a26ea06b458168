//! One broker's link to one log. It gathers the operations of all local clients into rounds, in call order.

use std::fmt;
use std::sync::{Arc, Weak};

use model::{Clock, Offset, SpacePriority};
use parking_lot::Mutex;
use queues::{HandedRun, LeaseTerm, MessageTaker, OperationReply, QueueNumber, QueueOperation};
use replication::ByteBudget;
use replication::process::spawn_on;
use tokio::sync::Notify;
use topology::{Publication, QueueDefinition};

use super::ledger::LinkLedger;
use super::losses::SessionLossTable;
use super::records::{LOG_BYTES_MAX, RecordMemory, check_size, record_bytes};
use super::round::{OPERATION_BYTES, operation_bytes, split_off};
use super::{PendingReply, QueueLogId, driver, runtime_of, shutting_down};
use crate::operate::refused;
use crate::transaction::leases_ended;
use crate::{QueueError, QueueService};

/// This broker's connection to one log's engine. A link has a task and a session only while it is in use, so callers
/// may keep an idle one.
pub(crate) struct QueueLink {
    pub(super) log: QueueLogId,
    ledger: Mutex<LinkLedger>,
    /// Wakes the driver's sender.
    pub(super) news: Notify,
    memory: ByteBudget,
    broker_memory: ByteBudget,
    clock: Arc<dyn Clock>,
    losses: SessionLossTable,
    service: Weak<QueueService>,
    this: Weak<Self>,
}

/// The result of [`QueueLink::take`].
pub(crate) struct TakenRuns {
    /// The messages that are now leased.
    pub(crate) runs: Vec<HandedRun>,
    /// How many messages are still ready in this log.
    pub(crate) ready: u64,
}

impl QueueLink {
    pub(super) fn new(service: &Arc<QueueService>, log: QueueLogId) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            ledger: Mutex::new(LinkLedger::new(log.partition)),
            log,
            news: Notify::new(),
            memory: ByteBudget::new(LOG_BYTES_MAX),
            broker_memory: service.broker.produce_budget().clone(),
            clock: service.broker.clock().clone(),
            losses: service.queue_logs.losses.clone(),
            service: Arc::downgrade(service),
            this: this.clone(),
        })
    }

    /// Adds an operation, after a `Configure` if the queue needs one.
    pub(crate) fn submit(
        &self,
        queue: &Arc<QueueDefinition>,
        operation: QueueOperation,
    ) -> PendingReply {
        self.update(|ledger| ledger.submit(queue.number, Some(queue), operation))
    }

    /// See [`LinkLedger::submit_lingering`].
    pub(crate) fn submit_lingering(
        &self,
        queue: &Arc<QueueDefinition>,
        operation: QueueOperation,
    ) -> PendingReply {
        self.update(|ledger| ledger.submit_lingering(queue.number, Some(queue), operation))
    }

    /// Adds an operation without a `Configure`.
    pub(super) fn submit_as_is(
        &self,
        queue: QueueNumber,
        operation: QueueOperation,
    ) -> PendingReply {
        self.update(|ledger| ledger.submit(queue, None, operation))
    }

    /// Adds one record for all these queues. Waits for memory.
    pub(crate) async fn enqueue(
        &self,
        queues: &[Arc<QueueDefinition>],
        publication: &Publication,
        priority: SpacePriority,
    ) -> PendingReply {
        let bytes = record_bytes(publication) + queues.len() * OPERATION_BYTES;
        let checked = check_size(bytes);
        if checked.is_err() || queues.is_empty() {
            return PendingReply::finished(checked);
        }
        let now = self.clock.now();
        let added = self.update(|ledger| {
            let round = ledger.round_with_memory(bytes, priority)?;
            Some(round.enqueue(queues, publication, now))
        });
        if let Some(pending) = added {
            return pending;
        }
        let memory = RecordMemory::reserve(&self.memory, &self.broker_memory, bytes).await;
        self.update(|ledger| {
            let round = ledger.round_for_records(bytes, priority);
            round.records.add_memory(memory);
            round.enqueue(queues, publication, now)
        })
    }

    /// Adds records from a list's intake, each with its offset there. The list takes them only if its mark is still
    /// `mark`. Waits for memory.
    pub(crate) async fn enqueue_once(
        &self,
        queue: &Arc<QueueDefinition>,
        mark: Offset,
        records: &[(Offset, Publication)],
    ) -> Result<PendingReply, QueueError> {
        let bytes = records
            .iter()
            .map(|(_, it)| record_bytes(it) + OPERATION_BYTES)
            .sum();
        check_size(bytes)?;
        let memory = RecordMemory::reserve(&self.memory, &self.broker_memory, bytes).await;
        let now = self.clock.now();
        Ok(self.update(|ledger| {
            let round = ledger.round_for_records(bytes, SpacePriority::Producing);
            round.records.add_memory(memory);
            round.enqueue_once(queue, mark, records, now)
        }))
    }

    /// How many sessions of this link have ended.
    pub(crate) fn ended_sessions(&self) -> u64 {
        self.ledger.lock().ended_sessions
    }

    /// Adds records and operations that apply together or not at all. Returns the pending replies of the records,
    /// followed by those of the operations. If `ended_sessions` is an earlier result of [`Self::ended_sessions`], they
    /// apply only if no session has ended since.
    pub(crate) async fn transact(
        &self,
        enqueues: &[(Vec<Arc<QueueDefinition>>, &Publication)],
        operations: Vec<(Arc<QueueDefinition>, QueueOperation)>,
        ended_sessions: Option<u64>,
    ) -> Result<Vec<PendingReply>, QueueError> {
        let mut bytes = 0;
        let mut before: &[Arc<QueueDefinition>] = &[];
        for (queues, publication) in enqueues {
            // A queue's second operation needs no `Configure`.
            let is_repeated =
                (queues.iter().map(|it| it.number)).eq(before.iter().map(|it| it.number));
            let each = OPERATION_BYTES / if is_repeated { 4 } else { 1 };
            bytes += record_bytes(publication) + queues.len() * each;
            before = queues;
        }
        for (_, operation) in &operations {
            bytes += operation_bytes(operation);
        }
        check_size(bytes)?;
        if bytes == 0 {
            return Ok(Vec::new());
        }
        let memory = RecordMemory::reserve(&self.memory, &self.broker_memory, bytes).await;
        let now = self.clock.now();
        self.update(|ledger| {
            if ended_sessions.is_some_and(|ended| ended != ledger.ended_sessions) {
                return Err(leases_ended());
            }
            let round = ledger.round_for_records(bytes, SpacePriority::Producing);
            round.is_pinned |= ended_sessions.is_some();
            // Always sync a transaction: the messages that it consumed may be acknowledged in another log.
            round.is_transient = false;
            round.records.add_memory(memory);
            let mut pending_replies = Vec::new();
            for (queues, publication) in enqueues {
                pending_replies.push(round.enqueue(queues, publication, now));
            }
            let needs_batch = !enqueues.is_empty();
            for (queue, operation) in operations {
                pending_replies.push(round.push(
                    queue.number,
                    Some(&queue),
                    operation,
                    needs_batch,
                ));
            }
            Ok(pending_replies)
        })
    }

    /// Takes messages. Dropping the future requeues the messages as unsent.
    pub(crate) async fn take(
        &self,
        queue: &Arc<QueueDefinition>,
        count: u32,
        taker: MessageTaker,
    ) -> Result<TakenRuns, QueueError> {
        let mut guard = TakeGuard {
            link: self,
            queue: queue.number,
            pending: self.submit(queue, QueueOperation::Take { count, taker }),
            is_received: false,
        };
        guard.pending.wait().await;
        guard.is_received = true;
        match guard.pending.reply()? {
            OperationReply::Taken {
                mut runs,
                mut ready,
            } => {
                if let MessageTaker::Request(LeaseTerm::Timed(_), _) = taker {
                    let history = runs.iter().map(|run| (run.messages.count, run.failures));
                    let size = queue.settings.take_size(count, history);
                    let surplus = split_off(&mut runs, size, |run| &mut run.messages);
                    if !surplus.is_empty() {
                        let counts = surplus.iter().map(|run| u64::from(run.messages.count));
                        ready += counts.sum::<u64>();
                        self.update(|ledger| ledger.give_back(queue.number, &surplus));
                    }
                }
                Ok(TakenRuns { runs, ready })
            }
            reply => Err(refusal(queue, &reply)),
        }
    }

    pub(crate) fn lingers(&self) -> bool {
        self.ledger.lock().lingers_until.is_some()
    }

    /// Waits until all earlier operations are answered or have failed.
    pub(crate) async fn flushed(&self) {
        for outcome in self.update(LinkLedger::pending) {
            outcome.wait().await;
        }
    }

    /// Changes the ledger, then wakes or starts the driver if there is something to send.
    pub(super) fn update<R>(&self, change: impl FnOnce(&mut LinkLedger) -> R) -> R {
        let mut ledger = self.ledger.lock();
        let result = change(&mut ledger);
        if std::mem::take(&mut ledger.has_lost_leases) {
            self.losses.record(&self.log);
        }
        if std::mem::take(&mut ledger.has_news) {
            let was_running = std::mem::replace(&mut ledger.is_running, true);
            drop(ledger);
            if was_running {
                self.news.notify_one();
            } else if self.start().is_none() {
                let mut ledger = self.ledger.lock();
                ledger.reset(&shutting_down());
                ledger.is_running = false;
            }
        }
        result
    }

    /// Spawns the driver; `None` during a shutdown.
    fn start(&self) -> Option<()> {
        let service = self.service.upgrade()?;
        let link = self.this.upgrade()?;
        if service.broker.is_stopping() || *service.queue_logs.closing.borrow() {
            return None;
        }
        let runtime = runtime_of(&service, &self.log);
        (service.queue_logs.running).send_modify(|running| *running += 1);
        spawn_on(&runtime, driver::run(service, link));
        Some(())
    }
}

impl fmt::Debug for QueueLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "QueueLink({}/{})", self.log.topic, self.log.partition)
    }
}

/// Requeues the messages of a `Take` whose caller has stopped waiting.
struct TakeGuard<'a> {
    link: &'a QueueLink,
    queue: QueueNumber,
    pending: PendingReply,
    is_received: bool,
}

impl Drop for TakeGuard<'_> {
    fn drop(&mut self) {
        if !self.is_received {
            (self.link).update(|ledger| ledger.abandon(self.queue, &self.pending));
        }
    }
}

/// The error for an operation that had no effect.
pub(super) fn refusal(queue: &QueueDefinition, reply: &OperationReply) -> QueueError {
    match reply {
        OperationReply::Refused(refusal) => refused(queue, *refusal),
        reply => QueueError::refused(format!("the log of {} replied {reply:?}", queue.path())),
    }
}
