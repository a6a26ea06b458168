//! Support for users in RabbitMQ's model: imports their passwords, and clears their permissions in a deleted vhost.

use std::time::Duration;

use boxed::boxed;
use credentials::imported;
use metadata::format::RABBITMQ_SINCE;
use metadata::{AccessChange, AccessRefusal, AmqpUserChange, Command, UserExpectation};
use model::access::{ImportedPassword, Secret, UserName};
use tokio::time::timeout;

use super::change::{check_password, invalid};
use super::{AccessChangeError, Caller, PasswordLogin};
use crate::{Broker, ChangeError};

/// How long a first login waits for its SCRAM credentials to be stored.
const SCRAM_WAIT_MAX: Duration = Duration::from_millis(500);

impl Broker {
    /// Converts a RabbitMQ password hash to its stored form.
    #[boxed]
    pub async fn import_hash(
        &self,
        user: UserName,
        hash: Vec<u8>,
    ) -> Result<ImportedPassword, AccessChangeError> {
        let bytes = hash.len();
        let derived = self
            .security
            .logins
            .run(move || imported::of_hash(user.as_str(), &hash));
        derived.await.ok_or(ChangeError::ShuttingDown)?.ok_or_else(|| {
            invalid(format_args!("the password hash has {bytes} bytes; one of SHA-256 has 36, one of SHA-512 has 68, and MD5 is refused"))
        })
    }

    /// Converts a plaintext password to the stored form of an imported one. If the user already has this password,
    /// returns the stored value unchanged.
    #[boxed]
    pub async fn import_password(
        &self,
        user: UserName,
        password: Secret,
    ) -> Result<ImportedPassword, AccessChangeError> {
        check_password(&password)?;
        let current = self
            .user(&user)
            .and_then(|record| record.amqp.password.clone());
        let derive = move || imported::of_password(user.as_str(), &password, current.as_ref());
        let derived = self.security.logins.run(derive).await;
        derived.ok_or(ChangeError::ShuttingDown)?.map_err(invalid)
    }

    /// Derives SCRAM credentials for a password that was just imported, so that SCRAM logins work at once.
    #[boxed]
    pub async fn complete_password(
        &self,
        user: UserName,
        stored: &ImportedPassword,
        password: Secret,
    ) {
        if let Some(record) = self
            .user(&user)
            .filter(|it| it.only_imported_password() == Some(stored))
        {
            let password_serial = record.password_serial;
            self.add_scram(
                PasswordLogin {
                    user,
                    password_serial,
                },
                password,
            )
            .await;
        }
    }

    /// Whether a change would have an effect, or why it would be refused.
    pub fn rehearse_amqp_user(&self, change: &AmqpUserChange) -> Result<bool, AccessChangeError> {
        self.check_user_name(&change.name)
            .map_err(AccessChangeError::Refused)?;
        let tried = self.access_state().would_change(change);
        let is_change = tried.map_err(AccessChangeError::Refused)?;
        self.check_all_read(RABBITMQ_SINCE)?;
        Ok(is_change)
    }

    /// Removes every user's permissions in a vhost, so that none applies to a later vhost of the same name.
    #[boxed]
    pub async fn clear_permissions(
        &self,
        caller: &Caller,
        vhost: &str,
    ) -> Result<(), AccessChangeError> {
        self.refresh_metadata().await;
        for (name, user) in self.users() {
            if user.amqp.permissions.contains_key(vhost) {
                let mut change = AmqpUserChange::new(name, UserExpectation::Existing);
                change.permissions.insert(vhost.to_owned(), None);
                match self
                    .change_access(caller, AccessChange::PutAmqpUser(change))
                    .await
                {
                    Ok(_) | Err(AccessChangeError::Refused(AccessRefusal::UnknownUser(_))) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Stores SCRAM credentials for an imported password whose plaintext is known to be correct. If that fails, for
    /// example without a quorum, the login still succeeds and the next login tries again.
    pub(super) async fn add_scram(&self, login: PasswordLogin, password: Secret) {
        if self
            .user(&login.user)
            .is_none_or(|user| !user.scram.is_empty())
        {
            return;
        }
        let stored = async {
            let change = AccessChange::AddScram {
                name: login.user.clone(),
                password_serial: login.password_serial,
                set: self.password_credentials(password).await.ok()?,
            };
            self.change_once(&Command::ChangeAccess(change)).await.ok()
        };
        if !matches!(timeout(SCRAM_WAIT_MAX, stored).await, Ok(Some(_))) {
            tracing::debug!(user = %login.user, "an imported password has no SCRAM credentials yet");
        }
    }
}
