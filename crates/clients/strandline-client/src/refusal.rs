//! Errors returned by a broker.

use std::collections::BTreeMap;

use rpc::{ExitClass, Reason, Retry, v1};
use thiserror::Error;
use tonic::{Code, Status};

use crate::security::TLS_FAILED;

/// An error returned by a broker. The message is for people; the code, reason and metadata are for programs.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{message}")]
pub struct Refusal {
    /// The gRPC code.
    pub code: Code,
    /// The reason in UPPER_SNAKE_CASE, or the code's name if the broker sent none.
    pub reason: String,
    /// What happened, the limit, and what to do.
    pub message: String,
    /// Structured details: `topic`, `partition`, `log_start` …
    pub metadata: BTreeMap<String, String>,
    /// Whether a retry is safe.
    pub retry: Retry,
    /// The exit code class for command-line tools.
    pub exit_class: ExitClass,
}

impl Refusal {
    /// Whether the error has this reason.
    pub fn is(&self, reason: Reason) -> bool {
        self.reason == reason.as_str()
    }

    /// Whether the request had no effect and a retry may succeed without operator action.
    pub fn is_transient(&self) -> bool {
        let needs_help = [
            Reason::NoSpace,
            Reason::PartitionStopped,
            Reason::ReadFailed,
        ];
        self.retry == Retry::Safe && !needs_help.into_iter().any(|reason| self.is(reason))
    }

    /// Whether TLS, the credentials or a right is at fault. Waiting does not help.
    pub(crate) fn is_denial(&self) -> bool {
        let is_of_access = matches!(self.code, Code::Unauthenticated | Code::PermissionDenied);
        let is_of_tls = self.is(Reason::TlsRequired) || self.reason == TLS_FAILED;
        self.retry == Retry::Never && (is_of_access || is_of_tls)
    }

    /// Whether another broker may succeed.
    pub(crate) fn should_fail_over(&self) -> bool {
        let reasons = [
            Reason::NotLeader,
            Reason::NotCoordinator,
            Reason::NoQuorum,
            Reason::NotReady,
            Reason::ShuttingDown,
        ];
        reasons.into_iter().any(|reason| self.is(reason))
    }

    /// Whether the request may have taken effect despite the error.
    pub fn outcome_is_unknown(&self) -> bool {
        self.retry == Retry::OnlyIfIdempotent
    }
}

impl From<v1::Error> for Refusal {
    fn from(error: v1::Error) -> Self {
        let (code, retry, exit_class) = (error.grpc_code(), error.retry(), error.exit_class());
        let or = |text: String, otherwise: &str| {
            if text.is_empty() {
                otherwise.to_owned()
            } else {
                text
            }
        };
        Self {
            code,
            reason: or(error.reason, code_name(code)),
            message: or(error.message, code.description()),
            metadata: error.metadata.into_iter().collect(),
            retry,
            exit_class,
        }
    }
}

impl From<&Status> for Refusal {
    fn from(status: &Status) -> Self {
        v1::Error::from_status(status).into()
    }
}

/// A code as gRPC's specification spells it.
fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}
