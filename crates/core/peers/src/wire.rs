//! Frames between brokers, defined in `proto/strandline/internal/v1/peer.proto`. Each is one message of a gRPC stream.
//!
//! Entries are not copied: a frame is written in pieces around them, and they are decoded as slices of the receive
//! buffer.

mod decode;
mod encode;

use std::sync::Arc;

use model::GroupId;

use crate::forming::PromiseBallot;
use crate::{
    GossipedLoad, GroupLeadership, Hello, MembershipStatus, PeerReply, PeerRequest, Promise,
};

pub(crate) use decode::{Malformed, decode};
pub(crate) use encode::write;

/// Upper bound on a frame's size beyond its head and entries.
pub(crate) const OVERHEAD_BYTES_MAX: usize = 64 << 10;

/// A decoded frame. Each request and each reply comes with its correlation id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PeerFrame {
    Hello(Hello),
    Refusal {
        reason: String,
    },
    Request(u64, PeerRequest),
    Reply(u64, WireOutcome),
    Heartbeats(Vec<(u64, PeerRequest)>),
    HeartbeatReplies(Vec<(u64, WireOutcome)>),
    Standing {
        status: MembershipStatus,
        ballot: Option<PromiseBallot>,
    },
    PromiseAsked {
        promise: Promise,
        ballot: PromiseBallot,
    },
    Leaders {
        begins: bool,
        leaders: Vec<(GroupId, GroupLeadership)>,
    },
    Numbers(GossipedLoad),
}

/// The outcome of a request, as sent on the wire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WireOutcome {
    Reply(PeerReply),
    Refused(Arc<str>),
    NoSuchGroup,
    Dropped,
    /// The size of the oversized reply, in bytes.
    TooLarge(usize),
}

impl WireOutcome {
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
