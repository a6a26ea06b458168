//! Why messages were not moved.

use strandline_client::{CallError, Code};
use thiserror::Error;

/// Why an import, or its part for one queue, has ended.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error)]
pub enum QueueImportError {
    /// No connection, a broken one, or a source that does not follow the protocol.
    #[error("the source at {address} is unavailable: {cause}")]
    SourceLost { address: String, cause: String },
    /// The source has refused the login, the vhost or a queue, with AMQP's reply code.
    #[error("the source has refused: {text}")]
    SourceRefused { code: u16, text: String },
    #[error("the source has cancelled the consumer; its queue may have been deleted")]
    Cancelled,
    #[error(
        "the next message has {bytes} bytes, the limit is {limit}; take it from the source's queue"
    )]
    TooLarge { bytes: u64, limit: u64 },
    #[error("it is a stream here, but not at the source; declare it alike on both")]
    NoStream,
    #[error(
        "the source's stream lacks the message at offset {last} that an earlier import has copied; if it was declared again there, do that here too"
    )]
    OtherStream { last: u64 },
    #[error(
        "the source has not delivered offset {last}, up to which an earlier import has copied; check that its stream has a leader, and was not declared again"
    )]
    SilentStream { last: u64 },
    #[error(
        "the source counts {messages} messages, but delivers none; check that its queue has a leader and no other active consumer, and is the one that was exported"
    )]
    Stalled { messages: u32 },
    #[error("the source is this vhost of this cluster; give the address of the other broker")]
    SameCluster,
    #[error("{0}")]
    Tls(String),
    /// This cluster has refused, or is unavailable.
    #[error(transparent)]
    Target(#[from] CallError),
}

impl QueueImportError {
    /// Whether the other queues would fail too.
    pub(crate) fn ends_all(&self) -> bool {
        match self {
            Self::Target(CallError::Refused(refusal)) => refusal.code == Code::Unimplemented,
            Self::SourceRefused { .. }
            | Self::NoStream
            | Self::OtherStream { .. }
            | Self::SilentStream { .. }
            | Self::Stalled { .. }
            | Self::Cancelled
            | Self::TooLarge { .. } => false,
            _ => true,
        }
    }
}
