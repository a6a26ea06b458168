//! Who a connection's client is: by its certificate at first, then by SASL.
//!
//! ```text
//! serving ── SaslHandshake 1 ──▶ exchange in SaslAuthenticate ──▶ serving, as the user
//!         └─ SaslHandshake 0 ──▶ exchange in bare tokens ───────▶
//! ```
//! A login is optional: the rules decide what an anonymous client may do. An exchange allows no other request, and any
//! failure closes the connection after its response. A later login renews the session of the same user (KIP-368).

use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, Caller, ClientOrigin, LoginError, SaslExchange, SaslMechanism, SaslStep};
use bytes::Bytes;
use kafka_wire::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use kafka_wire::messages::sasl_handshake::{SaslHandshakeRequest, SaslHandshakeResponse};
use kafka_wire::{Api, ErrorCode, SecretBytes};
use model::access::Principal;

use crate::call::KafkaRequestContext;
use crate::closed::KafkaCloseReason;

/// The longest name of a SASL mechanism (RFC 4422 §3.1). Logs show no more of an unknown one.
const MECHANISM_CHARS_MAX: usize = 20;

/// The longest lifetime reported to clients: Java's overflows when it converts a far longer one to nanoseconds.
const LIFETIME_MS_MAX: i64 = i32::MAX as i64;

pub(crate) struct KafkaLogin {
    broker: Arc<Broker>,
    origin: ClientOrigin,
    caller: Caller,
    /// Whether `caller` comes from a SASL login.
    has_logged_in: bool,
    exchange: Option<Box<SaslExchange>>,
    /// Whether the exchange's tokens come without a header.
    is_bare: bool,
    /// Why the connection closes after the current response.
    failure: Option<KafkaCloseReason>,
}

impl KafkaLogin {
    pub(crate) async fn new(broker: &Arc<Broker>, origin: ClientOrigin) -> Self {
        Self {
            broker: broker.clone(),
            caller: broker.caller_after_refresh(&origin).await,
            origin,
            has_logged_in: false,
            exchange: None,
            is_bare: false,
            failure: None,
        }
    }

    pub(crate) const fn caller(&self) -> &Caller {
        &self.caller
    }

    /// Whether the next frame is a token for [`KafkaLogin::answer_bare_token`].
    pub(crate) const fn expects_bare_token(&self) -> bool {
        self.is_bare && self.exchange.is_some()
    }

    /// Returns the caller for one request, or why the connection must close instead.
    pub(crate) fn begin_request(&mut self, api: Api) -> Result<Caller, KafkaCloseReason> {
        if self.exchange.is_some() {
            return match api {
                Api::SaslHandshake | Api::SaslAuthenticate => Ok(self.caller.clone()),
                _ => Err(self.reported(unexpected(api, "a SASL login is in progress"))),
            };
        }
        match self.caller.for_request(api.name()) {
            Ok(caller) => {
                // The user that the certificate names may have been created since the client connected.
                if caller.principal() != self.caller.principal() {
                    self.caller = caller.clone();
                }
                Ok(caller)
            }
            Err(_) if api == Api::SaslHandshake && self.has_expired() => Ok(self.caller.clone()),
            Err(error) => Err(KafkaCloseReason::NoSession(error)),
        }
    }

    /// Returns the failure that the last response has reported, if any.
    pub(crate) fn check_not_failed(&mut self) -> Result<(), KafkaCloseReason> {
        self.failure.take().map_or(Ok(()), Err)
    }

    pub(crate) fn handshake(
        &mut self,
        request: &SaslHandshakeRequest,
        call: &KafkaRequestContext,
    ) -> SaslHandshakeResponse {
        let offered = call.broker.sasl_mechanisms(&self.origin);
        let begun = if self.exchange.is_some() {
            Err(unexpected(
                Api::SaslHandshake,
                "a SASL login is in progress",
            ))
        } else if matches!(self.caller.principal(), Principal::Broker(_)) {
            Err(unexpected(
                Api::SaslHandshake,
                "a broker cannot log in as a user",
            ))
        } else {
            let exchange = call.broker.sasl(&request.mechanism, &self.origin);
            exchange.ok_or_else(|| KafkaCloseReason::SaslMechanism {
                asked: request
                    .mechanism
                    .chars()
                    .take(MECHANISM_CHARS_MAX)
                    .collect(),
                offered: offered.join(", "),
                remedy: match needs_tls(&request.mechanism) {
                    true => {
                        ", connect with TLS, or start the brokers with --allow-plaintext-passwords"
                    }
                    false => "",
                },
            })
        };
        let code = match begun {
            Ok(exchange) => {
                self.exchange = Some(Box::new(exchange));
                self.is_bare = call.version == 0;
                ErrorCode::None
            }
            Err(reason) => self.fail(self.reported(reason)),
        };
        SaslHandshakeResponse {
            error_code: code.into(),
            mechanisms: offered.into_iter().map(str::to_owned).collect(),
        }
    }

    /// A refused OAUTHBEARER token gets its error code at once, without the challenge of RFC 7628 §3.2.2: every client
    /// shows the message, whereas some take that challenge for success.
    ///
    /// # Errors
    /// If a retry may succeed. Clients give up after any error code, but reconnect after a closed connection.
    pub(crate) async fn authenticate(
        &mut self,
        request: SaslAuthenticateRequest,
    ) -> Result<SaslAuthenticateResponse, KafkaCloseReason> {
        match self.step(&request.auth_bytes.0).await {
            Ok(reply) => {
                let left = self.caller.session_lifetime();
                let left = left.filter(|_| self.exchange.is_none());
                Ok(SaslAuthenticateResponse {
                    auth_bytes: SecretBytes(reply.into()),
                    session_lifetime_ms: left.map_or(0, lifetime_ms),
                    ..SaslAuthenticateResponse::default()
                })
            }
            Err(transient @ KafkaCloseReason::NoSession(_)) => Err(transient),
            Err(reason) => {
                let error_message = Some(match &reason {
                    KafkaCloseReason::LoginFailed(error) => error.to_string(),
                    other => other.to_string(),
                });
                Ok(SaslAuthenticateResponse {
                    error_code: self.fail(reason).into(),
                    error_message,
                    ..SaslAuthenticateResponse::default()
                })
            }
        }
    }

    /// Returns the reply with its length. This framing has no error codes: a failure only closes the connection.
    pub(crate) async fn answer_bare_token(
        &mut self,
        token: Bytes,
    ) -> Result<Bytes, KafkaCloseReason> {
        let reply = self.step(&token).await?;
        let length = (reply.len() as u32).to_be_bytes();
        Ok([length.as_slice(), reply.as_slice()].concat().into())
    }

    async fn step(&mut self, message: &[u8]) -> Result<Vec<u8>, KafkaCloseReason> {
        let Some(mut exchange) = self.exchange.take() else {
            let early = unexpected(Api::SaslAuthenticate, "send SaslHandshake first");
            return Err(self.reported(early));
        };
        let step = exchange.step(message).await.map_err(|error| match error {
            LoginError::Busy | LoginError::NotJoined => KafkaCloseReason::NoSession(error),
            _ => KafkaCloseReason::LoginFailed(error),
        });
        match step? {
            SaslStep::Continue(reply) => {
                self.exchange = Some(exchange);
                Ok(reply)
            }
            SaslStep::Done { reply, caller } => {
                let (before, now) = (self.caller.principal(), caller.principal());
                if self.has_logged_in && before != now {
                    let reason = format!(
                        "this connection is logged in as {before}; open a new one to log in as {now}"
                    );
                    let other_user = KafkaCloseReason::LoginFailed(LoginError::Rejected { reason });
                    return Err(self.reported(other_user));
                }
                self.caller = caller;
                self.has_logged_in = true;
                Ok(reply)
            }
        }
    }

    /// Audits a refusal that no [`SaslExchange`] has seen.
    fn reported(&self, reason: KafkaCloseReason) -> KafkaCloseReason {
        (self.broker).report_refused_login(&self.origin, "SASL", &reason);
        reason
    }

    fn has_expired(&self) -> bool {
        // The time left is never reported as less than a millisecond.
        let left = self.caller.session_lifetime();
        left.is_some_and(|left| left <= Duration::from_millis(1))
    }

    /// Closes the connection after the current response, and returns that response's code.
    fn fail(&mut self, reason: KafkaCloseReason) -> ErrorCode {
        let code = match reason {
            KafkaCloseReason::SaslMechanism { .. } => ErrorCode::UnsupportedSaslMechanism,
            KafkaCloseReason::SaslState { .. } => ErrorCode::IllegalSaslState,
            _ => ErrorCode::SaslAuthenticationFailed,
        };
        self.failure = Some(reason);
        code
    }
}

fn needs_tls(mechanism: &str) -> bool {
    (SaslMechanism::for_kafka(true).iter()).any(|known| known.name() == mechanism)
}

const fn unexpected(api: Api, reason: &'static str) -> KafkaCloseReason {
    let api = api.name();
    KafkaCloseReason::SaslState { api, reason }
}

/// At least 1, because 0 means that the session does not expire.
fn lifetime_ms(left: Duration) -> i64 {
    let millis = i64::try_from(left.as_millis()).unwrap_or(i64::MAX);
    millis.clamp(1, LIFETIME_MS_MAX)
}
