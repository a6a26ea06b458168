//! Who a connection's client is.
//!
//! | mechanism | logs in as |
//! |---|---|
//! | PLAIN, AMQPLAIN | the user, by a password, a token or a JWT; a closed cluster needs TLS for these |
//! | the same with `guest`/`guest` | anonymous, while the cluster is open and has no user `guest` |
//! | the same with another name | anonymous, while the cluster is open and has no such user |
//! | EXTERNAL | the user that the client's certificate names |
//! | ANONYMOUS | anonymous, if the cluster admits anonymous clients |

use std::sync::Arc;

use amqp_wire::{ReplyCode, parse_amqplain};
use broker::{Broker, Caller, ClientOrigin, LoginError, SaslMechanism, SaslStep};
use bytes::Bytes;
use model::access::{PRINCIPAL_NAME_BYTES_MAX, Principal, UserName};

use crate::client::AmqpClient;
use crate::fault::AmqpFault;

/// The user name and the password that clients send by default.
const GUEST: &str = "guest";

pub(crate) struct AmqpLogin {
    pub(crate) caller: Caller,
    /// The name by which the client knows itself.
    pub(crate) user: String,
}

/// The mechanisms offered on a connection, separated by spaces.
pub(crate) fn mechanisms(origin: &ClientOrigin) -> String {
    let offered = SaslMechanism::for_amqp(origin.certificate.is_some());
    let names: Vec<_> = offered.into_iter().map(SaslMechanism::name).collect();
    names.join(" ")
}

pub(crate) async fn log_in(
    broker: &Arc<Broker>,
    origin: &ClientOrigin,
    mechanism: &str,
    response: &Bytes,
) -> Result<AmqpLogin, AmqpFault> {
    let mut offered = SaslMechanism::for_amqp(origin.certificate.is_some()).into_iter();
    let refused = |fault: &AmqpFault| broker.report_refused_login(origin, "SASL", fault);
    let (user, password) = match offered.find(|offered| offered.name() == mechanism) {
        Some(SaslMechanism::Plain) => parse_plain(response).inspect_err(refused)?,
        Some(SaslMechanism::AmqpPlain) => parse_amqplain(response)
            .map_err(AmqpFault::from)
            .inspect_err(refused)?,
        Some(SaslMechanism::External) => {
            return as_user(broker.caller_after_refresh(origin).await);
        }
        Some(SaslMechanism::Anonymous) => return as_anonymous(broker, origin, mechanism),
        Some(SaslMechanism::Scram(_) | SaslMechanism::OauthBearer) | None => {
            let offered = mechanisms(origin);
            let text =
                format!("unknown authentication mechanism {mechanism:?}; use one of {offered}");
            return Err(AmqpFault::new(ReplyCode::CommandInvalid, text)).inspect_err(refused);
        }
    };
    let has_guest = || UserName::new(GUEST).is_ok_and(|name| broker.user(&name).is_some());
    if user == GUEST && password == GUEST && !broker.is_closed() && !has_guest() {
        return as_anonymous(broker, origin, GUEST);
    }
    // Programs of RabbitMQ have a user of their own, since its `guest` may connect only from loopback.
    if let Ok(name) = str::from_utf8(&user)
        && name != GUEST
        && name.len() <= PRINCIPAL_NAME_BYTES_MAX
        && !is_jwt(&password)
        && broker.admits_unknown_user(origin, name).await
    {
        return as_anonymous(broker, origin, name);
    }
    as_user(verify(broker, origin, &user, &password).await?)
}

/// Verifies a password, a token or a JWT. A JWT names its own user, as with RabbitMQ's OAuth 2 plugin.
pub(crate) async fn verify(
    broker: &Arc<Broker>,
    origin: &ClientOrigin,
    user: &[u8],
    secret: &[u8],
) -> Result<Caller, LoginError> {
    let (mechanism, message) = match is_jwt(secret) {
        true => (
            SaslMechanism::OauthBearer,
            [&b"n,,\x01auth=Bearer "[..], secret, &b"\x01\x01"[..]].concat(),
        ),
        false => (SaslMechanism::Plain, [&b""[..], user, secret].join(&0_u8)),
    };
    let Some(mut exchange) = broker.sasl(mechanism.name(), origin) else {
        broker.report_refused_login(origin, mechanism.name(), &LoginError::NeedsTls);
        return Err(LoginError::NeedsTls);
    };
    match exchange.step(&message).await? {
        SaslStep::Done { caller, .. } => Ok(caller),
        SaslStep::Continue(_) => Err(LoginError::Failed),
    }
}

/// The only `user-id` that a client's messages may have. An unknown name was never verified, so it ends with closing.
pub(crate) fn user_id(client: &AmqpClient) -> &str {
    let is_unverified = client.broker().is_closed()
        && client.user != GUEST
        && *client.session.lock().principal() == Principal::Anonymous;
    match is_unverified {
        true => SaslMechanism::Anonymous.name(),
        false => &client.user,
    }
}

/// Whether it has three parts, and begins with the base64 of `{"`.
fn is_jwt(secret: &[u8]) -> bool {
    secret.starts_with(b"eyJ") && secret.split(|byte| *byte == b'.').count() == 3
}

/// The user name and the password. Like RabbitMQ, this ignores the authorization id before them.
fn parse_plain(response: &Bytes) -> Result<(Bytes, Bytes), AmqpFault> {
    let mut fields = response.splitn(3, |byte| *byte == 0).skip(1);
    match (fields.next(), fields.next()) {
        (Some(user), Some(password)) => {
            Ok((response.slice_ref(user), response.slice_ref(password)))
        }
        _ => Err(AmqpFault::new(
            ReplyCode::SyntaxError,
            "a PLAIN response must have three fields, separated by NUL",
        )),
    }
}

fn as_user(caller: Caller) -> Result<AmqpLogin, AmqpFault> {
    let Principal::User(user) = caller.principal() else {
        return Err(AmqpFault::new(
            ReplyCode::AccessRefused,
            "login failed: the certificate names no existing user, or has expired",
        ));
    };
    let user = user.to_string();
    Ok(AmqpLogin { caller, user })
}

fn as_anonymous(
    broker: &Arc<Broker>,
    origin: &ClientOrigin,
    user: &str,
) -> Result<AmqpLogin, AmqpFault> {
    let origin = ClientOrigin {
        certificate: None,
        ..origin.clone()
    };
    let caller = broker.caller(&origin).for_request("connection.start-ok")?;
    let admitted = caller.check_admitted();
    admitted.map_err(|denied| AmqpFault::new(ReplyCode::AccessRefused, denied))?;
    let user = user.to_owned();
    Ok(AmqpLogin { caller, user })
}
