//! Verifies certificates, passwords, cluster tokens and JWTs. Every login names an existing user.

use std::sync::Arc;

use boxed::boxed;
use credentials::{scram, token};
use metadata::{AccessState, UserRecord};
use model::Timestamp;
use model::access::{
    ClientCertificate, Principal, ScramCredential, ScramMechanism, Secret, TokenId, UserName,
};

use super::login_error::LoginFailure;
use super::session::ClientSession;
use super::{BrokerSecurity, Caller, ClientOrigin, LoginError, PasswordLogin};
use crate::Broker;

/// A user's login, and what must stay unchanged for it to hold.
#[derive(Clone, Debug)]
pub(super) struct UserLogin {
    pub(super) user: UserName,
    pub(super) expires: Option<Timestamp>,
    serial: u64,
    secret: LoginSecret,
}

#[derive(Clone, Copy, Debug)]
enum LoginSecret {
    Password {
        serial: u64,
    },
    Token(TokenId),
    /// A certificate or JWT, which the cluster does not store.
    Issued,
}

impl UserLogin {
    fn new(user: &UserName, record: &UserRecord, secret: LoginSecret) -> Self {
        Self {
            user: user.clone(),
            expires: None,
            serial: record.serial,
            secret,
        }
    }

    pub(super) fn by_password(&self) -> Option<PasswordLogin> {
        match self.secret {
            LoginSecret::Password { serial } => Some(PasswordLogin {
                user: self.user.clone(),
                password_serial: serial,
            }),
            LoginSecret::Token(_) | LoginSecret::Issued => None,
        }
    }

    /// Why the login no longer holds in `state`.
    pub(super) fn revoked(&self, state: &AccessState) -> Option<&'static str> {
        let record = state.user(&self.user);
        let Some(record) = record.filter(|record| record.serial == self.serial) else {
            return Some("the user was deleted");
        };
        match self.secret {
            LoginSecret::Password { serial } if serial != record.password_serial => {
                Some("the password was changed")
            }
            LoginSecret::Token(id) if state.token(id).is_none() => Some("the token was revoked"),
            _ => None,
        }
    }
}

impl BrokerSecurity {
    /// `None` unless the client's certificate names an existing user and has not expired.
    pub(super) fn certificate_login(&self, origin: &ClientOrigin) -> Option<UserLogin> {
        let (name, serial, expires) = origin.certified_user()?;
        let mut login = self.issued_login(name)?;
        login.expires = Some(expires);
        let is_same_user = serial.is_none_or(|serial| serial == login.serial);
        (is_same_user && self.clock.now() < expires).then_some(login)
    }

    fn issued_login(&self, name: &UserName) -> Option<UserLogin> {
        self.applied.read(|view| {
            let record = view.state.user(name)?;
            Some(UserLogin::new(name, record, LoginSecret::Issued))
        })
    }

    /// `None` unless `secret` is one of the cluster's tokens; it may have expired.
    fn token_login(&self, secret: &Secret) -> Option<UserLogin> {
        let digest = token::digest(secret.expose())?;
        let id = TokenId::of_digest(&digest);
        self.applied.read(|view| {
            let known = view.state.token(id)?;
            let record = view.state.user(&known.user)?;
            token::is_same(&known.digest, &digest).then(|| UserLogin {
                expires: known.expires,
                ..UserLogin::new(&known.user, record, LoginSecret::Token(id))
            })
        })
    }

    /// Starts the session of a verified login, unless that has expired or was revoked meanwhile.
    pub(super) fn start_session(
        self: &Arc<Self>,
        origin: &ClientOrigin,
        login: UserLogin,
    ) -> Result<Caller, LoginFailure> {
        let user = login.user.clone();
        if login.expires.is_some_and(|at| at <= self.clock.now()) {
            let reason = "the token has expired; get a new one";
            return Err(LoginFailure::rejected(Some(&user), reason));
        }
        let session = ClientSession::logged_in(self, origin, login);
        match session.check_alive() {
            Ok(()) => {}
            Err(LoginError::SessionEnded { reason }) => {
                return Err(LoginFailure::failed(Some(&user), reason));
            }
            Err(error) => return Err(error.into()),
        }
        self.meters.logins_ok.increment(1);
        Ok(Caller::new(session))
    }
}

impl Broker {
    /// The caller of a new connection: whom its certificate names, else anonymous.
    ///
    /// If the certificate's user appears later, [`Caller::for_request`] returns that user from then on.
    pub fn caller(self: &Arc<Self>, origin: &ClientOrigin) -> Caller {
        let security = &self.security;
        if let Some(login) = security.certificate_login(origin) {
            security.meters.logins_ok.increment(1);
            return Caller::new(ClientSession::logged_in(security, origin, login));
        }
        let principal = match &origin.certificate {
            None => Principal::Anonymous,
            Some(ClientCertificate::Broker(broker)) => Principal::Broker(*broker),
            Some(ClientCertificate::User {
                name,
                serial,
                expires,
            }) => {
                let failure = match serial {
                    _ if *expires <= security.clock.now() => LoginFailure::failed(
                        None,
                        format_args!("that of user `{name}` has expired"),
                    ),
                    None => LoginFailure::missing_user(name.as_str()),
                    Some(_) => {
                        LoginFailure::failed(None, format_args!("user `{name}` was deleted"))
                    }
                };
                security.login_failed(origin, "certificate", failure);
                Principal::Anonymous
            }
        };
        Caller::new(ClientSession::connected(security, origin, principal))
    }

    /// Like [`Broker::caller`], but catches up with the metadata leader first if the certificate's user is unknown.
    #[boxed]
    pub async fn caller_after_refresh(self: &Arc<Self>, origin: &ClientOrigin) -> Caller {
        if origin.certified_user().is_some() && self.security.certificate_login(origin).is_none() {
            self.refresh_for_login().await;
        }
        self.caller(origin)
    }

    /// The caller on the admin socket.
    pub fn admin_caller(self: &Arc<Self>) -> Caller {
        Caller::new(ClientSession::new(&self.security, Principal::Admin, None))
    }

    /// The credential to verify a password against, by the first of `mechanisms` that the user has, and the login
    /// that the right password gives. Without one it is a decoy, so that the client sees the same messages and delays.
    pub(super) fn password_credential(
        &self,
        name: &str,
        mechanisms: &[ScramMechanism],
    ) -> (ScramCredential, Result<UserLogin, LoginFailure>) {
        let first = mechanisms.first().copied();
        let first = first.unwrap_or(ScramMechanism::Sha256);
        let decoy = scram::decoy(first, name, &self.decoy_seed());
        let found = self.security.applied.read(|view| {
            let user = UserName::new(name).ok()?;
            let record = view.state.user(&user)?;
            let credential = mechanisms.iter().find_map(|one| record.credential(*one));
            let serial = record.password_serial;
            let login = UserLogin::new(&user, record, LoginSecret::Password { serial });
            Some((credential.cloned(), login))
        });
        match found {
            Some((Some(credential), login)) => (credential, Ok(login)),
            Some((None, login)) => {
                let cause = "the user has no password for this mechanism";
                (decoy, Err(LoginFailure::failed(Some(&login.user), cause)))
            }
            None => (decoy, Err(LoginFailure::unknown_user(name))),
        }
    }

    /// The first broker's disk id: random, equal on all brokers, and unlike the cluster id not shown to clients. If
    /// that disk is replaced, the decoys' salts change once, which a client that compares them can notice.
    fn decoy_seed(&self) -> [u8; 16] {
        let first = self.state(|state| state.brokers().next().map(|known| known.disk));
        *first.unwrap_or(self.settings.identity.disk).as_bytes()
    }

    /// Verifies a password, or one of that user's tokens in its place.
    pub(super) async fn verify_password(
        &self,
        origin: &ClientOrigin,
        name: &str,
        password: Secret,
    ) -> Result<UserLogin, LoginFailure> {
        let by_token = self.security.token_login(&password);
        if let Some(login) = by_token.filter(|login| login.user.as_str() == name) {
            return Ok(login);
        }
        let (credential, login) = self.password_credential(name, ScramMechanism::ALL);
        let work = move || scram::verify_password(&credential, &password);
        let is_right = self.security.logins.verify(origin.host, work).await?;
        let login = login?;
        match is_right {
            true => Ok(login),
            false => Err(LoginFailure::failed(
                Some(&login.user),
                "wrong password or token",
            )),
        }
    }

    /// Verifies a cluster token or a JWT.
    pub(super) async fn verify_bearer(
        &self,
        origin: &ClientOrigin,
        bearer: Secret,
    ) -> Result<UserLogin, LoginFailure> {
        let security = &self.security;
        if token::digest(bearer.expose()).is_some() {
            let login = security.token_login(&bearer);
            return login.ok_or_else(|| LoginFailure::failed(None, "unknown or revoked token"));
        }
        let verifier = security.jwt.read().clone();
        let Some(verifier) = verifier else {
            let reason = "the token is not one of this cluster, and the broker accepts no JWTs; use a token from \
                          `strand security token create`, or set `jwt_keys`";
            return Err(LoginFailure::rejected(None, reason));
        };
        let now = self.clock.now();
        let work = move || verifier.verify(&bearer, now);
        let verified = security.logins.verify(origin.host, work).await?;
        let verified = verified.map_err(|error| LoginFailure::rejected(None, error))?;
        let user = UserName::new(&verified.user).ok();
        let login = user.and_then(|user| security.issued_login(&user));
        Ok(UserLogin {
            expires: Some(verified.expires),
            ..login.ok_or_else(|| LoginFailure::missing_user(&verified.user))?
        })
    }
}
