//! The rules and their index: by grantee, then by resource type and host, then by permission and operation, then by
//! name. The hash maps are never iterated, so replicas decide alike.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::ops::Bound;
use std::sync::Arc;

use model::access::{
    AccessRule, Grantee, Operation, PatternType, Permission, ResourceType, RoleName, UserName,
};

use super::check::{check_count, check_rule};
use super::name_tree::NameTree;
use super::{AccessCounts, AccessRefusal, AccessState};
use crate::limits::RULES_MAX;

/// Everything but `sorted` is derived from it.
#[derive(Clone, Default)]
pub(crate) struct RuleTable {
    sorted: BTreeSet<Arc<AccessRule>>,
    everyone: GranteeRules,
    anonymous: GranteeRules,
    users: HashMap<UserName, GranteeRules>,
    roles: HashMap<RoleName, GranteeRules>,
    /// The number of allow rules in `everyone` and `anonymous`.
    anonymous_grants: usize,
}

/// One grantee's rules by resource type and host. Each list is sorted by permission and operation.
type GranteeRules = HashMap<(ResourceType, Option<IpAddr>), Vec<RuleGroup>>;

/// Rules that differ only in their pattern. Not empty.
#[derive(Clone)]
pub(super) struct RuleGroup {
    pub(super) permission: Permission,
    pub(super) operation: Operation,
    pub(super) names: NameTree,
}

impl PartialEq for RuleTable {
    fn eq(&self, other: &Self) -> bool {
        self.sorted == other.sorted
    }
}

impl Eq for RuleTable {}

impl RuleTable {
    pub(crate) fn len(&self) -> usize {
        self.sorted.len()
    }

    pub(crate) fn after(
        &self,
        after: Option<&AccessRule>,
    ) -> impl Iterator<Item = &AccessRule> + use<'_> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let bounds: (Bound<&AccessRule>, Bound<&AccessRule>) = (start, Bound::Unbounded);
        let rules = self.sorted.range::<AccessRule, _>(bounds);
        rules.map(|rule| &**rule)
    }

    pub(super) fn contains(&self, rule: &AccessRule) -> bool {
        self.sorted.contains(rule)
    }

    pub(super) fn grants_anonymous(&self) -> bool {
        self.anonymous_grants > 0
    }

    /// The rules for one client and resource type: the client's own, then its roles', then everyone's.
    pub(super) fn groups<'a>(
        &'a self,
        user: Option<&UserName>,
        roles: Option<&'a BTreeSet<RoleName>>,
        host: Option<IpAddr>,
        kind: ResourceType,
    ) -> impl Iterator<Item = &'a RuleGroup> + use<'a> {
        let own = match user {
            Some(user) => self.users.get(user),
            None => Some(&self.anonymous),
        };
        let roles = roles.into_iter().flatten();
        let by_role = roles.filter_map(move |role| self.roles.get(role));
        let grantees = own.into_iter().chain(by_role).chain([&self.everyone]);
        grantees.flat_map(move |rules: &'a GranteeRules| {
            let of_host = host.and_then(|host| rules.get(&(kind, Some(host))));
            let of_any_host = rules.get(&(kind, None));
            of_host.into_iter().chain(of_any_host).flatten()
        })
    }

    /// The rule must pass [`check_rule`].
    pub(crate) fn insert(&mut self, rule: AccessRule) {
        let rule = Arc::new(rule);
        if !self.sorted.insert(Arc::clone(&rule)) {
            return;
        }
        self.anonymous_grants += usize::from(is_anonymous_grant(&rule));
        let rules = self.rules_of(&rule.grantee);
        let groups = rules.entry((rule.resource_type, rule.host)).or_default();
        let at = match position(groups, &rule) {
            Ok(at) => at,
            Err(at) => {
                let group = RuleGroup {
                    permission: rule.permission,
                    operation: rule.operation,
                    names: NameTree::default(),
                };
                groups.reserve_exact(1);
                groups.insert(at, group);
                at
            }
        };
        groups[at].names.insert(&rule);
    }

    fn remove(&mut self, rule: &AccessRule) {
        if !self.sorted.remove(rule) {
            return;
        }
        self.anonymous_grants -= usize::from(is_anonymous_grant(rule));
        let rules = self.rules_of(&rule.grantee);
        let scope = (rule.resource_type, rule.host);
        if let Some(groups) = rules.get_mut(&scope)
            && let Ok(at) = position(groups, rule)
        {
            groups[at].names.remove(rule);
            groups.retain(|group| !group.names.is_empty());
            if groups.is_empty() {
                rules.remove(&scope);
            }
        }
        if rules.is_empty() {
            match &rule.grantee {
                Grantee::User(user) => self.users.remove(user),
                Grantee::Role(role) => self.roles.remove(role),
                Grantee::Everyone | Grantee::Anonymous => None,
            };
        }
    }

    fn rules_of(&mut self, grantee: &Grantee) -> &mut GranteeRules {
        match grantee {
            Grantee::Everyone => &mut self.everyone,
            Grantee::Anonymous => &mut self.anonymous,
            Grantee::User(user) => self.users.entry(user.clone()).or_default(),
            Grantee::Role(role) => self.roles.entry(role.clone()).or_default(),
        }
    }
}

fn position(groups: &[RuleGroup], rule: &AccessRule) -> Result<usize, usize> {
    let wanted = (rule.permission, rule.operation);
    groups.binary_search_by_key(&wanted, |group| (group.permission, group.operation))
}

fn is_anonymous_grant(rule: &AccessRule) -> bool {
    rule.permission == Permission::Allow
        && matches!(rule.grantee, Grantee::Everyone | Grantee::Anonymous)
}

impl AccessState {
    pub(crate) fn update_rules(
        &mut self,
        add: &[AccessRule],
        remove: &[AccessRule],
    ) -> Result<AccessCounts, AccessRefusal> {
        add.iter().try_for_each(check_rule)?;
        let mut add: BTreeSet<&AccessRule> = add.iter().collect();
        let mut remove: BTreeSet<&AccessRule> = remove.iter().collect();
        if let Some(rule) = add.intersection(&remove).next() {
            return Err(AccessRefusal::invalid(format!(
                "the rule \"{rule}\" is both added and removed; do one of them"
            )));
        }
        add.retain(|rule| !self.has_rule(rule));
        remove.retain(|rule| self.has_rule(rule));
        let (added, removed) = (add.len(), remove.len());
        check_count("rules", self.rules.len() + added - removed, RULES_MAX)?;
        for rule in remove {
            Arc::make_mut(&mut self.rules).remove(rule);
        }
        for rule in add {
            Arc::make_mut(&mut self.rules).insert(rule.clone());
        }
        Ok(AccessCounts { added, removed })
    }

    pub(super) fn delete_rules_of(&mut self, user: &UserName) -> usize {
        // Sorts directly before the user's rules: no rule has an empty name.
        let before = AccessRule {
            grantee: Grantee::User(user.clone()),
            resource_type: ResourceType::Topic,
            pattern: PatternType::Literal,
            name: String::new(),
            host: None,
            operation: Operation::All,
            permission: Permission::Deny,
        };
        let owned: Vec<AccessRule> = self
            .rules_after(Some(&before))
            .take_while(|rule| rule.grantee == before.grantee)
            .cloned()
            .collect();
        for rule in &owned {
            Arc::make_mut(&mut self.rules).remove(rule);
        }
        owned.len()
    }
}
