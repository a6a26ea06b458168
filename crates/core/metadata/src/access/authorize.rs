//! The authoriser, with Kafka's semantics: deny beats allow, and without a rule nothing is allowed.
//!
//! It ignores whether the cluster is closed. A `user` of `None` is an anonymous client, and a `host` of `None` matches
//! only the rules for every host.

use std::net::IpAddr;

use model::access::{
    AccessRule, METRICS_RESOURCE, Operation, PatternType, Permission, Resource, ResourceType,
    TOPICS_ONLY_MARK, UserName,
};

use super::AccessState;
use super::name_tree::{NameTree, pattern_of};
use super::rules::RuleGroup;

/// The authoriser's verdict, with one rule that justifies it.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AccessDecision<'a> {
    Allowed(&'a AccessRule),
    Denied(&'a AccessRule),
    /// No rule matches, and the user's [`AmqpAccount`](super::AmqpAccount) allows it.
    Permitted,
    NoRule,
}

impl<'a> AccessDecision<'a> {
    /// Whether a rule or a permission allows the request, and no rule denies it.
    pub fn is_allowed(&self) -> bool {
        matches!(self, Self::Allowed(_) | Self::Permitted)
    }

    /// The rule that decided.
    pub fn rule(&self) -> Option<&'a AccessRule> {
        match *self {
            Self::Allowed(rule) | Self::Denied(rule) => Some(rule),
            Self::Permitted | Self::NoRule => None,
        }
    }
}

impl AccessState {
    /// Decides one request by the rules, and then by the user's tags and permissions.
    pub fn decide(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> AccessDecision<'_> {
        let record = || self.user(user?);
        match self.decide_by_rules(user, host, operation, resource) {
            AccessDecision::NoRule
                if record().is_some_and(|it| it.amqp.allows(operation, resource)) =>
            {
                AccessDecision::Permitted
            }
            decision => decision,
        }
    }

    /// Decides by the rules alone. Does not allocate; the time depends on the user's roles and the name's length.
    pub fn decide_by_rules(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> AccessDecision<'_> {
        let mut allowing = None;
        for group in self.groups(user, host, operation, resource.kind) {
            let matching = || matching(&group.names, resource);
            match group.permission {
                Permission::Allow => allowing = allowing.or_else(matching),
                Permission::Deny => {
                    if let Some(rule) = matching() {
                        return AccessDecision::Denied(rule);
                    }
                }
            }
        }
        allowing.map_or(AccessDecision::NoRule, AccessDecision::Allowed)
    }

    /// Whether the rules allow the operation on at least one resource of this type, existing or not (KIP-679). Stops at the
    /// first allow rule that no deny rule covers.
    pub fn allows_on_any(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        kind: ResourceType,
    ) -> bool {
        if kind == ResourceType::Cluster {
            let decision = self.decide(user, host, operation, Resource::CLUSTER);
            return decision.is_allowed();
        }
        let denying: Vec<&NameTree> = self
            .groups(user, host, operation, kind)
            .filter(|group| group.permission == Permission::Deny)
            .map(|group| &group.names)
            .collect();
        let is_denied = |name: &str, pattern: PatternType| {
            let mut trees = denying.iter();
            trees.any(|names| names.covering(name, pattern).is_some())
        };
        let takes_effect = |rule: &AccessRule| {
            let (name, pattern) = pattern_of(rule);
            !is_denied(name, pattern)
        };
        // A denied wildcard would otherwise cost a visit of every allow rule.
        !is_denied("", PatternType::Prefixed)
            && self.groups(user, host, operation, kind).any(|group| {
                group.permission == Permission::Allow && group.names.any(&takes_effect)
            })
    }

    /// Whether the operation is allowed on every resource of this type whose name starts with `prefix`.
    pub fn allows_prefix(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        kind: ResourceType,
        prefix: &str,
    ) -> bool {
        let mut is_allowed = false;
        for group in self.groups(user, host, operation, kind) {
            let names = &group.names;
            match group.permission {
                Permission::Allow => {
                    is_allowed |= names.covering(prefix, PatternType::Prefixed).is_some();
                }
                Permission::Deny if names.overlaps(prefix) => return false,
                Permission::Deny => {}
            }
        }
        is_allowed
    }

    /// The rules that apply to a request, whatever the resource's name.
    fn groups(
        &self,
        user: Option<&UserName>,
        host: Option<IpAddr>,
        operation: Operation,
        kind: ResourceType,
    ) -> impl Iterator<Item = &RuleGroup> + use<'_> {
        let record = user.and_then(|name| self.user(name));
        let roles = record.map(|record| &record.roles);
        let host = host.map(|host| host.to_canonical());
        let groups = self.rules.groups(user, roles, host, kind);
        groups.filter(move |group| applies(group, operation))
    }
}

/// The broadest rule that matches a resource. A topic whose name begins with `/` stands for something else.
fn matching<'a>(names: &'a NameTree, resource: Resource<'_>) -> Option<&'a AccessRule> {
    let name = resource.name;
    if resource.kind == ResourceType::Topic && name.starts_with('/') {
        if name == METRICS_RESOURCE {
            return names.literal(name);
        }
        if names.literal(TOPICS_ONLY_MARK).is_some() {
            return names.covering_by_name(name);
        }
    }
    names.covering(name, PatternType::Literal)
}

/// Only an allow rule implies other operations.
fn applies(group: &RuleGroup, wanted: Operation) -> bool {
    use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    match (group.operation, wanted) {
        (All, _) => true,
        (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs) => {
            group.permission == Permission::Allow
        }
        (named, _) => named == wanted,
    }
}

#[cfg(test)]
mod tests {
    use model::access::Grantee;

    use super::*;

    #[test]
    fn a_mark_narrows_only_its_own_wildcard_and_the_metrics_need_their_name() {
        let rule = |permission, pattern, name: &str| AccessRule {
            grantee: Grantee::Everyone,
            resource_type: ResourceType::Topic,
            pattern,
            name: name.to_owned(),
            host: None,
            operation: Operation::Read,
            permission,
        };
        let [allow, deny] =
            [Permission::Allow, Permission::Deny].map(|one| rule(one, PatternType::Literal, "*"));
        let mut state = AccessState::default();
        for (added, expected) in [
            (allow.clone(), [true, true, true, false]),
            (
                allow.topics_only_mark().unwrap(),
                [true, false, false, false],
            ),
            (
                rule(Permission::Allow, PatternType::Prefixed, "/queues/a"),
                [true, true, false, false],
            ),
            (
                rule(Permission::Allow, PatternType::Prefixed, "/"),
                [true, true, true, false],
            ),
            (
                rule(Permission::Allow, PatternType::Literal, METRICS_RESOURCE),
                [true; 4],
            ),
            (deny.clone(), [false, false, false, true]),
            (deny.topics_only_mark().unwrap(), [false, true, true, true]),
        ] {
            state
                .update_rules(std::slice::from_ref(&added), &[])
                .unwrap();
            let names = ["orders", "/queues/ab", "/exchanges/a", METRICS_RESOURCE];
            let is_allowed = |name| {
                state
                    .decide(None, None, Operation::Read, Resource::topic(name))
                    .is_allowed()
            };
            assert_eq!(names.map(is_allowed), expected, "{added}");
        }
    }
}
