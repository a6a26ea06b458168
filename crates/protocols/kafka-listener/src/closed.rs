//! Reasons for closing a connection.

use std::io;
use std::time::Duration;

use broker::LoginError;
use kafka_wire::{ReadError, WriteError};
use thiserror::Error;

/// Used only where the protocol has no error code for the problem.
#[derive(Debug, Error)]
pub(crate) enum KafkaCloseReason {
    #[error("the connection is broken: {0}")]
    Broken(#[from] io::Error),
    /// The client disconnected during a request.
    #[error("the client disconnected")]
    Gone,
    #[error("the client has been idle for {0:?}")]
    Idle(Duration),
    /// The client stopped sending a request or reading a response.
    #[error("the client has {0} for {1:?}")]
    Stalled(&'static str, Duration),
    /// A large response does not fit the socket buffer, and the memory for unsent responses is exhausted.
    #[error(
        "no memory to buffer a response of {0} bytes: other clients are not reading theirs; raise request_bytes_max if they are only slow"
    )]
    NoMemory(usize),
    /// A new connection's request would have to wait for a quota, and the memory for waiting requests is exhausted.
    #[error(
        "the client is over its quota, and no memory is free for its request to wait; keep connections open, or raise \
         the quota"
    )]
    OverQuota,
    #[error("this is not Kafka's protocol but looks like {0}")]
    OtherProtocol(&'static str),
    #[error(
        "a request of {bytes} bytes is larger than the limit of {limit} bytes; send less at a time, or raise \
         kafka_request_bytes_max, which holds for requests with records"
    )]
    TooLarge { bytes: usize, limit: usize },
    #[error(
        "a client that has not logged in sent {bytes} bytes at once; the limit is {limit} bytes until it logs in"
    )]
    TooLargeBeforeLogin { bytes: usize, limit: usize },
    #[error("the login failed: {0}")]
    LoginFailed(LoginError),
    /// The session has ended, or the broker cannot decide about the client yet.
    #[error("{0}")]
    NoSession(LoginError),
    #[error(
        "the SASL mechanism {asked:?} is not offered on this connection; use one of {offered}{remedy}"
    )]
    SaslMechanism {
        asked: String,
        offered: String,
        remedy: &'static str,
    },
    #[error("unexpected {api} request: {reason}")]
    SaslState {
        api: &'static str,
        reason: &'static str,
    },
    #[error("invalid request length of {0} bytes; the minimum is 8")]
    TooShort(i32),
    #[error("a request {api} of version {version} cannot be read: {reason}")]
    Malformed {
        api: &'static str,
        version: i16,
        reason: ReadError,
    },
    #[error("unsupported API key {api_key} version {version}; ApiVersions lists what is supported")]
    Unknown { api_key: i16, version: i16 },
    /// A batch with `acks=0` was refused. Closing the connection makes the client refresh its metadata.
    #[error(
        "a batch without acknowledgement for partition {partition} of topic `{topic}` was refused with error {code}"
    )]
    NotTaken {
        topic: String,
        partition: i32,
        code: i16,
    },
    /// An old client's EndTxn may have been delayed. A live client sends it again.
    #[error(transparent)]
    StaleEnd(transaction_service::TransactionError),
    #[error("a response cannot be written: {0}")]
    Response(#[from] WriteError),
}

impl KafkaCloseReason {
    /// Whether this needs no warning: an ordinary disconnect, or a failed login, which the broker has audited.
    pub(crate) const fn is_usual(&self) -> bool {
        matches!(
            self,
            Self::Broken(_)
                | Self::Gone
                | Self::Idle(_)
                | Self::LoginFailed(_)
                | Self::SaslMechanism { .. }
                | Self::SaslState { .. }
                | Self::NoSession(LoginError::Busy | LoginError::NotJoined)
        )
    }

    /// Whether the broker refuses the client. Earlier requests still get their responses.
    pub(crate) const fn is_refusal(&self) -> bool {
        matches!(
            self,
            Self::TooLargeBeforeLogin { .. }
                | Self::LoginFailed(_)
                | Self::NoSession(_)
                | Self::StaleEnd(_)
                | Self::SaslMechanism { .. }
                | Self::SaslState { .. }
        )
    }
}
