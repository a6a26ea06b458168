//! Every method of AMQP 0-9-1, with RabbitMQ's extensions.
//!
//! ```text
//! method  u16 class id, u16 method id, then the arguments in the order of the table below
//! ```

mod argument;
mod declare;

use std::fmt;

use bytes::{Bytes, BytesMut};

use crate::primitives::expect_end;
use crate::{AmqpDecodeError, FieldTable, RoutingKey, ShortText};
use argument::{MethodArgument, PackedBits};
use declare::amqp_methods;

amqp_methods! {
    /// The server's greeting. `mechanisms` and `locales` are lists separated by spaces.
    ConnectionStart = 10, 10, "connection.start", []
        { version_major: u8, version_minor: u8, server_properties: FieldTable, mechanisms: Bytes, locales: Bytes };
    /// The client's SASL mechanism and first response.
    ConnectionStartOk = 10, 11, "connection.start-ok", []
        { client_properties: FieldTable, mechanism: ShortText, response: Bytes, locale: ShortText };
    /// A SASL challenge.
    ConnectionSecure = 10, 20, "connection.secure", [] { challenge: Bytes };
    /// The response to a SASL challenge.
    ConnectionSecureOk = 10, 21, "connection.secure-ok", [] { response: Bytes };
    /// The server's limits, where 0 is none. `frame_max` is in bytes, `heartbeat` in seconds.
    ConnectionTune = 10, 30, "connection.tune", [] { channel_max: u16, frame_max: u32, heartbeat: u16 };
    /// The limits that the client chose.
    ConnectionTuneOk = 10, 31, "connection.tune-ok", [] { channel_max: u16, frame_max: u32, heartbeat: u16 };
    /// Selects the virtual host.
    ConnectionOpen = 10, 40, "connection.open", [] { virtual_host: ShortText } [ShortText, bool];
    /// Ends the handshake.
    ConnectionOpenOk = 10, 41, "connection.open-ok", [ShortText];
    /// Closes the connection. The ids name the method that caused it, or are 0.
    ConnectionClose = 10, 50, "connection.close", []
        { reply_code: u16, reply_text: ShortText, class_id: u16, method_id: u16 };
    /// The socket may be closed.
    ConnectionCloseOk = 10, 51, "connection.close-ok", [];
    /// The server has stopped reading from a publisher.
    ConnectionBlocked = 10, 60, "connection.blocked", [] { reason: ShortText };
    /// The server reads again.
    ConnectionUnblocked = 10, 61, "connection.unblocked", [];
    /// Replaces a token that is about to expire.
    ConnectionUpdateSecret = 10, 70, "connection.update-secret", [] { new_secret: Bytes, reason: ShortText };
    /// The new token is in use.
    ConnectionUpdateSecretOk = 10, 71, "connection.update-secret-ok", [];

    /// Opens the frame's channel.
    ChannelOpen = 20, 10, "channel.open", [ShortText];
    /// The channel is open.
    ChannelOpenOk = 20, 11, "channel.open-ok", [Bytes];
    /// Asks the peer to pause or resume sending messages.
    ChannelFlow = 20, 20, "channel.flow", [] { active: bool };
    /// Whether the peer now sends messages.
    ChannelFlowOk = 20, 21, "channel.flow-ok", [] { active: bool };
    /// Closes the channel. The ids name the method that caused it, or are 0.
    ChannelClose = 20, 40, "channel.close", []
        { reply_code: u16, reply_text: ShortText, class_id: u16, method_id: u16 };
    /// The channel's number is free.
    ChannelCloseOk = 20, 41, "channel.close-ok", [];

    /// A remnant of AMQP 0-8 without effect, which old clients still send.
    AccessRequest = 30, 10, "access.request", []
        { realm: ShortText, exclusive: bool, passive: bool, active: bool, write: bool, read: bool };
    /// RabbitMQ always grants ticket 1.
    AccessRequestOk = 30, 11, "access.request-ok", [] { ticket: u16 };

    /// Creates an exchange, or with `passive` checks that it exists.
    ExchangeDeclare = 40, 10, "exchange.declare", [u16] {
        exchange: ShortText, kind: ShortText, passive: bool, durable: bool, auto_delete: bool, internal: bool,
        no_wait: bool, arguments: FieldTable
    };
    /// The exchange exists.
    ExchangeDeclareOk = 40, 11, "exchange.declare-ok", [];
    /// Deletes an exchange with its bindings.
    ExchangeDelete = 40, 20, "exchange.delete", [u16] { exchange: ShortText, if_unused: bool, no_wait: bool };
    /// The exchange does not exist any more.
    ExchangeDeleteOk = 40, 21, "exchange.delete-ok", [];
    /// Routes from the exchange `source` to the exchange `destination`.
    ExchangeBind = 40, 30, "exchange.bind", [u16]
        { destination: ShortText, source: ShortText, routing_key: RoutingKey, no_wait: bool, arguments: FieldTable };
    /// The binding exists.
    ExchangeBindOk = 40, 31, "exchange.bind-ok", [];
    /// Removes a binding between exchanges.
    ExchangeUnbind = 40, 40, "exchange.unbind", [u16]
        { destination: ShortText, source: ShortText, routing_key: RoutingKey, no_wait: bool, arguments: FieldTable };
    /// The binding does not exist any more. The method id is 51, not 41.
    ExchangeUnbindOk = 40, 51, "exchange.unbind-ok", [];

    /// Creates a queue, or with `passive` checks that it exists. The server replaces an empty name.
    QueueDeclare = 50, 10, "queue.declare", [u16] {
        queue: ShortText, passive: bool, durable: bool, exclusive: bool, auto_delete: bool, no_wait: bool,
        arguments: FieldTable
    };
    /// The queue's name, its ready messages and its consumers.
    QueueDeclareOk = 50, 11, "queue.declare-ok", [] { queue: ShortText, message_count: u32, consumer_count: u32 };
    /// Routes from an exchange to a queue.
    QueueBind = 50, 20, "queue.bind", [u16]
        { queue: ShortText, exchange: ShortText, routing_key: RoutingKey, no_wait: bool, arguments: FieldTable };
    /// The binding exists.
    QueueBindOk = 50, 21, "queue.bind-ok", [];
    /// Drops a queue's ready messages.
    QueuePurge = 50, 30, "queue.purge", [u16] { queue: ShortText, no_wait: bool };
    /// The number of messages dropped.
    QueuePurgeOk = 50, 31, "queue.purge-ok", [] { message_count: u32 };
    /// Deletes a queue with its messages and bindings.
    QueueDelete = 50, 40, "queue.delete", [u16] { queue: ShortText, if_unused: bool, if_empty: bool, no_wait: bool };
    /// The number of messages deleted.
    QueueDeleteOk = 50, 41, "queue.delete-ok", [] { message_count: u32 };
    /// Removes a queue's binding. It has no `no_wait`.
    QueueUnbind = 50, 50, "queue.unbind", [u16]
        { queue: ShortText, exchange: ShortText, routing_key: RoutingKey, arguments: FieldTable };
    /// The binding does not exist any more.
    QueueUnbindOk = 50, 51, "queue.unbind-ok", [];

    /// Limits unacknowledged deliveries in bytes and in messages, where 0 is no limit.
    BasicQos = 60, 10, "basic.qos", [] { prefetch_size: u32, prefetch_count: u16, global: bool };
    /// The limit applies.
    BasicQosOk = 60, 11, "basic.qos-ok", [];
    /// Starts a consumer. The server replaces an empty tag.
    BasicConsume = 60, 20, "basic.consume", [u16] {
        queue: ShortText, consumer_tag: ShortText, no_local: bool, no_ack: bool, exclusive: bool, no_wait: bool,
        arguments: FieldTable
    };
    /// Deliveries with this tag may follow.
    BasicConsumeOk = 60, 21, "basic.consume-ok", [] { consumer_tag: ShortText };
    /// Stops a consumer. The server sends it too, as when the queue is deleted.
    BasicCancel = 60, 30, "basic.cancel", [] { consumer_tag: ShortText, no_wait: bool };
    /// No more deliveries with this tag follow.
    BasicCancelOk = 60, 31, "basic.cancel-ok", [] { consumer_tag: ShortText };
    /// Sends a message to an exchange.
    BasicPublish = 60, 40, "basic.publish", [u16]
        { exchange: ShortText, routing_key: RoutingKey, mandatory: bool, immediate: bool };
    /// Gives an unroutable mandatory message back to its publisher.
    BasicReturn = 60, 50, "basic.return", []
        { reply_code: u16, reply_text: ShortText, exchange: ShortText, routing_key: RoutingKey };
    /// Sends a message to a consumer.
    BasicDeliver = 60, 60, "basic.deliver", []
        { consumer_tag: ShortText, delivery_tag: u64, redelivered: bool, exchange: ShortText, routing_key: RoutingKey };
    /// Asks for one message without waiting.
    BasicGet = 60, 70, "basic.get", [u16] { queue: ShortText, no_ack: bool };
    /// One message, and the number of ready messages left.
    BasicGetOk = 60, 71, "basic.get-ok", []
        { delivery_tag: u64, redelivered: bool, exchange: ShortText, routing_key: RoutingKey, message_count: u32 };
    /// The queue has no ready message.
    BasicGetEmpty = 60, 72, "basic.get-empty", [ShortText];
    /// Acknowledges a delivery or confirms a publish; with `multiple`, all earlier ones too.
    BasicAck = 60, 80, "basic.ack", [] { delivery_tag: u64, multiple: bool };
    /// Rejects one delivery.
    BasicReject = 60, 90, "basic.reject", [] { delivery_tag: u64, requeue: bool };
    /// `basic.recover` without a response; deprecated.
    BasicRecoverAsync = 60, 100, "basic.recover-async", [] { requeue: bool };
    /// Redelivers the channel's unacknowledged messages.
    BasicRecover = 60, 110, "basic.recover", [] { requeue: bool };
    /// The messages are released.
    BasicRecoverOk = 60, 111, "basic.recover-ok", [];
    /// Rejects a delivery or refuses a publish; with `multiple`, all earlier ones too.
    BasicNack = 60, 120, "basic.nack", [] { delivery_tag: u64, multiple: bool, requeue: bool };

    /// Turns on publisher confirms for the channel.
    ConfirmSelect = 85, 10, "confirm.select", [] { no_wait: bool };
    /// Publishes are numbered from 1 and confirmed.
    ConfirmSelectOk = 85, 11, "confirm.select-ok", [];

    /// Makes the channel transactional.
    TxSelect = 90, 10, "tx.select", [];
    /// The first transaction has begun.
    TxSelectOk = 90, 11, "tx.select-ok", [];
    /// Applies the transaction's publishes and acknowledgements.
    TxCommit = 90, 20, "tx.commit", [];
    /// The transaction is applied, and the next one has begun.
    TxCommitOk = 90, 21, "tx.commit-ok", [];
    /// Discards the transaction's publishes and acknowledgements.
    TxRollback = 90, 30, "tx.rollback", [];
    /// The transaction is discarded, and the next one has begun.
    TxRollbackOk = 90, 31, "tx.rollback-ok", [];
}

impl AmqpMethod {
    /// Whether a header frame, and body frames unless the body is empty, follow the method.
    #[inline]
    pub fn has_content(&self) -> bool {
        matches!(
            self,
            Self::BasicPublish { .. }
                | Self::BasicReturn { .. }
                | Self::BasicDeliver { .. }
                | Self::BasicGetOk { .. }
        )
    }

    fn has_secret(&self) -> bool {
        matches!(
            self,
            Self::ConnectionStartOk { .. }
                | Self::ConnectionSecureOk { .. }
                | Self::ConnectionUpdateSecret { .. }
        )
    }
}
