//! Users with their credentials and roles.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::access::{ImportedPassword, RoleName, ScramCredential, ScramMechanism, UserName};

use super::check::{check_count, check_credential};
use super::{AccessCounts, AccessRefusal, AccessState, AmqpAccount, UserChange, UserExpectation};
use crate::limits::{ROLES_PER_USER_MAX, USERS_MAX};

/// A user. Its serial numbers are versions of the access state, so none is ever reused.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserRecord {
    /// Tells this user from earlier ones of the same name.
    pub serial: u64,
    /// Changes whenever a password is set or removed.
    pub password_serial: u64,
    /// At most one per mechanism, in the mechanisms' order.
    pub scram: Vec<ScramCredential>,
    pub roles: BTreeSet<RoleName>,
    pub amqp: Arc<AmqpAccount>,
}

impl UserRecord {
    /// The user's credential for a mechanism.
    pub fn credential(&self, mechanism: ScramMechanism) -> Option<&ScramCredential> {
        self.scram.iter().find(|one| one.mechanism == mechanism)
    }

    /// Whether it can log in by a password.
    pub fn has_password(&self) -> bool {
        !self.scram.is_empty() || self.amqp.password.is_some()
    }

    /// Its imported password, until that has SCRAM credentials.
    pub fn only_imported_password(&self) -> Option<&ImportedPassword> {
        self.amqp
            .password
            .as_ref()
            .filter(|_| self.scram.is_empty())
    }

    fn update(&mut self, change: &UserChange, serial: u64) -> AccessCounts {
        let before = self.scram.len();
        self.scram
            .retain(|one| !change.remove.contains(&one.mechanism));
        let mut counts = AccessCounts {
            added: 0,
            removed: before - self.scram.len(),
        };
        if self.amqp.is_imported && !(change.set.is_empty() && change.remove.is_empty()) {
            let account = Arc::make_mut(&mut self.amqp);
            (account.is_imported, account.password) = (false, None);
            counts.removed += 1;
        }
        for credential in &change.set {
            if !self.scram.contains(credential) {
                self.scram
                    .retain(|one| one.mechanism != credential.mechanism);
                self.scram.push(credential.clone());
                counts.added += 1;
            }
        }
        self.scram.sort_by_key(|one| one.mechanism);
        if !counts.is_zero() {
            self.password_serial = serial;
        }
        for role in &change.remove_roles {
            counts.removed += usize::from(self.roles.remove(role));
        }
        for role in &change.add_roles {
            counts.added += usize::from(self.roles.insert(role.clone()));
        }
        counts
    }
}

impl AccessState {
    pub(crate) fn put_user(&mut self, change: &UserChange) -> Result<AccessCounts, AccessRefusal> {
        check_change(change)?;
        let name = change.name.clone();
        let serial = self.next_version();
        let is_new = !self.users.contains_key(&name);
        let mut user = self.expected_user(&name, change.expect)?;
        let mut counts = user.update(change, serial);
        counts.added += usize::from(is_new);
        check_count("roles of one user", user.roles.len(), ROLES_PER_USER_MAX)?;
        if user.password_serial == serial {
            counts.removed += self.delete_sessions_of(&name);
        }
        if !counts.is_zero() {
            Arc::make_mut(&mut self.users).insert(name, user);
        }
        Ok(counts)
    }

    /// A copy of the user, or a new one if there is room for it.
    pub(super) fn expected_user(
        &self,
        name: &UserName,
        expect: UserExpectation,
    ) -> Result<UserRecord, AccessRefusal> {
        match (self.users.get(name), expect) {
            (Some(_), UserExpectation::Missing) => Err(AccessRefusal::UserExists(name.clone())),
            (None, UserExpectation::Existing) => Err(AccessRefusal::UnknownUser(name.clone())),
            (Some(user), _) => Ok(user.clone()),
            (None, _) => {
                check_count("users", self.users.len() + 1, USERS_MAX).map(|()| UserRecord {
                    serial: self.next_version(),
                    password_serial: self.next_version(),
                    scram: Vec::new(),
                    roles: BTreeSet::new(),
                    amqp: Arc::default(),
                })
            }
        }
    }

    pub(crate) fn delete_user(&mut self, name: &UserName) -> Result<AccessCounts, AccessRefusal> {
        if !self.users.contains_key(name) {
            return Err(AccessRefusal::UnknownUser(name.clone()));
        }
        Arc::make_mut(&mut self.users).remove(name);
        let removed = 1
            + self.delete_tokens_of(name)
            + self.delete_rules_of(name)
            + self.delete_quotas_of(name);
        Ok(AccessCounts { added: 0, removed })
    }
}

fn check_change(change: &UserChange) -> Result<(), AccessRefusal> {
    let mut mechanisms: BTreeSet<_> = change.remove.iter().copied().collect();
    for credential in &change.set {
        check_credential(credential)?;
        if !mechanisms.insert(credential.mechanism) {
            return Err(AccessRefusal::invalid(format!(
                "the {} credential is changed twice; set or remove it once",
                credential.mechanism
            )));
        }
    }
    let removed: BTreeSet<_> = change.remove_roles.iter().collect();
    match change.add_roles.iter().find(|role| removed.contains(*role)) {
        Some(role) => Err(AccessRefusal::invalid(format!(
            "role `{role}` is both assigned and unassigned; do one of them"
        ))),
        None => Ok(()),
    }
}
