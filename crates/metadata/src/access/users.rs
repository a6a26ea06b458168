//! Users with their credentials and roles.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::access::{RoleName, ScramCredential, ScramMechanism, UserName};

use super::check::{check_count, check_credential};
use super::{AccessCounts, AccessRefusal, AccessState, UserChange, UserExpectation};
use crate::limits::{ROLES_PER_USER_MAX, USERS_MAX};

/// A user. Its serial numbers are versions of the access state, so none is ever reused.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserRecord {
    /// Tells this user from earlier ones of the same name.
    pub serial: u64,
    /// Changes whenever a SCRAM credential is set or removed.
    pub password_serial: u64,
    /// At most one per mechanism, in the mechanisms' order.
    pub scram: Vec<ScramCredential>,
    pub roles: BTreeSet<RoleName>,
}

impl UserRecord {
    /// The user's credential for a mechanism.
    pub fn credential(&self, mechanism: ScramMechanism) -> Option<&ScramCredential> {
        self.scram.iter().find(|one| one.mechanism == mechanism)
    }

    fn update(&mut self, change: &UserChange, serial: u64) -> AccessCounts {
        let before = self.scram.len();
        self.scram
            .retain(|one| !change.remove.contains(&one.mechanism));
        let mut counts = AccessCounts {
            added: 0,
            removed: before - self.scram.len(),
        };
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
        let existing = self.users.get(&name);
        let is_new = existing.is_none();
        let mut user = match (existing, change.expect) {
            (Some(_), UserExpectation::Missing) => return Err(AccessRefusal::UserExists(name)),
            (None, UserExpectation::Existing) => return Err(AccessRefusal::UnknownUser(name)),
            (Some(user), _) => user.clone(),
            (None, _) => UserRecord {
                serial,
                password_serial: serial,
                scram: Vec::new(),
                roles: BTreeSet::new(),
            },
        };
        let mut counts = user.update(change, serial);
        counts.added += usize::from(is_new);
        check_count("users", self.users.len() + usize::from(is_new), USERS_MAX)?;
        check_count("roles of one user", user.roles.len(), ROLES_PER_USER_MAX)?;
        if user.password_serial == serial {
            counts.removed += self.delete_sessions_of(&name);
        }
        if !counts.is_zero() {
            Arc::make_mut(&mut self.users).insert(name, user);
        }
        Ok(counts)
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
