//! A channel's consumers. They read messages only while the output has room, in turn.

use std::future::poll_fn;
use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::future::{BoxFuture, join_all};
use futures_util::task::AtomicWaker;
use model::access::QuotaKey;
use queue_service::{
    ConsumerChannel, ConsumerDetails, HeldMessages, ListedConsumer, QueueError, QueueStorage,
};
use tokio::sync::{Mutex, OwnedSemaphorePermit};
use tokio::time::{Instant, sleep_until};

use super::feed::{AmqpDelivery, ConsumerFeed};
use super::held::DeliverySource;
use super::prefetch::PrefetchLimits;
use super::wake::ConsumerWake;
use crate::client::AmqpClient;
use crate::memory::AmqpMemoryShare;
use crate::meters::CountedInGauge;
use crate::output::OUTPUT_BYTES;
use crate::warnings::log_field;

/// The most messages of one read.
const READ_MESSAGES_MAX: u32 = 2_000;

/// One read of one consumer. An error ends the consumer.
pub(super) struct ConsumerRead {
    pub(super) source: Arc<DeliverySource>,
    pub(super) messages: Result<Vec<AmqpDelivery>, QueueError>,
}

pub(super) struct AmqpConsumer {
    source: Arc<DeliverySource>,
    /// How many messages it may hold. Its queue applies this limit; for a stream the channel does.
    limit: u32,
    /// Whether the channel's limit is reached, so that the read in progress yields no message.
    is_held_back: bool,
    /// The read in progress. It has locked the feed, and survives the channel's other events.
    reading: Option<BoxFuture<'static, Result<Vec<AmqpDelivery>, QueueError>>>,
    /// `None` until the first read.
    wake: Option<Arc<ConsumerWake>>,
    feed: Arc<Mutex<ConsumerFeed>>,
    listed: ListedConsumer,
    _counted: (OwnedSemaphorePermit, AmqpMemoryShare, CountedInGauge),
}

#[derive(Default)]
pub(super) struct ChannelConsumers {
    all: Vec<AmqpConsumer>,
    /// The index of the consumer that is polled first.
    turn: usize,
    waker: Arc<AtomicWaker>,
    pub(super) prefetch: PrefetchLimits,
    /// Set while the fetch quota is used up.
    pub(super) throttled_until: Option<Instant>,
    /// Whether the channel has taken over its client's earlier debt.
    knows_debt: bool,
}

impl ChannelConsumers {
    pub(super) fn has(&self, tag: &str) -> bool {
        self.all.iter().any(|consumer| consumer.has_tag(tag))
    }

    pub(super) fn add(&mut self, consumer: AmqpConsumer) {
        consumer.show(self.prefetch);
        self.all.push(consumer);
    }

    pub(super) fn remove(&mut self, tag: &str) -> Option<AmqpConsumer> {
        let at = self.all.iter().position(|consumer| consumer.has_tag(tag))?;
        Some(self.all.remove(at))
    }

    /// Sets one of the limits, and passes it to the queues before any later command.
    pub(super) fn set_prefetch(&mut self, count: u16, is_global: bool, held: u32) {
        match is_global {
            true => self.prefetch.global = count,
            false => self.prefetch.each = count,
        }
        self.prefetch.held = held;
        self.follow_prefetch();
        self.all.iter().for_each(|it| it.show(self.prefetch));
    }

    /// Notes how many deliveries all consumers hold. Call it between any change of that and [`Self::next`].
    pub(super) fn count_held(&mut self, held: u32) {
        self.prefetch.held = held;
        if self.prefetch.global > 0 {
            self.follow_prefetch();
        }
    }

    fn follow_prefetch(&mut self) {
        for consumer in &mut self.all {
            consumer.follow(self.prefetch);
        }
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
    pub(super) async fn wait_for_quota(&mut self, client: &AmqpClient) {
        // A client must not shed its debt by opening another channel or connection.
        if !mem::replace(&mut self.knows_debt, true) {
            let debt = client.charge(QuotaKey::FetchBytes, 0);
            self.throttled_until = debt.map(|debt| Instant::now() + debt);
        }
        if let Some(until) = self.throttled_until {
            Box::pin(sleep_until(until)).await;
            self.throttled_until = None;
        }
    }

    /// Waits for room in the output and for a consumer's messages. Cancel safe.
    pub(super) async fn next(&mut self, client: &AmqpClient, channel: u16) -> ConsumerRead {
        self.wait_for_quota(client).await;
        loop {
            client.output.room(channel).await;
            if !self.all.is_empty() {
                client.output.memory().await;
            }
            let read = poll_fn(|context| {
                match client.output.has_room()
                    && (self.all.is_empty() || client.output.has_memory())
                {
                    true => self.poll_in_turn(context, client).map(Some),
                    false => Poll::Ready(None),
                }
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
        self.waker.register(context.waker());
        for _ in 0..self.all.len() {
            self.turn = (self.turn + 1) % self.all.len();
            let consumer = &mut self.all[self.turn];
            if let Poll::Ready(messages) = consumer.poll_read(&self.waker, client, self.prefetch) {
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
        channel: u16,
        source: DeliverySource,
        feed: ConsumerFeed,
        limit: u32,
        permit: OwnedSemaphorePermit,
        memory: AmqpMemoryShare,
    ) -> Self {
        let counted = CountedInGauge::new(&client.listener.meters.consumers);
        let source = Arc::new(source);
        let held = match &feed {
            ConsumerFeed::Queue(subscription) => subscription.held_messages(),
            ConsumerFeed::Stream(_) => {
                HeldMessages::Referenced(Arc::<DeliverySource>::downgrade(&source))
            }
        };
        let details = ConsumerDetails {
            channel: Some(ConsumerChannel {
                connection: client.owner.connection,
                channel,
            }),
            name: source.consumer.as_deref().unwrap_or_default().to_owned(),
            user: client.user.clone(),
            host: client.session.lock().host(),
            prefetch: None,
            acknowledges: !source.is_no_ack,
            since: client.broker().clock().now(),
        };
        Self {
            listed: (client.queues()).list_consumer(source.queue.number, details, held),
            source,
            limit,
            is_held_back: false,
            reading: None,
            wake: None,
            feed: Arc::new(Mutex::new(feed)),
            _counted: (permit, memory, counted),
        }
    }

    /// Takes its credit away before its deliveries are returned. They then keep their position in the queue for the next
    /// consumer, instead of coming back to this one.
    pub(super) fn pause(&mut self) {
        self.with_feed(|feed| feed.set_limit(0));
    }

    /// Cancels the read in progress, which frees the feed.
    fn with_feed(&mut self, change: impl FnOnce(&mut ConsumerFeed)) {
        self.reading = None;
        if let Ok(mut feed) = self.feed.try_lock() {
            change(&mut feed);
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
            tracing::debug!(
                error = log_field(error),
                "cancelling an AMQP consumer failed"
            );
        }
    }

    fn show(&self, prefetch: PrefetchLimits) {
        self.listed
            .show_prefetch(prefetch.lowest().filter(|_| !self.source.is_no_ack));
    }

    fn has_tag(&self, tag: &str) -> bool {
        (self.source.consumer.as_ref()).is_some_and(|own| *own == *tag)
    }

    fn held(&self) -> u32 {
        u32::try_from(Arc::strong_count(&self.source) - 1).unwrap_or(u32::MAX)
    }

    fn follow(&mut self, prefetch: PrefetchLimits) {
        if self.source.is_no_ack {
            return;
        }
        let limit = prefetch.limit_of(self.held(), self.limit);
        if mem::replace(&mut self.limit, limit) != limit {
            self.with_feed(|feed| feed.set_limit(limit));
        }
        let is_held_back = prefetch.allowance() == 0;
        if mem::replace(&mut self.is_held_back, is_held_back) != is_held_back {
            self.reading = None;
        }
    }

    /// How many messages may be delivered now, as far as the queue does not see to that.
    fn allowance(&self, prefetch: PrefetchLimits) -> u32 {
        match self.source.queue.storage {
            _ if self.source.is_no_ack => u32::MAX,
            QueueStorage::Stream { .. } => self.limit.saturating_sub(self.held()),
            _ => prefetch.allowance(),
        }
    }

    /// Pending without a waker while a stream's consumer is at its limit: an acknowledgement polls it again.
    fn poll_read(
        &mut self,
        channel: &Arc<AtomicWaker>,
        client: &AmqpClient,
        prefetch: PrefetchLimits,
    ) -> Poll<Result<Vec<AmqpDelivery>, QueueError>> {
        let is_new = self.reading.is_none();
        if is_new {
            self.start_reading(client, prefetch);
        }
        let Some(reading) = &mut self.reading else {
            return Poll::Pending;
        };
        let wake = self.wake.get_or_insert_with(|| ConsumerWake::new(channel));
        if is_new {
            wake.expect_new_read();
        }
        let mut read = ready!(wake.poll(reading));
        self.reading = None;
        let allowance = self.allowance(prefetch) as usize;
        if let Ok(messages) = &mut read
            && messages.len() > allowance
        {
            self.with_feed(|feed| feed.put_back(messages.split_off(allowance)));
        }
        Poll::Ready(read)
    }

    fn start_reading(&mut self, client: &AmqpClient, prefetch: PrefetchLimits) {
        self.follow(prefetch);
        let count = self.allowance(prefetch).min(READ_MESSAGES_MAX);
        if count == 0 && !self.is_held_back {
            return;
        }
        let by_quota = client.session.lock().fetch_bytes_max(&client.client_id);
        let bytes_max = by_quota.min(OUTPUT_BYTES as u64) as usize;
        let feed = self.feed.clone();
        self.reading = Some(Box::pin(async move {
            let mut feed = feed.lock().await;
            match count {
                0 => Err(feed.hold_back().await),
                _ => feed.next(count, bytes_max).await,
            }
        }));
    }
}
