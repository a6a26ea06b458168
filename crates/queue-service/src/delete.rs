//! Deletes and purges queues.
//!
//! The topology decides that a queue is gone. Its logs follow, at once or when their leaders notice.

use std::sync::Arc;

use boxed::boxed;
use metadata::Command;
use queues::{OperationRefusal, QueueOperation};
use topology::{QueueDefinition, QueueStorage, TopologyChange};

use crate::operate::{check_not_stream, is_stream, refused};
use crate::{QueueError, QueueService};

const DELETE: QueueOperation = QueueOperation::Delete {
    if_unused: false,
    if_empty: false,
};

impl QueueService {
    /// Deletes a queue, and the topic that a stream has created. Returns how many messages were waiting.
    #[boxed]
    pub async fn delete_queue(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u64, QueueError> {
        self.await_forwarding(&[queue.number]).await;
        let waiting = match self.check_deletable(queue, if_unused, if_empty).await {
            Err(QueueError::Deleted { .. }) => 0,
            checked => checked?,
        };
        let change = TopologyChange::DeleteQueues(vec![queue.number]);
        self.propose_topology(&change).await?;
        if let QueueStorage::Stream {
            id, is_own: true, ..
        } = &queue.storage
        {
            let deleted = self.broker.change(Command::DeleteTopic(*id)).await;
            deleted.map_err(|error| QueueError::OutcomeUnknown {
                reason: format!("{} is deleted, but not its topic: {error}", queue.path()),
            })?;
        } else if !is_stream(queue) {
            // This only cancels the consumers sooner than the leaders would.
            for log in self.logs_of(queue).unwrap_or_default() {
                self.queue_link(&log).submit(queue, DELETE);
            }
        }
        Ok(waiting)
    }

    /// Checks the conditions and counts the waiting messages. A list that meets a condition is closed in the same step,
    /// so that it confirms no further message.
    async fn check_deletable(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u64, QueueError> {
        if if_unused {
            check_not_stream(
                queue,
                "deletion only if unused, because its readers are not counted",
            )?;
        }
        if if_empty && crate::intake::has_records(self, queue).await? {
            return Err(refused(queue, OperationRefusal::NotEmpty));
        }
        let has_condition = if_unused || if_empty;
        if has_condition && queue.topic().is_none() {
            let close = QueueOperation::Delete {
                if_unused,
                if_empty,
            };
            return self.operate_everywhere(queue, close).await;
        }
        let counts = self.queue_status(queue).await?.total;
        let waiting = counts.ready + counts.delayed;
        if if_unused && counts.consumers > 0 {
            return Err(refused(queue, OperationRefusal::InUse));
        }
        if if_empty && waiting > 0 {
            return Err(refused(queue, OperationRefusal::NotEmpty));
        }
        Ok(waiting)
    }

    /// Drops the messages that are not held, and returns their number. A window's records stay in their topic.
    #[boxed]
    pub async fn purge_queue(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
    ) -> Result<u64, QueueError> {
        check_not_stream(queue, "purging")?;
        self.operate_everywhere(queue, QueueOperation::Purge).await
    }
}
