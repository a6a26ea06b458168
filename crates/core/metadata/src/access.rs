//! Users, tokens, rules and quotas, and the authoriser that evaluates the rules.
//!
//! Nothing here verifies a secret or knows a connection: the caller says who the client is.

mod amqp_account;
mod authorize;
mod change;
mod check;
mod name_pattern;
mod name_tree;
pub(crate) mod quotas;
pub(crate) mod rules;
mod sessions;
pub(crate) mod tokens;
mod users;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use model::access::{AccessRule, QuotaEntity, QuotaKey, QuotaRate, TokenId, UserName};

pub use amqp_account::{AmqpAccount, AmqpUserChange, VhostPatterns};
pub use authorize::AccessDecision;
pub(crate) use change::AccessCounts;
pub use change::{AccessChange, AccessRefusal, UserChange, UserExpectation};
pub use check::{check_credential, check_quota, check_rule};
pub use name_pattern::NamePattern;
pub use tokens::TokenRecord;
pub use users::UserRecord;

use crate::state::ClusterState;
use quotas::QuotaTable;
use rules::RuleTable;
use tokens::TokenTable;

/// The cluster's access control. Clones share their parts; a change copies the part it touches if that is shared.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct AccessState {
    pub(crate) is_closed: bool,
    pub(crate) version: u64,
    pub(crate) users: Arc<BTreeMap<UserName, UserRecord>>,
    pub(crate) tokens: Arc<TokenTable>,
    /// Which tokens are sessions, by user, oldest first. Absent until the first session.
    pub(crate) sessions: Option<Arc<BTreeMap<UserName, Vec<TokenId>>>>,
    pub(crate) rules: Arc<RuleTable>,
    pub(crate) quotas: Arc<QuotaTable>,
}

impl ClusterState {
    /// `None` until the cluster forms closed or an [`AccessChange`] is accepted.
    pub fn access(&self) -> Option<&AccessState> {
        self.access.as_ref()
    }
}

impl AccessState {
    /// Whether brokers enforce the rules.
    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Grows with every change. At least 1 in a cluster's state.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The user with this name.
    pub fn user(&self, name: &UserName) -> Option<&UserRecord> {
        self.users.get(name)
    }

    /// All users, by name.
    pub fn users(&self) -> impl Iterator<Item = (&UserName, &UserRecord)> {
        self.users.iter()
    }

    /// The token with this id. It may have expired.
    pub fn token(&self, id: TokenId) -> Option<&TokenRecord> {
        self.tokens.get(id)
    }

    /// All tokens including sessions, by id. Some may have expired.
    pub fn tokens(&self) -> impl Iterator<Item = &TokenRecord> {
        self.tokens.iter()
    }

    /// The rules greater than `after`, which need not exist, in ascending order.
    pub fn rules_after(
        &self,
        after: Option<&AccessRule>,
    ) -> impl Iterator<Item = &AccessRule> + use<'_> {
        self.rules.after(after)
    }

    /// Whether exactly this rule exists.
    pub fn has_rule(&self, rule: &AccessRule) -> bool {
        self.rules.contains(rule)
    }

    /// Whether some allow rule names `User:ANONYMOUS` or `User:*`.
    pub fn grants_anonymous(&self) -> bool {
        self.rules.grants_anonymous()
    }

    /// All quotas, by entity and key.
    pub fn quotas(&self) -> impl Iterator<Item = (&QuotaEntity, QuotaKey, QuotaRate)> {
        let entities = self.quotas.entities.iter();
        entities.flat_map(|quota| {
            let rates = quota.rates.iter();
            rates.map(move |(key, rate)| (&quota.entity, *key, *rate))
        })
    }

    /// Whether any quota is set.
    pub fn has_quotas(&self) -> bool {
        !self.quotas.entities.is_empty()
    }

    /// The quota of a client in Kafka's order of precedence (KIP-55), with the entity that matched. Does not allocate.
    pub fn quota(
        &self,
        user: &str,
        client_id: &str,
        key: QuotaKey,
    ) -> Option<(&QuotaEntity, QuotaRate)> {
        self.quotas.most_specific(user, client_id, key)
    }

    /// The version once the current change is applied.
    pub(crate) fn next_version(&self) -> u64 {
        self.version.saturating_add(1)
    }

    /// The number of users, tokens, rules and quota entities together.
    pub(crate) fn entries(&self) -> usize {
        self.users.len() + self.tokens.len() + self.rules.len() + self.quotas.entities.len()
    }
}

impl fmt::Debug for AccessState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AccessState")
            .field("is_closed", &self.is_closed)
            .field("version", &self.version)
            .field("users", &self.users.len())
            .field("tokens", &self.tokens.len())
            .field("rules", &self.rules.len())
            .field("quota_entities", &self.quotas.entities.len())
            .finish()
    }
}

#[cfg(test)]
pub(crate) mod tests;
