//! The bodies of request and reply streams, and the reader of incoming frames.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{Stream, StreamExt};
use model::BrokerId;
use peer_rpc::framing::{IncomingMessages, MessageParser, MessageWriter, Pieces, ReceiveError};
use thiserror::Error;
use tokio::time::{Sleep, sleep};
use tonic::body::Body;

use crate::leader_table::LeaderTable;
use crate::outbox::Outbox;
use crate::replies::Replies;
use crate::stats::Counters;
use crate::wire::{Malformed, PeerFrame, decode};

const LEADERS_PER_FRAME: usize = 1_000;

/// Small frames are coalesced into writes of about this many bytes.
pub(crate) const COALESCE_BYTES: usize = 64 << 10;

/// The next step of a sending stream.
pub(crate) enum NextWrite {
    Send(MessageWriter),
    /// Only heartbeats or their replies are queued, and their batching delay has not expired.
    Gather,
    /// Nothing is queued.
    Nothing,
    /// The stream was replaced, disconnected or closed.
    Ended,
}

/// The frames of a request stream after its `Hello`.
pub(crate) struct RequestStream {
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) stream: u64,
    pub(crate) gather: HeartbeatTimer,
    pub(crate) leaders: Arc<LeaderTable>,
    pub(crate) peer: BrokerId,
    pub(crate) counters: Arc<Counters>,
}

pub(crate) struct ReplyStream {
    pub(crate) replies: Arc<Replies>,
    pub(crate) gather: HeartbeatTimer,
}

/// The batching timer for heartbeats.
pub(crate) struct HeartbeatTimer {
    duration: Duration,
    until: Option<Pin<Box<Sleep>>>,
}

impl HeartbeatTimer {
    pub(crate) fn new(duration: Duration) -> Self {
        Self {
            duration,
            until: None,
        }
    }

    /// Whether the timer has expired; resets it if so.
    fn is_due(&mut self, context: &mut Context<'_>) -> bool {
        let Some(until) = &mut self.until else {
            return false;
        };
        let is_over = until.as_mut().poll(context).is_ready();
        if is_over {
            self.until = None;
        }
        is_over
    }

    /// Starts the timer unless it is running. Returns whether it has already expired.
    fn begin(&mut self, context: &mut Context<'_>) -> bool {
        let duration = self.duration;
        self.until.get_or_insert_with(|| Box::pin(sleep(duration)));
        self.is_due(context)
    }

    /// Polls for a stream's next write and counts it. `next` is told whether the heartbeats are due.
    fn poll_write(
        &mut self,
        context: &mut Context<'_>,
        counters: Option<&Counters>,
        next: impl Fn(bool, &mut Context<'_>) -> NextWrite,
    ) -> Poll<Option<Pieces>> {
        let mut due = self.is_due(context);
        let writer = loop {
            match next(due, context) {
                NextWrite::Send(writer) => break writer,
                NextWrite::Ended => return Poll::Ready(None),
                NextWrite::Gather if self.begin(context) => due = true,
                NextWrite::Gather | NextWrite::Nothing => return Poll::Pending,
            }
        };
        if let Some(counters) = counters {
            counters.sent(writer.messages() as u64, writer.bytes() as u64);
        }
        Poll::Ready(Some(writer.finish()))
    }
}

impl Stream for RequestStream {
    type Item = Pieces;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Pieces>> {
        let this = self.get_mut();
        let gossip = || next_gossip(&this.leaders, this.peer);
        let counters = Some(&*this.counters);
        this.gather.poll_write(context, counters, |due, context| {
            this.outbox.next(this.stream, due, gossip, context)
        })
    }
}

/// The frames of a peer's next gossip update.
fn next_gossip(table: &LeaderTable, peer: BrokerId) -> Vec<PeerFrame> {
    let Some(update) = table.next_for(peer, LEADERS_PER_FRAME) else {
        return Vec::new();
    };
    let begins = update.begins;
    let leaders = update.leaders;
    let leaders = (begins || !leaders.is_empty()).then_some(PeerFrame::Leaders { begins, leaders });
    let load = update.numbers.map(PeerFrame::Numbers);
    leaders.into_iter().chain(load).collect()
}

impl Stream for ReplyStream {
    type Item = Pieces;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Pieces>> {
        let Self { replies, gather } = self.get_mut();
        gather.poll_write(context, replies.counters(), |due, context| {
            replies.next(due, context)
        })
    }
}

/// Closes the replies. This is the only way in which a reader that waits for capacity learns that its connection has
/// ended.
impl Drop for ReplyStream {
    fn drop(&mut self) {
        self.replies.close();
    }
}

/// Reads and decodes a stream's frames.
pub(crate) struct Incoming {
    messages: IncomingMessages,
    /// The size of the last frame read.
    pub(crate) frame_bytes: usize,
}

/// Why a stream yields no more frames.
#[derive(Debug, Error)]
pub(crate) enum PeerStreamError {
    #[error(transparent)]
    Stream(#[from] ReceiveError),
    #[error(transparent)]
    Malformed(#[from] Malformed),
    #[error("the other side has closed the stream")]
    Closed,
}

impl Incoming {
    /// Creates the reader. The sender is untrusted, so a frame's memory is allocated only as its bytes arrive.
    pub(crate) fn new(body: Body, frame_bytes_max: usize) -> Self {
        Self {
            messages: IncomingMessages::new(body, MessageParser::new(frame_bytes_max)),
            frame_bytes: 0,
        }
    }

    pub(crate) fn set_frame_bytes_max(&mut self, bytes: usize) {
        self.messages.set_message_bytes_max(bytes);
    }

    pub(crate) async fn next(&mut self) -> Result<PeerFrame, PeerStreamError> {
        let frame = self
            .messages
            .next()
            .await
            .ok_or(PeerStreamError::Closed)??;
        self.frame_bytes = frame.len();
        Ok(decode(frame)?)
    }
}
