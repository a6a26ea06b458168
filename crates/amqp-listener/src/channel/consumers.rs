//! A channel's consumers. They read messages only while the output has room, in turn.

use std::future::poll_fn;
use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::future::{BoxFuture, join_all};
use model::batch::Record;
use queue_service::{MessageLease, QueueDelivery, QueueError, QueueSubscription, StreamCursor};
use tokio::sync::{Mutex, OwnedSemaphorePermit};
use tokio::time::{Instant, sleep_until};

use super::held::DeliverySource;
use crate::client::AmqpClient;
use crate::meters::CountedInGauge;
use crate::output::OUTPUT_BYTES;

/// How many messages a consumer without a prefetch limit may hold beyond those in the output.
pub(super) const WINDOW_MESSAGES: u32 = 8_000;

/// The most messages of one read.
const READ_MESSAGES_MAX: u32 = 2_000;

pub(super) enum ConsumerFeed {
    Queue(Box<QueueSubscription>),
    Stream(Box<StreamCursor>),
}

/// A message to deliver.
pub(super) struct AmqpDelivery {
    pub(super) record: Record,
    /// `None` for a stream's message.
    pub(super) lease: Option<MessageLease>,
    pub(super) failures: u32,
    pub(super) is_redelivered: bool,
}

/// One read of one consumer. An error ends the consumer.
pub(super) struct ConsumerRead {
    pub(super) source: Arc<DeliverySource>,
    pub(super) messages: Result<Vec<AmqpDelivery>, QueueError>,
}

/// What limits the messages that a consumer holds.
pub(super) enum ConsumerCredit {
    /// The queue applies a fixed limit.
    Fixed,
    /// The queue applies this limit, which follows the unacknowledged deliveries.
    Sliding(u32),
    /// The channel applies this limit to a stream.
    Local(u32),
}

pub(super) struct AmqpConsumer {
    source: Arc<DeliverySource>,
    credit: ConsumerCredit,
    /// The read in progress. It has locked the feed, and survives the channel's other events.
    reading: Option<BoxFuture<'static, Result<Vec<AmqpDelivery>, QueueError>>>,
    feed: Arc<Mutex<ConsumerFeed>>,
    _counted: (OwnedSemaphorePermit, CountedInGauge),
}

#[derive(Default)]
pub(super) struct ChannelConsumers {
    all: Vec<AmqpConsumer>,
    /// The index of the consumer that is polled first.
    turn: usize,
    /// Set while the fetch quota is used up.
    pub(super) throttled_until: Option<Instant>,
}

impl ChannelConsumers {
    pub(super) fn has(&self, tag: &str) -> bool {
        self.all.iter().any(|consumer| consumer.has_tag(tag))
    }

    pub(super) fn add(&mut self, consumer: AmqpConsumer) {
        self.all.push(consumer);
    }

    pub(super) fn remove(&mut self, tag: &str) -> Option<AmqpConsumer> {
        let at = self.all.iter().position(|consumer| consumer.has_tag(tag))?;
        Some(self.all.remove(at))
    }

    /// Removes the consumer of `source`, and not a later one with the same tag.
    pub(super) fn remove_of(&mut self, source: &Arc<DeliverySource>) -> Option<AmqpConsumer> {
        let is_it = |consumer: &AmqpConsumer| Arc::ptr_eq(&consumer.source, source);
        let at = self.all.iter().position(is_it)?;
        Some(self.all.remove(at))
    }

    /// See [`AmqpConsumer::pause`].
    pub(super) fn pause(&mut self) {
        self.all.iter_mut().for_each(AmqpConsumer::pause);
    }

    pub(super) async fn cancel_all(&mut self) {
        let all = mem::take(&mut self.all);
        join_all(all.into_iter().map(AmqpConsumer::cancel)).await;
    }

    /// Waits until the fetch quota allows a delivery. Cancel safe.
    pub(super) async fn wait_for_quota(&mut self) {
        if let Some(until) = self.throttled_until {
            Box::pin(sleep_until(until)).await;
            self.throttled_until = None;
        }
    }

    /// Waits for room in the output and for a consumer's messages. Cancel safe.
    pub(super) async fn next(&mut self, client: &AmqpClient, channel: u16) -> ConsumerRead {
        self.wait_for_quota().await;
        loop {
            client.output.room(channel).await;
            let read = poll_fn(|context| match client.output.has_room() {
                true => self.poll_in_turn(context, client).map(Some),
                false => Poll::Ready(None),
            });
            if let Some(read) = read.await {
                return read;
            }
        }
    }

    fn poll_in_turn(
        &mut self,
        context: &mut Context<'_>,
        client: &AmqpClient,
    ) -> Poll<ConsumerRead> {
        // A closed output always has room.
        if client.output.is_closed() {
            return Poll::Pending;
        }
        for _ in 0..self.all.len() {
            self.turn = (self.turn + 1) % self.all.len();
            let consumer = &mut self.all[self.turn];
            if let Poll::Ready(messages) = consumer.poll_read(context, client) {
                let source = consumer.source.clone();
                return Poll::Ready(ConsumerRead { source, messages });
            }
        }
        Poll::Pending
    }
}

impl AmqpConsumer {
    pub(super) fn new(
        client: &AmqpClient,
        source: DeliverySource,
        feed: ConsumerFeed,
        credit: ConsumerCredit,
        permit: OwnedSemaphorePermit,
    ) -> Self {
        let counted = CountedInGauge::new(&client.listener.meters.consumers);
        Self {
            source: Arc::new(source),
            credit,
            reading: None,
            feed: Arc::new(Mutex::new(feed)),
            _counted: (permit, counted),
        }
    }

    /// Takes its credit away before its deliveries are returned. They then keep their position in the queue for the next
    /// consumer, instead of coming back to this one.
    pub(super) fn pause(&mut self) {
        self.reading = None;
        if let Ok(mut feed) = self.feed.try_lock() {
            feed.set_limit(0);
        }
    }

    /// Detaches from the queue. The delivered messages stay held.
    pub(super) async fn cancel(self) {
        drop(self.reading);
        let feed = Arc::into_inner(self.feed).map(Mutex::into_inner);
        if let Some(ConsumerFeed::Queue(subscription)) = feed
            && let Err(error) = subscription.cancel().await
        {
            // No further message is delivered either way.
            tracing::debug!(%error, "cancelling an AMQP consumer failed");
        }
    }

    fn has_tag(&self, tag: &str) -> bool {
        (self.source.consumer.as_ref()).is_some_and(|own| *own == *tag)
    }

    /// Pending without a waker while a stream's consumer is at its limit: an acknowledgement polls it again.
    fn poll_read(
        &mut self,
        context: &mut Context<'_>,
        client: &AmqpClient,
    ) -> Poll<Result<Vec<AmqpDelivery>, QueueError>> {
        if self.reading.is_none() {
            self.start_reading(client);
        }
        let Some(reading) = &mut self.reading else {
            return Poll::Pending;
        };
        let read = ready!(reading.as_mut().poll(context));
        self.reading = None;
        Poll::Ready(read)
    }

    fn start_reading(&mut self, client: &AmqpClient) {
        let held = u32::try_from(Arc::strong_count(&self.source) - 1).unwrap_or(u32::MAX);
        let (mut count, mut new_limit) = (READ_MESSAGES_MAX, None);
        match &mut self.credit {
            ConsumerCredit::Fixed => {}
            ConsumerCredit::Sliding(limit) => {
                let wanted = held.saturating_add(WINDOW_MESSAGES);
                if wanted.abs_diff(*limit) >= WINDOW_MESSAGES / 2 {
                    *limit = wanted;
                    new_limit = Some(wanted);
                }
            }
            ConsumerCredit::Local(limit) if held >= *limit => return,
            ConsumerCredit::Local(limit) => count = count.min(*limit - held),
        }
        let by_quota = client.session.lock().fetch_bytes_max(&client.client_id);
        let bytes_max = by_quota.min(OUTPUT_BYTES as u64) as usize;
        let feed = self.feed.clone();
        self.reading = Some(Box::pin(async move {
            let mut feed = feed.lock().await;
            if let Some(limit) = new_limit {
                feed.set_limit(limit);
            }
            feed.next(count, bytes_max).await
        }));
    }
}

impl ConsumerFeed {
    fn set_limit(&mut self, limit: u32) {
        if let Self::Queue(subscription) = self {
            subscription.set_limit(limit);
        }
    }

    async fn next(
        &mut self,
        count: u32,
        bytes_max: usize,
    ) -> Result<Vec<AmqpDelivery>, QueueError> {
        match self {
            Self::Queue(subscription) => {
                let deliveries = subscription.next(count, bytes_max).await?;
                Ok(deliveries.into_iter().map(AmqpDelivery::from).collect())
            }
            Self::Stream(cursor) => {
                let records = cursor.next(count, bytes_max).await?.into_iter();
                let unleased = records.map(|(_, record)| AmqpDelivery {
                    record,
                    lease: None,
                    failures: 0,
                    is_redelivered: false,
                });
                Ok(unleased.collect())
            }
        }
    }
}

impl From<QueueDelivery> for AmqpDelivery {
    fn from(delivery: QueueDelivery) -> Self {
        Self {
            record: delivery.record,
            lease: Some(delivery.lease),
            failures: delivery.failures,
            is_redelivered: delivery.is_redelivered,
        }
    }
}
