//! Verifies certificates, passwords, cluster tokens and JWTs. Every login names an existing user.

use std::sync::Arc;

use boxed::boxed;
use credentials::{imported, scram, token};
use metadata::{AccessState, UserRecord};
use model::Timestamp;
use model::access::{
    ClientCertificate, Principal, ScramCredential, ScramMechanism, Secret, TokenId, UserName,
};

use super::login_error::LoginFailure;
use super::session::ClientSession;
use super::session_token::TokenLogin;
use super::{BrokerSecurity, Caller, ClientOrigin, LoginError, PasswordLogin};
use crate::Broker;

/// A user's login, and what must stay unchanged for it to hold.
#[derive(Clone, Debug)]
pub(super) struct UserLogin {
    pub(super) user: UserName,
    pub(super) expires: Option<Timestamp>,
    /// Whether the secret was sent in plaintext, which only an open cluster accepts.
    pub(super) ends_when_closed: bool,
    serial: u64,
    secret: LoginSecret,
}

#[derive(Clone, Copy, Debug)]
enum LoginSecret {
    Password {
        serial: u64,
    },
    Token {
        id: TokenId,
        /// For a session token: the token that was exchanged for it.
        parent: Option<TokenId>,
    },
    Jwt,
    Certificate,
}

impl UserLogin {
    fn new(user: &UserName, record: &UserRecord, secret: LoginSecret) -> Self {
        Self {
            user: user.clone(),
            expires: None,
            ends_when_closed: false,
            serial: record.serial,
            secret,
        }
    }

    fn with_password(user: &UserName, record: &UserRecord) -> Self {
        let serial = record.password_serial;
        Self::new(user, record, LoginSecret::Password { serial })
    }

    pub(super) fn by_password(&self) -> Option<PasswordLogin> {
        match self.secret {
            LoginSecret::Password { serial } => Some(PasswordLogin {
                user: self.user.clone(),
                password_serial: serial,
            }),
            LoginSecret::Token { .. } | LoginSecret::Jwt | LoginSecret::Certificate => None,
        }
    }

    /// Proof of a login by token or JWT. `None` for a session token, which could otherwise renew itself for ever.
    pub(super) fn by_token(&self, state: &AccessState) -> Option<TokenLogin> {
        let parent = match self.secret {
            LoginSecret::Token { id, .. } if !state.is_session(state.token(id)?) => Some(id),
            LoginSecret::Jwt => None,
            _ => return None,
        };
        let record = state.user(&self.user)?;
        (record.serial == self.serial).then(|| TokenLogin {
            user: self.user.clone(),
            password_serial: record.password_serial,
            parent,
            expires: self.expires,
        })
    }

    /// Why the login no longer holds in `state`.
    pub(super) fn revoked(&self, state: &AccessState) -> Option<&'static str> {
        let record = state.user(&self.user);
        let Some(record) = record.filter(|record| record.serial == self.serial) else {
            return Some("the user was deleted");
        };
        match self.secret {
            _ if self.ends_when_closed && state.is_closed() => {
                Some("the cluster was closed, and the login did not use TLS")
            }
            LoginSecret::Password { serial } if serial != record.password_serial => {
                Some("the password was changed")
            }
            LoginSecret::Token { id, parent }
                if state.token(id).is_none()
                    || parent.is_some_and(|parent| state.token(parent).is_none()) =>
            {
                Some("the token was revoked")
            }
            _ => None,
        }
    }
}

impl BrokerSecurity {
    /// `None` unless the client's certificate names an existing user and has not expired.
    pub(super) fn certificate_login(&self, origin: &ClientOrigin) -> Option<UserLogin> {
        let Some(ClientCertificate::User {
            name,
            serial,
            expires,
        }) = &origin.certificate
        else {
            return None;
        };
        let mut login = self.issued_login(name, LoginSecret::Certificate)?;
        login.expires = Some(*expires);
        let is_same_user = serial.is_none_or(|serial| serial == login.serial);
        (is_same_user && self.clock.now() < *expires).then_some(login)
    }

    fn issued_login(&self, name: &UserName, secret: LoginSecret) -> Option<UserLogin> {
        self.applied.read(|view| {
            let record = view.state.user(name)?;
            Some(UserLogin::new(name, record, secret))
        })
    }

    /// `None` unless `secret` is one of the cluster's tokens; it may have expired.
    fn token_login(&self, secret: &Secret) -> Option<UserLogin> {
        let digest = token::digest(secret.expose())?;
        let id = TokenId::of_digest(&digest);
        let parent = token::parent(secret.expose());
        self.applied.read(|view| {
            let known = view.state.token(id)?;
            let record = view.state.user(&known.user)?;
            token::is_same(&known.digest, &digest).then(|| UserLogin {
                expires: known.expires,
                ..UserLogin::new(&known.user, record, LoginSecret::Token { id, parent })
            })
        })
    }

    /// [`BrokerSecurity::start_session`] for a client that has sent its password or token itself.
    pub(super) fn start_session_by_secret(
        self: &Arc<Self>,
        origin: &ClientOrigin,
        mut login: UserLogin,
    ) -> Result<Caller, LoginFailure> {
        self.note_sent_secret(origin, &mut login);
        self.start_session(origin, login)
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
    /// The caller of a new connection: the user or broker that its certificate names, or else anonymous.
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
        let names_user = matches!(origin.certificate, Some(ClientCertificate::User { .. }));
        if names_user && self.security.certificate_login(origin).is_none() {
            self.refresh_for_login().await;
        }
        self.caller(origin)
    }

    /// The caller on the admin socket.
    pub fn admin_caller(self: &Arc<Self>) -> Caller {
        Caller::new(ClientSession::new(&self.security, Principal::Admin, None))
    }

    /// The user's credential for each of `mechanisms`, and the login that results if the password is right. A missing
    /// credential is replaced by a decoy, so that the client sees the same messages and delays either way.
    pub(super) fn credentials_of<const N: usize>(
        &self,
        name: &str,
        mechanisms: [ScramMechanism; N],
    ) -> ([ScramCredential; N], Result<UserLogin, LoginFailure>) {
        self.credentials_in(self.named_user(name).as_ref(), name, mechanisms)
    }

    fn named_user(&self, name: &str) -> Option<(UserRecord, UserName)> {
        let user = UserName::new(name).ok()?;
        Some((self.user(&user)?, user))
    }

    fn credentials_in<const N: usize>(
        &self,
        found: Option<&(UserRecord, UserName)>,
        name: &str,
        mechanisms: [ScramMechanism; N],
    ) -> ([ScramCredential; N], Result<UserLogin, LoginFailure>) {
        let stored = |one| found.and_then(|(record, _)| record.credential(one).cloned());
        let seed = self.decoy_seed();
        let credentials =
            mechanisms.map(|one| stored(one).unwrap_or(scram::decoy(one, name, &seed)));
        let login = match &found {
            Some((record, user)) if mechanisms.iter().any(|one| stored(*one).is_some()) => {
                Ok(UserLogin::with_password(user, record))
            }
            Some((_, user)) => {
                let cause = "the user has no password for this mechanism";
                Err(LoginFailure::failed(Some(user), cause))
            }
            None => Err(LoginFailure::unknown_user(name)),
        };
        (credentials, login)
    }

    /// The seed for decoy credentials. It is the first broker's disk id, which is random, equal on all brokers and,
    /// unlike the cluster id, not shown to clients. If that disk is replaced, the decoys' salts change once, which a
    /// client that compares them can notice.
    fn decoy_seed(&self) -> [u8; 16] {
        let first = self.state(|state| state.brokers().next().map(|known| known.disk));
        *first.unwrap_or(self.settings.identity.disk).as_bytes()
    }

    /// Verifies a password, or one of that user's tokens in its place. Kafka's tools can give each mechanism another
    /// password, and each is valid here.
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
        let mechanisms = [ScramMechanism::Sha256, ScramMechanism::Sha512];
        // Read the user only once: a concurrent first login may add its SCRAM credentials at any time.
        let found = self.named_user(name);
        let ([first, second], login) = self.credentials_in(found.as_ref(), name, mechanisms);
        let imported = found
            .as_ref()
            .and_then(|(record, _)| record.only_imported_password().cloned());
        let is_imported = imported.is_some();
        let login = match &found {
            Some((record, user)) if is_imported => Ok(UserLogin::with_password(user, record)),
            _ => login,
        };
        let name = name.to_owned();
        let tried = password.clone();
        // An imported password takes the place of a decoy, so a failure takes as long as any other.
        let work = move || {
            let is_first = match &imported {
                Some(stored) => imported::verify(&name, stored, &tried),
                None => scram::verify_password(&first, &tried),
            };
            is_first || scram::verify_password(&second, &tried)
        };
        let is_right = self.security.logins.verify(origin.host, work).await?;
        let login = login?;
        if !is_right {
            return Err(LoginFailure::failed(
                Some(&login.user),
                "wrong password or token",
            ));
        }
        if is_imported && let Some(proven) = login.by_password() {
            Box::pin(self.add_scram(proven, password)).await;
        }
        Ok(login)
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
        let verified = self.verify_jwt(origin, &bearer).await?;
        let user = UserName::new(&verified.user).ok();
        let login = user.and_then(|user| security.issued_login(&user, LoginSecret::Jwt));
        Ok(UserLogin {
            expires: Some(verified.expires),
            ..login.ok_or_else(|| LoginFailure::missing_user(&verified.user))?
        })
    }
}
