//! Turns leased records into the messages of a response, and returns those that are not sent to their queue.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use amqp_wire::RoutingKey;
use broker::FetchPermit;
use model::access::QuotaKey;
use model::batch::Record;
use prost::Message as _;
use queue_service::{
    AmqpMessage, MessageLease, QueueDefinition, QueueDelivery, QueueService, Settlement,
    is_amqp_record_header,
};
use rpc::{Reason, v1};

use super::describe::millis;
use super::{QueueRpcService, check_still_readable, fields};
use crate::access::GrpcCaller;
use crate::amqp_fields::{DECODED_GROWTH, lossy, show_properties};

/// The size of a response's records unless the client names one.
pub(super) const READ_BYTES: usize = 1 << 20;

/// Bounds what a response adds to a [`v1::QueueMessage`], on the wire and in memory.
const FRAME_BYTES: usize = 1 << 10;

/// Leased messages on their way into a response. Dropping them returns them without counting an attempt.
pub(super) struct UnsentMessages {
    queues: Arc<QueueService>,
    queue: Arc<QueueDefinition>,
    leases: Vec<MessageLease>,
    messages: Vec<v1::LeasedMessage>,
    permit: FetchPermit,
}

impl UnsentMessages {
    /// Keep the permit until the response is written.
    pub(super) fn into_sent(mut self) -> (Vec<v1::LeasedMessage>, FetchPermit) {
        self.leases.clear();
        (mem::take(&mut self.messages), mem::take(&mut self.permit))
    }

    fn settle(&self, leases: &[MessageLease], how: Settlement) {
        if !leases.is_empty() {
            drop(self.queues.settle(&self.queue, leases, how));
        }
    }
}

impl Drop for UnsentMessages {
    fn drop(&mut self) {
        self.settle(&self.leases, Settlement::Unsent);
    }
}

/// The memory of the messages that one response has so far.
pub(super) struct ResponseSize {
    pub(super) bytes: usize,
    limit: usize,
}

impl QueueRpcService {
    pub(super) fn response_size(&self) -> ResponseSize {
        ResponseSize {
            bytes: 0,
            limit: self.response_bytes_max,
        }
    }

    /// Converts as many deliveries as fit a response, charges them and waits for their memory. Cancel-safe once polled.
    pub(super) async fn prepare(
        &self,
        caller: &GrpcCaller,
        queue: &Arc<QueueDefinition>,
        deliveries: Vec<QueueDelivery>,
        lease: Duration,
    ) -> Result<UnsentMessages, v1::Error> {
        let mut unsent = UnsentMessages {
            queues: Arc::clone(&self.queues),
            queue: Arc::clone(queue),
            leases: deliveries.iter().map(|delivery| delivery.lease).collect(),
            messages: Vec::with_capacity(deliveries.len()),
            permit: FetchPermit::default(),
        };
        check_still_readable(caller, queue)?;
        let mut size = self.response_size();
        for delivery in deliveries {
            let id = fields::message_id(delivery.lease.partition, delivery.lease.message);
            let message = match size.add(id, delivery.record, queue) {
                Ok(Some(message)) => message,
                Ok(None) => break,
                // It is the first. Without a failure it would stay at the head for ever.
                Err(error) => {
                    let first = unsent.leases.remove(0);
                    unsent.settle(&[first], Settlement::Fail(None));
                    return Err(error);
                }
            };
            unsent.messages.push(v1::LeasedMessage {
                message: Some(message),
                lease: fields::lease_id(queue.number, &delivery.lease),
                lease_ms: millis(lease),
                attempt: i64::from(delivery.failures) + 1,
                redelivered: delivery.is_redelivered,
                lease_left_ms: millis(delivery.lease_left.unwrap_or(lease)),
            });
        }
        let left_out = unsent.leases.split_off(unsent.messages.len());
        unsent.settle(&left_out, Settlement::Unsent);
        let encoded = || unsent.messages.iter().map(|one| one.encoded_len()).sum();
        caller.charge(QuotaKey::FetchBytes, encoded);
        unsent.permit = self.broker.reserve_fetched(size.bytes as u64).await;
        Ok(unsent)
    }
}

impl ResponseSize {
    /// Converts a record. `None` if the response is full; an error if it is the first and fits no response.
    pub(super) fn add(
        &mut self,
        id: String,
        record: Record,
        queue: &QueueDefinition,
    ) -> Result<Option<v1::QueueMessage>, v1::Error> {
        let (message, property_bytes) = show_message(id, record, &queue.path().name);
        let (encoded, limit) = (message.encoded_len(), self.limit);
        let bytes = self.bytes + encoded + FRAME_BYTES + DECODED_GROWTH * property_bytes;
        if self.bytes > 0 && bytes > limit {
            return Ok(None);
        }
        if encoded > limit {
            let text = format!(
                "message {} of {} has {encoded} bytes, and a response may have {limit}; raise the broker's message limit",
                message.id,
                queue.path()
            );
            let error = v1::Error::new(Reason::MessageTooLarge, text);
            return Err(error.with("id", message.id).with("limit", limit));
        }
        self.bytes = bytes;
        Ok(Some(message))
    }
}

/// Also returns the size of the AMQP properties that it has decoded.
fn show_message(id: String, mut record: Record, queue: &str) -> (v1::QueueMessage, usize) {
    let (mut amqp, mut property_bytes) = (None, 0);
    if AmqpMessage::is_in(&record) {
        let published = AmqpMessage::from_record(&record, queue);
        if let Some(properties) = show_properties(&published.properties) {
            record
                .headers
                .retain(|header| !is_amqp_record_header(&header.key));
            property_bytes = published.properties.len();
            amqp = Some(v1::AmqpEnvelope {
                exchange: lossy(&published.exchange),
                routing_key: RoutingKey::text_of(&published.routing_key).into_owned(),
                properties: Some(properties),
            });
        }
    }
    let record = Some(record.into());
    (v1::QueueMessage { id, record, amqp }, property_bytes)
}

/// The most record bytes to read for a caller at once.
pub(super) fn read_bytes(caller: &GrpcCaller, wanted: usize) -> usize {
    wanted.min(usize::try_from(caller.fetch_bytes_max()).unwrap_or(usize::MAX))
}
