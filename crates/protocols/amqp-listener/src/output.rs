//! A connection's send buffer: all channels append frames, and one future writes them.
//!
//! A *position* counts the bytes appended since the connection opened. Appending never waits, so a channel waits for
//! [`AmqpOutput::room`] first. Channels get room in turn.

use std::collections::{BTreeMap, VecDeque};
use std::future::poll_fn;
use std::io::{self, ErrorKind, IoSlice};
use std::mem;
use std::task::{Poll, Waker};
use std::time::Duration;

use amqp_wire::{AmqpMethod, put_method};
use bytes::BytesMut;
use parking_lot::{Mutex, MutexGuard};
use queue_service::DirectReplyMemory;
use tls::Socket;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use crate::memory::{AmqpMemory, AmqpMemoryShare};
use crate::settings::AmqpListenerSettings;

/// The buffer has room while it is smaller than this.
pub(crate) const OUTPUT_BYTES: usize = 128 << 10;

/// Smaller writes need no share of [`AmqpListenerSettings::unsent`].
const UNCOUNTED_BYTES: usize = 4 * OUTPUT_BYTES;

/// How often a delivery that waits for memory looks again.
const MEMORY_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) struct AmqpOutput {
    state: Mutex<AmqpOutputState>,
    has_frames: Notify,
}

#[derive(Default)]
struct AmqpOutputState {
    buffer: BytesMut,
    /// The position of the buffer's first byte.
    start: u64,
    /// The position of the first byte that the socket has not accepted.
    written: u64,
    is_closed: bool,
    /// The channel that used up the room. It is woken last.
    filled_by: u16,
    waiting: BTreeMap<u16, Waker>,
    /// How many channels are in [`AmqpOutput::room_for_command`].
    blocked_channels: usize,
    /// The memory of the unwritten direct replies, each with the position after its frames.
    replies: VecDeque<(u64, DirectReplyMemory)>,
    /// Counts the bytes after `written`. `None` once the output is closed.
    unwritten: Option<AmqpMemoryShare>,
}

impl AmqpOutput {
    pub(crate) fn new(memory: &AmqpMemory) -> Self {
        let state = AmqpOutputState {
            unwritten: Some(memory.share(0)),
            ..AmqpOutputState::default()
        };
        Self {
            state: Mutex::new(state),
            has_frames: Notify::new(),
        }
    }

    pub(crate) fn send(&self, channel: u16, method: &AmqpMethod) {
        self.append(channel, |out, _| put_method(out, channel, method));
    }

    /// Calls `put` with the buffer and the position of its first byte.
    pub(crate) fn append(&self, channel: u16, put: impl FnOnce(&mut BytesMut, u64)) {
        let mut state = self.state.lock();
        let (start, before) = (state.start, state.buffer.len());
        put(&mut state.buffer, start);
        state.count_unwritten();
        if state.is_closed {
            state.take();
        } else if before < OUTPUT_BYTES {
            state.filled_by = channel;
        }
        drop(state);
        if before == 0 {
            self.has_frames.notify_one();
        }
    }

    pub(crate) fn has_room(&self) -> bool {
        self.state.lock().buffer.len() < OUTPUT_BYTES
    }

    /// Waits until [`AmqpOutput::has_room`]. Cancel safe.
    pub(crate) async fn room(&self, channel: u16) {
        (self.until(channel, |state| state.buffer.len() < OUTPUT_BYTES)).await;
    }

    /// Whether the outputs of all connections leave memory for a delivery.
    pub(crate) fn has_memory(&self) -> bool {
        (self.state.lock().unwritten.as_ref()).is_none_or(AmqpMemoryShare::may_grow)
    }

    /// Waits until [`AmqpOutput::has_memory`]. Cancel safe.
    pub(crate) async fn memory(&self) {
        while !self.has_memory() {
            Box::pin(sleep(MEMORY_INTERVAL)).await;
        }
    }

    /// Whether the deliveries of all connections wait for memory of which this one has a part.
    pub(crate) fn holds_up_others(&self) -> bool {
        (self.state.lock().unwritten.as_ref()).is_some_and(AmqpMemoryShare::is_in_excess)
    }

    /// Like [`AmqpOutput::room`], for a channel that does nothing else meanwhile. Cancel it only with the connection.
    pub(crate) async fn room_for_command(&self, channel: u16) {
        self.state.lock().blocked_channels += 1;
        self.room(channel).await;
        self.state.lock().blocked_channels -= 1;
    }

    /// Whether a channel's commands wait for the client to read.
    pub(crate) fn blocks_commands(&self) -> bool {
        self.state.lock().blocked_channels > 0
    }

    /// Keeps the memory of the reply that was just appended.
    pub(crate) fn keep_until_written(&self, memory: DirectReplyMemory) {
        let end = self.end();
        let mut state = self.state.lock();
        if !state.is_closed {
            state.replies.push_back((end, memory));
        }
    }

    pub(crate) fn has_unwritten_replies(&self) -> bool {
        !self.state.lock().replies.is_empty()
    }

    /// The position after the last appended byte.
    pub(crate) fn end(&self) -> u64 {
        let state = self.state.lock();
        state.start + state.buffer.len() as u64
    }

    /// The position up to which the client may have received the frames.
    pub(crate) fn written(&self) -> u64 {
        self.state.lock().written
    }

    /// Waits until the socket has accepted the bytes before `end`, or never will. Cancel safe.
    pub(crate) async fn written_up_to(&self, channel: u16, end: u64) {
        self.until(channel, |state| state.written >= end).await;
    }

    /// Drops all unwritten and later frames.
    pub(crate) fn close(&self) {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.replies.clear();
        state.unwritten = None;
        state.take();
        wake_in_turn(state);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.state.lock().is_closed
    }

    /// Writes frames until that fails.
    pub(crate) async fn write_to(
        &self,
        socket: &Socket,
        settings: &AmqpListenerSettings,
    ) -> io::Error {
        loop {
            self.has_frames.notified().await;
            let frames = self.take();
            let share = match frames.len() < UNCOUNTED_BYTES {
                true => Some(None),
                false => settings.unsent.try_take(frames.len() as u64),
            };
            let written = match share {
                Some(_share) => self.write(socket, &frames).await,
                None => Box::pin(self.write_quickly(socket, &frames, settings)).await,
            };
            if let Err(error) = written {
                return error;
            }
        }
    }

    fn take(&self) -> BytesMut {
        let mut state = self.state.lock();
        let frames = state.take();
        wake_in_turn(state);
        frames
    }

    async fn write(&self, socket: &Socket, mut frames: &[u8]) -> io::Result<()> {
        while !frames.is_empty() && !self.is_closed() {
            match socket.try_write_vectored(&[IoSlice::new(frames)]) {
                Ok(bytes) => {
                    frames = frames.get(bytes..).unwrap_or_default();
                    self.advance(bytes);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => socket.writable().await?,
                Err(error) => return Err(error),
            }
        }
        socket.flushed().await
    }

    /// Writes frames for which the memory budget has no share.
    async fn write_quickly(
        &self,
        socket: &Socket,
        frames: &[u8],
        settings: &AmqpListenerSettings,
    ) -> io::Result<()> {
        let (bytes, limit) = (frames.len(), settings.silence_max());
        let written = timeout(limit, self.write(socket, frames)).await;
        written.unwrap_or_else(|_| {
            let reason = format!(
                "the client has not read {bytes} bytes in {limit:?} while memory is short; raise request_bytes_max \
                 if consumers are only slow"
            );
            Err(io::Error::new(ErrorKind::OutOfMemory, reason))
        })
    }

    fn advance(&self, bytes: usize) {
        let mut state = self.state.lock();
        state.written += bytes as u64;
        state.count_unwritten();
        let done = (state.replies).partition_point(|(end, _)| *end <= state.written);
        state.replies.drain(..done);
        wake_in_turn(state);
    }

    async fn until(&self, channel: u16, holds: impl Fn(&AmqpOutputState) -> bool) {
        poll_fn(|context| {
            let mut state = self.state.lock();
            if state.is_closed || holds(&state) {
                return Poll::Ready(());
            }
            state.waiting.insert(channel, context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}

impl AmqpOutputState {
    fn count_unwritten(&mut self) {
        if let Some(unwritten) = &mut self.unwritten {
            unwritten.follow((self.start + self.buffer.len() as u64 - self.written) as usize);
        }
    }

    fn take(&mut self) -> BytesMut {
        self.start += self.buffer.len() as u64;
        mem::take(&mut self.buffer)
    }
}

fn wake_in_turn(mut state: MutexGuard<'_, AmqpOutputState>) {
    let mut last = mem::take(&mut state.waiting);
    let first = last.split_off(&state.filled_by.saturating_add(1));
    drop(state);
    let wakers = first.into_values().chain(last.into_values());
    wakers.for_each(Waker::wake);
}
