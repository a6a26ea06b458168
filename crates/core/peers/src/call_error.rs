//! Errors of requests to other replicas.

use std::sync::Arc;
use std::time::Duration;

use model::{GroupId, ReplicaId};
use thiserror::Error;

/// Why a request got no reply.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum PeerCallError {
    /// There is no connection to the replica. The request was not sent.
    #[error("replica {to} cannot be reached: {reason}")]
    Unreachable { to: ReplicaId, reason: Arc<str> },
    /// The connection was lost between request and reply. The request may have taken effect.
    #[error("the connection to replica {to} was lost before it answered: {reason}")]
    Lost { to: ReplicaId, reason: Arc<str> },
    /// No reply arrived in time. If the request was sent, it may have taken effect, or still may.
    #[error("replica {to} has not answered within {after:?}")]
    Timeout {
        to: ReplicaId,
        after: Duration,
        sent: bool,
    },
    /// The group is not open on the replica's broker.
    #[error("replica {to} does not have {group} open")]
    NoSuchGroup { to: ReplicaId, group: GroupId },
    /// The request was refused and had no effect.
    #[error("replica {to} refuses: {reason}")]
    Refused { to: ReplicaId, reason: Arc<str> },
    /// The group is closing and dropped the request without a reply. The request may have taken effect.
    #[error("replica {to} has dropped the request, its group is closing")]
    Dropped { to: ReplicaId },
    /// The request or its reply exceeds the frame limit and was not sent.
    #[error("a request or reply of {bytes} bytes is above the limit of {limit} between brokers")]
    TooLarge { bytes: usize, limit: usize },
}

impl PeerCallError {
    /// Whether the request is certain never to take effect, so that it is safe to retry on any replica.
    pub fn is_without_effect(&self) -> bool {
        match self {
            Self::Unreachable { .. }
            | Self::NoSuchGroup { .. }
            | Self::Refused { .. }
            | Self::Timeout { sent: false, .. } => true,
            // `TooLarge` may refer to the reply.
            Self::TooLarge { .. }
            | Self::Lost { .. }
            | Self::Timeout { sent: true, .. }
            | Self::Dropped { .. } => false,
        }
    }
}
