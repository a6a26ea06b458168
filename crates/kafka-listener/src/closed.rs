//! Why a connection is closed.

use std::io;
use std::time::Duration;

use kafka_wire::{ReadError, WriteError};
use thiserror::Error;

/// Why a connection is closed. Where the protocol has a code for what is wrong, that is sent instead.
#[derive(Debug, Error)]
pub(crate) enum Closed {
    /// The client has gone, or the network.
    #[error("the connection is broken: {0}")]
    Broken(#[from] io::Error),
    /// It has gone while a request was on its way.
    #[error("the client has gone")]
    Gone,
    /// It has said nothing for long.
    #[error("the client has said nothing for {0:?}")]
    Idle(Duration),
    /// It does not send the rest of a request, or does not take a response.
    #[error("the client has {0} for {1:?}")]
    Stalled(&'static str, Duration),
    /// A large response does not fit the socket, and others have all memory for those.
    #[error(
        "a response of {0} bytes cannot be kept: other clients do not take theirs; raise request_bytes_max if they are only slow"
    )]
    NoMemory(usize),
    /// What it sends is not Kafka's protocol.
    #[error(
        "this is not Kafka's protocol but looks like {0}; this port speaks Kafka's, without TLS"
    )]
    OtherProtocol(&'static str),
    /// A request is larger than it may be.
    #[error(
        "a request of {bytes} bytes is larger than the limit of {limit} bytes; send less at a time, or raise \
         kafka_request_bytes_max, which holds for requests with records"
    )]
    TooLarge {
        /// What it says.
        bytes: usize,
        /// What one of its kind may have.
        limit: usize,
    },
    /// A request has an impossible length.
    #[error("a request says that it has {0} bytes; none has fewer than 8")]
    TooShort(i32),
    /// A request cannot be read.
    #[error("a request {api} of version {version} cannot be read: {reason}")]
    Malformed {
        /// Which one.
        api: &'static str,
        /// Its version.
        version: i16,
        /// What is wrong with it.
        reason: ReadError,
    },
    /// A request that this broker does not know.
    #[error(
        "request {api_key} in version {version} is not known here; clients learn what is by ApiVersions"
    )]
    Unknown {
        /// Its number.
        api_key: i16,
        /// Its version.
        version: i16,
    },
    /// A batch for whose acknowledgement nobody waits was refused: the client learns by the end of the connection that it must
    /// look again who leads.
    #[error(
        "a batch without acknowledgement for partition {partition} of topic `{topic}` was refused with error {code}"
    )]
    NotTaken {
        /// The topic.
        topic: String,
        /// The partition.
        partition: i32,
        /// Kafka's code for the reason.
        code: i16,
    },
    /// A response that cannot be written.
    #[error("a response cannot be written: {0}")]
    Response(#[from] WriteError),
}

impl Closed {
    /// Whether it is nobody's fault: clients come and go.
    pub(crate) const fn is_usual(&self) -> bool {
        matches!(self, Self::Broken(_) | Self::Gone | Self::Idle(_))
    }
}
