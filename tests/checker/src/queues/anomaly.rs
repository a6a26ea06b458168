//! Violations in the history of a queue.

use std::time::Duration;

use thiserror::Error;

/// A broken rule, with the facts. `id` is always the message's.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[allow(missing_docs, reason = "the messages say what the fields are")]
pub enum QueueAnomaly {
    #[error("`{value}` was in the queue, and is neither accepted nor dead")]
    Lost { value: String },
    #[error("message {id}: lease {serial} was delivered twice")]
    SharedLease { id: String, serial: u32 },
    #[error(
        "message {id}: lease {later} arrived at {at:?}, but lease {serial} lasts until {until:?}"
    )]
    TwoHolders {
        id: String,
        serial: u32,
        until: Duration,
        later: u32,
        at: Duration,
    },
    #[error("message {id}: a handler started at {at:?}, but another ran until {until:?}")]
    TwoHandlers {
        id: String,
        at: Duration,
        until: Duration,
    },
    #[error("message {id}: lease {serial} accepted or rejected it, and lease {later} followed")]
    Returned { id: String, serial: u32, later: u32 },
    #[error("message {id}: lease {serial} accepted it, and it is a dead letter")]
    AcceptedAndDead { id: String, serial: u32 },
    #[error("message {id}: lease {serial} had ended, but settled it at {at:?}")]
    StaleLease {
        id: String,
        serial: u32,
        at: Duration,
    },
    #[error("`{value}` was sent once, and is in the messages {ids:?}")]
    EnqueuedTwice { value: String, ids: Vec<String> },
    #[error("message {id} holds `{value}`, which was refused, sent later or never sent")]
    Phantom { id: String, value: String },
    #[error("message {id} holds both `{one}` and `{other}`")]
    Changed {
        id: String,
        one: String,
        other: String,
    },
    #[error("message {id} was delivered after {failures} failures, the limit is {limit}")]
    OverLimit {
        id: String,
        failures: u32,
        limit: u32,
    },
    #[error("message {id} died of the limit of {limit} failures after {failures}")]
    DiedOffLimit {
        id: String,
        failures: u32,
        limit: u32,
    },
    #[error("message {id}: lease {serial} counts {counted} failures, but there were {failures}")]
    FailureForgotten {
        id: String,
        serial: u32,
        counted: u32,
        failures: u32,
    },
}

impl QueueAnomaly {
    /// The number of the broken rule, without its `Q`.
    pub const fn rule(&self) -> u8 {
        match self {
            Self::Lost { .. } => 1,
            Self::SharedLease { .. } | Self::TwoHolders { .. } | Self::TwoHandlers { .. } => 2,
            Self::Returned { .. } | Self::AcceptedAndDead { .. } => 3,
            Self::StaleLease { .. } => 4,
            Self::EnqueuedTwice { .. } => 5,
            Self::Phantom { .. } | Self::Changed { .. } => 6,
            Self::OverLimit { .. } | Self::DiedOffLimit { .. } | Self::FailureForgotten { .. } => 7,
        }
    }
}
