//! Direct reply-to: a reply goes straight to the channel that sent the request, on any broker, and is not stored.
//!
//! ```text
//! address  "amq.rabbitmq.reply-to." replica "." start "." connection "." channel "." 32 random hex digits
//! ```
//! The receiving channel compares the whole address, so only a client that has seen the request can reply.

use std::sync::Arc;

use amqp_wire::ShortText;
use bytes::Bytes;
use model::ReplicaId;
use queue_service::{AmqpMessage, ConnectionOwner};
use uuid::Uuid;

use crate::client::AmqpClient;
use crate::listener::AmqpProtocolListener;

/// The pseudo-queue that a requester consumes from, and names as `reply-to`.
pub(crate) const REPLY_QUEUE: &str = "amq.rabbitmq.reply-to";

/// A channel's consumer of [`REPLY_QUEUE`].
pub(crate) struct ReplyConsumer {
    pub(crate) tag: ShortText,
    pub(crate) address: Bytes,
    listener: Arc<AmqpProtocolListener>,
}

impl ReplyConsumer {
    pub(crate) fn new(client: &AmqpClient, channel: u16, tag: ShortText) -> Self {
        let (owner, secret) = (client.owner, Uuid::new_v4().simple());
        let (replica, start, connection) = (owner.replica.get(), owner.start, owner.connection);
        let address = format!("{REPLY_QUEUE}.{replica}.{start}.{connection}.{channel}.{secret}");
        let (address, listener) = (Bytes::from(address), client.listener.clone());
        listener.reply_addresses.lock().insert(address.clone());
        Self {
            tag,
            address,
            listener,
        }
    }
}

impl Drop for ReplyConsumer {
    fn drop(&mut self) {
        self.listener.reply_addresses.lock().remove(&self.address);
    }
}

/// Whether a message is addressed to a consumer of direct replies.
pub(crate) fn is_reply(message: &AmqpMessage) -> bool {
    message.exchange.is_empty() && message.routing_key.starts_with(REPLY_QUEUE.as_bytes())
}

/// Sends a message to `address`. Returns whether the consumer exists; of another broker's, only whether its connection
/// does.
pub(crate) async fn send_reply(client: &AmqpClient, address: &[u8], message: AmqpMessage) -> bool {
    let Some((to, channel)) = parse(address) else {
        return false;
    };
    let is_local = to.replica == client.owner.replica;
    if is_local && !client.listener.reply_addresses.lock().contains(address) {
        return false;
    }
    client.queues().publish_reply(to, channel, message).await
}

/// Whether [`send_reply`] would succeed.
pub(crate) async fn has_reply_consumer(client: &AmqpClient, address: &str) -> bool {
    // The channel drops this message, because its routing key is not the address.
    send_reply(client, address.as_bytes(), AmqpMessage::default()).await
}

fn parse(address: &[u8]) -> Option<(ConnectionOwner, u16)> {
    let fields = str::from_utf8(address).ok()?.strip_prefix(REPLY_QUEUE)?;
    let mut fields = fields.strip_prefix('.')?.split('.');
    let owner = ConnectionOwner {
        replica: ReplicaId::new(fields.next()?.parse().ok()?),
        start: fields.next()?.parse().ok()?,
        connection: fields.next()?.parse().ok()?,
    };
    Some((owner, fields.next()?.parse().ok()?))
}
