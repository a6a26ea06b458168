//! The server's side of SASL: SCRAM (RFC 5802), PLAIN (RFC 4616) and OAUTHBEARER (RFC 7628).

use std::fmt;
use std::sync::Arc;

use boxed::boxed;
use credentials::sasl::{self, SaslMechanism};
use credentials::scram::{ClientFirst, ScramChallenge};
use model::access::ScramMechanism;

use super::login::UserLogin;
use super::login_error::LoginFailure;
use super::{Caller, ClientOrigin, LoginError};
use crate::Broker;

/// One SASL login in progress.
pub struct SaslExchange {
    broker: Arc<Broker>,
    origin: ClientOrigin,
    mechanism: &'static str,
    expected: SaslExpectation,
}

/// The message that the client must send next.
enum SaslExpectation {
    ScramFirst(ScramMechanism),
    /// Holds the challenge, and the login that results if the client's proof is correct.
    ScramFinal(Box<(ScramChallenge, Result<UserLogin, LoginFailure>)>),
    Plain,
    Bearer,
    Nothing,
}

/// The response to a client's message.
#[allow(missing_docs)]
#[derive(Debug)]
pub enum SaslStep {
    /// Send these bytes, and pass the client's next message to `SaslExchange::step`.
    Continue(Vec<u8>),
    /// Send `reply`; the client is logged in.
    Done { reply: Vec<u8>, caller: Caller },
}

impl Broker {
    /// The mechanisms offered on a connection. In a closed cluster, those that send the secret itself need TLS.
    pub fn sasl_mechanisms(&self, origin: &ClientOrigin) -> Vec<&'static str> {
        let offered = SaslMechanism::for_kafka(self.security.accepts_secrets(origin)).into_iter();
        offered.map(SaslMechanism::name).collect()
    }

    /// Begins a login; `None` if the mechanism is not offered on this connection.
    pub fn sasl(self: &Arc<Self>, mechanism: &str, origin: &ClientOrigin) -> Option<SaslExchange> {
        let mut offered =
            SaslMechanism::for_kafka(self.security.accepts_secrets(origin)).into_iter();
        let mechanism = offered.find(|offered| offered.name() == mechanism)?;
        let expected = match mechanism {
            SaslMechanism::Scram(hash) => SaslExpectation::ScramFirst(hash),
            SaslMechanism::Plain => SaslExpectation::Plain,
            SaslMechanism::OauthBearer => SaslExpectation::Bearer,
            SaslMechanism::AmqpPlain | SaslMechanism::External | SaslMechanism::Anonymous => {
                return None;
            }
        };
        Some(SaslExchange {
            broker: self.clone(),
            origin: origin.clone(),
            mechanism: mechanism.name(),
            expected,
        })
    }
}

impl SaslExchange {
    /// Processes the client's next message.
    ///
    /// # Errors
    /// [`LoginError`], after 100 ms if the credentials are at fault. The exchange is over then.
    #[boxed]
    pub async fn step(&mut self, message: &[u8]) -> Result<SaslStep, LoginError> {
        let failure = match self.advance(message).await {
            Ok(step) => return Ok(step),
            Err(failure) => failure,
        };
        let security = &self.broker.security;
        let (error, _) = security.login_failed(&self.origin, self.mechanism, failure);
        error.delay().await;
        Err(error)
    }

    async fn advance(&mut self, message: &[u8]) -> Result<SaslStep, LoginFailure> {
        let expected = std::mem::replace(&mut self.expected, SaslExpectation::Nothing);
        let broker = &self.broker;
        let origin = &self.origin;
        if broker.security.applied.stamp().awaits_registration() {
            return Err(LoginError::NotJoined.into());
        }
        match expected {
            SaslExpectation::ScramFirst(mechanism) => {
                let first = ClientFirst::parse(message).map_err(malformed)?;
                broker.refresh_for_login().await;
                let ([credential], login) = broker.credentials_of(first.user(), [mechanism]);
                let (challenge, reply) = first.challenge(credential).map_err(malformed)?;
                self.expected = SaslExpectation::ScramFinal(Box::new((challenge, login)));
                Ok(SaslStep::Continue(reply))
            }
            SaslExpectation::ScramFinal(pending) => {
                let (challenge, login) = *pending;
                // Verify the proof even for a decoy, and make every failure look alike: the client must not learn
                // whether the user exists.
                let reply = challenge.finish(message);
                let login = login?;
                let reply =
                    reply.map_err(|error| LoginFailure::failed(Some(&login.user), error))?;
                let caller = broker.security.start_session(origin, self.limited(login))?;
                Ok(SaslStep::Done { reply, caller })
            }
            SaslExpectation::Plain => {
                let (name, password) = sasl::plain(message).map_err(malformed)?;
                broker.refresh_for_login().await;
                let login = broker.verify_password(origin, &name, password).await?;
                self.finish_by_secret(login)
            }
            SaslExpectation::Bearer => {
                let (claimed, bearer) = sasl::oauth_bearer(message).map_err(malformed)?;
                broker.refresh_for_login().await;
                let login = broker.verify_bearer(origin, bearer).await?;
                if claimed.is_some_and(|name| !name.is_empty() && name != login.user.as_str()) {
                    let reason = "the authorization id is not the token's user; leave it empty";
                    return Err(LoginFailure::rejected(Some(&login.user), reason));
                }
                self.finish_by_secret(login)
            }
            SaslExpectation::Nothing => Err(malformed(
                "the SASL exchange is over; begin with a new handshake",
            )),
        }
    }

    fn finish_by_secret(&self, login: UserLogin) -> Result<SaslStep, LoginFailure> {
        let security = &self.broker.security;
        let caller = security.start_session_by_secret(&self.origin, self.limited(login))?;
        let reply = Vec::new();
        Ok(SaslStep::Done { reply, caller })
    }

    /// Applies `session_lifetime_max`.
    fn limited(&self, mut login: UserLogin) -> UserLogin {
        let broker = &self.broker;
        let lifetime_max = broker.settings.security.session_lifetime_max;
        let latest = lifetime_max.map(|lifetime| broker.clock.now().plus(lifetime));
        login.expires = login.expires.into_iter().chain(latest).min();
        login
    }
}

impl fmt::Debug for SaslExchange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaslExchange")
            .field("mechanism", &self.mechanism)
            .finish_non_exhaustive()
    }
}

fn malformed(reason: impl fmt::Display) -> LoginFailure {
    LoginFailure::rejected(None, reason)
}
