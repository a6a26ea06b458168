//! Lists, redrives and removes the dead letters that a queue keeps.

use std::sync::Arc;

use boxed::boxed;
use model::PartitionIndex;
use queues::{MessageId, MessageRun, QueueOperation};
use topology::QueueDefinition;

use crate::operate::check_not_stream;
use crate::{DeadLetter, QueueError, QueueService};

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
        self.with_dead(queue, which, QueueOperation::Redrive).await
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
                here.map(|&(_, first)| MessageRun { first, count: 1 })
                    .collect()
            });
            if runs.as_ref().is_none_or(|runs| !runs.is_empty()) {
                operations.push((log, operation(runs)));
            }
        }
        self.operate(queue, operations).await
    }
}
