//! Helpers that the use cases share: applying an operation to a queue's logs, and building the common errors.

use std::sync::Arc;

use model::PartitionIndex;
use queues::{OperationRefusal, OperationReply, QueueOperation};
use topology::{QueueDefinition, QueueStorage, TopologyErrorKind};

use crate::logs::QueueLogId;
use crate::{QueueError, QueueService};

impl QueueService {
    /// The id of one of a queue's logs. Does not check that the queue has this partition.
    pub(crate) fn log_of(
        &self,
        queue: &QueueDefinition,
        partition: PartitionIndex,
    ) -> Result<QueueLogId, QueueError> {
        let (topic, id) = match queue.topic() {
            Some((name, id)) => (name.clone(), id),
            None => {
                let logs = self.queue_logs().ok_or_else(not_enabled_here)?;
                (logs.name, logs.id)
            }
        };
        Ok(QueueLogId {
            topic,
            id,
            partition,
        })
    }

    /// Whether the queue keeps messages in this partition.
    pub(crate) fn has_partition(&self, queue: &QueueDefinition, partition: PartitionIndex) -> bool {
        match &queue.storage {
            QueueStorage::List { log } => *log == partition,
            QueueStorage::Window { id, .. } => self.broker.state(|state| {
                (state.topic(*id)).is_some_and(|topic| topic.partition(partition).is_some())
            }),
            QueueStorage::Stream { .. } => false,
        }
    }

    /// Applies an operation in each of these logs, and adds up the messages that the replies count.
    pub(crate) async fn operate(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        operations: Vec<(QueueLogId, QueueOperation)>,
    ) -> Result<u64, QueueError> {
        let submit = |(log, operation)| self.queue_link(&log).submit(queue, operation);
        let pending_replies: Vec<_> = operations.into_iter().map(submit).collect();
        let mut total = 0;
        for pending in pending_replies {
            pending.wait().await;
            match pending.reply()? {
                OperationReply::Count(count) => total += count,
                OperationReply::Refused(refusal) => return Err(refused(queue, refusal)),
                _ => {}
            }
        }
        Ok(total)
    }

    /// [`QueueService::operate`] in all of a queue's logs.
    pub(crate) async fn operate_everywhere(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        operation: QueueOperation,
    ) -> Result<u64, QueueError> {
        let logs = self.logs_of(queue)?.into_iter();
        let operations = logs.map(|log| (log, operation.clone())).collect();
        self.operate(queue, operations).await
    }
}

pub(crate) fn is_stream(queue: &QueueDefinition) -> bool {
    matches!(queue.storage, QueueStorage::Stream { .. })
}

/// Refuses an operation that needs the engine.
pub(crate) fn check_not_stream(
    queue: &QueueDefinition,
    what: &'static str,
) -> Result<(), QueueError> {
    if is_stream(queue) {
        let queue = queue.path().clone();
        return Err(QueueError::Unsupported { queue, what });
    }
    Ok(())
}

pub(crate) fn deleted(queue: &QueueDefinition) -> QueueError {
    let queue = queue.path().clone();
    QueueError::Deleted { queue }
}

pub(crate) fn metadata_lags(queue: &QueueDefinition) -> QueueError {
    let queue = queue.path();
    QueueError::unavailable(format!(
        "this broker does not know the partitions of {queue} yet; try again"
    ))
}

pub(crate) fn not_enabled_here() -> QueueError {
    QueueError::unavailable("this broker has not yet learned that queues are in use; try again")
}

pub(crate) fn refused(queue: &QueueDefinition, refusal: OperationRefusal) -> QueueError {
    let path = queue.path().clone();
    let in_use = |text| QueueError::of_kind(TopologyErrorKind::InUse, text);
    match refusal {
        OperationRefusal::UnknownQueue => deleted(queue),
        OperationRefusal::UnknownConsumer => QueueError::SessionLost,
        OperationRefusal::ExclusiveConsumer => QueueError::ExclusiveConsumer { queue: path },
        OperationRefusal::InUse => in_use(format!("{path} in use")),
        OperationRefusal::NotEmpty => in_use(format!("{path} not empty")),
        OperationRefusal::Invalid => QueueError::Unsupported {
            queue: path,
            what: "this operation",
        },
    }
}
