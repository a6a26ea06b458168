//! Verifies JWTs, and asks for the issuer's current keys when none of the known ones has signed a token.

use std::sync::Arc;

use credentials::{JwtError, JwtVerifier, VerifiedJwt};
use model::access::Secret;
use tokio::sync::{mpsc, oneshot};

use super::login_error::LoginFailure;
use super::{ClientOrigin, LoginError};
use crate::Broker;

/// The most logins that may wait for new keys. Further logins get the verdict of the known keys.
const WAITING_MAX: usize = 1024;

#[derive(Default)]
pub(super) struct JwtIssuer {
    verifier: Option<Arc<JwtVerifier>>,
    /// Asks for the issuer's current keys. `None` unless a task fetches keys from the issuer.
    requests: Option<mpsc::Sender<oneshot::Sender<()>>>,
}

impl Broker {
    /// Sets or replaces the verifier of JWTs. Existing sessions last until their JWT expires.
    pub fn set_jwt_verifier(&self, verifier: Arc<JwtVerifier>) {
        self.security.jwt.write().verifier = Some(verifier);
    }

    /// Returns a channel with one message for each login that needs newer keys than [`Broker::set_jwt_verifier`] has
    /// set. The login waits until the sender in its message is dropped, and is then verified once more.
    pub fn jwt_key_requests(&self) -> mpsc::Receiver<oneshot::Sender<()>> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.security.jwt.write().requests = Some(sender);
        receiver
    }

    pub(super) fn has_jwt_issuer(&self) -> bool {
        let issuer = self.security.jwt.read();
        issuer.verifier.is_some() || issuer.requests.is_some()
    }

    pub(super) async fn verify_jwt(
        &self,
        origin: &ClientOrigin,
        jwt: &Secret,
    ) -> Result<VerifiedJwt, LoginFailure> {
        let mut verdict = self.verify_by_known_keys(origin, jwt).await?;
        let requests = self.security.jwt.read().requests.clone();
        // A token without a key id fails with a bad signature, and not an unknown key, when its key is new.
        if let None | Some(Err(JwtError::UnknownKey | JwtError::BadSignature)) = verdict
            && let Some(requests) = &requests
        {
            let (waiting, done) = oneshot::channel();
            if requests.try_send(waiting).is_ok() {
                let _ = done.await;
                verdict = self.verify_by_known_keys(origin, jwt).await?;
            }
        }
        match verdict {
            Some(verdict) => verdict.map_err(|error| LoginFailure::rejected(None, error)),
            // The keys have not arrived yet. Java clients retry after this error, but not after a rejection.
            None if requests.is_some() => Err(LoginError::Busy.into()),
            None => Err(LoginFailure::rejected(
                None,
                "the token is not one of this cluster, and the broker accepts no JWTs; use a token from \
                 `strand security token create`, or set `jwt_issuer` and `jwt_audience`",
            )),
        }
    }

    /// Verifies a JWT with the current keys. Returns `None` if there are no keys.
    async fn verify_by_known_keys(
        &self,
        origin: &ClientOrigin,
        jwt: &Secret,
    ) -> Result<Option<Result<VerifiedJwt, JwtError>>, LoginError> {
        let Some(verifier) = self.security.jwt.read().verifier.clone() else {
            return Ok(None);
        };
        let jwt = jwt.clone();
        let now = self.clock.now();
        let work = move || Some(verifier.verify(&jwt, now));
        self.security.logins.verify(origin.host, work).await
    }
}
