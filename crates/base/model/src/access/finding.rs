//! Entries of the security report.

use std::net::IpAddr;

use super::Principal;
use super::named::named_enum;
use crate::Timestamp;

named_enum! {
    /// What a broker observed.
    FindingKind, "kind of finding":
    /// A request that the rules do not allow: refused in a closed cluster, only counted in an open one.
    NotAllowed = 1 "not-allowed",
    /// Credentials that are wrong, expired or name no user.
    FailedLogin = 2 "failed-login",
    /// A client without credentials.
    Anonymous = 3 "anonymous",
    /// A client without TLS.
    Plaintext = 4 "plaintext",
}

/// One observation, counted over its repetitions.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub kind: FindingKind,
    pub principal: Principal,
    /// `None` on the admin socket.
    pub host: Option<IpAddr>,
    /// The operation and resource, the cause of a failed login, or the listener.
    pub detail: String,
    /// The `strand` command that would allow the request; empty if there is none.
    pub remedy: String,
    pub count: u64,
    pub first: Timestamp,
    pub last: Timestamp,
}
