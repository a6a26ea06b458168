//! Reads length-prefixed requests, reserving memory in proportion to the bytes received.

use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::time::Duration;

use broker::RequestMemory;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_wire::Api;
use tls::Socket;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use crate::closed::KafkaCloseReason;
use crate::settings::{KafkaListenerSettings, bytes_due_in};

mod oversized;

/// The length prefix, which does not count itself.
const LENGTH_BYTES: usize = 4;

/// Length and API key, read before any memory is reserved.
const HEAD_BYTES: usize = LENGTH_BYTES + 2;

/// API key, version and correlation id.
const REQUEST_BYTES_MIN: usize = 8;

/// Limit for requests without records. The metadata of all members of a group fits.
const PLAIN_BYTES_MAX: usize = 8 << 20;

/// Limit for a client that is not admitted, and for a SASL token.
const BEFORE_LOGIN_BYTES_MAX: usize = 64 << 10;

/// Size of the first read on an idle connection.
const READ_AHEAD_BYTES: usize = 4 << 10;

/// The first reservation, made once more than the initial bytes arrive. Larger requests grow in steps, up to `GROWTH`
/// times the bytes received.
const FIRST_STEP_BYTES: usize = 256 << 10;
const GROWTH: usize = 4;

/// What follows a length.
#[derive(Clone, Copy)]
pub(crate) enum KafkaFrameKind {
    Request,
    /// A SASL token without a header, as after version 0 of SaslHandshake.
    SaslToken,
}

/// A request's bytes and their memory reservation.
pub(crate) struct KafkaFrame {
    pub(crate) bytes: Bytes,
    /// The length of a produce request above the limit. Its records are left out of `bytes`.
    pub(crate) oversized: Option<usize>,
    pub(crate) _memory: Option<RequestMemory>,
}

/// A connection's receive buffer.
#[derive(Default)]
pub(crate) struct KafkaFrameReader {
    buffer: BytesMut,
    /// The reservation of the partly read request. It survives cancellation of [`KafkaFrameReader::next`].
    arriving: Option<RequestMemory>,
}

impl KafkaFrameReader {
    /// Waits for the next request; `None` once the client has closed the connection. Cancel safe.
    /// `is_admitted` is called once the length of a large request is known.
    pub(crate) async fn next(
        &mut self,
        stream: &Socket,
        settings: &KafkaListenerSettings,
        kind: KafkaFrameKind,
        is_admitted: impl FnOnce() -> bool,
    ) -> Result<Option<KafkaFrame>, KafkaCloseReason> {
        if !self.has_begun() && !self.begin(stream, settings.idle_max).await? {
            return Ok(None);
        }
        let length = match kind {
            KafkaFrameKind::Request => {
                self.fill(stream, HEAD_BYTES, settings).await?;
                self.length(settings, is_admitted)?
            }
            KafkaFrameKind::SaslToken => {
                self.fill(stream, LENGTH_BYTES, settings).await?;
                self.token_length()?
            }
        };
        let whole = LENGTH_BYTES + length;
        let mut step = 0;
        while step < whole {
            step = whole.min(FIRST_STEP_BYTES.max(GROWTH * self.buffer.len()));
            if self.buffer.len() < step {
                // A client that sends only a length reserves no memory.
                self.receive(stream, 0, settings).await?;
            }
            let arriving = self
                .arriving
                .get_or_insert_with(|| settings.memory.arriving.arrive());
            arriving.grow(step).await;
            self.reserve(step);
            self.fill(stream, step, settings).await?;
        }
        let bytes = self.buffer.split_to(whole).freeze();
        if whole > FIRST_STEP_BYTES {
            // Copy the remainder, so that it does not keep the large allocation alive.
            self.buffer = BytesMut::from(&*self.buffer);
        }
        Ok(Some(KafkaFrame {
            bytes: bytes.slice(LENGTH_BYTES..),
            oversized: None,
            _memory: self.arriving.take(),
        }))
    }

    /// Whether part of a request is buffered.
    pub(crate) fn has_begun(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// Waits for the first bytes of a request. Returns false at the end of the stream.
    async fn begin(
        &mut self,
        stream: &Socket,
        idle_max: Duration,
    ) -> Result<bool, KafkaCloseReason> {
        // An idle connection holds no buffer.
        self.buffer = BytesMut::new();
        let first = async {
            loop {
                stream.readable().await?;
                let read = match stream.is_encrypted() {
                    true => self.decrypt_first(stream)?,
                    false => self.read_first(stream.tcp())?,
                };
                if let Some(read) = read {
                    return Ok(read > 0);
                }
            }
        };
        let idle = Err(KafkaCloseReason::Idle(idle_max));
        timeout(idle_max, first).await.unwrap_or(idle)
    }

    /// Grows the buffer to hold the first `bytes` bytes of a request.
    fn reserve(&mut self, bytes: usize) {
        // Include the next request's head, so that pipelined requests each get their own allocation.
        let wanted = bytes + HEAD_BYTES;
        if self.buffer.capacity() >= bytes {
            return;
        }
        if bytes > FIRST_STEP_BYTES {
            // The allocation is not shared, so the kernel remaps it instead of copying.
            return self.buffer.reserve(wanted - self.buffer.len());
        }
        let mut larger = BytesMut::with_capacity(wanted);
        larger.extend_from_slice(&self.buffer);
        self.buffer = larger;
    }

    /// Reads until `bytes` bytes are buffered. The caller has reserved the memory.
    async fn fill(
        &mut self,
        stream: &Socket,
        bytes: usize,
        settings: &KafkaListenerSettings,
    ) -> Result<(), KafkaCloseReason> {
        // Usually the data is already there, so no timer is needed.
        match self.has_read(stream, bytes)? {
            true => Ok(()),
            false => self.receive(stream, bytes, settings).await,
        }
    }

    /// Waits for the socket to be readable and reads until `bytes` bytes are buffered.
    async fn receive(
        &mut self,
        stream: &Socket,
        bytes: usize,
        settings: &KafkaListenerSettings,
    ) -> Result<(), KafkaCloseReason> {
        let at_most = settings.time_for(bytes);
        let until = Instant::now() + at_most;
        let silence_max = settings.silence_max();
        loop {
            let had = self.buffer.len();
            let received = async {
                loop {
                    stream.readable().await?;
                    if self.has_read(stream, bytes)? {
                        return Ok(());
                    }
                }
            };
            let silent_until = Instant::now() + silence_max;
            if let Ok(received) = timeout_at(until.min(silent_until), received).await {
                return received;
            }
            if Instant::now() >= until {
                let what = "not sent the rest of a request";
                return Err(KafkaCloseReason::Stalled(what, at_most));
            }
            let is_slow = self.buffer.len() - had < bytes_due_in(silence_max);
            if is_slow && settings.memory.arriving.is_short() {
                let what = "sent a request too slowly, while others wait for memory,";
                return Err(KafkaCloseReason::Stalled(what, silence_max));
            }
        }
    }

    /// Reads without blocking, up to `bytes` plus the next head. Returns whether `bytes` bytes are buffered.
    fn has_read(&mut self, stream: &Socket, bytes: usize) -> Result<bool, KafkaCloseReason> {
        while self.buffer.len() < bytes {
            let most = bytes + HEAD_BYTES - self.buffer.len();
            match stream.try_read_buf(&mut (&mut self.buffer).limit(most)) {
                Ok(0) => return Err(KafkaCloseReason::Gone),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(true)
    }

    /// Reads the first available bytes and returns their count: 0 at the end of the stream, `None` if the read would
    /// block.
    fn read_first(&mut self, stream: &TcpStream) -> io::Result<Option<usize>> {
        let mut first = [MaybeUninit::uninit(); READ_AHEAD_BYTES];
        let mut read = None;
        let tried = stream.try_io(Interest::READABLE, || {
            let (received, _) = rustix::io::read(stream, &mut first)?;
            self.buffer.extend_from_slice(received);
            read = Some(received.len());
            // A short read means the socket is empty. Reporting `WouldBlock` to the runtime saves an empty read after
            // most small requests.
            match (1..READ_AHEAD_BYTES).contains(&received.len()) {
                true => Err(ErrorKind::WouldBlock.into()),
                false => Ok(()),
            }
        });
        match tried {
            Err(error) if error.kind() != ErrorKind::WouldBlock => Err(error),
            _ => Ok(read),
        }
    }

    /// The same under TLS.
    fn decrypt_first(&mut self, stream: &Socket) -> io::Result<Option<usize>> {
        let mut first = [0; READ_AHEAD_BYTES];
        match stream.try_read(&mut first) {
            Ok(read) => {
                let received = first.get(..read).unwrap_or_default();
                self.buffer.extend_from_slice(received);
                Ok(Some(read))
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Validates and returns the current SASL token's length.
    fn token_length(&self) -> Result<usize, KafkaCloseReason> {
        let length = self.buffer.first_chunk().ok_or(KafkaCloseReason::Gone)?;
        let (bytes, limit) = (u32::from_be_bytes(*length) as usize, BEFORE_LOGIN_BYTES_MAX);
        match bytes <= limit {
            true => Ok(bytes),
            false => Err(KafkaCloseReason::TooLargeBeforeLogin { bytes, limit }),
        }
    }

    /// Validates and returns the current request's length.
    fn length(
        &self,
        settings: &KafkaListenerSettings,
        is_admitted: impl FnOnce() -> bool,
    ) -> Result<usize, KafkaCloseReason> {
        let Some((length, rest)) = self.buffer.split_first_chunk() else {
            return Err(KafkaCloseReason::Gone);
        };
        let said = i32::from_be_bytes(*length);
        let key = rest.first_chunk().copied().unwrap_or_default();
        let limit = match Api::of_key(i16::from_be_bytes(key)) {
            Some(Api::Produce) => settings.request_bytes_max,
            _ => settings.request_bytes_max.min(PLAIN_BYTES_MAX),
        };
        let bytes = usize::try_from(said).unwrap_or(0);
        let refused = if bytes > BEFORE_LOGIN_BYTES_MAX && !is_admitted() {
            let limit = BEFORE_LOGIN_BYTES_MAX;
            KafkaCloseReason::TooLargeBeforeLogin { bytes, limit }
        } else if bytes > limit {
            KafkaCloseReason::TooLarge { bytes, limit }
        } else if bytes < REQUEST_BYTES_MIN {
            KafkaCloseReason::TooShort(said)
        } else {
            return Ok(bytes);
        };
        Err(other_protocol(*length).unwrap_or(refused))
    }
}

/// Recognizes HTTP, gRPC and TLS by their first bytes.
fn other_protocol(first: [u8; LENGTH_BYTES]) -> Option<KafkaCloseReason> {
    match &first {
        b"GET " | b"POST" | b"HEAD" | b"PUT " => Some(KafkaCloseReason::OtherProtocol("HTTP")),
        b"PRI " => Some(KafkaCloseReason::OtherProtocol("HTTP/2 or gRPC")),
        [0x16, 0x03, _, _] => Some(KafkaCloseReason::OtherProtocol(
            "TLS, which needs the setting cluster_key or tls_certificate",
        )),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
