//! Manages users and their passwords, roles, tokens and certificates.

use std::time::Duration;

use model::Timestamp;
use model::access::{RoleName, Secret, TokenId, UserName};
use rpc::{Reason, v1};

use super::{Admin, VhostPermission};
use crate::call_error::CallError;
use crate::unary::{RetryPolicy, SecurityApi};
use crate::wire;

/// A user.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UserDescription {
    /// The user's name.
    pub name: String,
    /// Its roles.
    pub roles: Vec<String>,
    /// The SCRAM mechanisms for which it has a password; `PLAIN` for an imported one before its first login.
    pub mechanisms: Vec<String>,
    /// RabbitMQ's tags, such as `monitoring`.
    pub tags: Vec<String>,
    /// RabbitMQ's permissions, by vhost.
    pub permissions: Vec<VhostPermission>,
    /// Whether [`Admin::update_amqp_user`] was the last to set or remove its password.
    pub is_imported: bool,
}

/// An atomic change of a user. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct UserUpdate {
    /// A new password. It ends the sessions that used the old one.
    pub password: Option<Secret>,
    /// Whether to remove the password.
    pub remove_password: bool,
    /// Roles to add.
    pub add_roles: Vec<RoleName>,
    /// Roles to remove.
    pub remove_roles: Vec<RoleName>,
}

/// A token without its secret.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TokenDescription {
    /// The id for [`Admin::delete_token`].
    pub id: TokenId,
    /// The user that it authenticates.
    pub user: String,
    /// When it was created.
    pub created: Timestamp,
    /// When it expires; `None` if never.
    pub expires: Option<Timestamp>,
    /// Whether a sign-in, such as the console's, created it.
    pub is_session: bool,
}

impl Admin {
    /// Creates a user. Without a password it logs in by token, JWT or certificate.
    ///
    /// This and every other call with a secret needs TLS, the admin socket or a loopback address.
    pub async fn create_user(
        &self,
        name: &UserName,
        password: Option<&Secret>,
        roles: &[RoleName],
    ) -> Result<(), CallError> {
        let request = v1::CreateUserRequest {
            name: name.to_string(),
            password: self.sendable(password)?,
            roles: names(roles),
        };
        let repeat = self.retry_with(password.is_some(), RetryPolicy::IfNotDone);
        let answer = self
            .client
            .call(repeat, request, SecurityApi::create_user)
            .await;
        answer.map(drop)
    }

    /// Changes a user's password or roles.
    pub async fn update_user(&self, name: &UserName, update: UserUpdate) -> Result<(), CallError> {
        let request = v1::UpdateUserRequest {
            name: name.to_string(),
            password: self.sendable(update.password.as_ref())?,
            remove_password: update.remove_password,
            add_roles: names(&update.add_roles),
            remove_roles: names(&update.remove_roles),
        };
        let repeat = self.retry_with(update.password.is_some(), RetryPolicy::Always);
        let answer = self
            .client
            .call(repeat, request, SecurityApi::update_user)
            .await?;
        self.set_pending(answer.pending_brokers)
    }

    /// Deletes a user with its tokens, rules and quotas, and ends its sessions.
    pub async fn delete_user(&self, name: &UserName) -> Result<(), CallError> {
        let name = name.to_string();
        let request = v1::DeleteUserRequest { name };
        let answer = self.at_most_once(request, SecurityApi::delete_user).await?;
        self.set_pending(answer.pending_brokers)
    }

    /// Lists the users, sorted by name.
    pub async fn list_users(&self) -> Result<Vec<UserDescription>, CallError> {
        let request = v1::ListUsersRequest {};
        let answer = self.idempotent(request, SecurityApi::list_users).await?;
        let read = |user: v1::User| UserDescription {
            name: user.name,
            roles: user.roles,
            mechanisms: user.mechanisms,
            tags: user.tags,
            permissions: user
                .permissions
                .into_iter()
                .map(VhostPermission::of)
                .collect(),
            is_imported: user.imported,
        };
        Ok(answer.users.into_iter().map(read).collect())
    }

    /// Returns a new client certificate and its key, both PEM. Without a lifetime it is valid as long as the cluster
    /// key; deleting the user revokes it.
    pub async fn create_certificate(
        &self,
        user: &UserName,
        lifetime: Option<Duration>,
    ) -> Result<(String, Secret), CallError> {
        let request = v1::CreateCertificateRequest {
            user: user.to_string(),
            lifetime_ms: lifetime.map(wire::millis_field),
        };
        let answer = self
            .idempotent(request, SecurityApi::create_certificate)
            .await?;
        Ok((answer.certificate, Secret::new(answer.key)))
    }

    /// Creates a token and returns it with its secret, which cannot be shown again.
    pub async fn create_token(
        &self,
        user: &UserName,
        lifetime: Option<Duration>,
    ) -> Result<(TokenDescription, Secret), CallError> {
        let request = v1::CreateTokenRequest {
            user: user.to_string(),
            lifetime_ms: lifetime.map(wire::millis_field),
        };
        let answer = self
            .at_most_once(request, SecurityApi::create_token)
            .await?;
        let token = self.checked(answer.token.ok_or("the token is missing"))?;
        Ok((self.read_token(token)?, Secret::new(answer.secret)))
    }

    /// Revokes a token and ends its sessions.
    pub async fn delete_token(&self, id: TokenId) -> Result<(), CallError> {
        let request = v1::DeleteTokenRequest { id: id.to_string() };
        let answer = self
            .at_most_once(request, SecurityApi::delete_token)
            .await?;
        self.set_pending(answer.pending_brokers)
    }

    /// Lists the tokens of one user, or of all, sorted by id.
    pub async fn list_tokens(
        &self,
        user: Option<&UserName>,
    ) -> Result<Vec<TokenDescription>, CallError> {
        let user = user.map(UserName::to_string).unwrap_or_default();
        let request = v1::ListTokensRequest { user };
        let answer = self.idempotent(request, SecurityApi::list_tokens).await?;
        let tokens = answer.tokens.into_iter();
        tokens.map(|token| self.read_token(token)).collect()
    }

    fn read_token(&self, token: v1::Token) -> Result<TokenDescription, CallError> {
        Ok(TokenDescription {
            id: self.checked(token.id.parse::<TokenId>())?,
            user: token.user,
            created: Timestamp::from_millis(token.created_ms),
            expires: token.expires_ms.map(Timestamp::from_millis),
            is_session: token.is_session,
        })
    }

    /// A plaintext client must not fail over with a password: the next broker may be beyond loopback.
    pub(super) fn retry_with(&self, has_secret: bool, usual: RetryPolicy) -> RetryPolicy {
        match has_secret && self.client.is_plaintext() {
            true => RetryPolicy::Never,
            false => usual,
        }
    }

    fn sendable(&self, password: Option<&Secret>) -> Result<Option<String>, CallError> {
        let exposed =
            |password: &Secret| self.check_private().map(|()| password.expose().to_owned());
        password.map(exposed).transpose()
    }

    /// The broker refuses a password in plaintext too, but only after it has crossed the network.
    pub(super) fn check_private(&self) -> Result<(), CallError> {
        if !self.client.is_private() {
            let message = format!(
                "a password is not sent to {} without TLS; connect with a CA, or through the broker's admin socket",
                self.client.address()
            );
            let error = v1::Error::new(Reason::TlsRequired, message);
            return Err(CallError::Refused(error.into()));
        }
        Ok(())
    }
}

fn names(roles: &[RoleName]) -> Vec<String> {
    roles.iter().map(RoleName::to_string).collect()
}
