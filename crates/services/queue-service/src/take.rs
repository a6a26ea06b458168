//! Hands out messages for a single request.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use boxed::boxed;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use model::PartitionIndex;
use queues::{HandedRun, LeaseTerm, MessageTaker, OwnerTag};
use tokio::time::Instant;
use topology::QueueDefinition;

use crate::logs::{QueueLogId, TakenRuns};
use crate::operate::check_not_stream;
use crate::unread::UnreadRuns;
use crate::{QueueDelivery, QueueError, QueueService};

/// A request for messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TakeMessages {
    /// The maximum number of messages.
    pub count: u32,
    /// The approximate limit on bytes. The first message is returned however large it is.
    pub bytes_max: usize,
    /// How long the messages are leased.
    pub lease: LeaseTerm,
    /// How long to wait for the first message.
    pub wait: Duration,
}

/// The messages of one request.
#[derive(Clone, Debug, Default)]
pub struct TakenMessages {
    /// The messages, all from one partition.
    pub deliveries: Vec<QueueDelivery>,
    /// How many more messages are ready in that partition.
    pub ready: u64,
}

impl QueueService {
    /// Takes messages. Cancel-safe. Asking an empty queue writes nothing.
    #[boxed]
    pub async fn take_messages(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        wanted: TakeMessages,
    ) -> Result<TakenMessages, QueueError> {
        check_not_stream(queue, "taking single messages")?;
        self.touch_queue(queue);
        let deadline = Instant::now() + wanted.wait;
        while let Some(log) = self.log_with_messages(queue, deadline).await? {
            let taker = MessageTaker::Request(wanted.lease, None);
            let link = self.queue_link(&log);
            let TakenRuns { runs, ready } = link.take(queue, wanted.count, taker).await?;
            let mut unread = UnreadRuns::new(self, queue, &log, runs);
            while !unread.is_empty() {
                let deliveries = unread.read(wanted.count, wanted.bytes_max).await?;
                if !deliveries.is_empty() {
                    let ready = ready + unread.len();
                    return Ok(TakenMessages { deliveries, ready });
                }
            }
        }
        Ok(TakenMessages::default())
    }

    /// Waits for the first of the queue's logs that has a message to take. Fails only if no log has one and some log
    /// does not answer.
    async fn log_with_messages(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        deadline: Instant,
    ) -> Result<Option<QueueLogId>, QueueError> {
        let mut logs = self.logs_of(queue)?;
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        let first = (turn as usize).checked_rem(logs.len());
        logs.rotate_left(first.unwrap_or(0));
        let wait_in = |log: QueueLogId| async move {
            let link = self.queue_link(&log);
            // Do not flush a lingering acknowledgement if a message is ready, so that the `Take` shares its round.
            if link.lingers()
                && self
                    .wait_takeable(&log, queue.number, None, Duration::ZERO)
                    .await?
                    > 0
            {
                return Ok(Some(log));
            }
            link.flushed().await;
            let wait = deadline.saturating_duration_since(Instant::now());
            let ready = self.wait_takeable(&log, queue.number, None, wait).await?;
            Ok((ready > 0).then_some(log))
        };
        let mut waits: FuturesUnordered<_> = logs.into_iter().map(wait_in).collect();
        let mut outcome = Ok(None);
        while let Some(found) = waits.next().await {
            match found {
                Ok(Some(log)) => return Ok(Some(log)),
                Ok(None) => {}
                Err(error) => outcome = Err(error),
            }
        }
        outcome
    }

    /// Takes messages of one partition for an owner, under the queue's lease. The caller reads them. Cancel-safe.
    pub(crate) async fn take_in(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        partition: PartitionIndex,
        count: u32,
        owner: OwnerTag,
    ) -> Result<Vec<HandedRun>, QueueError> {
        let link = self.queue_link(&self.log_of(queue, partition)?);
        let taker = MessageTaker::Request(LeaseTerm::Timed(queue.lease), Some(owner));
        Ok(link.take(queue, count, taker).await?.runs)
    }

    /// Waits until a partition has messages to take, and returns their number: 0 after `wait`.
    pub(crate) async fn wait_takeable_in(
        self: &Arc<Self>,
        queue: &Arc<QueueDefinition>,
        partition: PartitionIndex,
        wait: Duration,
    ) -> Result<u64, QueueError> {
        let log = self.log_of(queue, partition)?;
        self.wait_takeable(&log, queue.number, None, wait).await
    }
}
