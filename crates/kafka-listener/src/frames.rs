//! Reads length-prefixed requests, reserving memory in proportion to the bytes received.

use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::time::Duration;

use broker::RequestMemory;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_wire::Api;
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

/// Size of the first read on an idle connection.
const READ_AHEAD_BYTES: usize = 4 << 10;

/// The first reservation, made once more than the initial bytes arrive. Larger requests grow in steps, up to `GROWTH`
/// times the bytes received.
const FIRST_STEP_BYTES: usize = 256 << 10;
const GROWTH: usize = 4;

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
    pub(crate) async fn next(
        &mut self,
        stream: &TcpStream,
        settings: &KafkaListenerSettings,
    ) -> Result<Option<KafkaFrame>, KafkaCloseReason> {
        if !self.has_begun() && !self.begin(stream, settings.idle_max).await? {
            return Ok(None);
        }
        self.fill(stream, HEAD_BYTES, settings).await?;
        let whole = LENGTH_BYTES + self.length(settings)?;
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
        stream: &TcpStream,
        idle_max: Duration,
    ) -> Result<bool, KafkaCloseReason> {
        // An idle connection holds no buffer.
        self.buffer = BytesMut::new();
        let first = async {
            loop {
                stream.readable().await?;
                if let Some(read) = self.read_first(stream)? {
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
        stream: &TcpStream,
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
        stream: &TcpStream,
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
    fn has_read(&mut self, stream: &TcpStream, bytes: usize) -> Result<bool, KafkaCloseReason> {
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

    /// Validates and returns the current request's length.
    fn length(&self, settings: &KafkaListenerSettings) -> Result<usize, KafkaCloseReason> {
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
        if (REQUEST_BYTES_MIN..=limit).contains(&bytes) {
            return Ok(bytes);
        }
        let refused = match bytes > limit {
            true => KafkaCloseReason::TooLarge { bytes, limit },
            false => KafkaCloseReason::TooShort(said),
        };
        Err(other_protocol(*length).unwrap_or(refused))
    }
}

/// Recognizes HTTP, gRPC and TLS by their first bytes.
fn other_protocol(first: [u8; LENGTH_BYTES]) -> Option<KafkaCloseReason> {
    match &first {
        b"GET " | b"POST" | b"HEAD" | b"PUT " => Some(KafkaCloseReason::OtherProtocol("HTTP")),
        b"PRI " => Some(KafkaCloseReason::OtherProtocol("HTTP/2 or gRPC")),
        [0x16, 0x03, _, _] => Some(KafkaCloseReason::OtherProtocol("TLS")),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
