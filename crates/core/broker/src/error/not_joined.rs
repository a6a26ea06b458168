//! The error of a broker that has not joined its cluster.

use thiserror::Error;

/// This start's registration is not applied here yet, so the local metadata may be stale or empty.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error(
    "this broker has not joined its cluster yet: {reason}; ask another one, or try again in a moment"
)]
pub struct NotJoined {
    /// What the registration is waiting for.
    pub reason: String,
}
