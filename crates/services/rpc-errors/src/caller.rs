//! Maps failed logins and missing rights to gRPC reasons.

use broker::{AccessDenied, LoginError};
use rpc::{Reason, v1};

/// Maps a refusal to `NOT_PROVEN`, `NOT_READY` or `NOT_ALLOWED`.
pub fn denied(denied: &AccessDenied) -> v1::Error {
    let reason = match denied.is_unauthenticated() {
        true => Reason::NotProven,
        false if denied.is_temporary() => Reason::NotReady,
        false => Reason::NotAllowed,
    };
    let error = v1::Error::new(reason, denied.to_string());
    let facts = denied.facts().into_iter();
    facts.fold(error, |error, (name, value)| error.with(name, value))
}

/// Maps a failed login to `NOT_PROVEN`, or to an error that may pass.
pub fn login_failure(error: &LoginError) -> v1::Error {
    let reason = match error {
        LoginError::Busy => Reason::Overloaded,
        LoginError::NotJoined => Reason::NotReady,
        LoginError::Failed
        | LoginError::Rejected { .. }
        | LoginError::NeedsTls
        | LoginError::SessionEnded { .. } => Reason::NotProven,
    };
    v1::Error::new(reason, error.to_string())
}
