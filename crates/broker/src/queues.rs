//! Work queues: declaring, publishing, consuming and settling, for every protocol.
//!
//! ```text
//! listener ─▶ use cases (one file each) ─▶ link: one per log ─▶ the log's leader ─▶ engine, on every replica
//!                └─ definitions: the topology, a state group on every broker
//! ```
//! A *list* lives in one partition of the queue logs' topic, a *window* in every partition of its own topic. A *stream*
//! is a topic read by offset. Any broker serves any queue.

mod connections;
mod dead_letters;
mod declare;
mod definitions;
mod delete;
mod enable;
mod freshness;
mod logs;
mod machine;
mod orphans;
mod publish;
mod pull;
mod rights;
mod settle;
mod status;
mod stream;
mod subscription;
mod take;
mod transaction;
mod unread;

use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use model::PartitionIndex;
use queues::{OperationRefusal, OperationReply, QueueOperation};
use topology::{QueueDefinition, QueueStorage, TopologyErrorKind};

use crate::{Broker, QueueError};
use connections::ConnectionRegistry;
use freshness::TopologyFreshness;
use logs::QueueLogId;
use publish::DiskAlarm;
use stream::ReadAheadBudget;

pub use connections::{
    DirectReplyMemory, QueueConnection, QueueConnectionDetails, QueueConnectionEvent,
};
pub(crate) use enable::TopologyGroup;
pub use logs::{DeadLetter, QueueFigures, SessionLosses};
pub(crate) use logs::{QueueLogs, run_logs};
pub(crate) use machine::QueueMachine;
pub(crate) use orphans::run_topology;
pub use publish::{MESSAGE_BYTES_MAX, PublishTicket};
pub use settle::{MessageLease, SettleTicket};
pub use status::QueueStatus;
pub use stream::{StreamCursor, StreamStart};
pub use subscription::QueueSubscription;
pub use take::{TakeMessages, TakenMessages};
pub use unread::QueueDelivery;

/// What a broker keeps for its own clients of queues.
#[derive(Default)]
pub(crate) struct QueueClients {
    connections: ConnectionRegistry,
    freshness: TopologyFreshness,
    /// Spreads keyless messages and takes over a topic's partitions.
    turn: AtomicU32,
    disk: DiskAlarm,
    read_ahead: ReadAheadBudget,
}

impl Broker {
    /// One of a queue's logs. The partition is not checked against the queue's.
    fn log_of(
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
    fn has_partition(&self, queue: &QueueDefinition, partition: PartitionIndex) -> bool {
        match &queue.storage {
            QueueStorage::List { log } => *log == partition,
            QueueStorage::Window { id, .. } => self.state(|state| {
                (state.topic(*id)).is_some_and(|topic| topic.partition(partition).is_some())
            }),
            QueueStorage::Stream { .. } => false,
        }
    }

    /// Applies an operation in each of these logs, and adds up the messages that the replies count.
    async fn operate(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        operations: Vec<(QueueLogId, QueueOperation)>,
    ) -> Result<u64, QueueError> {
        let submit = |(log, operation)| self.queue_link(&log).submit(queue, operation);
        let tickets: Vec<_> = operations.into_iter().map(submit).collect();
        let mut total = 0;
        for ticket in tickets {
            ticket.wait().await;
            match ticket.reply()? {
                OperationReply::Count(count) => total += count,
                OperationReply::Refused(refusal) => return Err(refused(queue, refusal)),
                _ => {}
            }
        }
        Ok(total)
    }

    /// [`Broker::operate`] in all of a queue's logs.
    async fn operate_everywhere(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        operation: QueueOperation,
    ) -> Result<u64, QueueError> {
        let logs = self.logs_of(queue)?.into_iter();
        let operations = logs.map(|log| (log, operation.clone())).collect();
        self.operate(queue, operations).await
    }
}

fn is_stream(queue: &QueueDefinition) -> bool {
    matches!(queue.storage, QueueStorage::Stream { .. })
}

/// Refuses an operation that needs the engine.
fn check_not_stream(queue: &QueueDefinition, what: &'static str) -> Result<(), QueueError> {
    if is_stream(queue) {
        let queue = queue.path().clone();
        return Err(QueueError::Unsupported { queue, what });
    }
    Ok(())
}

fn deleted(queue: &QueueDefinition) -> QueueError {
    let queue = queue.path().clone();
    QueueError::Deleted { queue }
}

fn metadata_lags(queue: &QueueDefinition) -> QueueError {
    let queue = queue.path();
    QueueError::unavailable(format!(
        "this broker does not know the partitions of {queue} yet; try again"
    ))
}

fn not_enabled_here() -> QueueError {
    QueueError::unavailable("this broker has not yet learned that queues are in use; try again")
}

fn refused(queue: &QueueDefinition, refusal: OperationRefusal) -> QueueError {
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
