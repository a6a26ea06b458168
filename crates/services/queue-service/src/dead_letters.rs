//! Lists, redrives and removes the dead letters that a queue keeps.

use std::sync::Arc;

use boxed::boxed;
use futures_util::future::try_join_all;
use metadata::format::SAFE_DEFAULTS_SINCE;
use model::PartitionIndex;
use queues::{MessageId, MessageRun, OperationReply, QueueOperation};
use topology::QueueDefinition;

use crate::logs::{LogPoint, QueueLogId};
use crate::operate::{check_not_stream, refused};
use crate::{DeadLetter, QueueError, QueueService};

/// The most runs of dead letters that one command redrives.
const REDRIVE_RUNS_MAX: u32 = 5_000;

/// Dead letters by partition and id; `None` selects all.
type Selection<'a> = Option<&'a [(PartitionIndex, MessageId)]>;

/// The dead letters that a selection names in one log; `None` is all.
type SelectedRuns = Option<Vec<MessageRun>>;

/// What a redrive has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RedriveOutcome {
    /// The dead letters that are ready again.
    pub messages: u64,
    /// Whether some letters stay dead, because they would exceed the queue's length limit.
    pub is_full: bool,
}

impl RedriveOutcome {
    fn plus(self, other: Self) -> Self {
        Self {
            messages: self.messages + other.messages,
            is_full: self.is_full || other.is_full,
        }
    }
}

impl QueueService {
    /// Dead letters by partition and id, from `from` (inclusive). Only an empty page means that there are no more.
    #[boxed]
    pub async fn dead_letters(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        from: Option<(PartitionIndex, MessageId)>,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<DeadLetter>, QueueError> {
        check_not_stream(queue, "dead letters")?;
        let (first, id) = from.unwrap_or((PartitionIndex::new(0), MessageId(0)));
        for log in self.logs_of(queue)? {
            if log.partition < first {
                continue;
            }
            let from = if log.partition == first {
                id
            } else {
                MessageId(0)
            };
            self.queue_link(&log).flushed().await;
            let page = self.dead_in(&log, queue.number, from, count, bytes_max);
            let page = page.await?;
            if !page.is_empty() {
                return Ok(page);
            }
        }
        Ok(Vec::new())
    }

    /// Makes dead letters ready again and resets their failure counts, for as many as the queue's length limits allow.
    #[boxed]
    pub async fn redrive(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        which: Selection<'_>,
    ) -> Result<RedriveOutcome, QueueError> {
        let selected = self.selected_runs(queue, which)?;
        if has_length_limit(queue) {
            let raised = self.broker.require_format(SAFE_DEFAULTS_SINCE).await;
            raised.map_err(QueueError::FormatNotRaised)?;
        }
        let mut redrives = Vec::new();
        for (log, runs) in selected {
            redrives.push(async move {
                match runs {
                    Some(runs) => self.redrive_runs(&log, queue, runs).await,
                    None => self.redrive_all_in(&log, queue).await,
                }
            });
        }
        let outcomes = try_join_all(redrives).await?.into_iter();
        Ok(outcomes.fold(RedriveOutcome::default(), RedriveOutcome::plus))
    }

    async fn redrive_runs(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: &Arc<QueueDefinition>,
        runs: Vec<MessageRun>,
    ) -> Result<RedriveOutcome, QueueError> {
        let operation = match has_length_limit(queue) {
            true => QueueOperation::RedriveWithinLimits(Some(runs)),
            false => QueueOperation::Redrive(Some(runs)),
        };
        let pending = self.queue_link(log).submit(queue, operation);
        pending.wait().await;
        let (messages, is_full) = match pending.reply()? {
            OperationReply::Count(count) => (count, false),
            OperationReply::Redriven { count, is_full } => (count, is_full),
            OperationReply::Refused(refusal) => return Err(refused(queue, refusal)),
            _ => (0, false),
        };
        Ok(RedriveOutcome { messages, is_full })
    }

    /// Redrives all dead letters of one log in several commands, so that the log's other queues are not blocked. A
    /// letter that dies again meanwhile stays dead.
    async fn redrive_all_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: &Arc<QueueDefinition>,
    ) -> Result<RedriveOutcome, QueueError> {
        self.queue_link(log).flushed().await;
        let mut from = MessageId(0);
        let mut total = RedriveOutcome::default();
        // No message has a higher id.
        let last = MessageId(self.offset_in(log, LogPoint::End).await?.get());
        while from < last && !total.is_full {
            let end = self
                .after_dead_runs(log, queue.number, from, REDRIVE_RUNS_MAX)
                .await?;
            let end = end.map_or(last, |end| end.min(last));
            let runs = (from.0..end.0)
                .step_by(u32::MAX as usize)
                .map(|first| MessageRun {
                    first: MessageId(first),
                    count: u32::try_from(end.0 - first).unwrap_or(u32::MAX),
                });
            total = total.plus(self.redrive_runs(log, queue, runs.collect()).await?);
            from = end;
        }
        Ok(total)
    }

    /// Drops dead letters, and returns their number.
    #[boxed]
    pub async fn remove_dead_letters(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        which: Selection<'_>,
    ) -> Result<u64, QueueError> {
        let selected = self.selected_runs(queue, which)?.into_iter();
        let removals = selected.map(|(log, runs)| (log, QueueOperation::RemoveDead(runs)));
        self.operate(queue, removals.collect()).await
    }

    /// Groups a selection by log, and leaves out the logs in which nothing is selected.
    fn selected_runs(
        &self,
        queue: &QueueDefinition,
        which: Selection<'_>,
    ) -> Result<Vec<(QueueLogId, SelectedRuns)>, QueueError> {
        check_not_stream(queue, "dead letters")?;
        let mut selected = Vec::new();
        for log in self.logs_of(queue)? {
            let runs = which.map(|which| -> Vec<_> {
                let here = which.iter().filter(|(at, _)| *at == log.partition);
                here.map(|(_, id)| MessageRun::one(*id)).collect()
            });
            if runs.as_ref().is_none_or(|runs| !runs.is_empty()) {
                selected.push((log, runs));
            }
        }
        Ok(selected)
    }
}

fn has_length_limit(queue: &QueueDefinition) -> bool {
    queue.settings.length_max.is_some() || queue.settings.bytes_max.is_some()
}
