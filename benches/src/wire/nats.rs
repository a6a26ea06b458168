//! A blocking connection in the text protocol of NATS, with one inbox for all replies and deliveries.
//!
//! ```text
//! client  PUB subject [reply] bytes CRLF payload CRLF
//! server  MSG subject subscription [reply] bytes CRLF payload CRLF
//! ```

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, Bytes, BytesMut};
use serde_json::Value;

use super::Socket;

const LINE_END: &[u8] = b"\r\n";

pub(crate) struct NatsConnection {
    pub(crate) socket: Socket,
    inbox: String,
}

#[derive(Debug, PartialEq)]
pub(crate) struct NatsMessage {
    /// Where to acknowledge it; empty in a reply.
    pub(crate) reply: Bytes,
    pub(crate) payload: Bytes,
}

impl NatsConnection {
    /// Connects and subscribes to a new inbox: the server would still serve a closed connection's pull to an old one.
    pub(crate) fn open(server: SocketAddr) -> Result<Self> {
        static OPENED: AtomicU64 = AtomicU64::new(0);
        let inbox = format!("in{}", OPENED.fetch_add(1, Ordering::Relaxed));
        let mut socket = Socket::open(server)?;
        let greeting = format!("CONNECT {{\"verbose\":false}}\r\nSUB {inbox} 1\r\n");
        socket.output.extend_from_slice(greeting.as_bytes());
        Ok(Self { socket, inbox })
    }

    /// The line that precedes a payload whose reply goes to the inbox.
    pub(crate) fn request_line(&self, subject: &str, payload_bytes: usize) -> String {
        format!("PUB {subject} {} {payload_bytes}\r\n", self.inbox)
    }

    /// Buffers a line from `request_line` and its payload.
    pub(crate) fn put(&mut self, line: &str, payload: &[u8]) {
        for part in [line.as_bytes(), payload, LINE_END] {
            self.socket.output.extend_from_slice(part);
        }
    }

    /// Buffers a request of JetStream's API.
    pub(crate) fn put_request(&mut self, api: &str, request: &Value) {
        let payload = request.to_string();
        let line = self.request_line(&format!("$JS.API.{api}"), payload.len());
        self.put(&line, payload.as_bytes());
    }

    /// Buffers the acknowledgement of a delivery.
    pub(crate) fn put_acknowledgement(&mut self, delivery: &NatsMessage) {
        for part in [&b"PUB "[..], &delivery.reply[..], &b" 0\r\n\r\n"[..]] {
            self.socket.output.extend_from_slice(part);
        }
    }

    /// Calls JetStream's API. No other message may be under way.
    pub(crate) fn call(&mut self, api: &str, request: &Value) -> Result<Value> {
        self.put_request(api, request);
        loop {
            if let Some(message) = self.buffered()? {
                let reply: Value = serde_json::from_slice(&message.payload)?;
                ensure!(reply["error"].is_null(), "{api} failed: {}", reply["error"]);
                return Ok(reply);
            }
            self.socket.exchange()?;
        }
    }

    /// The next message that has been read already.
    pub(crate) fn buffered(&mut self) -> Result<Option<NatsMessage>> {
        split(&mut self.socket.input, &mut self.socket.output)
    }
}

/// Removes the first message from `input`, and answers the pings before it.
fn split(input: &mut BytesMut, output: &mut BytesMut) -> Result<Option<NatsMessage>> {
    while let Some(end) = input.iter().position(|byte| *byte == b'\n') {
        let line = std::str::from_utf8(&input[..end])?.trim_end();
        if let Some(fields) = line.strip_prefix("MSG ") {
            let (names, bytes) = fields.rsplit_once(' ').context("a MSG without a size")?;
            let bytes: usize = bytes.parse()?;
            let reply_end = "MSG ".len() + names.len();
            let reply_start = reply_end - names.splitn(3, ' ').nth(2).map_or(0, str::len);
            let payload = end + 1..end + 1 + bytes;
            if input.len() < payload.end + LINE_END.len() {
                break;
            }
            let whole = input.split_to(payload.end + LINE_END.len()).freeze();
            return Ok(Some(NatsMessage {
                reply: whole.slice(reply_start..reply_end),
                payload: whole.slice(payload),
            }));
        }
        if line == "PING" {
            output.extend_from_slice(b"PONG\r\n");
        } else if !line.starts_with("INFO ") {
            bail!("unexpected line from NATS: {line}");
        }
        input.advance(end + 1);
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_split_however_their_bytes_arrive() {
        let sent = b"INFO {}\r\nMSG in 1 2\r\n{}\r\nPING\r\nMSG q 1 $JS.ACK.7 3\r\n\n\r\n\r\n";
        let (mut input, mut output, mut found) = (BytesMut::new(), BytesMut::new(), Vec::new());
        for byte in sent {
            input.extend_from_slice(&[*byte]);
            found.extend(split(&mut input, &mut output).unwrap());
        }
        let message = |reply: &'static str, payload: &'static str| NatsMessage {
            reply: reply.into(),
            payload: payload.into(),
        };
        assert_eq!(found, [message("", "{}"), message("$JS.ACK.7", "\n\r\n")]);
        assert_eq!(&output[..], b"PONG\r\n");
        assert!(split(&mut BytesMut::from("-ERR 'no'\r\n"), &mut output).is_err());
    }
}
