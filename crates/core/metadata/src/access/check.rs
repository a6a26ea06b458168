//! What a rule, quota or credential must satisfy to be stored, and the invariants of the access state.

use std::collections::BTreeSet;

use model::access::{
    AccessRule, CLUSTER_RESOURCE, PRINCIPAL_NAME_BYTES_MAX, QuotaChange, QuotaEntity, QuotaName,
    ResourceType, ScramCredential,
};

use super::quotas::EntityQuotas;
use super::{AccessRefusal, AccessState, UserRecord};
use crate::limits::{
    QUOTA_CLIENT_ID_BYTES_MAX, QUOTA_ENTITIES_MAX, ROLES_PER_USER_MAX, RULE_NAME_BYTES_MAX,
    RULES_MAX, SALT_BYTES_MAX, TOKENS_MAX, USERS_MAX,
};

/// Checks that a rule can be added.
///
/// # Errors
/// Its name is empty, too long or not the cluster's, or its host is not in canonical form.
pub fn check_rule(rule: &AccessRule) -> Result<(), AccessRefusal> {
    check_length(
        "a rule's resource name",
        rule.name.len(),
        RULE_NAME_BYTES_MAX,
    )?;
    if rule.resource_type == ResourceType::Cluster && rule.name != CLUSTER_RESOURCE {
        return Err(AccessRefusal::invalid(format!(
            "a rule for the cluster must use the resource name `{CLUSTER_RESOURCE}`"
        )));
    }
    match rule.host {
        Some(host) if host != host.to_canonical() => Err(AccessRefusal::invalid(format!(
            "no client has the address {host}; write {}",
            host.to_canonical()
        ))),
        _ => Ok(()),
    }
}

/// Checks that a quota can be set or removed.
///
/// # Errors
/// It names neither a user nor a client id, or a name is empty or too long.
pub fn check_quota(change: &QuotaChange) -> Result<(), AccessRefusal> {
    check_entity(&change.entity)
}

fn check_entity(entity: &QuotaEntity) -> Result<(), AccessRefusal> {
    if entity.user.is_none() && entity.client_id.is_none() {
        return Err(AccessRefusal::invalid(
            "a quota needs a user, a client id or both",
        ));
    }
    if let Some(QuotaName::Named(name)) = &entity.user {
        check_length("a quota's user name", name.len(), PRINCIPAL_NAME_BYTES_MAX)?;
    }
    if let Some(QuotaName::Named(id)) = &entity.client_id {
        check_length("a quota's client id", id.len(), QUOTA_CLIENT_ID_BYTES_MAX)?;
    }
    Ok(())
}

/// Checks that a credential can be stored.
///
/// # Errors
/// Its iteration count or the size of its salt is out of bounds, or its keys do not fit its mechanism.
pub fn check_credential(credential: &ScramCredential) -> Result<(), AccessRefusal> {
    let allowed = ScramCredential::ITERATIONS;
    if !allowed.contains(&credential.iterations) {
        return Err(AccessRefusal::invalid(format!(
            "a SCRAM credential cannot have {} iterations; use {} to {}",
            credential.iterations,
            allowed.start(),
            allowed.end()
        )));
    }
    check_length("a SCRAM salt", credential.salt.len(), SALT_BYTES_MAX)?;
    let bytes = credential.mechanism.key_bytes();
    if credential.stored_key.len() != bytes || credential.server_key.len() != bytes {
        return Err(AccessRefusal::invalid(format!(
            "the keys of a {} credential must have {bytes} bytes",
            credential.mechanism
        )));
    }
    Ok(())
}

pub(super) fn check_length(what: &str, bytes: usize, limit: usize) -> Result<(), AccessRefusal> {
    match (1..=limit).contains(&bytes) {
        true => Ok(()),
        false => Err(AccessRefusal::invalid(format!(
            "{what} cannot have {bytes} bytes; use 1 to {limit}"
        ))),
    }
}

pub(super) fn check_count(what: &str, count: usize, limit: usize) -> Result<(), AccessRefusal> {
    match count <= limit {
        true => Ok(()),
        false => Err(AccessRefusal::TooMany {
            what: what.to_owned(),
            limit: limit as u64,
        }),
    }
}

impl AccessState {
    /// Describes the first violated invariant, if any. Visits every user, token and quota. Rules are checked before
    /// they enter the index.
    pub(crate) fn broken_invariant(&self) -> Option<&'static str> {
        let serials: BTreeSet<u64> = self.users.values().map(|user| user.serial).collect();
        let quotas = &self.quotas.entities;
        let is_valid =
            |quota: &EntityQuotas| !quota.rates.is_empty() && check_entity(&quota.entity).is_ok();
        let checks = [
            (self.version > 0, "the access state has a version"),
            (
                self.users.len() <= USERS_MAX
                    && self.tokens.len() <= TOKENS_MAX + self.session_count()
                    && self.rules.len() <= RULES_MAX
                    && quotas.len() <= QUOTA_ENTITIES_MAX,
                "users, tokens, rules and quotas are within their limits",
            ),
            (
                serials.len() == self.users.len()
                    && (self.users.values())
                        .all(|user| (user.serial..=self.version).contains(&user.password_serial)),
                "each user has unique, issued serial numbers",
            ),
            (
                self.users.values().all(is_well_formed),
                "each user has one valid credential per mechanism and roles within the limit",
            ),
            (
                self.tokens().all(|token| self.user(&token.user).is_some()),
                "each token belongs to a user",
            ),
            (
                self.are_sessions_valid(),
                "each user's sessions are distinct tokens of that user, within the limit",
            ),
            (
                quotas.is_sorted_by(|left, right| left.entity < right.entity)
                    && quotas.iter().all(is_valid),
                "quota entities are valid, ascending, and have a rate",
            ),
        ];
        let broken = checks.into_iter().find(|(holds, _)| !holds);
        broken.map(|(_, invariant)| invariant)
    }
}

fn is_well_formed(user: &UserRecord) -> bool {
    let scram = &user.scram;
    user.roles.len() <= ROLES_PER_USER_MAX
        && scram.is_sorted_by(|left, right| left.mechanism < right.mechanism)
        && scram.iter().all(|one| check_credential(one).is_ok())
}
