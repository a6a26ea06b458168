//! A caller's share of the outcome of a round or an appended batch.

use std::ops::Range;
use std::sync::{Arc, OnceLock};

use queues::{LeaseFault, MessageId, MessageRun, OperationReply};
use tokio::sync::Notify;

use crate::QueueError;
use crate::transaction::leases_ended;

/// A handle on the outcome of one operation or record. Dropping it does not cancel anything.
#[derive(Clone, Debug)]
pub(crate) struct PendingReply {
    pub(super) outcome: Arc<SharedOutcome>,
    pub(super) position: ReplyPosition,
}

#[derive(Clone, Debug)]
pub(super) enum ReplyPosition {
    /// The record with this index in the batch.
    Record(u32),
    Operation {
        index: usize,
        /// Whether the link keeps sending the operation after it has reported a failure.
        is_lasting: bool,
        /// The message ids of a merged `Settle` that are the caller's.
        ids: Range<u64>,
    },
}

/// The outcome of a round or an appended batch. It is set once, and all their [`PendingReply`]s share it.
#[derive(Debug, Default)]
pub(super) struct SharedOutcome {
    result: OnceLock<Result<RoundReplies, QueueError>>,
    done: Notify,
}

#[derive(Debug, Default)]
pub(super) struct RoundReplies {
    pub(super) replies: Vec<Result<OperationReply, QueueError>>,
    /// Why a record was not stored, by its index. Empty if all were.
    pub(super) refused: Vec<Option<Arc<QueueError>>>,
    /// The records that were sent to a deleted queue, each range with the later verdict on whether it counts as stored.
    pub(super) missed: Vec<(Range<u32>, Arc<SharedOutcome>)>,
}

impl SharedOutcome {
    /// Sets the result and wakes the waiters. Later calls have no effect.
    pub(super) fn finish(&self, result: Result<RoundReplies, QueueError>) {
        if self.result.set(result).is_ok() {
            self.done.notify_waiters();
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.result.get().is_some()
    }

    pub(super) async fn wait(&self) {
        while !self.is_done() {
            // Created before the check, so that no notification is missed.
            let done = self.done.notified();
            if !self.is_done() {
                done.await;
            }
        }
    }

    fn replies(&self) -> Result<&RoundReplies, QueueError> {
        match self.result.get() {
            Some(result) => result.as_ref().map_err(Clone::clone),
            None => Err(no_reply()),
        }
    }
}

impl PendingReply {
    /// A reply that is complete already, for something that needs no round.
    pub(super) fn finished(result: Result<(), QueueError>) -> Self {
        let outcome = Arc::new(SharedOutcome::default());
        outcome.finish(result.map(|()| RoundReplies::default()));
        let position = ReplyPosition::Record(0);
        Self { outcome, position }
    }

    /// Waits for the outcome. Cancel-safe.
    pub(crate) async fn wait(&self) {
        self.outcome.wait().await;
        while let Some(verdict) = self.pending_verdict() {
            verdict.wait().await;
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.outcome.is_done() && self.pending_verdict().is_none()
    }

    fn pending_verdict(&self) -> Option<&SharedOutcome> {
        self.verdicts().find(|verdict| !verdict.is_done())
    }

    /// The verdicts on the caller's record: one for each deleted queue that it was sent to.
    fn verdicts(&self) -> impl Iterator<Item = &SharedOutcome> {
        let missed = match self.outcome.result.get() {
            Some(Ok(replies)) => replies.missed.as_slice(),
            _ => &[],
        };
        missed
            .iter()
            .filter_map(move |(records, verdict)| match self.position {
                ReplyPosition::Record(index) if records.contains(&index) => Some(&**verdict),
                _ => None,
            })
    }

    /// The reply to an operation, once done.
    pub(crate) fn reply(&self) -> Result<OperationReply, QueueError> {
        let ReplyPosition::Operation {
            index,
            is_lasting,
            ids,
        } = &self.position
        else {
            return self.stored().map(|()| OperationReply::Done);
        };
        let replies = self.outcome.replies().map_err(|error| match error {
            QueueError::Unavailable { reason } | QueueError::NoSpace { reason } if *is_lasting => {
                QueueError::OutcomeUnknown { reason }
            }
            error => error,
        })?;
        match replies.replies.get(*index) {
            Some(Ok(OperationReply::Settled(faults))) => {
                Ok(OperationReply::Settled(faults_within(faults, ids)))
            }
            Some(reply) => reply.clone(),
            None => Err(no_reply()),
        }
    }

    /// Whether a record was stored, or a transaction's `Settle` was applied. Call it once [`Self::is_done`] holds. A
    /// deleted queue fails only a record, and only in the cases that the module `missed` describes.
    pub(crate) fn stored(&self) -> Result<(), QueueError> {
        let ReplyPosition::Record(index) = self.position else {
            return match self.reply()? {
                OperationReply::Settled(faults) if !faults.is_empty() => Err(leases_ended()),
                _ => Ok(()),
            };
        };
        for verdict in self.verdicts() {
            verdict.replies()?;
        }
        match self.outcome.replies()?.refused.get(index as usize) {
            Some(Some(error)) => Err(QueueError::clone(error)),
            _ => Ok(()),
        }
    }
}

fn faults_within(
    faults: &[(MessageRun, LeaseFault)],
    ids: &Range<u64>,
) -> Vec<(MessageRun, LeaseFault)> {
    let clipped = faults.iter().filter_map(|(run, fault)| {
        let first = run.first.0.max(ids.start);
        let end = run.ids().end.min(ids.end);
        let count = u32::try_from(end.checked_sub(first)?).ok()?;
        let first = MessageId(first);
        (count > 0).then_some((MessageRun { first, count }, *fault))
    });
    clipped.collect()
}

fn no_reply() -> QueueError {
    QueueError::OutcomeUnknown {
        reason: "the log's leader has not replied to the operation".to_owned(),
    }
}
