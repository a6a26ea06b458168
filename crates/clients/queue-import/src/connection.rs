//! A connection to the source, with one channel. It reads a bounded number of bytes ahead, whatever the prefetch.

use std::fmt::Display;
use std::pin::pin;
use std::time::Duration;

use amqp_wire::{
    AmqpFrame, AmqpMethod, FieldTable, FieldValue, FramePayload, PROTOCOL_HEADER, ShortText,
    put_heartbeat, put_method,
};
use bytes::{Bytes, BytesMut};
use strandline_client::ImportedMessage;
use tls::{HttpsDialer, Socket};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout};

use crate::{QueueImportError, SourceAddress};

const CHANNEL: u16 = 1;
const FRAME_BYTES: u32 = 128 << 10;
/// RabbitMQ sends a message's properties in one frame, also above the agreed size.
const FRAME_BYTES_MAX: u32 = 1 << 20;
const READ_AHEAD_BYTES: usize = 4 << 20;
/// The largest body that a queue takes.
const BODY_BYTES_MAX: u64 = 16 << 20;

const HEARTBEAT_SECONDS: u16 = 10;
const BEAT_INTERVAL: Duration = Duration::from_secs(4);
/// How long the source may be silent, or take to answer.
pub(crate) const ANSWER_WAIT_MAX: Duration = Duration::from_secs(30);

const TLS_REMEDY: &str = "give its TLS port, a name in its certificate, and its CA with --from-ca";

/// The reply codes of a connection that lacks a right.
const REFUSALS: [u16; 2] = [403, 530];

pub(crate) struct SourceConnection {
    address: String,
    socket: Socket,
    input: BytesMut,
    heard_at: Instant,
    sent_at: Instant,
    /// A delivery whose content is still arriving, with its body so far and the size of that.
    partial: Option<(SourceDelivery, BytesMut, Option<usize>)>,
    is_channel_open: bool,
    /// What the source says about itself.
    pub(crate) properties: FieldTable,
}

pub(crate) struct SourceDelivery {
    pub(crate) consumer: ShortText,
    pub(crate) tag: u64,
    pub(crate) message: ImportedMessage,
}

pub(crate) enum SourceEvent {
    Delivery(SourceDelivery),
    Answer(AmqpMethod),
}

type SourceResult<T> = Result<T, QueueImportError>;

impl SourceConnection {
    pub(crate) async fn open(
        source: &SourceAddress,
        tls: Option<&HttpsDialer>,
    ) -> SourceResult<Self> {
        let address = source.to_string();
        let dialed = async {
            let tcp = TcpStream::connect((source.host.as_str(), source.port)).await?;
            tcp.set_nodelay(true)?;
            match tls {
                Some(tls) => tls
                    .handshake(&source.host, tcp)
                    .await
                    .map_err(|error| std::io::Error::other(format!("{error}; {TLS_REMEDY}"))),
                None => Ok(Socket::plain(tcp)),
            }
        };
        let socket = timeout(ANSWER_WAIT_MAX, dialed)
            .await
            .unwrap_or_else(|late| Err(late.into()));
        let socket = socket.map_err(|cause| QueueImportError::SourceLost {
            address: address.clone(),
            cause: cause.to_string(),
        })?;
        let mut connection = Self {
            address,
            socket,
            input: BytesMut::new(),
            heard_at: Instant::now(),
            sent_at: Instant::now(),
            partial: None,
            is_channel_open: false,
            properties: FieldTable::default(),
        };
        connection.log_in(source).await?;
        Ok(connection)
    }

    async fn log_in(&mut self, source: &SourceAddress) -> SourceResult<()> {
        self.write(&PROTOCOL_HEADER).await?;
        let AmqpMethod::ConnectionStart {
            server_properties, ..
        } = self.answer().await?
        else {
            return Err(self.lost("it did not send connection.start"));
        };
        let capabilities = ["authentication_failure_close", "consumer_cancel_notify"]
            .map(|name| (name, FieldValue::Bool(true)));
        let start = AmqpMethod::ConnectionStartOk {
            client_properties: FieldTable::from_iter([
                ("capabilities", FieldTable::from_iter(capabilities).into()),
                ("connection_name", "strand queue import".into()),
            ]),
            mechanism: "PLAIN".into(),
            response: format!("\0{}\0{}", source.user, source.password.expose()).into(),
            locale: "en_US".into(),
        };
        let AmqpMethod::ConnectionTune { frame_max, .. } = self.call(&start).await? else {
            return Err(self.lost("it did not send connection.tune"));
        };
        let frame_max = if frame_max == 0 {
            FRAME_BYTES
        } else {
            frame_max.min(FRAME_BYTES)
        };
        self.send(&AmqpMethod::ConnectionTuneOk {
            channel_max: CHANNEL,
            frame_max,
            heartbeat: HEARTBEAT_SECONDS,
        })
        .await?;
        self.properties = server_properties;
        let virtual_host = source.vhost_or_default().into();
        self.call(&AmqpMethod::ConnectionOpen { virtual_host })
            .await
            .map(drop)
    }

    /// A queue's ready messages and consumers. It opens the channel if need be; call it without a consumer.
    pub(crate) async fn count(&mut self, queue: &str) -> SourceResult<(u64, u32)> {
        self.open_channel().await?;
        match self.call(&passive_declaration(queue)).await? {
            AmqpMethod::QueueDeclareOk {
                message_count,
                consumer_count,
                ..
            } => Ok((message_count.into(), consumer_count)),
            _ => Err(self.lost("it did not send queue.declare-ok")),
        }
    }

    /// Whether an existing queue is auto-delete; `None` without the right to configure it.
    ///
    /// AMQP tells this only by refusing a declaration that differs. `durable` is compared first, the arguments last.
    pub(crate) async fn is_auto_delete(&mut self, queue: &str) -> SourceResult<Option<bool>> {
        for durable in [true, false] {
            self.open_channel().await?;
            let text = match self.call(&declaration(queue, false, durable)).await {
                Err(QueueImportError::SourceRefused { text, .. }) => text,
                answer => return answer.map(|_| Some(false)),
            };
            match text.strip_prefix("PRECONDITION_FAILED - inequivalent arg ") {
                Some(rest) if rest.starts_with("'durable'") => {}
                differing => return Ok(differing.map(|rest| rest.starts_with("'auto_delete'"))),
            }
        }
        Ok(None)
    }

    async fn open_channel(&mut self) -> SourceResult<()> {
        if !self.is_channel_open {
            self.call(&AmqpMethod::ChannelOpen).await?;
            self.is_channel_open = true;
        }
        Ok(())
    }

    /// Acknowledges the deliveries up to this one, unless the source has closed their channel.
    pub(crate) async fn acknowledge(&mut self, delivery_tag: u64) -> SourceResult<()> {
        match self.is_channel_open {
            true => {
                self.send(&AmqpMethod::BasicAck {
                    delivery_tag,
                    multiple: true,
                })
                .await
            }
            false => Ok(()),
        }
    }

    /// Once this returns, the source has read every acknowledgement, and takes back the other deliveries.
    pub(crate) async fn close_channel(&mut self) -> SourceResult<()> {
        if !std::mem::take(&mut self.is_channel_open) {
            return Ok(());
        }
        self.partial = None;
        self.send(&AmqpMethod::ChannelClose {
            reply_code: 200,
            reply_text: "".into(),
            class_id: 0,
            method_id: 0,
        })
        .await?;
        let mut outcome = Ok(());
        loop {
            match self.answer().await {
                Ok(AmqpMethod::ChannelCloseOk) => return outcome,
                Ok(_) => {}
                // Its own close has crossed this one, which it still answers.
                Err(refusal @ QueueImportError::SourceRefused { .. }) => outcome = Err(refusal),
                Err(error) => return Err(error),
            }
        }
    }

    /// Spares the source a warning in its log.
    pub(crate) async fn close(mut self) {
        let close = AmqpMethod::ConnectionClose {
            reply_code: 200,
            reply_text: "".into(),
            class_id: 0,
            method_id: 0,
        };
        let _ = timeout(BEAT_INTERVAL, self.call(&close)).await;
    }

    pub(crate) async fn send(&mut self, method: &AmqpMethod) -> SourceResult<()> {
        let is_of_connection = method.ids().0 == AmqpMethod::ConnectionCloseOk.ids().0;
        let mut frame = BytesMut::new();
        put_method(
            &mut frame,
            if is_of_connection { 0 } else { CHANNEL },
            method,
        );
        self.write(&frame).await
    }

    async fn call(&mut self, method: &AmqpMethod) -> SourceResult<AmqpMethod> {
        self.send(method).await?;
        self.answer().await
    }

    async fn answer(&mut self) -> SourceResult<AmqpMethod> {
        match self.next(ANSWER_WAIT_MAX).await? {
            Some(SourceEvent::Answer(method)) => Ok(method),
            Some(SourceEvent::Delivery(_)) => {
                Err(self.lost("it has sent a message without a consumer"))
            }
            None => Err(self.unanswered()),
        }
    }

    /// `None` if nothing begins to arrive within `wait`. Without a wait it looks only at what has been read.
    pub(crate) async fn next(&mut self, wait: Duration) -> SourceResult<Option<SourceEvent>> {
        let mut until = None;
        loop {
            let frame = AmqpFrame::split(&mut self.input, FRAME_BYTES_MAX);
            let event = match frame.map_err(|error| {
                self.lost(format_args!("it does not speak AMQP 0-9-1 here: {error}"))
            })? {
                Some(AmqpFrame {
                    payload: FramePayload::Method(method),
                    ..
                }) => self.on_method(method).await?,
                Some(frame) => self.on_content(frame.payload)?,
                None if wait.is_zero() => return Ok(None),
                None => {
                    let mut until = *until.get_or_insert_with(|| Instant::now() + wait);
                    if self.partial.is_some() || !self.input.is_empty() {
                        until = Instant::now() + BEAT_INTERVAL;
                    }
                    if self.read_or(sleep_until(until)).await?.is_some()
                        && self.partial.is_none()
                        && self.input.is_empty()
                    {
                        return Ok(None);
                    }
                    None
                }
            };
            if event.is_some() {
                return Ok(event);
            }
        }
    }

    /// Keeps the connection alive, and reads ahead, while `work` runs. If the source fails, `work` still ends, and the
    /// next use of the connection meets that failure, after what the source has said before it.
    pub(crate) async fn beside<T>(&mut self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        loop {
            match self.read_or(&mut work).await {
                Ok(Some(done)) => return done,
                Ok(None) => {}
                Err(_) => return work.await,
            }
        }
    }

    /// Keeps the connection alive for a while. Fails if the source goes away.
    pub(crate) async fn idle(&mut self, time: Duration) -> SourceResult<()> {
        let until = Instant::now() + time;
        while self.read_or(sleep_until(until)).await?.is_none() {}
        Ok(())
    }

    /// Reads once, or beats once, unless `other` completes first.
    async fn read_or<T>(&mut self, other: impl Future<Output = T>) -> SourceResult<Option<T>> {
        let has_room = self.input.len() < READ_AHEAD_BYTES;
        // No heartbeat may precede the tuning.
        let is_tuned = !self.properties.is_empty();
        self.input.reserve(FRAME_BYTES as usize);
        tokio::select! {
            biased;
            () = sleep_until(self.sent_at + BEAT_INTERVAL), if is_tuned => {
                let mut frame = BytesMut::new();
                put_heartbeat(&mut frame);
                self.write(&frame).await?;
            }
            read = self.socket.read_buf(&mut self.input), if has_room => match read {
                Ok(0) => return Err(self.lost("it has closed the connection")),
                Ok(_) => self.heard_at = Instant::now(),
                Err(error) => return Err(self.lost(error)),
            },
            () = sleep_until(self.heard_at + ANSWER_WAIT_MAX), if has_room => return Err(self.unanswered()),
            done = other => return Ok(Some(done)),
        }
        Ok(None)
    }

    async fn on_method(&mut self, method: AmqpMethod) -> SourceResult<Option<SourceEvent>> {
        match method {
            AmqpMethod::ConnectionClose {
                reply_code: code,
                reply_text,
                ..
            } => {
                let _ = self.send(&AmqpMethod::ConnectionCloseOk).await;
                Err(match REFUSALS.contains(&code) {
                    true => QueueImportError::SourceRefused {
                        code,
                        text: reply_text.to_string(),
                    },
                    false => self.lost(reply_text),
                })
            }
            AmqpMethod::ChannelClose {
                reply_code: code,
                reply_text,
                ..
            } => {
                (self.is_channel_open, self.partial) = (false, None);
                self.send(&AmqpMethod::ChannelCloseOk).await?;
                Err(QueueImportError::SourceRefused {
                    code,
                    text: reply_text.to_string(),
                })
            }
            AmqpMethod::BasicDeliver { .. } | AmqpMethod::BasicCancel { .. }
                if !self.is_channel_open =>
            {
                Ok(None)
            }
            // A later acknowledgement would cover the incomplete message.
            _ if self.partial.is_some() => Err(self.lost("it has sent a method within a message")),
            AmqpMethod::BasicCancel { .. } => Err(QueueImportError::Cancelled),
            AmqpMethod::BasicDeliver {
                consumer_tag: consumer,
                delivery_tag: tag,
                exchange,
                routing_key,
                ..
            } => {
                let message = ImportedMessage {
                    exchange: exchange.as_str().to_owned(),
                    routing_key: Bytes::copy_from_slice(routing_key.as_bytes()),
                    properties: Bytes::new(),
                    body: Bytes::new(),
                    source_offset: None,
                    checksum: 0,
                };
                self.partial = Some((
                    SourceDelivery {
                        consumer,
                        tag,
                        message,
                    },
                    BytesMut::new(),
                    None,
                ));
                Ok(None)
            }
            answer => Ok(Some(SourceEvent::Answer(answer))),
        }
    }

    fn on_content(&mut self, frame: FramePayload) -> SourceResult<Option<SourceEvent>> {
        match (frame, &mut self.partial) {
            (FramePayload::Heartbeat, _) => {}
            _ if !self.is_channel_open => {}
            (
                FramePayload::Header {
                    body_bytes: bytes,
                    properties,
                    ..
                },
                Some((delivery, body, size @ None)),
            ) => {
                if bytes > BODY_BYTES_MAX {
                    return Err(QueueImportError::TooLarge {
                        bytes,
                        limit: BODY_BYTES_MAX,
                    });
                }
                body.reserve(bytes as usize);
                (delivery.message.properties, *size) = (properties, Some(bytes as usize));
            }
            (FramePayload::Body(part), Some((_, body, Some(size))))
                if body.len() + part.len() <= *size =>
            {
                body.extend_from_slice(&part)
            }
            _ => return Err(self.lost("it has sent content that belongs to no message")),
        }
        let whole = self
            .partial
            .take_if(|(_, body, size)| Some(body.len()) == *size);
        Ok(whole.map(|(mut delivery, body, _)| {
            delivery.message.body = body.freeze();
            SourceEvent::Delivery(delivery)
        }))
    }

    async fn write(&mut self, bytes: &[u8]) -> SourceResult<()> {
        self.sent_at = Instant::now();
        let written = timeout(ANSWER_WAIT_MAX, async {
            self.socket.write_all(bytes).await?;
            self.socket.flush().await
        });
        written
            .await
            .map_err(|_| self.unanswered())?
            .map_err(|error| self.lost(error))
    }

    pub(crate) fn unanswered(&self) -> QueueImportError {
        self.lost(format_args!("it has not answered for {ANSWER_WAIT_MAX:?}"))
    }

    pub(crate) fn lost(&self, cause: impl Display) -> QueueImportError {
        QueueImportError::SourceLost {
            address: self.address.clone(),
            cause: cause.to_string(),
        }
    }
}

pub(crate) fn passive_declaration(queue: &str) -> AmqpMethod {
    declaration(queue, true, false)
}

fn declaration(queue: &str, passive: bool, durable: bool) -> AmqpMethod {
    AmqpMethod::QueueDeclare {
        queue: queue.into(),
        passive,
        durable,
        exclusive: false,
        auto_delete: false,
        no_wait: false,
        arguments: FieldTable::default(),
    }
}
