//! The result of a handler.

use std::time::Duration;

use bytes::Bytes;
use kafka_wire::WireWriter;

use crate::handlers::produce::PendingProduceResponse;
use crate::send::{ResponseMemory, SendfileSources};

pub(crate) enum KafkaReply {
    /// An encoded response.
    Ready(WireWriter),
    /// An encoded response that lacks a leader or coordinator which another broker may know, and how long the client may keep asking here.
    Leaderless(WireWriter, Duration),
    /// A SASL token with its length and no header, as after version 0 of SaslHandshake.
    SaslToken(Bytes),
    Fetched(FetchReply),
    /// A response that waits for produce results. Not sent for `acks=0`.
    Produced(Box<PendingProduceResponse>),
}

impl KafkaReply {
    /// Marks an encoded response as [`Self::Leaderless`], if there is a `patience`.
    pub(crate) fn with_patience(self, patience: Option<Duration>) -> Self {
        match (self, patience) {
            (Self::Ready(body), Some(patience)) => Self::Leaderless(body, patience),
            (reply, _) => reply,
        }
    }
}

/// A response with batches.
pub(crate) struct FetchReply {
    pub(crate) body: WireWriter,
    /// The file locations of the batches.
    pub(crate) files: SendfileSources,
    pub(crate) kept: ResponseMemory,
    /// Delays an empty response whose request had no memory to wait.
    pub(crate) delay: Duration,
}
