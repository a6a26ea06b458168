//! Consumes a window. One limit covers all partitions, so the consumer takes from whichever has messages, in turn.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::try_join_all;
use futures_util::stream::{self, BoxStream, SelectAll};
use queues::{ConsumerNumber, ConsumerTerms, MessageTaker, QueueSessionId};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, sleep, sleep_until};
use topology::QueueDefinition;

use crate::logs::{ConsumerEvent, LinkConsumer, QueueLogId};
use crate::subscription::RETRY_INTERVAL;
use crate::unread::UnreadRuns;
use crate::{ConsumerAttachments, QueueError, QueueService};

/// One long poll for messages.
const POLL_WAIT: Duration = Duration::from_secs(30);

/// How often a consumer looks for added partitions.
const PARTITIONS_INTERVAL: Duration = Duration::from_secs(2);

/// A consumer of all partitions of a window. It takes messages only while [`WindowPuller::next`] is polled.
pub(crate) struct WindowPuller {
    shared: Arc<PullState>,
    partitions: SelectAll<BoxStream<'static, Result<UnreadRuns, QueueError>>>,
    next_look: Instant,
}

struct PullState {
    service: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
    terms: ConsumerTerms,
    attachments: ConsumerAttachments,
    holding: watch::Sender<Holding>,
    /// Partitions with messages wait here for a share of the limit, first come first served.
    turn: Mutex<()>,
}

/// The state of the takes from one partition.
struct PartitionPull {
    shared: Arc<PullState>,
    log: QueueLogId,
    /// `None` until the first take from a partition that was added later.
    consumer: Option<LinkConsumer>,
}

#[derive(Clone, Copy)]
struct Holding {
    /// Held messages, and those that a pending take may bring.
    held: u32,
    limit: u32,
}

impl WindowPuller {
    pub(crate) async fn attach(
        service: &Arc<QueueService>,
        queue: &Arc<QueueDefinition>,
        terms: ConsumerTerms,
    ) -> Result<Self, QueueError> {
        let shared = Arc::new(PullState {
            service: service.clone(),
            queue: queue.clone(),
            terms: ConsumerTerms {
                limit: u32::MAX,
                is_pulling: true,
                ..terms
            },
            holding: watch::Sender::new(Holding {
                held: 0,
                limit: terms.limit,
            }),
            attachments: Arc::default(),
            turn: Mutex::default(),
        });
        let logs = service.logs_of(queue)?;
        let consumers = try_join_all(logs.iter().map(|log| shared.attach(log))).await?;
        let mut puller = Self {
            shared,
            partitions: SelectAll::new(),
            next_look: Instant::now() + PARTITIONS_INTERVAL,
        };
        for (log, consumer) in logs.into_iter().zip(consumers) {
            puller.add(log, Some(consumer));
        }
        Ok(puller)
    }

    /// The next messages that were taken. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<UnreadRuns, QueueError> {
        loop {
            tokio::select! {
                biased;
                () = sleep_until(self.next_look) => self.follow_partitions()?,
                Some(taken) = self.partitions.next() => return taken,
            }
        }
    }

    pub(crate) fn attachments(&self) -> ConsumerAttachments {
        self.shared.attachments.clone()
    }

    pub(crate) fn partition_count(&self) -> usize {
        self.partitions.len()
    }

    pub(crate) fn set_limit(&self, limit: u32) {
        let holding = &self.shared.holding;
        holding.send_modify(|holding| holding.limit = limit);
    }

    fn follow_partitions(&mut self) -> Result<(), QueueError> {
        self.next_look = Instant::now() + PARTITIONS_INTERVAL;
        let logs = self.shared.service.logs_of(&self.shared.queue)?;
        for log in logs.into_iter().skip(self.partitions.len()) {
            self.add(log, None);
        }
        Ok(())
    }

    fn add(&mut self, log: QueueLogId, consumer: Option<LinkConsumer>) {
        let state = PartitionPull {
            shared: self.shared.clone(),
            log,
            consumer,
        };
        let takes = stream::unfold(state, |mut state| async move {
            let taken = state.shared.pull(&state.log, &mut state.consumer).await;
            Some((taken, state))
        });
        self.partitions.push(takes.boxed());
    }
}

impl PullState {
    async fn attach(&self, log: &QueueLogId) -> Result<LinkConsumer, QueueError> {
        let link = self.service.queue_link(log);
        let consumer = link.attach(&self.queue, self.terms).await?;
        self.attachments.lock().push((log.partition, consumer.id()));
        Ok(consumer)
    }

    /// Takes from one partition, and meanwhile counts the leases that end there.
    async fn pull(
        &self,
        log: &QueueLogId,
        consumer: &mut Option<LinkConsumer>,
    ) -> Result<UnreadRuns, QueueError> {
        let consumer = match consumer {
            Some(consumer) => consumer,
            None => consumer.insert(self.attach(log).await?),
        };
        let mut taking = std::pin::pin!(self.take_some(log, consumer.id()));
        loop {
            tokio::select! {
                biased;
                event = consumer.next() => if let ConsumerEvent::Freed(count) = event? {
                    self.free(count);
                },
                taken = &mut taking => return taken,
            }
        }
    }

    async fn take_some(
        &self,
        log: &QueueLogId,
        consumer: (QueueSessionId, ConsumerNumber),
    ) -> Result<UnreadRuns, QueueError> {
        loop {
            match self.take_once(log, consumer).await {
                Ok(Some(taken)) if !taken.is_empty() => return Ok(taken),
                Ok(_) => {}
                Err(error) if error.is_transient() => sleep(RETRY_INTERVAL).await,
                Err(error) => return Err(error),
            }
        }
    }

    async fn take_once(
        &self,
        log: &QueueLogId,
        consumer: (QueueSessionId, ConsumerNumber),
    ) -> Result<Option<UnreadRuns>, QueueError> {
        let service = &self.service;
        let queue = &self.queue;
        let waiting = service.wait_takeable(log, queue.number, Some(consumer), POLL_WAIT);
        let ready = u32::try_from(waiting.await?).unwrap_or(u32::MAX);
        if ready == 0 {
            return Ok(None);
        }
        let count = self.reserve(ready).await;
        let (_, number) = consumer;
        let taker = MessageTaker::Consumer(number);
        let taken = service.queue_link(log).take(queue, count, taker).await;
        let taken = taken.map(|taken| UnreadRuns::new(service, queue, log, taken.runs));
        let received = taken.as_ref().map_or(0, UnreadRuns::len);
        self.free(count.saturating_sub(u32::try_from(received).unwrap_or(count)));
        taken.map(Some)
    }

    /// Waits until the consumer is below its limit, and reserves up to `wanted` of its free slots.
    async fn reserve(&self, wanted: u32) -> u32 {
        let _turn = self.turn.lock().await;
        let mut holding = self.holding.subscribe();
        // Cannot fail: `self` owns the sender.
        drop(holding.wait_for(|now| now.held < now.limit).await);
        let mut count = 0;
        self.holding.send_modify(|now| {
            count = wanted.min(now.limit.saturating_sub(now.held));
            now.held += count;
        });
        count
    }

    fn free(&self, count: u32) {
        let holding = &self.holding;
        holding.send_modify(|now| now.held = now.held.saturating_sub(count));
    }
}
