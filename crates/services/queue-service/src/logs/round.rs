//! One round of a link: its operations and records, which of them are sent, and the replies to their callers. No I/O.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use model::batch::Batch;
use model::{Offset, PartitionIndex, SpacePriority, Timestamp};
use queues::{
    EnqueueRun, LeaseClaim, LeaseRun, LeaseTerm, MessageRun, MessageSource, MessageTaker,
    OperationRefusal, OperationReply, QueueNumber, QueueOperation, Settlement,
};
use tokio::time::Instant;
use topology::{Publication, QueueDefinition, QueueStorage};

use super::missed::MissedRecords;
use super::pending::{PendingReply, ReplyPosition, RoundReplies, SharedOutcome};
use super::records::{BATCH_BYTES_MAX, RecordDraft};
use crate::QueueError;

/// The approximate size of an operation in a command, including the `Configure` that may precede it.
pub(super) const OPERATION_BYTES: usize = 96;

/// The maximum size of a run of messages in a command.
const RUN_BYTES: usize = 28;

/// A round whose operations take this much accepts no more.
const OPERATIONS_BYTES_MAX: usize = 512 << 10;

/// A round that acknowledges or rejects this many messages accepts no more. In the engine, each of them may be a
/// separate run.
const SETTLEMENT_MESSAGES_MAX: u32 = 20_000;

#[derive(Debug)]
pub(super) struct LinkRound {
    pub(super) outcome: Arc<SharedOutcome>,
    pub(super) created: Instant,
    /// Whether operations may still be added.
    pub(super) is_open: bool,
    /// Whether the round has a transaction that must fail if the session ends, rather than move to the next session.
    pub(super) is_pinned: bool,
    pub(super) operations: Vec<RoundOperation>,
    pub(super) records: RecordDraft,
    /// The priority that all the round's records have on a full disk.
    pub(super) priority: SpacePriority,
    /// Whether the round has an operation that drops messages at an operator's request.
    frees_space: bool,
    /// Whether a power cut may undo all of the round's operations, so that it needs no sync.
    pub(super) is_transient: bool,
    /// The records, once the round is sealed.
    pub(super) batch: Option<Batch>,
    queues: BTreeMap<QueueNumber, QueueUse>,
    operation_bytes: usize,
    settlement_messages: u64,
    /// Why the batch was dropped, if a full disk refused it.
    no_space: Option<String>,
}

#[derive(Debug)]
pub(super) struct RoundOperation {
    pub(super) queue: QueueNumber,
    pub(super) operation: QueueOperation,
    /// Whether the operation must not apply without the round's batch.
    needs_batch: bool,
    /// Whether the caller of a `Take` has stopped waiting.
    pub(super) is_abandoned: bool,
}

#[derive(Debug, Default)]
struct QueueUse {
    /// The newest definition of the queue that a caller has passed.
    definition: Option<Arc<QueueDefinition>>,
    /// The index of the queue's last operation.
    last: Option<usize>,
    /// The exclusive end of the message ids in the queue's last operation, if that is a `Settle`.
    settlement_end: u64,
}

/// The refusal of some or all records of an `Enqueue`.
struct EnqueueRefusal {
    /// How many leading records were stored.
    stored: usize,
    /// Why the others were not.
    error: QueueError,
}

impl LinkRound {
    pub(super) fn new(created: Instant) -> Self {
        Self {
            outcome: Arc::default(),
            created,
            is_open: true,
            is_pinned: false,
            operations: Vec::new(),
            records: RecordDraft::default(),
            priority: SpacePriority::Producing,
            frees_space: false,
            is_transient: true,
            batch: None,
            queues: BTreeMap::new(),
            operation_bytes: 0,
            settlement_messages: 0,
            no_space: None,
        }
    }

    /// Whether records and operations of this size may join the round.
    pub(super) fn accepts(&self, bytes: usize) -> bool {
        self.is_open
            && self.records.bytes() + bytes <= BATCH_BYTES_MAX
            && self.operation_bytes < OPERATIONS_BYTES_MAX
            && self.settlement_messages < SETTLEMENT_MESSAGES_MAX.into()
    }

    /// Whether records of this priority may join the round. A full disk refuses a batch as a whole.
    pub(super) fn accepts_priority(&self, priority: SpacePriority) -> bool {
        self.priority == priority || self.records.bytes() == 0
    }

    /// Whether a caller is waiting for an operation that frees space, and so must be written even on a full disk.
    pub(super) fn is_freeing(&self) -> bool {
        self.frees_space && !self.outcome.is_done()
    }

    pub(super) fn operation_bytes(&self) -> usize {
        self.operation_bytes
    }

    /// Adds one record for all these queues.
    pub(super) fn enqueue(
        &mut self,
        queues: &[Arc<QueueDefinition>],
        publication: &Publication,
        now: Timestamp,
    ) -> PendingReply {
        let run = self.add_record(publication, now);
        for queue in queues {
            self.is_transient &= may_lose(queue, publication.is_transient);
            let used = self.queues.entry(queue.number).or_default();
            used.define(queue);
            let last = used.last.and_then(|last| self.operations.get_mut(last));
            if let Some(QueueOperation::Enqueue(last)) = last.map(|last| &mut last.operation)
                && continues(last, &run, queue.settings.bytes_max.is_some())
            {
                last.count += 1;
                last.bytes += run.bytes;
                continue;
            }
            used.last = Some(self.operations.len());
            self.operation_bytes += OPERATION_BYTES;
            let operation = QueueOperation::Enqueue(run);
            (self.operations).push(RoundOperation::new(queue.number, operation, true));
        }
        self.pending_reply(ReplyPosition::Record(run.first))
    }

    /// Adds records from a list's intake. The reply is the list's mark after these records.
    pub(super) fn enqueue_once(
        &mut self,
        queue: &Arc<QueueDefinition>,
        mut mark: Offset,
        records: &[(Offset, Publication)],
        now: Timestamp,
    ) -> PendingReply {
        let mut runs: Vec<(Offset, EnqueueRun)> = Vec::new();
        for (offset, publication) in records {
            let next = self.add_record(publication, now);
            match runs.last_mut() {
                Some((first, run))
                    if first.plus(run.count.into()) == *offset
                        && continues(run, &next, queue.settings.bytes_max.is_some()) =>
                {
                    run.count += 1;
                    run.bytes += next.bytes;
                }
                _ => runs.push((*offset, next)),
            }
        }
        let mut pending = PendingReply::finished(Ok(()));
        for (first, run) in runs {
            pending = self.push(
                queue.number,
                Some(queue),
                QueueOperation::EnqueueOnce { mark, first, run },
                true,
            );
            mark = first.plus(run.count.into());
        }
        pending
    }

    fn add_record(&mut self, publication: &Publication, now: Timestamp) -> EnqueueRun {
        EnqueueRun {
            first: self.records.push(publication, now),
            count: 1,
            bytes: (publication.value.as_ref()).map_or(0, |body| body.len() as u64),
            priority: publication.priority,
            delay: publication.delay,
            ttl: publication.ttl,
        }
    }

    /// Adds an operation. With a definition, the queue is configured first if need be.
    pub(super) fn push(
        &mut self,
        queue: QueueNumber,
        definition: Option<&Arc<QueueDefinition>>,
        operation: QueueOperation,
        needs_batch: bool,
    ) -> PendingReply {
        let used = self.queues.entry(queue).or_default();
        if let Some(definition) = definition {
            used.define(definition);
        }
        let ids = match &operation {
            QueueOperation::Settle(runs, _) => {
                self.settlement_messages += runs
                    .iter()
                    .map(|run| u64::from(run.messages.count))
                    .sum::<u64>();
                ids_of(runs)
            }
            _ => 0..0,
        };
        // A `Configure` is submitted by itself only after a change of policy, which may lower a limit.
        use QueueOperation::{Configure, Delete, DeleteIfDrained, Purge, RemoveDead};
        self.frees_space |= matches!(
            operation,
            Purge | Delete { .. } | DeleteIfDrained { .. } | RemoveDead(None) | Configure { .. }
        );
        self.is_transient &= definition.is_some_and(|it| may_lose(it, is_delivery(&operation)));
        let added = RoundOperation::new(queue, operation, needs_batch);
        let is_lasting = added.is_lasting();
        // Only ascending ids merge, so that a fault belongs to exactly one caller.
        let last = used.last.filter(|_| ids.start >= used.settlement_end);
        let merged = last.and_then(|last| Some((last, self.operations[last].merge(&added)?)));
        let (index, bytes) = merged.unwrap_or_else(|| {
            let bytes = operation_bytes(&added.operation);
            self.operations.push(added);
            (self.operations.len() - 1, bytes)
        });
        let earlier_end = merged.map_or(0, |_| used.settlement_end);
        used.last = Some(index);
        used.settlement_end = ids.end.max(earlier_end);
        self.operation_bytes += bytes;
        self.pending_reply(ReplyPosition::Operation {
            index,
            is_lasting,
            ids,
        })
    }

    fn pending_reply(&self, position: ReplyPosition) -> PendingReply {
        let outcome = self.outcome.clone();
        PendingReply { outcome, position }
    }

    /// The queues that must be configured before the operations apply.
    pub(super) fn definitions(&self) -> impl Iterator<Item = &Arc<QueueDefinition>> {
        (self.queues.values()).filter_map(|used| used.definition.as_ref())
    }

    pub(super) fn seal(&mut self) {
        self.is_open = false;
        self.batch = self.records.build();
    }

    /// The operations to send in the next attempt. A dropped operation becomes `Skip`, so every attempt has the same
    /// number of operations.
    pub(super) fn to_send(&self) -> impl Iterator<Item = (QueueNumber, QueueOperation)> {
        let has_failed = self.outcome.is_done();
        self.operations.iter().map(move |one| {
            let is_dropped = one.needs_batch && self.batch.is_none();
            match is_dropped || (has_failed && !one.is_lasting()) {
                true => (one.queue, QueueOperation::Skip),
                false => (one.queue, one.operation.clone()),
            }
        })
    }

    /// Continues without the batch, which a full disk has refused.
    pub(super) fn drop_batch(&mut self, reason: String) {
        self.batch = None;
        self.records = RecordDraft::default();
        self.no_space = Some(reason);
    }

    /// Fails the round's pending replies. From now on only the operations for which [`RoundOperation::is_lasting`]
    /// holds are sent.
    pub(super) fn fail(&mut self, error: QueueError) {
        self.batch = None;
        self.records = RecordDraft::default();
        self.is_open = false;
        self.outcome.finish(Err(error));
    }

    /// Whether an unsent round is still worth sending.
    pub(super) fn is_wanted(&self) -> bool {
        !self.outcome.is_done() || self.operations.iter().any(RoundOperation::is_lasting)
    }

    /// Completes the pending replies, one per operation. Returns the records that still need a verdict.
    pub(super) fn complete(self, replies: Vec<OperationReply>) -> Vec<MissedRecords> {
        let mut outcome = RoundReplies::default();
        let mut missed = Vec::new();
        for (one, reply) in self.operations.iter().zip(replies) {
            let reply = match (reply, &self.no_space) {
                (OperationReply::Skipped, Some(reason)) if one.needs_batch => {
                    let reason = reason.clone();
                    Err(QueueError::NoSpace { reason })
                }
                (reply, _) => Ok(reply),
            };
            if let QueueOperation::Enqueue(run) = &one.operation
                && let Some(EnqueueRefusal { stored, error }) = self.refusal(one.queue, run, &reply)
            {
                let first = run.first as usize;
                let end = (run.first + run.count) as usize;
                outcome.refused.resize(outcome.refused.len().max(end), None);
                outcome.refused[first + stored..end].fill(Some(Arc::new(error)));
            }
            if let QueueOperation::Enqueue(run) = &one.operation
                && let Ok(OperationReply::Refused(OperationRefusal::UnknownQueue)) = &reply
                && let Some(used) = self.queues.get(&one.queue)
                && let Some(queue) = used.definition.clone()
            {
                let verdict = Arc::new(SharedOutcome::default());
                let records = run.first..run.first + run.count;
                outcome.missed.push((records, verdict.clone()));
                missed.push(MissedRecords {
                    queue,
                    count: run.count,
                    are_dead_letters: self.priority == SpacePriority::Forwarding,
                    verdict,
                });
            }
            outcome.replies.push(reply);
        }
        self.outcome.finish(Ok(outcome));
        missed
    }

    /// `None` unless the reply refuses some records of the run.
    fn refusal(
        &self,
        queue: QueueNumber,
        run: &EnqueueRun,
        reply: &Result<OperationReply, QueueError>,
    ) -> Option<EnqueueRefusal> {
        let path = || Some(self.queues.get(&queue)?.definition.as_ref()?.path().clone());
        match reply {
            Ok(OperationReply::Count(count)) if *count >= u64::from(run.count) => None,
            Ok(OperationReply::Refused(OperationRefusal::UnknownQueue)) => None,
            Ok(OperationReply::Count(count)) => Some(EnqueueRefusal {
                stored: *count as usize,
                error: QueueError::QueueFull { queue: path()? },
            }),
            Ok(reply) => {
                let reason = format!("the log of {} replied {reply:?}", path()?);
                Some(EnqueueRefusal {
                    stored: 0,
                    error: QueueError::Refused { reason },
                })
            }
            Err(error) => Some(EnqueueRefusal {
                stored: 0,
                error: error.clone(),
            }),
        }
    }
}

impl RoundOperation {
    fn new(queue: QueueNumber, operation: QueueOperation, needs_batch: bool) -> Self {
        Self {
            queue,
            operation,
            needs_batch,
            is_abandoned: false,
        }
    }

    /// Whether the operation must be applied however late, even after its caller has got an error. Otherwise a
    /// consumer or its leases would outlive their client.
    fn is_lasting(&self) -> bool {
        use QueueOperation::{Detach, ReleaseOwner, SetLimit, Settle};
        let operation = &self.operation;
        !self.needs_batch
            && matches!(
                operation,
                Detach(_) | SetLimit(..) | Settle(..) | ReleaseOwner(_)
            )
    }

    /// Adds the runs of a `Settle` of the same kind, and returns the bytes that this adds.
    fn merge(&mut self, next: &Self) -> Option<usize> {
        let (QueueOperation::Settle(runs, how), QueueOperation::Settle(more, next_how)) =
            (&mut self.operation, &next.operation)
        else {
            return None;
        };
        if how != next_how || self.needs_batch != next.needs_batch {
            return None;
        }
        let before = runs.len();
        more.iter().for_each(|run| push_run(runs, *run));
        Some((runs.len() - before) * RUN_BYTES)
    }
}

impl QueueUse {
    fn define(&mut self, queue: &Arc<QueueDefinition>) {
        if (self.definition.as_ref()).is_none_or(|known| known.revision < queue.revision) {
            self.definition = Some(queue.clone());
        }
    }
}

/// Whether a change to a queue needs no sync. An exclusive queue ends with its broker anyway.
fn may_lose(queue: &QueueDefinition, is_transient: bool) -> bool {
    let declared = &queue.declared;
    queue.topic().is_none() && (declared.owner.is_some() || (is_transient && !declared.is_durable))
}

/// Whether undoing an operation only delivers messages again.
fn is_delivery(operation: &QueueOperation) -> bool {
    match operation {
        QueueOperation::Settle(_, how) => !matches!(how, Settlement::Extend(_)),
        QueueOperation::Take { taker, .. } => {
            matches!(taker, MessageTaker::Request(LeaseTerm::Session, _))
        }
        _ => false,
    }
}

/// Whether the record `next` can extend a run. A queue with a byte limit needs the records of a run to have equal
/// sizes.
fn continues(run: &EnqueueRun, next: &EnqueueRun, counts_bytes: bool) -> bool {
    run.first + run.count == next.first
        && (run.priority, run.delay, run.ttl) == (next.priority, next.delay, next.ttl)
        && (!counts_bytes || run.bytes == next.bytes * u64::from(run.count))
}

fn ids_of(runs: &[LeaseRun]) -> Range<u64> {
    let first = runs.iter().map(|run| run.messages.first.0).min();
    let end = runs.iter().map(|run| run.messages.ids().end).max();
    first.unwrap_or(0)..end.unwrap_or(0)
}

/// Appends a run, or extends the last one.
pub(crate) fn push_run(runs: &mut Vec<LeaseRun>, run: LeaseRun) {
    let last = runs.last_mut().filter(|last| last.claim == run.claim);
    if !last.is_some_and(|last| last.messages.try_join(run.messages)) {
        runs.push(run);
    }
}

/// Removes and returns the first part of a `Settle` that is too long for one round.
pub(crate) fn split_settlement(operation: &mut QueueOperation) -> Option<QueueOperation> {
    let QueueOperation::Settle(runs, how) = operation else {
        return None;
    };
    // A claim by owner is not split: it may name any range of ids, but the owner holds few messages.
    if !matches!(runs.first()?.claim, LeaseClaim::Serial(_)) {
        return None;
    }
    let rest = split_off(runs, SETTLEMENT_MESSAGES_MAX, |run| &mut run.messages);
    (!rest.is_empty()).then(|| QueueOperation::Settle(std::mem::replace(runs, rest), *how))
}

/// Keeps the first `count` messages of `runs`, and returns the others.
pub(super) fn split_off<R: Copy>(
    runs: &mut Vec<R>,
    mut count: u32,
    messages: fn(&mut R) -> &mut MessageRun,
) -> Vec<R> {
    for index in 0..runs.len() {
        let mut head = runs[index];
        if let Some(left) = count.checked_sub(messages(&mut head).count) {
            count = left;
            continue;
        }
        let mut rest = runs.split_off(index);
        let first = messages(&mut rest[0]);
        first.first.0 = first.first.0.saturating_add(count.into());
        first.count -= count;
        messages(&mut head).count = count;
        runs.extend((count > 0).then_some(head));
        return rest;
    }
    Vec::new()
}

/// The approximate size of an operation in a command.
pub(super) fn operation_bytes(operation: &QueueOperation) -> usize {
    let runs = match operation {
        QueueOperation::Settle(runs, _) => runs.len(),
        QueueOperation::RemoveDead(Some(runs))
        | QueueOperation::Redrive(Some(runs))
        | QueueOperation::RedriveWithinLimits(Some(runs)) => runs.len(),
        _ => 0,
    };
    OPERATION_BYTES + runs * RUN_BYTES
}

/// The operation that creates or updates a queue in one of its logs. A stream has no state there.
pub(super) fn configure(
    queue: &QueueDefinition,
    partition: PartitionIndex,
) -> Option<QueueOperation> {
    let source = match &queue.storage {
        QueueStorage::List { .. } => MessageSource::List,
        QueueStorage::Window { starts, .. } => {
            let start = starts.get(partition.get() as usize).copied();
            MessageSource::Window(Some(start.unwrap_or(Offset::ZERO)))
        }
        QueueStorage::Stream { .. } => return None,
    };
    Some(QueueOperation::Configure {
        revision: queue.revision,
        source,
        settings: Box::new((*queue.settings).clone()),
    })
}
