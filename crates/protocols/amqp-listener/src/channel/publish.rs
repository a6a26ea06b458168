//! `basic.publish`: checks a message, routes it, and passes it to the broker without waiting for the outcome.

use amqp_wire::{AmqpMethod, BasicProperties, ReplyCode, RoutingKey};
use bytes::Bytes;
use model::access::Operation;
use queue_service::{AmqpMessage, Publication, QueueError, QueuePath, QueueRights};

use super::AmqpChannel;
use super::confirms::PublishProgress;
use super::deliver::short_text;
use crate::fault::AmqpFault;
use crate::inbox::{PublishCommand, message_bytes};
use crate::login;
use crate::reply_to::{REPLY_QUEUE, is_reply, send_reply};
use crate::warnings::{AmqpWarningKind, log_field};

const METHOD: &str = "basic.publish";

/// A smaller message saves the look at its topics' limits. A topic that refuses it still closes the channel.
const CHECKED_BYTES_MIN: usize = 16 << 10;

/// What the caller may publish to. It saves checks within one batch of commands.
pub(super) enum AllowedTarget {
    Exchange(Bytes),
    /// A queue behind the default exchange.
    Queue {
        name: Bytes,
        has_topic_checked: bool,
    },
}

impl AmqpChannel {
    pub(super) async fn publish(
        &mut self,
        mut command: PublishCommand,
        allowed: &mut Option<AllowedTarget>,
    ) -> Result<(), AmqpFault> {
        if self.publishes.is_full() || (self.lacks_memory() && !self.publishes.is_empty()) {
            self.publishes.wait(&self.client, self.number).await;
            self.publishes.report(&self.client, self.number)?;
        }
        if is_reply(&command.message) {
            let caller = self.client.caller(METHOD)?;
            caller.check_vhost(Operation::Write, &self.client.vhost)?;
        } else {
            self.check_target(&command.message, allowed)?;
        }
        self.check_properties(&mut command.message)?;
        let message = &command.message;
        let mut publications = Vec::new();
        if !is_reply(message) {
            let routed = self.client.queues().route(&self.client.vhost, message);
            publications = match routed.await {
                Ok(publications) => publications,
                Err(QueueError::Topology(error)) => return Err(error.into()),
                Err(error) if self.transaction.is_some() => return Err(error.into()),
                Err(error) => {
                    self.publishes
                        .push(PublishProgress::Failed(Box::new(error)));
                    return Ok(());
                }
            };
            self.check_queues(message, &publications, allowed)?;
            self.check_size(message, &publications)?;
        }
        if let Some(transaction) = &mut self.transaction {
            return transaction.add(command, publications, &self.client.listener.settings);
        }
        let progress = if publications.is_empty() {
            Box::pin(self.pass_on_unqueued(command)).await;
            PublishProgress::Done
        } else {
            PublishProgress::Storing(self.client.queues().publish(&publications).await)
        };
        self.publishes.push(progress);
        Ok(())
    }

    /// Handles a message for no queue: sends a direct reply, and returns or drops anything else.
    pub(super) async fn pass_on_unqueued(&mut self, command: PublishCommand) {
        let (client, channel, message) = (&self.client, self.number, &command.message);
        if is_reply(message) && send_reply(client, &message.routing_key, message.clone()).await {
            return;
        }
        client.listener.meters.unroutable.increment(1);
        if !command.is_mandatory {
            if let Some(count) = client.listener.warnings.admit(AmqpWarningKind::Unroutable) {
                let exchange = log_field(client.exchange_path(&short_text(&message.exchange)));
                let key = log_field(RoutingKey::text_of(&message.routing_key));
                tracing::info!(
                    exchange,
                    key,
                    count,
                    "an AMQP message matches no binding and is dropped"
                );
            }
            return;
        }
        client.output.room_for_command(channel).await;
        let method = AmqpMethod::BasicReturn {
            reply_code: ReplyCode::NoRoute.number(),
            reply_text: ReplyCode::NoRoute.name().into(),
            exchange: short_text(&message.exchange),
            routing_key: RoutingKey::from_bytes(&message.routing_key),
        };
        self.send_with_content(&method, message);
    }

    /// Refuses a message that one of its topics would, before any queue has it.
    fn check_size(&self, message: &AmqpMessage, routed: &[Publication]) -> Result<(), AmqpFault> {
        let bytes = message_bytes(message);
        if bytes < CHECKED_BYTES_MIN {
            return Ok(());
        }
        let queues = routed.iter().flat_map(|each| &each.queues);
        for (topic, id) in queues.filter_map(|queue| queue.topic()) {
            let limit =
                (self.client.broker()).state(|it| Some(it.topic(id)?.config().batch_bytes_max));
            if let Some(limit) = limit.filter(|limit| bytes as u64 > *limit) {
                return Err(AmqpFault::precondition(format!(
                    "message size {bytes} is larger than the max.message.bytes of topic '{topic}', {limit}; raise that \
                     with `strand topic alter`"
                )));
            }
        }
        Ok(())
    }

    /// Checks `user-id`, and replaces a `reply-to` of [`REPLY_QUEUE`] with this channel's address.
    fn check_properties(&self, message: &mut AmqpMessage) -> Result<(), AmqpFault> {
        let mut properties = BasicProperties::decode(&message.properties)?;
        if let Some(claimed) = &properties.user_id
            && let user = login::user_id(&self.client)
            && claimed != user.as_bytes()
            && !self.client.caller(METHOD)?.may_impersonate()
        {
            let claimed = String::from_utf8_lossy(claimed);
            return Err(AmqpFault::precondition(format!(
                "user_id property set to '{claimed}' but authenticated user was '{user}'"
            )));
        }
        if properties.reply_to.as_deref() == Some(REPLY_QUEUE.as_bytes()) {
            let Some(consumer) = &self.reply_consumer else {
                return Err(AmqpFault::precondition(format!(
                    "fast reply consumer does not exist; consume from {REPLY_QUEUE} on this channel first"
                )));
            };
            properties.reply_to = Some(consumer.address.clone());
            message.properties = properties.encode();
        }
        Ok(())
    }

    /// Checks the right to the exchange, or on the default exchange to the queue that the routing key names.
    fn check_target(
        &self,
        message: &AmqpMessage,
        allowed: &mut Option<AllowedTarget>,
    ) -> Result<(), AmqpFault> {
        let (exchange, key) = (&message.exchange, &message.routing_key);
        match allowed {
            Some(AllowedTarget::Exchange(name)) if name == exchange => return Ok(()),
            Some(AllowedTarget::Queue { name, .. }) if exchange.is_empty() && name == key => {
                return Ok(());
            }
            _ => {}
        }
        let caller = self.client.caller(METHOD)?;
        *allowed = Some(if exchange.is_empty() {
            let queue = QueuePath::new(self.client.vhost.clone(), RoutingKey::text_of(key));
            caller.check_queue(Operation::Write, &queue)?;
            AllowedTarget::Queue {
                name: key.clone(),
                has_topic_checked: false,
            }
        } else {
            let path = self.client.exchange_path(&short_text(exchange));
            caller.check_exchange(Operation::Write, &path)?;
            AllowedTarget::Exchange(exchange.clone())
        });
        Ok(())
    }

    /// On the default exchange, checks the rights to the queues that `CC` and `BCC` add, and to the queues' topics.
    fn check_queues(
        &self,
        message: &AmqpMessage,
        publications: &[Publication],
        allowed: &mut Option<AllowedTarget>,
    ) -> Result<(), AmqpFault> {
        let Some(AllowedTarget::Queue {
            has_topic_checked, ..
        }) = allowed
        else {
            return Ok(());
        };
        for queue in publications.iter().flat_map(|each| &each.queues) {
            let is_named = message.routing_key == queue.path().name.as_bytes();
            if is_named && (*has_topic_checked || queue.topic().is_none()) {
                continue;
            }
            let caller = self.client.caller(METHOD)?;
            caller.check_queue(Operation::Write, queue.path())?;
            caller.check_queue_topic(Operation::Write, queue)?;
            *has_topic_checked |= is_named;
        }
        Ok(())
    }
}
