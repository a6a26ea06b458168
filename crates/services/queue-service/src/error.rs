//! Errors of queues and of their topology.

use broker::ChangeError;
use thiserror::Error;
use topology::{QueuePath, TopologyError, TopologyErrorKind};

/// Why an operation on a queue, an exchange or a binding failed.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq)]
pub enum QueueError {
    /// The name is unknown, or the request breaks a rule.
    #[error(transparent)]
    Topology(#[from] TopologyError),
    /// The first use of queues could not switch them on.
    #[error("queues cannot be switched on: {0}")]
    NotEnabled(ChangeError),
    /// The change needs a newer format than some broker may read.
    #[error(transparent)]
    FormatNotRaised(ChangeError),
    /// The queue was deleted while it was in use.
    #[error("{queue} was deleted")]
    Deleted { queue: QueuePath },
    #[error("{queue} in exclusive use")]
    ExclusiveConsumer { queue: QueuePath },
    #[error("{queue} is full; consume messages or raise its length limit")]
    QueueFull { queue: QueuePath },
    /// This kind of queue lacks the operation.
    #[error("{queue} does not support {what}")]
    Unsupported {
        queue: QueuePath,
        what: &'static str,
    },
    #[error("{bytes} bytes were sent at once, the limit is {limit}; send less")]
    TooLarge { bytes: u64, limit: u64 },
    #[error("{reason}")]
    NoSpace { reason: String },
    /// The log or the topic behind the queue refused the request.
    #[error("{reason}")]
    Refused { reason: String },
    /// The log's leader ended this broker's session, and with it its consumers.
    #[error("this broker lost contact with the queue's leader; consume again")]
    SessionLost,
    /// The request had no effect.
    #[error("{reason}")]
    Unavailable { reason: String },
    /// The request may have taken effect.
    #[error("the outcome is unknown: {reason}")]
    OutcomeUnknown { reason: String },
}

impl QueueError {
    pub(crate) fn of_kind(kind: TopologyErrorKind, text: String) -> Self {
        Self::Topology(TopologyError { kind, text })
    }

    pub(crate) fn unavailable(reason: impl ToString) -> Self {
        let reason = reason.to_string();
        Self::Unavailable { reason }
    }

    pub(crate) fn refused(reason: impl ToString) -> Self {
        let reason = reason.to_string();
        Self::Refused { reason }
    }

    /// Whether a retry can succeed without any change by the client.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Unavailable { .. } | Self::OutcomeUnknown { .. } | Self::NoSpace { .. }
        )
    }
}
