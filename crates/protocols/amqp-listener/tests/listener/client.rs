//! A client that sends any frame, and reads methods with their content.

use amqp_wire::{
    AmqpFrame, AmqpMethod, BasicProperties, FieldTable, FieldValue, FramePayload, PROTOCOL_HEADER,
    put_content, put_method,
};
use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;

use crate::methods::{close_channel, close_connection, get, passive, publish, qos};
use crate::stage::PATIENCE;

pub(crate) const FRAME_MAX: u32 = 128 << 10;

/// TCP or TLS.
trait ClientStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ClientStream for T {}

pub(crate) struct Client {
    /// The channel that methods are sent on.
    pub(crate) channel: u16,
    pub(crate) capabilities: Vec<&'static str>,
    pub(crate) frame_max: u32,
    /// In seconds.
    pub(crate) heartbeat: u16,
    stream: Box<dyn ClientStream>,
    buffer: BytesMut,
}

/// A method with its content, if it has any.
#[derive(Debug)]
pub(crate) struct Received {
    pub(crate) channel: u16,
    pub(crate) method: AmqpMethod,
    pub(crate) properties: BasicProperties,
    pub(crate) body: Bytes,
}

/// The broker's `channel.close` or `connection.close`.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) code: u16,
    pub(crate) text: String,
    pub(crate) ids: (u16, u16),
    pub(crate) closes_connection: bool,
}

impl Received {
    /// The delivery tag, and whether it is a redelivery.
    pub(crate) fn delivery(&self) -> (u64, bool) {
        match self.method {
            AmqpMethod::BasicDeliver {
                delivery_tag,
                redelivered,
                ..
            }
            | AmqpMethod::BasicGetOk {
                delivery_tag,
                redelivered,
                ..
            } => (delivery_tag, redelivered),
            _ => panic!("not a delivery: {self:?}"),
        }
    }

    pub(crate) fn header(&self, name: &str) -> Option<FieldValue> {
        self.properties.headers.as_ref()?.get(name)
    }
}

impl Client {
    pub(crate) fn new(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Self {
        Self {
            channel: 0,
            capabilities: vec![
                "authentication_failure_close",
                "consumer_cancel_notify",
                "connection.blocked",
            ],
            frame_max: FRAME_MAX,
            heartbeat: 0,
            stream: Box::new(stream),
            buffer: BytesMut::new(),
        }
    }

    /// Sends the protocol header and `connection.start-ok`. Returns the `connection.start`.
    pub(crate) async fn log_in(
        &mut self,
        mechanism: &str,
        response: impl Into<Bytes>,
    ) -> AmqpMethod {
        self.write(&PROTOCOL_HEADER).await;
        let start = self.next().await.method;
        let capabilities = self
            .capabilities
            .iter()
            .map(|name| (*name, FieldValue::Bool(true)));
        let capabilities = FieldValue::Table(capabilities.collect());
        self.send(AmqpMethod::ConnectionStartOk {
            client_properties: FieldTable::from_iter([("capabilities", capabilities)]),
            mechanism: mechanism.into(),
            response: response.into(),
            locale: "en_US".into(),
        })
        .await;
        start
    }

    /// Answers `connection.tune`, and asks for a vhost.
    pub(crate) async fn tune(&mut self, channel_max: u16, vhost: &str) {
        let tune = self.next().await.method;
        let expected = AmqpMethod::ConnectionTune {
            channel_max: 2047,
            frame_max: FRAME_MAX,
            heartbeat: 60,
        };
        assert_eq!(tune, expected);
        self.answer_tune(channel_max, vhost).await;
    }

    /// The same, once `connection.tune` is read.
    pub(crate) async fn answer_tune(&mut self, channel_max: u16, vhost: &str) {
        let (frame_max, heartbeat) = (self.frame_max, self.heartbeat);
        self.send(AmqpMethod::ConnectionTuneOk {
            channel_max,
            frame_max,
            heartbeat,
        })
        .await;
        let virtual_host = vhost.into();
        self.send(AmqpMethod::ConnectionOpen { virtual_host }).await;
    }

    /// Completes the handshake after a login, and opens channel 1.
    pub(crate) async fn opened(mut self, vhost: &str) -> Self {
        self.tune(2047, vhost).await;
        assert_eq!(self.next().await.method, AmqpMethod::ConnectionOpenOk);
        self.open_channel(1).await;
        self
    }

    pub(crate) async fn opened_as(mut self, user: &str, password: &str) -> Self {
        self.log_in("PLAIN", format!("\0{user}\0{password}")).await;
        self.opened("/").await
    }

    pub(crate) async fn open_channel(&mut self, channel: u16) {
        self.channel = channel;
        let answer = self.call(AmqpMethod::ChannelOpen).await;
        assert_eq!(answer, AmqpMethod::ChannelOpenOk);
    }

    /// Closes the channel and opens it again.
    pub(crate) async fn reopen(&mut self) {
        assert_eq!(self.call(close_channel()).await, AmqpMethod::ChannelCloseOk);
        self.open_channel(self.channel).await;
    }

    pub(crate) async fn close(mut self) {
        self.channel = 0;
        let answer = self.call(close_connection()).await;
        assert_eq!(answer, AmqpMethod::ConnectionCloseOk);
    }

    pub(crate) async fn write(&mut self, bytes: &[u8]) {
        self.stream.write_all(bytes).await.unwrap();
        self.stream.flush().await.unwrap();
    }

    /// Sends a frame of any type.
    pub(crate) async fn send_frame(&mut self, kind: u8, payload: &[u8]) {
        let (channel, length) = (
            self.channel.to_be_bytes(),
            (payload.len() as u32).to_be_bytes(),
        );
        let frame = [&[kind][..], &channel[..], &length[..], payload, &[206][..]].concat();
        self.write(&frame).await;
    }

    /// Sends a content header without properties.
    pub(crate) async fn send_header(&mut self, class: u16, body_bytes: u64) {
        let (class, size) = (class.to_be_bytes(), body_bytes.to_be_bytes());
        let payload = [&class[..], &[0, 0][..], &size[..], &[0, 0][..]].concat();
        self.send_frame(2, &payload).await;
    }

    /// Sends a method, with an empty message if it has content.
    pub(crate) async fn send(&mut self, method: AmqpMethod) {
        match method.has_content() {
            true => {
                self.send_message(method, BasicProperties::default(), b"")
                    .await
            }
            false => self.send_alone(method).await,
        }
    }

    /// Sends only the method frame.
    pub(crate) async fn send_alone(&mut self, method: AmqpMethod) {
        let mut out = BytesMut::new();
        put_method(&mut out, self.channel, &method);
        self.write(&out).await;
    }

    pub(crate) async fn send_message(
        &mut self,
        method: AmqpMethod,
        properties: BasicProperties,
        body: &[u8],
    ) {
        let mut out = BytesMut::new();
        put_method(&mut out, self.channel, &method);
        put_content(
            &mut out,
            self.channel,
            &properties.encode(),
            body,
            self.frame_max,
        );
        self.write(&out).await;
    }

    /// Publishes through the default exchange, in one write.
    pub(crate) async fn put(&mut self, queue: &str, bodies: &[&str]) {
        let mut out = BytesMut::new();
        for body in bodies {
            put_method(&mut out, self.channel, &publish("", queue, false));
            put_content(
                &mut out,
                self.channel,
                &[0, 0],
                body.as_bytes(),
                self.frame_max,
            );
        }
        self.write(&out).await;
    }

    /// Sends a method and returns the answer, which must not be a refusal.
    pub(crate) async fn call(&mut self, method: AmqpMethod) -> AmqpMethod {
        self.send(method.clone()).await;
        let answer = self.next().await;
        let (asked, answered) = (method.ids(), answer.method.ids());
        let is_answer = answer.channel == self.channel && answered.0 == asked.0;
        assert!(
            is_answer && answer.method.name().ends_with("-ok"),
            "{method:?} got {answer:?}"
        );
        answer.method
    }

    /// Returns once the channel has executed all that was sent. Nothing else may arrive first.
    pub(crate) async fn round_trip(&mut self) {
        self.call(AmqpMethod::ChannelFlow { active: true }).await;
    }

    pub(crate) async fn set_prefetch(&mut self, count: u16) {
        self.call(qos(0, count, false)).await;
    }

    /// The number of a queue's ready messages.
    pub(crate) async fn depth(&mut self, queue: &str) -> u32 {
        match self.call(passive(queue)).await {
            AmqpMethod::QueueDeclareOk { message_count, .. } => message_count,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) async fn get(&mut self, queue: &str, no_ack: bool) -> Option<Received> {
        self.send(get(queue, no_ack)).await;
        let answer = self.next().await;
        match answer.method {
            AmqpMethod::BasicGetOk { .. } => Some(answer),
            AmqpMethod::BasicGetEmpty => None,
            _ => panic!("{answer:?}"),
        }
    }

    /// Sends a method that must be refused.
    pub(crate) async fn refused(&mut self, method: AmqpMethod) -> Refusal {
        self.send(method).await;
        self.refusal().await
    }

    /// The next method, which must be a refusal. A closed channel is opened again.
    pub(crate) async fn refusal(&mut self) -> Refusal {
        let received = self.next().await;
        let (AmqpMethod::ChannelClose {
            reply_code,
            reply_text,
            class_id,
            method_id,
        }
        | AmqpMethod::ConnectionClose {
            reply_code,
            reply_text,
            class_id,
            method_id,
        }) = &received.method
        else {
            panic!("not a refusal: {received:?}");
        };
        let closes_connection = received.channel == 0;
        if !closes_connection {
            self.channel = received.channel;
            self.send(AmqpMethod::ChannelCloseOk).await;
            self.open_channel(received.channel).await;
        }
        Refusal {
            code: *reply_code,
            text: reply_text.to_string(),
            ids: (*class_id, *method_id),
            closes_connection,
        }
    }

    /// The next method. Heartbeats are skipped.
    pub(crate) async fn next(&mut self) -> Received {
        let (channel, method) = loop {
            let frame = self.frame().await.expect("the connection lives");
            match frame.payload {
                FramePayload::Heartbeat => {}
                FramePayload::Method(method) => break (frame.channel, method),
                other => panic!("expected a method: {other:?}"),
            }
        };
        let (mut properties, mut body) = (BasicProperties::default(), BytesMut::new());
        if method.has_content() {
            let header = self.frame().await.unwrap().payload;
            let FramePayload::Header {
                body_bytes,
                properties: encoded,
                ..
            } = header
            else {
                panic!("expected a header");
            };
            properties = BasicProperties::decode(&encoded).unwrap();
            while (body.len() as u64) < body_bytes {
                let FramePayload::Body(part) = self.frame().await.unwrap().payload else {
                    panic!("expected a body");
                };
                body.extend_from_slice(&part);
            }
        }
        Received {
            channel,
            method,
            properties,
            body: body.freeze(),
        }
    }

    /// The next frame; `None` once the broker has closed the connection.
    pub(crate) async fn frame(&mut self) -> Option<AmqpFrame> {
        loop {
            // `split` tolerates 8 bytes more, and the broker must not need that.
            let limit = self.frame_max.saturating_sub(8);
            if let Some(frame) = AmqpFrame::split(&mut self.buffer, limit).unwrap() {
                return Some(frame);
            }
            if !self.read().await {
                return None;
            }
        }
    }

    /// All bytes until the broker closes the connection.
    pub(crate) async fn rest(&mut self) -> Bytes {
        while self.read().await {}
        self.buffer.split().freeze()
    }

    async fn read(&mut self) -> bool {
        self.buffer.reserve(64 << 10);
        let read = timeout(PATIENCE, self.stream.read_buf(&mut self.buffer)).await;
        read.expect("a frame comes in time")
            .is_ok_and(|bytes| bytes > 0)
    }
}
