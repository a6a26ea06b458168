//! A consumer that stays attached to a queue.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use futures_util::FutureExt;
use model::PartitionIndex;
use queues::{ConsumerTerms, LeaseTerm};
use tokio::time::sleep;
use topology::QueueDefinition;

use crate::logs::{ConsumerEvent, LinkConsumer};
use crate::operate::{check_not_stream, deleted};
use crate::pull::WindowPuller;
use crate::unread::UnreadRuns;
use crate::{HeldMessages, QueueDelivery, QueueError, QueueService};

/// A consumer stays attached while its log has no leader, and retries this often.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// How long messages wait for a consumer that cannot take them, before they are requeued for other consumers.
const HOLD_BACK_MAX: Duration = Duration::from_millis(100);

/// A consumer. Dropping it detaches it and requeues its unread messages; the messages that were read stay leased.
pub struct QueueSubscription {
    service: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
    /// Dropped before `unread`, so that returned messages go to other consumers.
    source: MessageFeed,
    unread: UnreadRuns,
    /// The client's terms.
    terms: ConsumerTerms,
    /// Whether the limit in force is 1, because a message has its last attempt.
    is_isolating: bool,
    awaited: Option<AwaitedPartition>,
    /// Why the consumer has ended.
    ended: Option<QueueError>,
}

/// The partition of a window in which a message awaits its last attempt. The consumer's limit stays 1 until a take
/// comes from that partition, or until `takes_left` takes have come from the others.
#[derive(Clone, Copy)]
struct AwaitedPartition {
    partition: PartitionIndex,
    takes_left: usize,
}

enum MessageFeed {
    /// The engine hands out messages as it applies entries.
    List(LinkConsumer),
    Window(WindowPuller),
}

impl QueueService {
    /// Attaches a consumer to a list or a window.
    #[boxed]
    pub async fn subscribe_queue(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        terms: ConsumerTerms,
    ) -> Result<QueueSubscription, QueueError> {
        check_not_stream(queue, "leases")?;
        let log = self.logs_of(queue)?.pop().ok_or_else(|| deleted(queue))?;
        let source = if queue.topic().is_some() {
            MessageFeed::Window(WindowPuller::attach(self, queue, terms).await?)
        } else {
            let terms = ConsumerTerms {
                is_pulling: false,
                ..terms
            };
            MessageFeed::List(self.queue_link(&log).attach(queue, terms).await?)
        };
        Ok(QueueSubscription {
            service: self.clone(),
            queue: queue.clone(),
            source,
            unread: UnreadRuns::new(self, queue, &log, Vec::new()),
            terms,
            is_isolating: false,
            awaited: None,
            ended: None,
        })
    }
}

impl QueueSubscription {
    /// Waits for at least one message, and returns up to `count` of about `bytes_max`. Cancel-safe.
    ///
    /// # Errors
    /// The subscription has ended: its queue was deleted, or this broker lost its session.
    pub async fn next(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<QueueDelivery>, QueueError> {
        loop {
            self.fill().await?;
            if !self.isolate_last_attempts() {
                continue;
            }
            match self.unread.read(count, bytes_max).await {
                Ok(deliveries) if deliveries.is_empty() => {}
                Err(error) if error.is_transient() => match self.service.cut_off_reason() {
                    Some(_) => return Err(QueueError::SessionLost),
                    None => sleep(RETRY_INTERVAL).await,
                },
                outcome => return outcome,
            }
        }
    }

    /// Under timed leases, makes sure that a message gets its last attempt alone. A message that crashes its worker
    /// would otherwise fail all the others that the worker holds. Returns whether the unread messages may be delivered.
    fn isolate_last_attempts(&mut self) -> bool {
        if self.terms.lease == LeaseTerm::Session || self.terms.limit <= 1 {
            return true;
        }
        let has_last = self.unread.has_last_attempt();
        let is_isolating = has_last || self.awaited.is_some();
        let was_isolating = std::mem::replace(&mut self.is_isolating, is_isolating);
        if is_isolating != was_isolating {
            self.set_limit(self.terms.limit);
        }
        // The unread messages were leased under the higher limit, so they must be requeued.
        let is_crowded = has_last && (!was_isolating || self.unread.len() > 1);
        if is_crowded {
            self.unread.release();
            if let MessageFeed::Window(puller) = &self.source {
                // Each other partition may have one take in flight, and be ahead in line for another.
                self.awaited = Some(AwaitedPartition {
                    partition: self.unread.partition(),
                    takes_left: 2 * puller.partition_count(),
                });
            }
        }
        !is_crowded
    }

    /// Takes back the last messages that [`Self::next`] has just returned. The next call returns them first.
    pub fn put_back(&mut self, deliveries: Vec<QueueDelivery>) {
        self.unread.put_back(deliveries);
    }

    /// Replaces [`Self::next`] while the client may get no message, and the limit has been set accordingly. Messages
    /// that were leased before are requeued after a short wait. Resolves when the subscription ends. Cancel-safe.
    #[boxed]
    pub async fn hold_back(&mut self) -> QueueError {
        loop {
            if let Err(error) = self.fill().await {
                return error;
            }
            sleep(HOLD_BACK_MAX).await;
            // Requeue all unread messages together, or later messages would overtake these.
            self.unread.flushed().await;
            if let Err(error) = self.fill().await {
                return error;
            }
            self.unread.release();
        }
    }

    /// Waits until there are unread messages.
    async fn fill(&mut self) -> Result<(), QueueError> {
        let consumer = match &mut self.source {
            MessageFeed::List(consumer) => consumer,
            MessageFeed::Window(puller) => {
                if self.unread.is_empty() {
                    self.unread = puller.next().await?;
                    let awaited = self
                        .awaited
                        .filter(|it| it.partition != self.unread.partition());
                    self.awaited = awaited.and_then(|it| {
                        let takes_left = it.takes_left.checked_sub(1)?;
                        Some(AwaitedPartition { takes_left, ..it })
                    });
                }
                return Ok(());
            }
        };
        while self.ended.is_none() {
            let event = match self.unread.is_empty() {
                true => Some(consumer.next().await),
                false => consumer.next().now_or_never(),
            };
            match event {
                Some(Ok(ConsumerEvent::Handed(runs))) => self.unread.extend(runs),
                Some(Ok(ConsumerEvent::Freed(_))) => {}
                Some(Err(error)) => self.ended = Some(error),
                None => break,
            }
        }
        self.ended.clone().map_or(Ok(()), Err)
    }

    /// The source of this consumer's load, for [`QueueService::list_consumer`].
    pub fn held_messages(&self) -> HeldMessages {
        HeldMessages::Leased(match &self.source {
            MessageFeed::List(consumer) => {
                Arc::new(vec![(self.unread.partition(), consumer.id())].into())
            }
            MessageFeed::Window(puller) => puller.attachments(),
        })
    }

    /// Changes how many messages the consumer may hold.
    pub fn set_limit(&mut self, limit: u32) {
        self.terms.limit = limit;
        let limit = if self.is_isolating {
            limit.min(1)
        } else {
            limit
        };
        match &self.source {
            MessageFeed::List(consumer) => consumer.set_limit(limit),
            MessageFeed::Window(puller) => puller.set_limit(limit),
        }
    }

    /// Detaches the consumer. If it was the last consumer of an auto-delete list, deletes the list.
    #[boxed]
    pub async fn cancel(self) -> Result<(), QueueError> {
        let service = self.service;
        let queue = self.queue;
        let is_unused = match self.source {
            MessageFeed::List(consumer) => match consumer.detach().await {
                Err(QueueError::Deleted { .. }) => false,
                detached => detached?,
            },
            MessageFeed::Window(puller) => {
                drop(puller);
                false
            }
        };
        drop(self.unread);
        // If the dead letters are not forwarded in time, the log's leader deletes the queue later.
        if is_unused && service.await_forwarding(&[queue.number]).await {
            return service.delete_unused_queues(vec![queue.number]).await;
        }
        for log in service.logs_of(&queue).unwrap_or_default() {
            service.queue_link(&log).flushed().await;
        }
        Ok(())
    }
}
