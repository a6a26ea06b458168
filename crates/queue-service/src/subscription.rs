//! A consumer that stays attached to a queue.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use futures_util::FutureExt;
use queues::ConsumerTerms;
use tokio::time::sleep;
use topology::QueueDefinition;

use crate::logs::{ConsumerEvent, LinkConsumer};
use crate::operate::{check_not_stream, deleted};
use crate::pull::WindowPuller;
use crate::unread::UnreadRuns;
use crate::{QueueDelivery, QueueError, QueueService};

/// A consumer outlasts a log without a leader, and asks it again this often.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// A consumer. Dropping it detaches it and returns the messages that were not read; those that were stay held.
pub struct QueueSubscription {
    service: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
    /// Dropped before `unread`, so that returned messages go to other consumers.
    source: MessageFeed,
    unread: UnreadRuns,
    /// Why the consumer has ended.
    ended: Option<QueueError>,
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
            match self.unread.read(count, bytes_max).await {
                Ok(deliveries) if deliveries.is_empty() => {}
                Err(error) if error.is_transient() => sleep(RETRY_INTERVAL).await,
                outcome => return outcome,
            }
        }
    }

    /// Waits until there are unread messages.
    async fn fill(&mut self) -> Result<(), QueueError> {
        let consumer = match &mut self.source {
            MessageFeed::List(consumer) => consumer,
            MessageFeed::Window(puller) => {
                if self.unread.is_empty() {
                    self.unread = puller.next().await?;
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

    /// Changes how many messages the consumer may hold.
    pub fn set_limit(&mut self, limit: u32) {
        match &self.source {
            MessageFeed::List(consumer) => consumer.set_limit(limit),
            MessageFeed::Window(puller) => puller.set_limit(limit),
        }
    }

    /// Detaches the consumer. If it was the last one of an auto-delete list, deletes that.
    #[boxed]
    pub async fn cancel(self) -> Result<(), QueueError> {
        let (service, queue) = (self.service, self.queue);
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
        if is_unused {
            return service.delete_unused_queues(vec![queue.number]).await;
        }
        for log in service.logs_of(&queue).unwrap_or_default() {
            service.queue_link(&log).flushed().await;
        }
        Ok(())
    }
}
