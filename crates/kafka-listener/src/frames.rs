//! Reads requests off a connection, each in as much memory as has come of it.

use std::io::{self, ErrorKind};
use std::mem::MaybeUninit;
use std::time::Duration;

use broker::Arrival;
use bytes::{BufMut, Bytes, BytesMut};
use kafka_wire::Api;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

use crate::closed::Closed;
use crate::settings::{Settings, bytes_due_in};

mod oversized;

/// The length, which does not count itself.
const LENGTH_BYTES: usize = 4;

/// Length and kind: what is known before there is memory for the rest.
const HEAD_BYTES: usize = LENGTH_BYTES + 2;

/// Kind, version and correlation id: no request has less.
const REQUEST_BYTES_MIN: usize = 8;

/// The largest request without records: what all members of a group tell each other fits.
const PLAIN_BYTES_MAX: usize = 8 << 20;

/// How much is read of a connection that has been silent.
const READ_AHEAD_BYTES: usize = 4 << 10;

/// How much memory a request gets upon its length, once more of it than the first bytes is there. A larger one gets the rest in
/// steps: up to so many times what has come.
const FIRST_STEP_BYTES: usize = 256 << 10;
const GROWTH: usize = 4;

/// A request's bytes, and the memory that they count for.
pub(crate) struct Frame {
    pub(crate) bytes: Bytes,
    /// The length of a produce request above the limit. Its records are left out of `bytes`.
    pub(crate) oversized: Option<usize>,
    pub(crate) _room: Option<Arrival>,
}

/// What has come of a connection.
#[derive(Default)]
pub(crate) struct Frames {
    buffer: BytesMut,
    /// The memory of the request that has begun. It stays with the bytes when [`Frames::next`] is cancelled.
    arriving: Option<Arrival>,
}

impl Frames {
    /// Waits for the next request; `None` once the client has ended the connection. Cancel safe: the next call goes on with what
    /// has come.
    pub(crate) async fn next(
        &mut self,
        stream: &TcpStream,
        settings: &Settings,
    ) -> Result<Option<Frame>, Closed> {
        if !self.has_begun() && !self.begin(stream, settings.idle_max).await? {
            return Ok(None);
        }
        self.fill(stream, HEAD_BYTES, settings).await?;
        let whole = LENGTH_BYTES + self.length(settings)?;
        let mut step = 0;
        while step < whole {
            step = whole.min(FIRST_STEP_BYTES.max(GROWTH * self.buffer.len()));
            if self.buffer.len() < step {
                // Who announces a request and sends nothing of it holds no memory.
                self.receive(stream, 0, settings).await?;
            }
            let arriving = self
                .arriving
                .get_or_insert_with(|| settings.room.arriving.arrive());
            arriving.grow(step).await;
            self.reserve(step);
            self.fill(stream, step, settings).await?;
        }
        let bytes = self.buffer.split_to(whole).freeze();
        if whole > FIRST_STEP_BYTES {
            // What follows is not to keep the large place.
            self.buffer = BytesMut::from(&*self.buffer);
        }
        Ok(Some(Frame {
            bytes: bytes.slice(LENGTH_BYTES..),
            oversized: None,
            _room: self.arriving.take(),
        }))
    }

    /// Whether a part of a request is here.
    pub(crate) fn has_begun(&self) -> bool {
        !self.buffer.is_empty()
    }

    /// Waits for the first bytes of a request; whether there are any.
    async fn begin(&mut self, stream: &TcpStream, idle_max: Duration) -> Result<bool, Closed> {
        // Nobody holds memory who says nothing.
        self.buffer = BytesMut::new();
        let first = async {
            loop {
                stream.readable().await?;
                if let Some(read) = self.read_first(stream)? {
                    return Ok(read > 0);
                }
            }
        };
        let idle = Err(Closed::Idle(idle_max));
        timeout(idle_max, first).await.unwrap_or(idle)
    }

    /// Makes room for the first so many bytes of a request.
    fn reserve(&mut self, bytes: usize) {
        // The next one's head fits, too: of many in a row each is read to its own place.
        let wanted = bytes + HEAD_BYTES;
        if self.buffer.capacity() >= bytes {
            return;
        }
        if bytes > FIRST_STEP_BYTES {
            // It has its own place: large ones are moved there by the kernel, not copied.
            return self.buffer.reserve(wanted - self.buffer.len());
        }
        let mut larger = BytesMut::with_capacity(wanted);
        larger.extend_from_slice(&self.buffer);
        self.buffer = larger;
    }

    /// Reads until there are so many bytes, for which there is memory.
    async fn fill(
        &mut self,
        stream: &TcpStream,
        bytes: usize,
        settings: &Settings,
    ) -> Result<(), Closed> {
        // Most of the time all is here: no timer is set for that.
        match self.has_read(stream, bytes)? {
            true => Ok(()),
            false => self.receive(stream, bytes, settings).await,
        }
    }

    /// Waits for more, until there are so many bytes.
    async fn receive(
        &mut self,
        stream: &TcpStream,
        bytes: usize,
        settings: &Settings,
    ) -> Result<(), Closed> {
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
                return Err(Closed::Stalled(what, at_most));
            }
            let is_slow = self.buffer.len() - had < bytes_due_in(silence_max);
            if is_slow && settings.room.arriving.is_short() {
                let what = "sent too little of a request, for whose memory others wait,";
                return Err(Closed::Stalled(what, silence_max));
            }
        }
    }

    /// Reads what there is, up to so many bytes in all and the next head; whether they are here.
    fn has_read(&mut self, stream: &TcpStream, bytes: usize) -> Result<bool, Closed> {
        while self.buffer.len() < bytes {
            let most = bytes + HEAD_BYTES - self.buffer.len();
            match stream.try_read_buf(&mut (&mut self.buffer).limit(most)) {
                Ok(0) => return Err(Closed::Gone),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(true)
    }

    /// Reads the first bytes that there are: how many, 0 where the client has ended the connection; `None`: nothing now.
    fn read_first(&mut self, stream: &TcpStream) -> io::Result<Option<usize>> {
        let mut first = [MaybeUninit::uninit(); READ_AHEAD_BYTES];
        let mut read = None;
        let tried = stream.try_io(Interest::READABLE, || {
            let (received, _) = rustix::io::read(stream, &mut first)?;
            self.buffer.extend_from_slice(received);
            read = Some(received.len());
            // Fewer than there was room for: the socket is empty. The runtime is told so, and need not find out by a call that
            // reads nothing; a small request comes alone most of the time.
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

    /// The length of the request that has begun.
    fn length(&self, settings: &Settings) -> Result<usize, Closed> {
        let Some((length, rest)) = self.buffer.split_first_chunk() else {
            return Err(Closed::Gone);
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
            true => Closed::TooLarge { bytes, limit },
            false => Closed::TooShort(said),
        };
        Err(other_protocol(*length).unwrap_or(refused))
    }
}

/// What a client speaks that is wrong here, by its first bytes.
fn other_protocol(first: [u8; LENGTH_BYTES]) -> Option<Closed> {
    match &first {
        b"GET " | b"POST" | b"HEAD" | b"PUT " => Some(Closed::OtherProtocol("HTTP")),
        b"PRI " => Some(Closed::OtherProtocol("HTTP/2 or gRPC")),
        [0x16, 0x03, _, _] => Some(Closed::OtherProtocol("TLS")),
        _ => None,
    }
}

#[cfg(test)]
mod tests;
