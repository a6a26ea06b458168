//! A blocking AMQP 0-9-1 client with one channel, which never reconnects or retries.

use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::TcpStream;

use amqp_wire::{
    AmqpFrame, AmqpMethod, BasicProperties, FieldTable, FramePayload, PROTOCOL_HEADER, ShortText,
    put_content, put_method,
};
use bytes::{Bytes, BytesMut};

use super::running::TIMEOUT;

const CHANNEL: u16 = 1;
const FRAME_BYTES_MAX: u32 = 131_072;

/// Sends a method, and asserts that the reply matches a pattern.
macro_rules! call {
    ($client:expr, $channel:expr, $request:expr, $reply:pat) => {{
        $client.send($channel, &$request);
        let reply = $client.reply();
        assert!(matches!(reply, $reply), "unexpected {reply:?}");
    }};
}

/// A guest's connection, with publisher confirms. Any error fails the test.
#[derive(Debug)]
pub struct AmqpClient {
    socket: TcpStream,
    input: BytesMut,
    published: u64,
    /// Deliveries that arrived before a reply.
    deliveries: VecDeque<AmqpDelivery>,
}

/// A `basic.deliver` and its body.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpDelivery {
    pub tag: u64,
    pub is_redelivered: bool,
    pub body: String,
}

impl AmqpClient {
    /// Opens a connection without heartbeats, and its channel.
    #[track_caller]
    pub fn connect(address: &str) -> Self {
        let mut socket = TcpStream::connect(address).expect("the broker accepts");
        socket.set_read_timeout(Some(TIMEOUT)).expect("a timeout");
        socket.set_nodelay(true).expect("a TCP socket");
        socket
            .write_all(&PROTOCOL_HEADER)
            .expect("the broker reads");
        let mut client = Self {
            socket,
            input: BytesMut::new(),
            published: 0,
            deliveries: VecDeque::new(),
        };
        let start = client.reply();
        assert!(
            matches!(start, AmqpMethod::ConnectionStart { .. }),
            "{start:?}"
        );
        let login = AmqpMethod::ConnectionStartOk {
            client_properties: FieldTable::default(),
            mechanism: "PLAIN".into(),
            response: Bytes::from_static(b"\0guest\0guest"),
            locale: "en_US".into(),
        };
        call!(client, 0, login, AmqpMethod::ConnectionTune { .. });
        let tuned = AmqpMethod::ConnectionTuneOk {
            channel_max: CHANNEL,
            frame_max: FRAME_BYTES_MAX,
            heartbeat: 0,
        };
        client.send(0, &tuned);
        let virtual_host = "/".into();
        let open = AmqpMethod::ConnectionOpen { virtual_host };
        call!(client, 0, open, AmqpMethod::ConnectionOpenOk);
        call!(
            client,
            CHANNEL,
            AmqpMethod::ChannelOpen,
            AmqpMethod::ChannelOpenOk
        );
        let confirm = AmqpMethod::ConfirmSelect { no_wait: false };
        call!(client, CHANNEL, confirm, AmqpMethod::ConfirmSelectOk);
        client
    }

    /// Declares a queue that is either exclusive or durable.
    #[track_caller]
    pub fn declare(&mut self, queue: &str, exclusive: bool) {
        let declare = AmqpMethod::QueueDeclare {
            queue: queue.into(),
            passive: false,
            durable: !exclusive,
            exclusive,
            auto_delete: false,
            no_wait: false,
            arguments: FieldTable::default(),
        };
        call!(self, CHANNEL, declare, AmqpMethod::QueueDeclareOk { .. });
    }

    /// Deletes a queue, which must be empty.
    #[track_caller]
    pub fn delete_if_empty(&mut self, queue: &str) {
        let delete = AmqpMethod::QueueDelete {
            queue: queue.into(),
            if_unused: false,
            if_empty: true,
            no_wait: false,
        };
        call!(self, CHANNEL, delete, AmqpMethod::QueueDeleteOk { .. });
    }

    /// Publishes to a queue, and waits for all confirms.
    #[track_caller]
    pub fn publish(&mut self, queue: &str, bodies: &[String]) {
        assert!(self.is_confirmed(queue, bodies), "a message was refused");
    }

    /// The same, but returns `false` if the channel is closed with `PRECONDITION_FAILED`.
    #[track_caller]
    pub fn is_confirmed(&mut self, queue: &str, bodies: &[String]) -> bool {
        let publish = AmqpMethod::BasicPublish {
            exchange: ShortText::default(),
            routing_key: queue.into(),
            mandatory: true,
            immediate: false,
        };
        let (mut output, properties) = (BytesMut::new(), BasicProperties::default().encode());
        for body in bodies {
            put_method(&mut output, CHANNEL, &publish);
            put_content(
                &mut output,
                CHANNEL,
                &properties,
                body.as_bytes(),
                FRAME_BYTES_MAX,
            );
        }
        self.socket.write_all(&output).expect("the broker reads");
        let first = self.published + 1;
        self.published += bodies.len() as u64;
        let mut unconfirmed: Vec<_> = (first..=self.published).collect();
        while !unconfirmed.is_empty() {
            match self.reply() {
                AmqpMethod::BasicAck {
                    delivery_tag,
                    multiple,
                } => unconfirmed
                    .retain(|tag| *tag > delivery_tag || (*tag < delivery_tag && !multiple)),
                AmqpMethod::ChannelClose {
                    reply_code: 406, ..
                } => return false,
                other => panic!("{other:?} instead of the confirms {unconfirmed:?}"),
            }
        }
        true
    }

    /// Starts a consumer that acknowledges its messages.
    #[track_caller]
    pub fn consume(&mut self, queue: &str, prefetch_count: u16) {
        let qos = AmqpMethod::BasicQos {
            prefetch_size: 0,
            prefetch_count,
            global: false,
        };
        call!(self, CHANNEL, qos, AmqpMethod::BasicQosOk);
        let consume = AmqpMethod::BasicConsume {
            queue: queue.into(),
            consumer_tag: ShortText::default(),
            no_local: false,
            no_ack: false,
            exclusive: false,
            no_wait: false,
            arguments: FieldTable::default(),
        };
        call!(self, CHANNEL, consume, AmqpMethod::BasicConsumeOk { .. });
    }

    /// Waits for the next `count` deliveries.
    #[track_caller]
    pub fn receive(&mut self, count: usize) -> Vec<AmqpDelivery> {
        while self.deliveries.len() < count {
            if let Some(other) = self.read_method() {
                panic!("{other:?} after the deliveries {:?}", self.deliveries);
            }
        }
        self.deliveries.drain(..count).collect()
    }

    /// Acknowledges one delivery.
    #[track_caller]
    pub fn acknowledge(&mut self, delivery_tag: u64) {
        let ack = AmqpMethod::BasicAck {
            delivery_tag,
            multiple: false,
        };
        self.send(CHANNEL, &ack);
    }

    #[track_caller]
    fn send(&mut self, channel: u16, method: &AmqpMethod) {
        let mut output = BytesMut::new();
        put_method(&mut output, channel, method);
        self.socket.write_all(&output).expect("the broker reads");
    }

    #[track_caller]
    fn reply(&mut self) -> AmqpMethod {
        loop {
            if let Some(method) = self.read_method() {
                return method;
            }
        }
    }

    /// Reads one method. If it is a delivery, stores it and returns `None`.
    #[track_caller]
    fn read_method(&mut self) -> Option<AmqpMethod> {
        let (tag, is_redelivered) = match self.read_frame() {
            FramePayload::Method(AmqpMethod::BasicDeliver {
                delivery_tag,
                redelivered,
                ..
            }) => (delivery_tag, redelivered),
            FramePayload::Method(other) => return Some(other),
            other => panic!("{other:?} instead of a method"),
        };
        let FramePayload::Header { body_bytes, .. } = self.read_frame() else {
            panic!("delivery {tag} has no header");
        };
        let mut body = Vec::new();
        while (body.len() as u64) < body_bytes {
            let FramePayload::Body(part) = self.read_frame() else {
                panic!("delivery {tag} lacks a part of its body");
            };
            body.extend_from_slice(&part);
        }
        self.deliveries.push_back(AmqpDelivery {
            tag,
            is_redelivered,
            body: String::from_utf8(body).expect("a body of text"),
        });
        None
    }

    #[track_caller]
    fn read_frame(&mut self) -> FramePayload {
        loop {
            let frame = AmqpFrame::split(&mut self.input, FRAME_BYTES_MAX);
            if let Some(frame) = frame.expect("a valid frame") {
                return frame.payload;
            }
            let mut buffer = [0; 8192];
            let count = self.socket.read(&mut buffer).expect("the broker writes");
            assert!(count > 0, "the broker has closed the connection");
            self.input.extend_from_slice(&buffer[..count]);
        }
    }
}
