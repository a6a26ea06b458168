//! Logins by the `authorization` header of gRPC and HTTP: `Basic` and `Bearer`.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use credentials::{AuthorizationHeader, token};
use model::access::{PRINCIPAL_NAME_BYTES_MAX, Secret, UserName};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::applied::AccessStamp;
use super::login::UserLogin;
use super::login_error::LoginFailure;
use super::report::FindingCounter;
use super::{Caller, ClientOrigin, LoginError};
use crate::Broker;

/// How long a rejected header is remembered: a JWT may become valid with time or with new keys.
const REJECTED_FOR: Duration = Duration::from_secs(1);

/// The logins of one connection. It remembers the last good and the last bad header, so a call costs a comparison.
pub struct HeaderLogins {
    origin: ClientOrigin,
    known: Mutex<KnownHeaders>,
    /// Held while a header is verified, so that concurrent first calls verify it once.
    verifying: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct KnownHeaders {
    /// The caller without a header.
    connection: Option<Caller>,
    good: Option<GoodHeader>,
    bad: Option<BadHeader>,
}

struct GoodHeader {
    header: Box<[u8]>,
    caller: Caller,
}

struct BadHeader {
    header: Box<[u8]>,
    error: LoginError,
    finding: Option<Arc<FindingCounter>>,
    /// The header is verified again once the access stamp differs from this one, or after `until`.
    stamp: AccessStamp,
    until: Option<Instant>,
}

impl HeaderLogins {
    /// Creates the login cache of a new connection.
    pub fn new(origin: ClientOrigin) -> Self {
        Self {
            origin,
            known: Mutex::default(),
            verifying: tokio::sync::Mutex::default(),
        }
    }

    /// Where the connection comes from.
    pub fn origin(&self) -> &ClientOrigin {
        &self.origin
    }

    /// The caller for one call, after [`Caller::for_request`]. A header takes precedence over a certificate. An open
    /// cluster reports a bad header and then ignores it, because programs may send one that is meant for a proxy.
    ///
    /// # Errors
    /// [`LoginError`], after 100 ms if the credentials are at fault.
    pub async fn caller(
        &self,
        broker: &Arc<Broker>,
        authorization: Option<&[u8]>,
        api: &'static str,
    ) -> Result<Caller, LoginError> {
        let is_read = || self.origin.is_encrypted || broker.security.applied.stamp().is_in_use();
        if let Some(header) = authorization.filter(|_| is_read()) {
            // In a closed cluster, do not refuse from the cache: `log_in` first catches up with the metadata, which may
            // make the header valid.
            let known = self.remembered(broker, header, api, !broker.is_closed());
            let outcome = match known {
                Some(outcome) => outcome,
                // Boxed to keep the future of the usual call small.
                None => Box::pin(self.log_in(broker, header, api)).await,
            };
            match outcome {
                Ok(caller) => return Ok(caller),
                // Without TLS the header may be meant for a proxy, so an open cluster must not fail the call because
                // verification is busy.
                Err(error)
                    if broker.is_closed()
                        || (error == LoginError::Busy && self.origin.is_encrypted) =>
                {
                    error.delay().await;
                    return Err(error);
                }
                Err(_) => {}
            }
        }
        if let Some(outcome) = self.remembered_connection(api) {
            return outcome;
        }
        let caller = broker.caller_after_refresh(&self.origin).await;
        self.known.lock().connection = Some(caller.clone());
        caller.for_request(api)
    }

    fn remembered_connection(&self, api: &'static str) -> Option<Result<Caller, LoginError>> {
        unless_ended(self.known.lock().connection.as_ref()?, api)
    }

    /// The outcome for the last good header and, if `with_bad`, for the last bad one.
    fn remembered(
        &self,
        broker: &Broker,
        header: &[u8],
        api: &'static str,
        with_bad: bool,
    ) -> Option<Result<Caller, LoginError>> {
        let known = self.known.lock();
        if let Some(good) = &known.good
            && token::is_same(&good.header, header)
            && let Some(outcome) = unless_ended(&good.caller, api)
        {
            return Some(outcome);
        }
        let bad = known.bad.as_ref().filter(|bad| {
            with_bad
                && bad.stamp == broker.security.applied.stamp()
                && bad.until.is_none_or(|until| Instant::now() < until)
                && token::is_same(&bad.header, header)
        })?;
        if let Some(finding) = &bad.finding {
            if finding.is_dropped() {
                return None;
            }
            broker.security.count_failed_login(&self.origin, finding);
        }
        Some(Err(bad.error.clone()))
    }

    async fn log_in(
        &self,
        broker: &Broker,
        header: &[u8],
        api: &'static str,
    ) -> Result<Caller, LoginError> {
        let security = &broker.security;
        if security.applied.stamp().awaits_registration() {
            return Err(LoginError::NotJoined);
        }
        if security.accepts_secrets(&self.origin) {
            broker.refresh_for_login().await;
        }
        let _turn = self.verifying.lock().await;
        if let Some(outcome) = self.remembered(broker, header, api, true) {
            return outcome;
        }
        let stamp = security.applied.stamp();
        let failure = match self.verify(broker, header).await {
            Ok(caller) => {
                self.known.lock().good = Some(GoodHeader {
                    header: header.into(),
                    caller: caller.clone(),
                });
                return caller.for_request(api);
            }
            Err(failure) => failure,
        };
        let is_transient = matches!(failure.error, LoginError::Rejected { .. });
        let (error, finding) = security.login_failed(&self.origin, "authorization header", failure);
        if error != LoginError::Busy {
            self.known.lock().bad = Some(BadHeader {
                header: header.into(),
                error: error.clone(),
                finding,
                stamp,
                until: is_transient.then(|| Instant::now() + REJECTED_FOR),
            });
        }
        Err(error)
    }

    async fn verify(&self, broker: &Broker, header: &[u8]) -> Result<Caller, LoginFailure> {
        let origin = &self.origin;
        if !broker.security.accepts_secrets(origin) {
            return Err(LoginError::NeedsTls.into());
        }
        let parsed = AuthorizationHeader::parse(header);
        let parsed = parsed.map_err(|error| LoginFailure::rejected(None, error))?;
        let login = match parsed {
            AuthorizationHeader::Basic { user, password } => {
                self.verify_basic(broker, &user, password).await?
            }
            AuthorizationHeader::Bearer(bearer) => broker.verify_bearer(origin, bearer).await?,
        };
        broker.security.start_session_by_secret(origin, login)
    }

    /// Verifies `Basic` credentials. RFC 7617 ends `user` at the first colon, but a user name may contain colons. After
    /// a failure, the longest prefix that names an existing user is therefore tried. If there is none, a decoy is
    /// verified instead, so that the delay does not reveal which users exist.
    async fn verify_basic(
        &self,
        broker: &Broker,
        user: &str,
        password: Secret,
    ) -> Result<UserLogin, LoginFailure> {
        let verified = broker
            .verify_password(&self.origin, user, password.clone())
            .await;
        let failure = match verified {
            Err(failure) if password.expose().contains(':') => failure,
            verified => return verified,
        };
        let pair = format!("{user}:{}", password.expose());
        let ends = pair.match_indices(':').map(|(at, _)| at).skip(1);
        let exists = |name| UserName::new(name).is_ok_and(|name| broker.user(&name).is_some());
        let ends = ends.take_while(|at| *at <= PRINCIPAL_NAME_BYTES_MAX);
        match ends.filter(|at| exists(&pair[..*at])).last() {
            Some(at) => {
                let password = Secret::new(&pair[at + 1..]);
                (broker.verify_password(&self.origin, &pair[..at], password)).await
            }
            None => {
                let _ = broker.verify_password(&self.origin, "", password).await;
                Err(failure)
            }
        }
    }
}

impl fmt::Debug for HeaderLogins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HeaderLogins")
            .field("origin", &self.origin)
            .finish_non_exhaustive()
    }
}

/// Begins a request. Returns `None` if the session has ended: every call carries its credentials, so they can be
/// verified again.
fn unless_ended(caller: &Caller, api: &'static str) -> Option<Result<Caller, LoginError>> {
    match caller.for_request(api) {
        Err(LoginError::SessionEnded { .. }) => None,
        outcome => Some(outcome),
    }
}
