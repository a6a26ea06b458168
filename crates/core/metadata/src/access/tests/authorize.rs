use std::net::IpAddr;

use model::access::{
    AccessRule, CLUSTER_RESOURCE, Grantee, Operation, Permission, Resource, ResourceType, UserName,
};
use rand::Rng;

use super::{add, change, next_change, pick, rule, some_rule, user};
use crate::apply::tests::cluster_of;
use crate::test_seed::seeded;
use crate::{AccessChange, AccessDecision, AccessState, ClusterState, Command};

fn access_with(rules: Vec<AccessRule>) -> AccessState {
    let mut state = cluster_of(1);
    change(&mut state, add(rules));
    state.access().unwrap().clone()
}

#[test]
fn deny_beats_allow_and_only_allow_implies_describe() {
    let allow = rule("allow User:app read orders*");
    let deny = rule("deny User:* read orders-secret");
    let access = access_with(vec![allow.clone(), deny.clone()]);
    let (allowed, app) = (AccessDecision::Allowed(&allow), user("app"));
    for (operation, topic, wanted) in [
        (Operation::Read, "orders", allowed),
        (Operation::Read, "orders-secrets", allowed),
        (
            Operation::Read,
            "orders-secret",
            AccessDecision::Denied(&deny),
        ),
        (Operation::Describe, "orders-secret", allowed),
        (Operation::Read, "order", AccessDecision::NoRule),
        (Operation::Write, "orders", AccessDecision::NoRule),
    ] {
        let decision = access.decide(Some(&app), None, operation, Resource::topic(topic));
        assert_eq!(decision, wanted, "{operation} {topic}");
    }
}

#[test]
fn a_host_matches_also_when_it_is_mapped_into_ipv6() {
    let access = access_with(vec![AccessRule {
        host: Some([10, 0, 0, 1].into()),
        resource_type: ResourceType::Cluster,
        name: CLUSTER_RESOURCE.to_owned(),
        ..rule("allow User:ANONYMOUS alter x")
    }]);
    for (host, wanted) in [
        ("10.0.0.1", true),
        ("::ffff:10.0.0.1", true),
        ("10.0.0.2", false),
    ] {
        let host = Some(host.parse::<IpAddr>().unwrap());
        let decision = access.decide(None, host, Operation::Alter, Resource::CLUSTER);
        assert_eq!(decision.is_allowed(), wanted);
        let on_any = access.allows_on_any(None, host, Operation::Alter, ResourceType::Cluster);
        assert_eq!(on_any, wanted);
    }
}

/// The rules that apply to a request, by a scan.
fn scan<'a>(
    access: &'a AccessState,
    user: Option<&UserName>,
    host: Option<IpAddr>,
    wanted: Operation,
) -> Vec<&'a AccessRule> {
    let record = user.and_then(|name| access.user(name));
    let applies = |rule: &&AccessRule| {
        let is_grantee = match &rule.grantee {
            Grantee::Everyone => true,
            Grantee::Anonymous => user.is_none(),
            Grantee::User(name) => user == Some(name),
            Grantee::Role(role) => record.is_some_and(|record| record.roles.contains(role)),
        };
        let implied = match (rule.permission, rule.operation) {
            (Permission::Allow, Operation::Read) => Operation::Describe,
            (Permission::Allow, Operation::AlterConfigs) => Operation::DescribeConfigs,
            (_, Operation::All) => wanted,
            (_, named) => named,
        };
        is_grantee
            && (rule.host.is_none() || rule.host == host)
            && (rule.operation == wanted || implied == wanted)
    };
    access.rules_after(None).filter(applies).collect()
}

/// Every name of the random rules, and the empty one.
const STEMS: [&str; 15] = [
    "", "a", "b", "aa", "ab", "ba", "bb", "aaa", "aab", "aba", "abb", "baa", "bab", "bba", "bbb",
];

/// A stem with `z` stands for all the names below it that no rule mentions.
fn compare_with_scan(
    access: &AccessState,
    user: Option<&UserName>,
    host: Option<IpAddr>,
    operation: Operation,
) {
    let rules = scan(access, user, host, operation);
    let mut verdicts: Vec<(String, bool)> = Vec::new();
    for name in STEMS
        .iter()
        .flat_map(|stem| [stem.to_string(), format!("{stem}z")])
    {
        let topic = Resource::topic(&name);
        let exists = |permission: Permission| {
            let mut all = rules.iter();
            all.any(|rule| rule.permission == permission && rule.covers(topic))
        };
        let wanted = [Permission::Deny, Permission::Allow];
        let wanted = wanted.into_iter().find(|permission| exists(*permission));
        let decision = access.decide(user, host, operation, topic);
        let found = decision.rule();
        assert_eq!(
            found.map(|rule| rule.permission),
            wanted,
            "{name}: {rules:?}"
        );
        assert_eq!(decision.is_allowed(), wanted == Some(Permission::Allow));
        assert!(found.is_none_or(|rule| rule.covers(topic) && rules.contains(&rule)));
        verdicts.push((name, decision.is_allowed()));
    }
    let kind = ResourceType::Topic;
    let on_any = verdicts.iter().any(|(_, is_allowed)| *is_allowed);
    assert_eq!(
        access.allows_on_any(user, host, operation, kind),
        on_any,
        "{rules:?}"
    );
    for prefix in STEMS {
        let mut below = verdicts.iter().filter(|(name, _)| name.starts_with(prefix));
        let on_all = below.all(|(_, is_allowed)| *is_allowed);
        let found = access.allows_prefix(user, host, operation, kind, prefix);
        assert_eq!(found, on_all, "{prefix}: {rules:?}");
    }
}

#[test]
fn the_index_agrees_with_a_scan_while_rules_come_and_go() {
    use Operation::{Describe, DescribeConfigs, Read, Write};
    let mut rng = seeded();
    let users = [user("a"), user("b")];
    let users = [None, Some(&users[0]), Some(&users[1])];
    let hosts = [
        None,
        Some(IpAddr::from([10, 0, 0, 1])),
        Some(IpAddr::from([10, 0, 0, 2])),
    ];
    for _ in 0..30 {
        let mut state = cluster_of(1);
        let removal_rate = pick(&mut rng, &[0.02, 0.1, 0.4]);
        for _ in 0..40 {
            // Half of the rules differ only in their pattern, so that trees get deep.
            let varied = some_rule(&mut rng);
            let similar = AccessRule {
                grantee: Grantee::Everyone,
                host: None,
                operation: Operation::All,
                ..some_rule(&mut rng)
            };
            change(&mut state, add(vec![varied, similar]));
            let _ = state.apply(&Command::ChangeAccess(next_change(&mut rng)));
            let all = state.access().unwrap().rules_after(None);
            let remove = all
                .filter(|_| rng.random_bool(removal_rate))
                .cloned()
                .collect();
            change(
                &mut state,
                AccessChange::UpdateRules {
                    add: Vec::new(),
                    remove,
                },
            );

            let access = state.access().unwrap();
            let operation = pick(&mut rng, &[Read, Write, Describe, DescribeConfigs]);
            compare_with_scan(
                access,
                pick(&mut rng, &users),
                pick(&mut rng, &hosts),
                operation,
            );
            let grants_anonymous = access.rules_after(None).any(|rule| {
                rule.permission == Permission::Allow
                    && matches!(rule.grantee, Grantee::Everyone | Grantee::Anonymous)
            });
            assert_eq!(access.grants_anonymous(), grants_anonymous);
        }
        // An index built from a snapshot names the same rules.
        let restored = ClusterState::decode_snapshot(&state.encode_snapshot()).unwrap();
        for name in STEMS {
            let [ours, theirs] = [&state, &restored].map(|state| {
                let access = state.access().unwrap();
                access.decide(users[1], hosts[1], Describe, Resource::topic(name))
            });
            assert_eq!(ours, theirs);
        }
    }
}
