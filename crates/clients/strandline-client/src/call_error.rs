//! Errors of a call to a broker.

use std::error::Error as StdError;
use std::io;
use std::time::Duration;

use rpc::{Reason, Retry};
use thiserror::Error;
use tonic::{Code, ConnectError, Status, TimeoutExpired};

use crate::refusal::Refusal;

/// Why a call to a broker failed.
#[derive(Clone, Debug, Error)]
pub enum CallError {
    /// No connection: nothing was sent.
    #[error("cannot reach a broker at {address}: {cause}")]
    Unreachable {
        /// The broker's address.
        address: String,
        /// The underlying error.
        cause: String,
    },
    /// The connection broke during the call; the outcome is unknown.
    #[error("the connection to the broker at {address} broke: {cause}")]
    Disconnected {
        /// The broker's address.
        address: String,
        /// The underlying error.
        cause: String,
    },
    /// The call timed out; the outcome is unknown.
    #[error("the broker at {address} did not answer within {timeout:?}")]
    TimedOut {
        /// The broker's address.
        address: String,
        /// The timeout that elapsed.
        timeout: Duration,
    },
    /// The broker refused. Also a TLS handshake that would fail again, with the reason `TLS_FAILED`.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The broker's response violates the API.
    #[error("malformed response from the broker at {address}: {problem}")]
    Malformed {
        /// The broker's address.
        address: String,
        /// What is wrong with the response.
        problem: String,
    },
}

impl CallError {
    /// Classifies a failed call. Only a status sent by a broker has no source error.
    pub(crate) fn of(status: &Status, address: &str, timeout: Duration) -> Self {
        let address = address.to_owned();
        let causes = causes(status);
        let Some(innermost) = causes.last() else {
            return match status.code() {
                Code::DeadlineExceeded if status.details().is_empty() => {
                    Self::TimedOut { address, timeout }
                }
                Code::Unimplemented if status.details().is_empty() => {
                    Self::Refused(not_served(status, &address))
                }
                _ => Self::Refused(Refusal::from(status)),
            };
        };
        if let Some(refusal) = innermost.downcast_ref::<Refusal>() {
            return Self::Refused(refusal.clone());
        }
        if causes.iter().any(|cause| cause.is::<TimeoutExpired>()) {
            return Self::TimedOut { address, timeout };
        }
        let cause = short_cause(*innermost);
        if causes.iter().any(|cause| cause.is::<ConnectError>()) {
            Self::Unreachable { address, cause }
        } else {
            Self::Disconnected { address, cause }
        }
    }

    /// The broker ended a stream without an error.
    pub(crate) fn stream_ended(address: &str) -> Self {
        Self::Disconnected {
            address: address.to_owned(),
            cause: "the broker ended the stream".to_owned(),
        }
    }

    /// The refusal, if it concerns TLS, credentials or rights.
    pub(crate) fn denial(&self) -> Option<&Refusal> {
        match self {
            Self::Refused(refusal) if refusal.is_denial() => Some(refusal),
            _ => None,
        }
    }

    /// Whether no response was received.
    pub(crate) fn is_no_answer(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Disconnected { .. } | Self::TimedOut { .. } => true,
            Self::Refused(_) | Self::Malformed { .. } => false,
        }
    }

    /// Whether another broker may succeed: this one is down, unreachable or cut off from the leaders.
    pub(crate) fn should_fail_over(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.should_fail_over(),
            _ => self.is_no_answer(),
        }
    }

    /// Whether the broker itself reported an unknown outcome.
    pub(crate) fn outcome_is_unknown(&self) -> bool {
        matches!(self, Self::Refused(refusal) if refusal.is(Reason::OutcomeUnknown))
    }

    /// Whether the call had no effect and never will.
    pub(crate) fn certainly_not_done(&self) -> bool {
        match self {
            Self::Unreachable { .. } => true,
            Self::Refused(refusal) => refusal.retry == Retry::Safe,
            Self::Disconnected { .. } | Self::TimedOut { .. } | Self::Malformed { .. } => false,
        }
    }

    /// Whether the error is transient. The caller must decide whether the call is safe to repeat.
    pub fn is_transient(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Disconnected { .. } | Self::TimedOut { .. } => true,
            Self::Refused(refusal) => refusal.is_transient(),
            Self::Malformed { .. } => false,
        }
    }
}

/// The error comes from the gRPC library, not the broker; usually the client was given the peer port.
fn not_served(status: &Status, address: &str) -> Refusal {
    Refusal {
        message: format!(
            "the server at {address} does not support this request: use the broker's address for clients (`--grpc`, 7700 \
             by default), not its peer address; or the broker is older than this client"
        ),
        ..Refusal::from(status)
    }
}

/// A status's chain of source errors, innermost last.
fn causes(status: &Status) -> Vec<&(dyn StdError + 'static)> {
    let mut causes = Vec::new();
    let mut next = status.source();
    while let Some(cause) = next {
        causes.push(cause);
        next = cause.source();
    }
    causes
}

fn short_cause(cause: &(dyn StdError + 'static)) -> String {
    match cause.downcast_ref::<io::Error>().map(io::Error::kind) {
        Some(io::ErrorKind::ConnectionRefused) => "connection refused".to_owned(),
        Some(io::ErrorKind::ConnectionReset) => "connection reset".to_owned(),
        Some(io::ErrorKind::BrokenPipe) => "the broker closed it".to_owned(),
        _ => cause.to_string(),
    }
}
