//! `basic.consume`, `basic.cancel`, `basic.get`, and the timeout of deliveries.

use std::sync::Arc;
use std::time::Duration;

use amqp_wire::{AmqpMethod, FieldTable, FieldValue, ReplyCode, ShortText};
use broker::Caller;
use model::Timestamp;
use model::access::Operation;
use queue_service::QueueRights;
use queue_service::{
    ConsumerTerms, LeaseTerm, QueueDefinition, QueueStorage, StreamStart, TakeMessages,
};

use super::consumers::{AmqpConsumer, AmqpDelivery, ConsumerCredit, ConsumerFeed, WINDOW_MESSAGES};
use super::held::{DeliverySource, HELD_MAX};
use super::queues::narrow;
use super::{AmqpChannel, generated_name};
use crate::client::CONSUMERS_MAX;
use crate::fault::AmqpFault;
use crate::reply_to::{REPLY_QUEUE, ReplyConsumer};

/// Longer consumer timeouts are cut to this, so that their deadlines do not overflow.
const TIMEOUT_MAX: Duration = Duration::from_secs(366 * DAY_SECONDS);

const DAY_SECONDS: u64 = 24 * 3600;

/// The arguments of `basic.consume`.
pub(super) struct ConsumeArguments<'a> {
    pub(super) queue: &'a str,
    pub(super) tag: &'a ShortText,
    pub(super) is_no_ack: bool,
    pub(super) is_exclusive: bool,
    pub(super) table: &'a FieldTable,
}

impl AmqpChannel {
    /// Returns the consumer's tag.
    pub(super) async fn consume(
        &mut self,
        caller: &Caller,
        wanted: ConsumeArguments<'_>,
    ) -> Result<ShortText, AmqpFault> {
        let tag = match wanted.tag.is_empty() {
            true => generated_name("amq.ctag"),
            false => wanted.tag.clone(),
        };
        let replies = self.reply_consumer.as_ref();
        if self.consumers.has(&tag) || replies.is_some_and(|consumer| consumer.tag == tag) {
            let text = format!("attempt to reuse consumer tag '{tag}'");
            return Err(AmqpFault::new(ReplyCode::NotAllowed, text));
        }
        if wanted.queue == REPLY_QUEUE {
            self.consume_replies(tag.clone(), wanted.is_no_ack)?;
            return Ok(tag);
        }
        let Ok(permit) = self.client.consumers.clone().try_acquire_owned() else {
            let text =
                format!("the connection has {CONSUMERS_MAX} consumers; open another connection");
            return Err(AmqpFault::new(ReplyCode::NotAllowed, text));
        };
        let queue = self.readable_queue(caller, wanted.queue).await?;
        let (feed, credit) = match queue.storage {
            QueueStorage::Stream { .. } => self.read_stream(&queue, &wanted).await?,
            _ => self.subscribe(&queue, &wanted).await?,
        };
        let source = DeliverySource {
            timeout: self.consumer_timeout(&queue, Some(wanted.table)),
            queue,
            consumer: Some(tag.clone()),
            is_no_ack: wanted.is_no_ack,
        };
        let consumer = AmqpConsumer::new(&self.client, source, feed, credit, permit);
        self.consumers.add(consumer);
        Ok(tag)
    }

    /// An unknown tag is no error.
    pub(super) async fn cancel(&mut self, tag: &ShortText) {
        self.reply_consumer.take_if(|consumer| consumer.tag == *tag);
        if let Some(consumer) = self.consumers.remove(tag) {
            consumer.cancel().await;
        }
    }

    pub(super) async fn get(
        &mut self,
        caller: &Caller,
        name: &str,
        is_no_ack: bool,
    ) -> Result<(), AmqpFault> {
        self.consumers.wait_for_quota().await;
        let queue = self.readable_queue(caller, name).await?;
        if self.held.is_full() {
            return Err(AmqpFault::precondition(format!(
                "the channel has {HELD_MAX} unacknowledged deliveries; acknowledge some first"
            )));
        }
        let wanted = TakeMessages {
            count: 1,
            bytes_max: usize::MAX,
            lease: LeaseTerm::Session,
            wait: Duration::ZERO,
        };
        let taken = self.client.queues().take_messages(&queue, wanted).await?;
        let messages = taken.deliveries.into_iter().map(AmqpDelivery::from);
        let messages: Vec<_> = messages.collect();
        if messages.is_empty() {
            self.send(&AmqpMethod::BasicGetEmpty);
            return Ok(());
        }
        let source = Arc::new(DeliverySource {
            timeout: self.consumer_timeout(&queue, None),
            queue,
            consumer: None,
            is_no_ack,
        });
        self.send_messages(&source, &messages, narrow(taken.ready));
        Ok(())
    }

    /// Cancels the consumer of a delivery that has timed out, or closes the channel if the client cannot be told.
    pub(super) async fn time_out(&mut self, source: Arc<DeliverySource>) -> Result<(), AmqpFault> {
        let (queue, timeout) = (source.queue.path(), source.timeout);
        let user = self.client.user.as_str();
        tracing::warn!(%queue, user, ?timeout, "an AMQP delivery was not acknowledged in time, requeueing it");
        let consumer = self.consumers.remove_of(&source);
        let Some(mut consumer) = consumer.filter(|_| self.client.takes_cancel) else {
            return Err(AmqpFault::precondition(format!(
                "delivery acknowledgement on channel {} timed out after {} ms; acknowledge sooner, or raise the \
                 queue's x-consumer-timeout",
                self.number,
                timeout.as_millis()
            )));
        };
        consumer.pause();
        self.held.requeue_from(&source);
        consumer.cancel().await;
        self.notify_cancel(&source);
        Ok(())
    }

    /// Checks the right to read a queue and its topic, and looks the queue up.
    pub(super) async fn readable_queue(
        &mut self,
        caller: &Caller,
        name: &str,
    ) -> Result<Arc<QueueDefinition>, AmqpFault> {
        let found = self.usable_queue(caller, Operation::Read, name).await?;
        let queue = found?;
        caller.check_queue_topic(Operation::Read, &queue)?;
        Ok(queue)
    }

    fn consume_replies(&mut self, tag: ShortText, is_no_ack: bool) -> Result<(), AmqpFault> {
        if !is_no_ack {
            return Err(AmqpFault::precondition("reply consumer cannot acknowledge"));
        }
        if self.reply_consumer.is_some() {
            return Err(AmqpFault::precondition("reply consumer already set"));
        }
        self.reply_consumer = Some(ReplyConsumer::new(&self.client, self.number, tag));
        Ok(())
    }

    async fn subscribe(
        &mut self,
        queue: &Arc<QueueDefinition>,
        wanted: &ConsumeArguments<'_>,
    ) -> Result<(ConsumerFeed, ConsumerCredit), AmqpFault> {
        let priority = match wanted.table.get("x-priority") {
            None => 0,
            Some(value) => (value.as_i64())
                .ok_or_else(|| invalid_argument("x-priority", queue, "an integer"))?,
        };
        let (limit, credit) = match self.prefetch {
            _ if wanted.is_no_ack => (WINDOW_MESSAGES, ConsumerCredit::Fixed),
            0 => (WINDOW_MESSAGES, ConsumerCredit::Sliding(WINDOW_MESSAGES)),
            prefetch => (prefetch.into(), ConsumerCredit::Fixed),
        };
        let terms = ConsumerTerms {
            limit,
            priority: priority.clamp(i32::MIN.into(), i32::MAX.into()) as i32,
            is_exclusive: wanted.is_exclusive,
            is_pulling: false,
            lease: LeaseTerm::Session,
        };
        let subscription = self.client.queues().subscribe_queue(queue, terms).await?;
        Ok((ConsumerFeed::Queue(Box::new(subscription)), credit))
    }

    async fn read_stream(
        &mut self,
        queue: &Arc<QueueDefinition>,
        wanted: &ConsumeArguments<'_>,
    ) -> Result<(ConsumerFeed, ConsumerCredit), AmqpFault> {
        let path = queue.path();
        if wanted.is_no_ack {
            let text = format!("automatic acknowledgement not supported by stream {path}");
            return Err(AmqpFault::new(ReplyCode::NotImplemented, text));
        }
        if self.prefetch == 0 {
            let text = format!("consumer prefetch count is not set for stream {path}");
            return Err(AmqpFault::precondition(text));
        }
        let expected = "first, last, next, an offset, a timestamp, or an age such as 5m";
        let start = match wanted.table.get("x-stream-offset") {
            None => StreamStart::Next,
            Some(value) => stream_start(&value)
                .ok_or_else(|| invalid_argument("x-stream-offset", queue, expected))?,
        };
        let cursor = self.client.queues().read_stream(queue, start).await?;
        let credit = ConsumerCredit::Local(self.prefetch.into());
        Ok((ConsumerFeed::Stream(Box::new(cursor)), credit))
    }

    /// The timeout in the consumer's arguments, or the lower of the queue's and its policy's, or the listener's default.
    fn consumer_timeout(&self, queue: &QueueDefinition, consumer: Option<&FieldTable>) -> Duration {
        let millis = |table: &FieldTable, key: &str| u64::try_from(table.get(key)?.as_i64()?).ok();
        let of_consumer = consumer.and_then(|table| millis(table, "x-consumer-timeout"));
        let of_queue = millis(&queue.declared.arguments, "x-consumer-timeout");
        let of_policy = self.client.queues().topology(|topology| {
            millis(&topology.policy_of(queue)?.definition, "consumer-timeout")
        });
        let chosen = of_consumer.or(of_queue.into_iter().chain(of_policy).min());
        let default = self.client.listener.settings.consumer_timeout;
        let timeout = chosen
            .map_or(default, Duration::from_millis)
            .min(TIMEOUT_MAX);
        let mut longest = self.client.longest_timeout.lock();
        *longest = timeout.max(*longest);
        timeout
    }
}

fn invalid_argument(name: &str, queue: &QueueDefinition, expected: &str) -> AmqpFault {
    let path = queue.path();
    AmqpFault::precondition(format!(
        "invalid arg '{name}' for {path}: expected {expected}"
    ))
}

fn stream_start(value: &FieldValue) -> Option<StreamStart> {
    if let FieldValue::Timestamp(seconds) = value {
        let millis = i64::try_from(*seconds).ok()?.checked_mul(1_000)?;
        return Some(StreamStart::Time(Timestamp::from_millis(millis)));
    }
    if let Some(offset) = value.as_i64() {
        return u64::try_from(offset).ok().map(StreamStart::Offset);
    }
    match value.as_str()? {
        "first" => Some(StreamStart::First),
        "last" => Some(StreamStart::Last),
        "next" => Some(StreamStart::Next),
        age => {
            let (count, unit) = age.split_at_checked(age.len().checked_sub(1)?)?;
            let seconds = match unit {
                "Y" => 365 * DAY_SECONDS,
                "M" => 30 * DAY_SECONDS,
                "D" => DAY_SECONDS,
                "h" => 3600,
                "m" => 60,
                "s" => 1,
                _ => return None,
            };
            let seconds = u64::from(count.parse::<u32>().ok()?) * seconds;
            Some(StreamStart::Ago(Duration::from_secs(seconds)))
        }
    }
}
