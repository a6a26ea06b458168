//! Session tokens: a user exchanges a password for a token that ends with that password. The console keeps one in its
//! cookie.

use std::time::Duration;

use boxed::boxed;
use credentials::token;
use metadata::{AccessChange, AccessRefusal, TokenRecord};
use model::access::{Principal, Secret, TokenId, UserName};

use super::{AccessChangeError, Caller};
use crate::Broker;

const SESSION_TOKEN_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

/// Proof that a user has presented a password, from [`Caller::password_login`].
#[derive(Clone, Debug)]
pub struct PasswordLogin {
    pub(super) user: UserName,
    pub(super) password_serial: u64,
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
            // It may have ended meanwhile.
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
