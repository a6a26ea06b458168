//! Session tokens: a user exchanges a password, a token or a JWT for a token that does not outlive it. The console
//! keeps a session token in its cookie.

use std::time::Duration;

use boxed::boxed;
use credentials::token;
use metadata::{AccessChange, AccessRefusal, TokenRecord};
use model::Timestamp;
use model::access::{Principal, Secret, TokenId, UserName};

use super::change::invalid;
use super::{AccessChangeError, Caller};
use crate::Broker;

const SESSION_TOKEN_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

/// Proof that a user has presented a password, from [`Caller::password_login`].
#[derive(Clone, Debug)]
pub struct PasswordLogin {
    pub(super) user: UserName,
    pub(super) password_serial: u64,
}

/// Proof that a user has presented a token or a JWT, from [`Caller::token_login`].
#[derive(Clone, Debug)]
pub struct TokenLogin {
    pub(super) user: UserName,
    pub(super) password_serial: u64,
    /// The id of the presented token. `None` for a JWT, which cannot be revoked.
    pub(super) parent: Option<TokenId>,
    pub(super) expires: Option<Timestamp>,
}

impl Broker {
    /// Creates a session token that is valid for 12 hours.
    ///
    /// # Errors
    /// [`AccessChangeError`]; `Refused` if the password or the user has changed since the login.
    #[boxed]
    pub async fn create_session(
        &self,
        caller: &Caller,
        login: PasswordLogin,
    ) -> Result<(TokenRecord, Secret), AccessChangeError> {
        let (record, secret) = self.new_token(login.user, Some(SESSION_TOKEN_LIFETIME))?;
        let change = AccessChange::CreateSession {
            token: record.clone(),
            password_serial: login.password_serial,
        };
        self.change_access(caller, change).await?;
        Ok((record, secret))
    }

    /// Creates a session token that also ends when the presented token expires or is revoked.
    ///
    /// # Errors
    /// [`AccessChangeError`]; `Refused` if the password or the user has changed since the login.
    #[boxed]
    pub async fn create_session_by_token(
        &self,
        caller: &Caller,
        login: TokenLogin,
    ) -> Result<(TokenRecord, Secret), AccessChangeError> {
        let (mut record, mut secret) = self.new_token(login.user, Some(SESSION_TOKEN_LIFETIME))?;
        record.expires = record.expires.into_iter().chain(login.expires).min();
        if let Some(parent) = login.parent {
            secret = token::with_parent(&secret, parent);
            let digest = token::digest(secret.expose());
            record.digest = digest.ok_or_else(|| invalid("the generated token is malformed"))?;
        }
        let change = AccessChange::CreateSession {
            token: record.clone(),
            password_serial: login.password_serial,
        };
        self.change_access(caller, change).await?;
        Ok((record, secret))
    }

    /// Revokes the caller's session token with this secret. Returns false for any other secret.
    ///
    /// # Errors
    /// [`AccessChangeError`].
    #[boxed]
    pub async fn delete_session(
        &self,
        caller: &Caller,
        secret: &Secret,
    ) -> Result<bool, AccessChangeError> {
        let Some(id) = self.own_session(caller.principal(), secret) else {
            return Ok(false);
        };
        match self
            .change_access(caller, AccessChange::DeleteToken(id))
            .await
        {
            // The token may have been removed meanwhile, which counts as success.
            Ok(_) | Err(AccessChangeError::Refused(AccessRefusal::UnknownToken(_))) => Ok(true),
            Err(error) => Err(error),
        }
    }

    fn own_session(&self, principal: &Principal, secret: &Secret) -> Option<TokenId> {
        let Principal::User(user) = principal else {
            return None;
        };
        let digest = token::digest(secret.expose())?;
        let id = TokenId::of_digest(&digest);
        self.security.applied.read(|view| {
            let known = view.state.token(id)?;
            let is_own = token::is_same(&known.digest, &digest) && known.user == *user;
            (is_own && view.state.is_session(known)).then_some(id)
        })
    }
}
