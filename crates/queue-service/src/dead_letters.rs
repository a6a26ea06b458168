//! Lists, redrives and removes the dead letters that a queue keeps.

use std::sync::Arc;

use boxed::boxed;
use futures_util::future::try_join_all;
use model::PartitionIndex;
use queues::{MessageId, MessageRun, QueueOperation};
use topology::QueueDefinition;

use crate::logs::{LogPoint, QueueLogId};
use crate::operate::check_not_stream;
use crate::{DeadLetter, QueueError, QueueService};

/// The runs of dead letters that one command redrives.
const REDRIVE_RUNS_MAX: u32 = 5_000;

/// Dead letters by partition and id; `None` selects all.
type Selection<'a> = Option<&'a [(PartitionIndex, MessageId)]>;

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

    /// Makes dead letters ready again with all their attempts, and returns their number.
    #[boxed]
    pub async fn redrive(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        which: Selection<'_>,
    ) -> Result<u64, QueueError> {
        if which.is_some() {
            return self.with_dead(queue, which, QueueOperation::Redrive).await;
        }
        check_not_stream(queue, "dead letters")?;
        let logs = self.logs_of(queue)?;
        let counts = try_join_all(logs.iter().map(|log| self.redrive_all_in(log, queue))).await?;
        Ok(counts.into_iter().sum())
    }

    /// Redrives in pieces, so that the log's other queues go on. A letter that dies again meanwhile stays dead.
    async fn redrive_all_in(
        self: &Arc<Self>,
        log: &QueueLogId,
        queue: &Arc<QueueDefinition>,
    ) -> Result<u64, QueueError> {
        let redrive =
            |which| self.operate(queue, vec![(log.clone(), QueueOperation::Redrive(which))]);
        self.queue_link(log).flushed().await;
        let (mut from, mut total) = (MessageId(0), 0);
        // No message has a higher id.
        let last = MessageId(self.offset_in(log, LogPoint::End).await?.get());
        while from < last {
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
            total += redrive(Some(runs.collect())).await?;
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
        self.with_dead(queue, which, QueueOperation::RemoveDead)
            .await
    }

    async fn with_dead(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        which: Selection<'_>,
        operation: fn(Option<Vec<MessageRun>>) -> QueueOperation,
    ) -> Result<u64, QueueError> {
        check_not_stream(queue, "dead letters")?;
        let mut operations = Vec::new();
        for log in self.logs_of(queue)? {
            let runs = which.map(|which| -> Vec<_> {
                let here = which.iter().filter(|(at, _)| *at == log.partition);
                here.map(|(_, id)| MessageRun::one(*id)).collect()
            });
            if runs.as_ref().is_none_or(|runs| !runs.is_empty()) {
                operations.push((log, operation(runs)));
            }
        }
        self.operate(queue, operations).await
    }
}
