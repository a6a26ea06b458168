//! `basic.consume`, `basic.cancel`, `basic.get`, and the timeout of deliveries.

use std::sync::Arc;
use std::time::Duration;

use amqp_wire::{AmqpMethod, FieldTable, ReplyCode, ShortText};
use broker::Caller;
use model::access::Operation;
use queue_service::{
    ConsumerTerms, LeaseTerm, QueueDefinition, QueueRights, QueueStorage, TakeMessages,
};

use super::consumer_arguments::{CONSUMER_TIMEOUT, ConsumerArguments, millis};
use super::consumers::AmqpConsumer;
use super::feed::{AmqpDelivery, ConsumerFeed};
use super::held::DeliverySource;
use super::prefetch::WINDOW_MESSAGES;
use super::queues::narrow;
use super::{AmqpChannel, admit, generated_name};
use crate::client::CONSUMERS_MAX;
use crate::fault::AmqpFault;
use crate::reply_to::{REPLY_QUEUE, ReplyConsumer};
use crate::warnings::{AmqpWarningKind, log_field};

/// Longer consumer timeouts are cut to this, so that their deadlines do not overflow.
const TIMEOUT_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

/// The memory of an idle consumer in one log.
const CONSUMER_BYTES: usize = 4 << 10;

/// A stream's filter takes up to this many times the bytes of its argument.
const FILTER_GROWTH: usize = 8;

/// The arguments of `basic.consume`.
pub(super) struct ConsumeArguments<'a> {
    pub(super) queue: &'a str,
    pub(super) tag: &'a ShortText,
    pub(super) is_no_local: bool,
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
        // A stream's consumer keeps its filter, which shares the bytes of all its arguments.
        let weight = 1 + narrow(wanted.table.as_bytes().len() as u64 >> 10);
        let Ok(permit) = self.client.consumers.clone().try_acquire_many_owned(weight) else {
            let text = format!(
                "a connection may have {CONSUMERS_MAX} consumers, and each KiB of their arguments counts as one; open \
                 another connection"
            );
            return Err(AmqpFault::new(ReplyCode::NotAllowed, text));
        };
        let queue = self.readable_queue(caller, wanted.queue).await?;
        let partitions = queue.topic().and_then(|(_, id)| {
            (self.client.broker()).state(|state| Some(state.topic(id)?.partition_count() as usize))
        });
        let bytes = CONSUMER_BYTES * partitions.unwrap_or(1)
            + FILTER_GROWTH * wanted.table.as_bytes().len();
        let memory = admit(&self.client, bytes)?;
        let mut arguments = ConsumerArguments::read(wanted.table, &queue)?;
        // RabbitMQ ignores this flag, and some clients always set it.
        (arguments.unused).extend(wanted.is_no_local.then(|| "no-local".to_owned()));
        (self.client).log_unused("basic.consume", queue.path(), &arguments.unused);
        let timeout = self.consumer_timeout(&queue, arguments.timeout);
        self.consumers.count_held(self.held.of_consumers());
        let limit = match wanted.is_no_ack {
            true => WINDOW_MESSAGES,
            false => self.consumers.prefetch.limit_of(0, 0),
        };
        let feed = match queue.storage {
            QueueStorage::Stream { .. } => self.read_stream(&queue, &wanted, arguments).await?,
            _ => {
                let terms = ConsumerTerms {
                    limit,
                    priority: arguments.priority,
                    is_exclusive: wanted.is_exclusive,
                    is_pulling: false,
                    lease: LeaseTerm::Session,
                };
                let subscribed = self.client.queues().subscribe_queue(&queue, terms);
                ConsumerFeed::Queue(Box::new(subscribed.await?))
            }
        };
        if queue.declared.is_auto_delete {
            self.client.declared.lock().unwatch(&queue);
        }
        let source = DeliverySource {
            timeout,
            queue,
            consumer: Some(tag.clone()),
            is_no_ack: wanted.is_no_ack,
            _get: None,
        };
        let consumer = AmqpConsumer::new(
            &self.client,
            self.number,
            source,
            feed,
            limit,
            permit,
            memory,
        );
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
        self.consumers.wait_for_quota(&self.client).await;
        let queue = self.readable_queue(caller, name).await?;
        self.client.output.memory().await;
        if !self.may_hold_more() {
            return Err(AmqpFault::precondition(format!(
                "the channel has {} unacknowledged deliveries, the most that it may have now; acknowledge some first",
                self.held.count()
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
            _get: (!is_no_ack).then(|| self.held.gets.clone()),
        });
        self.send_messages(&source, &messages, narrow(taken.ready));
        Ok(())
    }

    /// Closes the channel of a delivery that has timed out. Many clients would not consume again after a `basic.cancel`.
    pub(super) fn timed_out(&self, source: &DeliverySource) -> AmqpFault {
        let (timeout, warnings) = (source.timeout, &self.client.listener.warnings);
        if let Some(count) = warnings.admit(AmqpWarningKind::DeliveryTimedOut) {
            let (queue, user) = (log_field(source.queue.path()), log_field(&self.client.user));
            tracing::warn!(
                queue,
                user,
                ?timeout,
                count,
                "an AMQP delivery was not acknowledged in time, requeueing it"
            );
        }
        AmqpFault::precondition(format!(
            "delivery acknowledgement on channel {} timed out after {} ms; acknowledge sooner, or raise the \
             queue's x-consumer-timeout",
            self.number,
            timeout.as_millis()
        ))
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

    async fn read_stream(
        &mut self,
        queue: &Arc<QueueDefinition>,
        wanted: &ConsumeArguments<'_>,
        arguments: ConsumerArguments,
    ) -> Result<ConsumerFeed, AmqpFault> {
        let (path, prefetch) = (queue.path(), self.consumers.prefetch);
        if wanted.is_no_ack {
            let text = format!("automatic acknowledgement not supported by stream {path}");
            return Err(AmqpFault::new(ReplyCode::NotImplemented, text));
        }
        if prefetch.each == 0 && prefetch.global == 0 {
            let text = format!("consumer prefetch count is not set for stream {path}");
            return Err(AmqpFault::precondition(text));
        }
        if wanted.is_exclusive {
            let text = format!("stream {path} cannot have an exclusive consumer; clear the flag");
            return Err(AmqpFault::precondition(text));
        }
        let cursor = self.client.queues().read_stream(queue, arguments.start);
        Ok(ConsumerFeed::of_stream(cursor.await?, arguments.filter))
    }

    /// The timeout in the consumer's arguments, or the lower of the queue's and its policy's, or the listener's default.
    /// The queue's is that of this connection's declaration, if it has one.
    fn consumer_timeout(&self, queue: &QueueDefinition, of_consumer: Option<Duration>) -> Duration {
        let redeclared = (self.client.declared.lock().timeouts.get(&queue.number)).copied();
        let of_queue =
            redeclared.or_else(|| millis(&queue.declared_arguments().get(CONSUMER_TIMEOUT)?));
        let of_policy = self.client.queues().topology(|topology| {
            let policy = topology.policy_of(queue)?;
            millis(&policy.definition.get("consumer-timeout")?)
        });
        let chosen = of_consumer.or(of_queue.into_iter().chain(of_policy).min());
        let default = self.client.listener.settings.consumer_timeout;
        let timeout = chosen.unwrap_or(default).min(TIMEOUT_MAX);
        let mut longest = self.client.longest_timeout.lock();
        *longest = timeout.max(*longest);
        timeout
    }
}
