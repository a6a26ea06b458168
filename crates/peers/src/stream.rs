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
use crate::outbox::{NextRequests, Outbox};
use crate::replies::{NextReplies, Replies};
use crate::stats::Counters;
use crate::wire::{Malformed, PeerFrame, decode};

const LEADERS_PER_FRAME: usize = 1_000;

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
}

impl RequestStream {
    fn poll_writer(&mut self, context: &mut Context<'_>) -> Poll<Option<MessageWriter>> {
        let mut due = self.gather.is_due(context);
        loop {
            let (leaders, peer) = (&self.leaders, self.peer);
            let gossip = || match leaders.next_for(peer, LEADERS_PER_FRAME) {
                None => Vec::new(),
                Some(update) => {
                    let mut frames = Vec::new();
                    if update.begins || !update.leaders.is_empty() {
                        frames.push(PeerFrame::Leaders {
                            begins: update.begins,
                            leaders: update.leaders,
                        });
                    }
                    frames.extend(update.numbers.map(PeerFrame::Numbers));
                    frames
                }
            };
            match self.outbox.next(self.stream, due, gossip, context) {
                NextRequests::Send(writer) => return Poll::Ready(Some(writer)),
                NextRequests::Ended => return Poll::Ready(None),
                NextRequests::Nothing => return Poll::Pending,
                NextRequests::Gather if self.gather.begin(context) => due = true,
                NextRequests::Gather => return Poll::Pending,
            }
        }
    }
}

impl Stream for RequestStream {
    type Item = Pieces;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Pieces>> {
        let writer = self.poll_writer(context);
        writer.map(|writer| {
            let writer = writer?;
            let (frames, bytes) = (writer.messages() as u64, writer.bytes() as u64);
            self.counters.sent(frames, bytes);
            Some(writer.finish())
        })
    }
}

impl ReplyStream {
    fn poll_writer(&mut self, context: &mut Context<'_>) -> Poll<Option<MessageWriter>> {
        let mut due = self.gather.is_due(context);
        loop {
            match self.replies.next(due, context) {
                NextReplies::Send(writer) => return Poll::Ready(Some(writer)),
                NextReplies::Ended => return Poll::Ready(None),
                NextReplies::Nothing => return Poll::Pending,
                NextReplies::Gather if self.gather.begin(context) => due = true,
                NextReplies::Gather => return Poll::Pending,
            }
        }
    }
}

impl Stream for ReplyStream {
    type Item = Pieces;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Pieces>> {
        let writer = self.poll_writer(context);
        writer.map(|writer| {
            let writer = writer?;
            let (frames, bytes) = (writer.messages() as u64, writer.bytes() as u64);
            self.replies.counted(frames, bytes);
            Some(writer.finish())
        })
    }
}

/// A reader that waits for capacity learns only from this that its connection has ended.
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
    /// The sender is untrusted, so a frame's memory is allocated only as its bytes arrive.
    pub(crate) fn new(body: Body, frame_bytes_max: usize) -> Self {
        Self {
            messages: IncomingMessages::new(body, MessageParser::new(frame_bytes_max)),
            frame_bytes: 0,
        }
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
