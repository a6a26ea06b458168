//! A blocking AMQP 0-9-1 connection with one channel, logged in as `guest`, without heartbeats.

use std::net::SocketAddr;

use amqp_wire::{
    AmqpFrame, AmqpMethod, BasicProperties, FieldTable, FramePayload, PROTOCOL_HEADER,
    put_body_frame_start, put_content_header, put_frame_end, put_method,
};
use anyhow::{Result, bail};
use bytes::Bytes;

use super::Socket;

/// The only channel.
pub(crate) const CHANNEL: u16 = 1;
const FRAME_BYTES_MAX: u32 = 131_072;
/// A frame's header and end.
const FRAME_OVERHEAD: usize = 8;

pub(crate) struct AmqpConnection {
    pub(crate) socket: Socket,
}

impl AmqpConnection {
    /// Connects, logs in and opens the channel.
    pub(crate) fn open(server: SocketAddr) -> Result<Self> {
        let socket = Socket::open(server)?;
        let mut connection = Self { socket };
        let output = &mut connection.socket.output;
        output.extend_from_slice(&PROTOCOL_HEADER);
        connection.method()?;
        let login = AmqpMethod::ConnectionStartOk {
            client_properties: FieldTable::default(),
            mechanism: "PLAIN".into(),
            response: Bytes::from_static(b"\0guest\0guest"),
            locale: "en_US".into(),
        };
        connection.call_on(0, &login)?;
        let limits = AmqpMethod::ConnectionTuneOk {
            channel_max: CHANNEL,
            frame_max: FRAME_BYTES_MAX,
            heartbeat: 0,
        };
        put_method(&mut connection.socket.output, 0, &limits);
        let virtual_host = "/".into();
        connection.call_on(0, &AmqpMethod::ConnectionOpen { virtual_host })?;
        connection.call(&AmqpMethod::ChannelOpen)?;
        Ok(connection)
    }

    /// Declares a durable queue.
    pub(crate) fn declare(&mut self, queue: &str, arguments: &FieldTable) -> Result<()> {
        self.declare_as(queue, false, arguments.clone()).map(drop)
    }

    /// The number of a queue's ready messages.
    pub(crate) fn ready(&mut self, queue: &str) -> Result<u64> {
        self.declare_as(queue, true, FieldTable::default())
    }

    fn declare_as(&mut self, queue: &str, passive: bool, arguments: FieldTable) -> Result<u64> {
        let declare = AmqpMethod::QueueDeclare {
            queue: queue.into(),
            passive,
            durable: true,
            exclusive: false,
            auto_delete: false,
            no_wait: false,
            arguments,
        };
        match self.call(&declare)? {
            AmqpMethod::QueueDeclareOk { message_count, .. } => Ok(message_count.into()),
            other => bail!("queue.declare was answered with {other:?}"),
        }
    }

    /// Closes the connection. The server requeues what was not acknowledged.
    pub(crate) fn close(&mut self) -> Result<()> {
        let close = AmqpMethod::ConnectionClose {
            reply_code: 200,
            reply_text: "".into(),
            class_id: 0,
            method_id: 0,
        };
        let mut method = self.call_on(0, &close)?;
        while method != AmqpMethod::ConnectionCloseOk {
            method = self.method()?;
        }
        Ok(())
    }

    /// Sends a message through the default exchange.
    pub(crate) fn publish(
        &mut self,
        queue: &str,
        properties: &BasicProperties,
        body: &[u8],
    ) -> Result<()> {
        self.put(&AmqpMethod::BasicPublish {
            exchange: "".into(),
            routing_key: queue.into(),
            mandatory: false,
            immediate: false,
        });
        put_content_header(
            &mut self.socket.output,
            CHANNEL,
            body.len() as u64,
            &properties.encode(),
        );
        for part in body.chunks(FRAME_BYTES_MAX as usize - FRAME_OVERHEAD) {
            let output = &mut self.socket.output;
            put_body_frame_start(output, CHANNEL, part.len());
            output.extend_from_slice(part);
            put_frame_end(output);
            self.socket.flush()?;
        }
        Ok(())
    }

    /// Buffers a method for the channel.
    pub(crate) fn put(&mut self, method: &AmqpMethod) {
        put_method(&mut self.socket.output, CHANNEL, method);
    }

    /// Sends a method on the channel and returns the server's next method.
    pub(crate) fn call(&mut self, method: &AmqpMethod) -> Result<AmqpMethod> {
        self.call_on(CHANNEL, method)
    }

    fn call_on(&mut self, channel: u16, method: &AmqpMethod) -> Result<AmqpMethod> {
        put_method(&mut self.socket.output, channel, method);
        self.method()
    }

    /// Waits for the next method, skipping content.
    pub(crate) fn method(&mut self) -> Result<AmqpMethod> {
        loop {
            if let FramePayload::Method(method) = self.frame()? {
                return Ok(method);
            }
        }
    }

    /// Waits for the next body frame.
    pub(crate) fn body(&mut self) -> Result<Bytes> {
        loop {
            if let FramePayload::Body(body) = self.frame()? {
                return Ok(body);
            }
        }
    }

    fn frame(&mut self) -> Result<FramePayload> {
        loop {
            if let Some(payload) = self.buffered()? {
                return Ok(payload);
            }
            self.socket.exchange()?;
        }
    }

    /// The next frame that has been read already. A close by the server is an error.
    pub(crate) fn buffered(&mut self) -> Result<Option<FramePayload>> {
        let frame = AmqpFrame::split(&mut self.socket.input, FRAME_BYTES_MAX)?;
        match frame.map(|frame| frame.payload) {
            Some(FramePayload::Method(
                AmqpMethod::ConnectionClose { reply_text, .. }
                | AmqpMethod::ChannelClose { reply_text, .. },
            )) => bail!("closed by the server: {reply_text}"),
            payload => Ok(payload),
        }
    }
}
