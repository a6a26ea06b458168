//! Failed logins: the error for the client, and the finding for the operator.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use model::access::{FindingKind, Principal, UserName};
use thiserror::Error;

use super::report::{FindingCounter, FindingKey};
use super::text::{NAME_BYTES_MAX, printable, shell_word};
use super::{BrokerSecurity, ClientOrigin};
use crate::Broker;

/// Slows down guessing and tight retry loops (KIP-306).
const FAILED_LOGIN_DELAY: Duration = Duration::from_millis(100);

const REASON_BYTES_MAX: usize = 512;

/// Why a client is not logged in. The text is meant for the client.
#[allow(missing_docs)]
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum LoginError {
    /// The user is unknown or the secret is wrong; the client must not learn which.
    #[error("login failed: unknown user, or wrong password or token; check the credentials")]
    Failed,
    /// The credentials are malformed, expired or meant for another service.
    #[error("login failed: {reason}")]
    Rejected { reason: String },
    /// A password or token was sent in plaintext.
    #[error(
        "a closed cluster accepts passwords and tokens only over TLS; connect with TLS, or start the brokers with \
         --allow-plaintext-passwords"
    )]
    NeedsTls,
    /// An earlier login no longer holds.
    #[error("the session has ended: {reason}; log in again")]
    SessionEnded { reason: &'static str },
    /// The credentials cannot be verified now. The client may retry.
    #[error(
        "too many logins are waiting to be verified, or the JWT issuer's keys are not available yet; try again in a moment"
    )]
    Busy,
    /// This broker's users and rules may be stale. The client may retry at another broker.
    #[error(
        "this broker has not joined its cluster yet; ask another one, or try again in a moment"
    )]
    NotJoined,
}

impl LoginError {
    /// Delays the response to a failed login.
    pub(super) async fn delay(&self) {
        if matches!(self, Self::Failed | Self::Rejected { .. } | Self::NeedsTls) {
            tokio::time::sleep(FAILED_LOGIN_DELAY).await;
        }
    }
}

/// A failed login with its cause, which only the report and the audit log show.
#[derive(Debug)]
pub(super) struct LoginFailure {
    pub(super) error: LoginError,
    /// The user who failed to log in, if that user exists; otherwise anonymous.
    principal: Principal,
    pub(super) cause: String,
    remedy: String,
}

impl LoginFailure {
    pub(super) fn failed(user: Option<&UserName>, cause: impl Display) -> Self {
        Self {
            error: LoginError::Failed,
            principal: user.cloned().map_or(Principal::Anonymous, Principal::User),
            cause: printable(&cause.to_string(), REASON_BYTES_MAX),
            remedy: String::new(),
        }
    }

    /// A failure whose reason the client may know.
    pub(super) fn rejected(user: Option<&UserName>, reason: impl Display) -> Self {
        let mut failure = Self::failed(user, reason);
        let reason = failure.cause.clone();
        failure.error = LoginError::Rejected { reason };
        failure
    }

    pub(super) fn unknown_user(name: &str) -> Self {
        if credentials::token::digest(name).is_some() {
            return Self::failed(None, "a token was sent as the user name");
        }
        let name = printable(name, NAME_BYTES_MAX);
        Self::failed(None, format_args!("unknown user `{name}`"))
    }

    /// The failure for a certificate or JWT from a trusted issuer that names a user who does not exist.
    pub(super) fn missing_user(name: &str) -> Self {
        let add = |name| format!("strand security user add {name} --no-password");
        let word = shell_word(name).filter(|word| !word.starts_with('-'));
        Self {
            remedy: word.map(add).unwrap_or_default(),
            ..Self::unknown_user(name)
        }
    }
}

impl From<LoginError> for LoginFailure {
    fn from(error: LoginError) -> Self {
        let failure = Self::failed(None, &error);
        Self { error, ..failure }
    }
}

impl Broker {
    /// Counts, reports and audits a login that a listener has refused before it looked at any secret.
    pub fn report_refused_login(&self, origin: &ClientOrigin, method: &str, reason: &dyn Display) {
        (self.security).login_failed(origin, method, LoginFailure::failed(None, reason));
    }
}

impl BrokerSecurity {
    /// Counts, reports and audits a failed login. Returns the error for the client, and the finding if the credentials
    /// were at fault.
    pub(super) fn login_failed(
        &self,
        origin: &ClientOrigin,
        method: &str,
        failure: LoginFailure,
    ) -> (LoginError, Option<Arc<FindingCounter>>) {
        let is_busy = failure.error == LoginError::Busy;
        // The local metadata may be stale, and current metadata might accept the credentials.
        let is_stale =
            failure.error == LoginError::NotJoined || !self.applied.stamp().is_registered();
        if is_busy || is_stale {
            self.meters.logins_busy.increment(u64::from(is_busy));
            let error = match is_busy {
                true => LoginError::Busy,
                false => LoginError::NotJoined,
            };
            self.audit
                .unverified_login(origin, &error, self.clock.now());
            return (error, None);
        }
        let key = FindingKey {
            kind: FindingKind::FailedLogin,
            principal: failure.principal,
            host: Some(origin.host.to_canonical()),
            detail: format!("{method}: {}", failure.cause),
        };
        let finding = self.report.entry(key, &failure.remedy, self.clock.now());
        self.count_failed_login(origin, &finding);
        (failure.error, Some(finding))
    }

    pub(super) fn count_failed_login(&self, origin: &ClientOrigin, finding: &FindingCounter) {
        let now = self.clock.now();
        self.meters.logins_failed.increment(1);
        finding.count(now);
        self.audit.finding(finding, origin.listener, now);
    }
}
