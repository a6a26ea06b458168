//! Users in RabbitMQ's terms: password hashes, tags and permissions.

use std::fmt;

use model::access::{Secret, UserName};
use rpc::v1;
use rpc::v1::update_amqp_user_request::Login;

use super::Admin;
use crate::call_error::CallError;
use crate::unary::{RetryPolicy, SecurityApi};

/// Regular expressions that may match anywhere in the name of a queue or an exchange. An empty one matches nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VhostPermission {
    /// The vhost.
    pub vhost: String,
    /// What the user may create and delete.
    pub configure: String,
    /// The exchanges that it may publish to, of which the default one is `amq.default`, and the destinations of its bindings.
    pub write: String,
    /// The queues that it may consume and purge, and the sources of its bindings.
    pub read: String,
}

/// A password as RabbitMQ's tools give it. `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AmqpPassword {
    /// 4 bytes of salt, then the SHA-256 or SHA-512 of the salt and the password. Empty: no password.
    Hash(Vec<u8>),
    /// The password itself.
    Plain(Secret),
}

/// An atomic change of a user. The default changes nothing.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct AmqpUserUpdate {
    /// Replaces its password, and creates the user if it is missing.
    pub password: Option<AmqpPassword>,
    /// Replaces its tags.
    pub tags: Option<Vec<String>>,
    /// Each replaces the permission in its vhost.
    pub set_permissions: Vec<VhostPermission>,
    /// The vhosts in which it loses its permission.
    pub clear_permissions: Vec<String>,
    /// Only asks what the call would answer.
    pub validate_only: bool,
}

impl Admin {
    /// Changes a user. Returns false if it was as described already.
    pub async fn update_amqp_user(
        &self,
        name: &UserName,
        update: AmqpUserUpdate,
    ) -> Result<bool, CallError> {
        let has_secret = update.password.is_some();
        if has_secret {
            self.check_private()?;
        }
        let request = v1::UpdateAmqpUserRequest {
            name: name.to_string(),
            ..update.into()
        };
        let repeat = self.retry_with(has_secret, RetryPolicy::Always);
        let answer = self
            .client
            .call(repeat, request, SecurityApi::update_amqp_user)
            .await?;
        self.set_pending(answer.pending_brokers)?;
        Ok(answer.changed)
    }
}

/// Leaves the name empty.
impl From<AmqpUserUpdate> for v1::UpdateAmqpUserRequest {
    fn from(update: AmqpUserUpdate) -> Self {
        let field = |it: VhostPermission| v1::VhostPermission {
            vhost: it.vhost,
            configure: it.configure,
            write: it.write,
            read: it.read,
        };
        Self {
            name: String::new(),
            login: update.password.map(|password| match password {
                AmqpPassword::Hash(hash) => Login::PasswordHash(hash.into()),
                AmqpPassword::Plain(password) => Login::Password(password.expose().to_owned()),
            }),
            set_tags: update.tags.is_some(),
            tags: update.tags.unwrap_or_default(),
            set_permissions: update.set_permissions.into_iter().map(field).collect(),
            clear_permissions: update.clear_permissions,
            validate_only: update.validate_only,
        }
    }
}

impl VhostPermission {
    pub(super) fn of(it: v1::VhostPermission) -> Self {
        Self {
            vhost: it.vhost,
            configure: it.configure,
            write: it.write,
            read: it.read,
        }
    }
}

impl fmt::Debug for AmqpPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AmqpPassword(..)")
    }
}
