//! Frames between brokers: `proto/strandline/internal/v1/peer.proto`, each a message of a gRPC stream.
//!
//! Entries leave as they are: a frame is written in pieces around them. They arrive as slices of what was received.

mod decode;
mod encode;

use std::sync::Arc;

use model::GroupId;

use crate::forming::Round;
use crate::{BrokerNumbers, Hello, Leadership, PeerReply, PeerRequest, Promise, Standing};

pub(crate) use decode::{Malformed, decode};
pub(crate) use encode::write;

/// What a frame holds beside a request's head and entries, at most.
pub(crate) const OVERHEAD_BYTES_MAX: usize = 64 << 10;

/// A frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Message {
    Hello(Hello),
    Refusal {
        reason: String,
    },
    Request(u64, PeerRequest),
    Reply(u64, Answer),
    Heartbeats(Vec<(u64, PeerRequest)>),
    HeartbeatReplies(Vec<(u64, Answer)>),
    Standing {
        standing: Standing,
        round: Option<Round>,
    },
    PromiseAsked {
        promise: Promise,
        round: Round,
    },
    Leaders {
        begins: bool,
        leaders: Vec<(GroupId, Leadership)>,
    },
    Numbers(BrokerNumbers),
}

/// How a request went.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    Reply(PeerReply),
    Refused(Arc<str>),
    NoSuchGroup,
    Dropped,
    /// The reply has so many bytes.
    TooLarge(usize),
}

impl Answer {
    /// The bytes of what it holds.
    pub(crate) fn payload_bytes(&self) -> usize {
        match self {
            Self::Reply(reply) => reply.payload_bytes(),
            Self::Refused(reason) => reason.len(),
            Self::NoSuchGroup | Self::Dropped | Self::TooLarge(_) => 0,
        }
    }
}

#[cfg(test)]
mod tests;
