//! Deletes and purges queues.
//!
//! A queue is deleted once the topology says so. Its logs follow, either at once or when their leaders notice.

use std::sync::Arc;

use boxed::boxed;
use metadata::Command;
use metadata::format::SAFE_DEFAULTS_SINCE;
use queues::{DeadLetterPolicy, OperationRefusal, QueueCounts, QueueOperation};
use topology::{QueueDefinition, QueueStorage, TopologyChange, TopologyErrorKind};

use crate::operate::{check_not_stream, is_stream, refused};
use crate::{QueueError, QueueService};

const DELETE: QueueOperation = QueueOperation::Delete {
    if_unused: false,
    if_empty: false,
};

/// Which messages keep a queue from being empty, and count as deleted with it.
#[derive(Clone, Copy)]
enum CountedMessages {
    /// The ready and delayed messages, as in RabbitMQ.
    Waiting,
    /// Leased messages and dead letters too.
    All,
    /// Like `All`, for AMQP, whose clients rely on the deletion. While the metadata format cannot be raised, the
    /// deletion goes ahead, and leased messages and dead letters are counted only before the closing step.
    AllWherePossible,
}

impl QueueService {
    /// Deletes a queue as AMQP does, and the topic that a stream has created. Returns how many messages were waiting.
    /// With `if_empty`, a queue that keeps dead letters must have no message in any state.
    #[boxed]
    pub async fn delete_queue(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u64, QueueError> {
        let keeps_letters = match queue.settings.dead_letters {
            DeadLetterPolicy::Keep => true,
            DeadLetterPolicy::Forward => self.keeps_unroutable_letters(queue),
            DeadLetterPolicy::Discard => false,
        };
        let counted = match if_empty && keeps_letters {
            true => CountedMessages::AllWherePossible,
            false => CountedMessages::Waiting,
        };
        self.delete_counting(counted, queue, if_unused, if_empty)
            .await
    }

    /// Like [`Self::delete_queue`], but held messages and dead letters always count, for `if_empty` and in the result.
    /// For a list, `if_empty` needs metadata format 15.
    #[boxed]
    pub async fn delete_queue_counting_all(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u64, QueueError> {
        self.delete_counting(CountedMessages::All, queue, if_unused, if_empty)
            .await
    }

    async fn delete_counting(
        self: &Arc<Self>,
        counted: CountedMessages,
        queue: &Arc<QueueDefinition>,
        if_unused: bool,
        if_empty: bool,
    ) -> Result<u64, QueueError> {
        self.await_forwarding(&[queue.number]).await;
        let messages = match self
            .check_deletable(counted, queue, if_unused, if_empty)
            .await
        {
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
        Ok(messages)
    }

    /// Checks `if_unused` and `if_empty`, and counts the messages. For a list with a condition, a *closing step* in the
    /// log checks it again and closes the list atomically, so that the list confirms no further message.
    async fn check_deletable(
        self: &Arc<Self>,
        counted: CountedMessages,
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
        if if_empty && crate::intake::has_unmoved_records(self, queue).await? {
            return Err(refused(queue, OperationRefusal::NotEmpty));
        }
        let counts = self.queue_status(queue).await?.total;
        let others = match counted {
            CountedMessages::Waiting => 0,
            _ => counts.held + counts.dead,
        };
        let messages = counts.ready + counts.delayed + others;
        if if_unused && counts.consumers > 0 {
            return Err(refused(queue, OperationRefusal::InUse));
        }
        if if_empty && messages > 0 {
            return Err(match counted {
                CountedMessages::Waiting => refused(queue, OperationRefusal::NotEmpty),
                _ => not_drained(queue, &counts),
            });
        }
        if !(if_unused || if_empty) || queue.topic().is_some() {
            return Ok(messages);
        }
        let close = match if_empty && self.can_close_drained(counted).await? {
            true => QueueOperation::DeleteIfDrained { if_unused },
            false => QueueOperation::Delete {
                if_unused,
                if_empty,
            },
        };
        Ok(self.operate_everywhere(queue, close).await? + others)
    }

    /// Whether the closing step can check for leased messages and dead letters too. If not, it destroys any that have
    /// appeared since the count.
    async fn can_close_drained(&self, counted: CountedMessages) -> Result<bool, QueueError> {
        let raise = || self.broker.require_format(SAFE_DEFAULTS_SINCE);
        match counted {
            CountedMessages::Waiting => Ok(false),
            CountedMessages::AllWherePossible => Ok(raise().await.is_ok()),
            CountedMessages::All => {
                raise().await.map_err(QueueError::FormatNotRaised)?;
                Ok(true)
            }
        }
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

fn not_drained(queue: &QueueDefinition, counts: &QueueCounts) -> QueueError {
    let QueueCounts {
        ready,
        delayed,
        held,
        dead,
        ..
    } = counts;
    let text = format!(
        "{} is not empty: it has {ready} ready, {delayed} delayed, {held} held and {dead} dead messages; \
         remove them first, or delete it without that condition",
        queue.path()
    );
    QueueError::of_kind(TopologyErrorKind::InUse, text)
}
