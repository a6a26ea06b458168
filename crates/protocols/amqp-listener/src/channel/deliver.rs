//! Turns records into the frames of `basic.deliver` and `basic.get-ok`.

use std::sync::Arc;

use amqp_wire::{
    AmqpMethod, BasicProperties, FieldValue, RoutingKey, ShortText, put_content, put_method,
};
use broker::Caller;
use bytes::Bytes;
use model::access::{Operation, QuotaKey};
use queue_service::{
    AmqpMessage, DirectReplyMemory, LeaseClaim, QueueDefinition, QueueError, QueueRights,
    Settlement,
};
use tokio::time::Instant;

use super::AmqpChannel;
use super::consumers::ConsumerRead;
use super::feed::AmqpDelivery;
use super::held::{DeliverySource, HeldDelivery};
use crate::fault::{AmqpFault, is_missing_queue};
use crate::inbox::message_bytes;

const METHOD: &str = "basic.deliver";

/// About what a small delivery's frames add to its body.
const FRAMING_BYTES: usize = 128;

impl AmqpChannel {
    /// Sends what a consumer has read, if the client still has the right to it.
    pub(super) fn deliver(&mut self, read: ConsumerRead) -> Result<(), AmqpFault> {
        let source = read.source;
        let messages = match read.messages {
            Ok(messages) => messages,
            Err(error) => return self.end_consumer(&source, &error),
        };
        let caller = self.client.caller(METHOD);
        if let Err(fault) = caller.and_then(|caller| check_read(&caller, &source.queue)) {
            self.consumers.pause();
            let leases: Vec<_> = messages.iter().filter_map(|each| each.lease).collect();
            if !leases.is_empty() {
                let queues = self.client.queues();
                drop(queues.settle(&source.queue, &leases, Settlement::Unsent));
            }
            return Err(fault);
        }
        self.send_messages(&source, &messages, 0);
        Ok(())
    }

    /// Appends messages to the output and holds them. `message_count` is for `basic.get-ok`.
    pub(super) fn send_messages(
        &mut self,
        source: &Arc<DeliverySource>,
        messages: &[AmqpDelivery],
        message_count: u32,
    ) {
        let (client, channel, since) = (&self.client, self.number, Instant::now());
        let is_quorum = source.queue.type_name() == "quorum";
        let mut bytes = 0;
        client.output.append(channel, |out, start| {
            let bodies = messages
                .iter()
                .filter_map(|each| each.record.value.as_ref());
            out.reserve(bodies.map(|body| body.len() + FRAMING_BYTES).sum());
            for outgoing in messages {
                let message = to_message(outgoing, &source.queue, is_quorum);
                bytes += message_bytes(&message);
                let (delivery_tag, redelivered) = (self.held.next_tag(), outgoing.is_redelivered);
                let exchange = short_text(&message.exchange);
                let routing_key = RoutingKey::from_bytes(&message.routing_key);
                let method = match source.consumer.clone() {
                    Some(consumer_tag) => AmqpMethod::BasicDeliver {
                        consumer_tag,
                        delivery_tag,
                        redelivered,
                        exchange,
                        routing_key,
                    },
                    None => AmqpMethod::BasicGetOk {
                        delivery_tag,
                        redelivered,
                        exchange,
                        routing_key,
                        message_count,
                    },
                };
                put_method(out, channel, &method);
                let (properties, body) = (&message.properties, &message.body);
                put_content(out, channel, properties, body, client.frame_bytes_max);
                let delivery = HeldDelivery {
                    source: source.clone(),
                    lease: outgoing.lease,
                    end: start + out.len() as u64,
                    since,
                };
                self.held.hold(delivery_tag, delivery);
            }
        });
        let meters = &client.listener.meters;
        meters.delivered.increment(messages.len() as u64);
        let pause = client.charge(QuotaKey::FetchBytes, bytes);
        self.consumers.throttled_until = pause.map(|pause| since + pause);
    }

    /// Sends a direct reply, if it has the address of this channel's consumer.
    pub(super) fn deliver_reply(
        &mut self,
        message: &AmqpMessage,
        memory: DirectReplyMemory,
    ) -> Result<(), AmqpFault> {
        let client = &self.client;
        let consumer = self.reply_consumer.as_ref();
        let Some(consumer) = consumer.filter(|own| own.address == message.routing_key) else {
            return Ok(());
        };
        client.caller(METHOD)?;
        let method = AmqpMethod::BasicDeliver {
            consumer_tag: consumer.tag.clone(),
            delivery_tag: self.held.next_tag(),
            redelivered: false,
            exchange: ShortText::default(),
            routing_key: RoutingKey::from_bytes(&message.routing_key),
        };
        self.send_with_content(&method, message);
        client.output.keep_until_written(memory);
        client.listener.meters.delivered.increment(1);
        Ok(())
    }

    /// A deleted queue cancels its consumer. Any other error closes the connection, after which clients consume again.
    fn end_consumer(
        &mut self,
        source: &DeliverySource,
        error: &QueueError,
    ) -> Result<(), AmqpFault> {
        let consumer_tag = source.consumer.clone().unwrap_or_default();
        self.consumers.remove(&consumer_tag);
        if !is_missing_queue(error) {
            let text = format!("cannot deliver from {}: {error}", source.queue.path());
            return Err(AmqpFault::lost_contact(text));
        }
        if self.client.takes_cancel {
            self.send(&AmqpMethod::BasicCancel {
                consumer_tag,
                no_wait: true,
            });
        }
        Ok(())
    }
}

/// Checks the right to a queue's messages.
fn check_read(caller: &Caller, queue: &QueueDefinition) -> Result<(), AmqpFault> {
    caller.check_queue(Operation::Read, queue.path())?;
    Ok(caller.check_queue_topic(Operation::Read, queue)?)
}

/// Bytes that are not UTF-8 can only come from a forged record; they become replacement characters.
pub(super) fn short_text(bytes: &[u8]) -> ShortText {
    match str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => String::from_utf8_lossy(bytes).into_owned().into(),
    }
}

fn to_message(outgoing: &AmqpDelivery, queue: &QueueDefinition, is_quorum: bool) -> AmqpMessage {
    let mut message = AmqpMessage::from_record(&outgoing.record, &queue.path().name);
    let Some(lease) = outgoing.lease else {
        let offset = outgoing.record.offset.get() as i64;
        message.properties = with_header(&message.properties, "x-stream-offset", offset);
        return message;
    };
    // Earlier leases, however they ended; JMS clients derive `JMSXDeliveryCount` from it. A window's serials may skip.
    if is_quorum
        && outgoing.is_redelivered
        && queue.topic().is_none()
        && let LeaseClaim::Serial(serial) = lease.claim
    {
        let count = serial.saturating_sub(1).into();
        message.properties = with_header(&message.properties, "x-acquired-count", count);
    }
    if is_quorum && outgoing.failures > 0 {
        let count = outgoing.failures.into();
        message.properties = with_header(&message.properties, "x-delivery-count", count);
    }
    message
}

fn with_header(properties: &Bytes, name: &str, value: i64) -> Bytes {
    let mut properties = BasicProperties::decode(properties).unwrap_or_default();
    let headers = properties.headers.take().unwrap_or_default();
    properties.headers = Some(headers.with(name, FieldValue::I64(value)));
    properties.encode()
}
