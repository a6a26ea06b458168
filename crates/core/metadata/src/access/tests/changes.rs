use model::access::{
    AccessRule, Operation, Resource, ResourceType, RoleName, ScramMechanism, TokenId,
};

use super::{add, add_user, change, next_change, quota, refusal, rule, token, user, with_password};
use crate::apply::tests::{cluster_id, cluster_of, refused, repeated};
use crate::command::FormCluster;
use crate::limits::{RULES_MAX, TOKENS_MAX, USERS_MAX};
use crate::test_seed::seeded;
use crate::{
    AccessChange, AccessRefusal, AccessState, ClusterLimits, ClusterState, Command, Effect,
    MetadataRefusal, UserChange, UserExpectation,
};

#[test]
fn only_a_new_cluster_forms_closed() {
    let form = Command::FormClosedCluster(FormCluster {
        cluster: cluster_id(),
        initial_brokers: 1,
        limits: ClusterLimits::default(),
    });
    let mut state = ClusterState::new();
    let early = Command::ChangeAccess(add_user("app"));
    assert_eq!(refused(&mut state, &early), MetadataRefusal::NotFormed);
    let effects = state.apply(&form).unwrap().effects;
    assert_eq!(effects, [Effect::ClusterFormed, Effect::AccessChanged]);
    assert!(state.access().unwrap().is_closed());
    assert_eq!(change(&mut state, AccessChange::SetClosed(false)), (1, 0));
    repeated(&mut state, &form);
    repeated(&mut cluster_of(1), &form);
}

#[test]
fn a_change_raises_the_version_once_and_leaves_clones_alone() {
    let mut rng = seeded();
    let mut state = cluster_of(1);
    let version = |state: &ClusterState| state.access().map_or(0, AccessState::version);
    for _ in 0..300 {
        let command = Command::ChangeAccess(next_change(&mut rng));
        let (before, bytes) = (state.clone(), state.encode_snapshot());
        let outcome = state.apply(&command);
        let has_changed = outcome.is_ok_and(|outcome| !outcome.effects.is_empty());
        assert_eq!(state != before, has_changed);
        assert_eq!(version(&state), version(&before) + u64::from(has_changed));
        assert_eq!(before.encode_snapshot(), bytes);
        let once = state.clone();
        let _ = state.apply(&command);
        assert_eq!(state, once, "{command:?} is not idempotent");
    }
}

#[test]
fn serials_change_with_the_password_and_with_the_user_but_not_with_roles() {
    let mut state = cluster_of(1);
    let put = |state: &mut ClusterState, put: UserChange| {
        change(state, AccessChange::PutUser(put));
        let record = state.access().unwrap().user(&user("app")).unwrap();
        (record.serial, record.password_serial)
    };
    let password = |byte| with_password("app", UserExpectation::Either, byte);
    assert_eq!(put(&mut state, password(1)), (1, 1));
    let with_role = UserChange {
        add_roles: vec![RoleName::new("readers").unwrap()],
        ..password(1)
    };
    assert_eq!(put(&mut state, with_role), (1, 1));
    assert_eq!(put(&mut state, password(2)), (1, 3));
    let without = UserChange {
        remove: vec![ScramMechanism::Sha256],
        ..UserChange::new(user("app"), UserExpectation::Existing)
    };
    assert_eq!(put(&mut state, without), (1, 4));
    change(&mut state, AccessChange::DeleteUser(user("app")));
    assert_eq!(put(&mut state, password(1)), (6, 6));
}

#[test]
fn a_user_must_be_as_expected_and_its_change_valid() {
    let mut state = cluster_of(1);
    let existing = AccessChange::PutUser(with_password("app", UserExpectation::Existing, 1));
    assert_eq!(
        refusal(&mut state, existing),
        AccessRefusal::UnknownUser(user("app"))
    );
    change(&mut state, add_user("app"));
    assert_eq!(
        refusal(&mut state, add_user("app")),
        AccessRefusal::UserExists(user("app"))
    );
    let faults: [fn(&mut UserChange); 5] = [
        |put| put.set[0].iterations = 4095,
        |put| put.set[0].salt.clear(),
        |put| put.set[0].mechanism = ScramMechanism::Sha512,
        |put| put.remove.push(ScramMechanism::Sha256),
        |put| {
            let role = |number: u8| RoleName::new(&number.to_string()).unwrap();
            put.add_roles = (0..33).map(role).collect();
        },
    ];
    for fault in faults {
        let mut put = with_password("app", UserExpectation::Existing, 1);
        fault(&mut put);
        refusal(&mut state, AccessChange::PutUser(put));
    }
}

#[test]
fn deleting_a_user_deletes_its_tokens_rules_and_quotas_and_no_others() {
    let mut state = cluster_of(1);
    for (id, name) in [(1, "a"), (2, "b"), (3, "c")] {
        change(&mut state, add_user(name));
        change(
            &mut state,
            AccessChange::CreateToken(token(id, name, 0, None)),
        );
        let rules = ResourceType::ALL.iter().map(|kind| AccessRule {
            resource_type: *kind,
            ..rule(&format!("deny User:{name} all kafka-cluster"))
        });
        change(&mut state, add(rules.collect()));
        let quotas = vec![
            quota(name, "-", 1.0),
            quota(name, "web", 1.0),
            quota("-", name, 1.0),
        ];
        change(&mut state, AccessChange::UpdateQuotas(quotas));
    }
    let delete = AccessChange::DeleteUser(user("b"));
    assert_eq!(change(&mut state, delete.clone()), (0, 1 + 1 + 6 + 2));
    assert_eq!(
        refusal(&mut state, delete),
        AccessRefusal::UnknownUser(user("b"))
    );
    let access = state.access().unwrap();
    assert_eq!(access.token(TokenId(2)), None);
    assert_eq!(access.tokens().count(), 2);
    assert_eq!(access.rules_after(None).count(), 12);
    assert_eq!(access.quotas().count(), 7);
}

#[test]
fn a_new_token_drops_those_that_expired_before_it() {
    let mut state = cluster_of(1);
    let create =
        |id, created, expires| AccessChange::CreateToken(token(id, "app", created, expires));
    assert_eq!(
        refusal(&mut state, create(1, 0, None)),
        AccessRefusal::UnknownUser(user("app"))
    );
    change(&mut state, add_user("app"));
    for (id, expires) in [(1, None), (2, Some(9)), (3, Some(10)), (4, Some(5))] {
        change(&mut state, create(id, 0, expires));
    }
    let delete = AccessChange::DeleteToken(TokenId(4));
    assert_eq!(change(&mut state, delete.clone()), (0, 1));
    assert_eq!(
        refusal(&mut state, delete),
        AccessRefusal::UnknownToken(TokenId(4))
    );
    assert_eq!(change(&mut state, create(5, 10, None)), (1, 1));
    refusal(&mut state, create(5, 11, None));
    let tokens = state.access().unwrap().tokens();
    assert_eq!(
        tokens.map(|token| token.id().0).collect::<Vec<_>>(),
        [1, 3, 5]
    );
}

#[test]
fn rules_change_all_or_none_and_only_real_changes_count() {
    let mut state = cluster_of(1);
    let [a, b, c] = ["a", "b", "c"].map(|name| rule(&format!("allow User:app read {name}")));
    let faults: [fn(&mut AccessRule); 4] = [
        |rule| rule.name.clear(),
        |rule| rule.name = "x".repeat(513),
        |rule| rule.resource_type = ResourceType::Cluster,
        |rule| rule.host = "::ffff:10.0.0.1".parse().ok(),
    ];
    for fault in faults {
        let mut bad = b.clone();
        fault(&mut bad);
        refusal(&mut state, add(vec![a.clone(), bad]));
    }
    let update = |add: &[&AccessRule], remove: &AccessRule| AccessChange::UpdateRules {
        add: add.iter().copied().cloned().collect(),
        remove: vec![remove.clone()],
    };
    refusal(&mut state, update(&[&a], &a));
    assert_eq!(change(&mut state, update(&[&a, &a, &b], &c)), (2, 0));
    assert_eq!(change(&mut state, update(&[&a, &c], &b)), (1, 1));
    let access = state.access().unwrap();
    for after in [&a, &b] {
        assert_eq!(access.rules_after(Some(after)).collect::<Vec<_>>(), [&c]);
    }
}

#[test]
#[ignore = "long"]
fn a_full_state_takes_no_more_and_survives_a_snapshot() {
    let mut state = cluster_of(1);
    for number in 0..USERS_MAX {
        change(&mut state, add_user(&number.to_string()));
    }
    // Sessions neither use up the limit of tokens nor fail at it.
    let session = |id: u64, expires| AccessChange::CreateSession {
        token: token(u64::MAX - id, "0", 0, Some(expires)),
        password_serial: 1,
    };
    change(&mut state, session(1, 9));
    for id in 0..TOKENS_MAX as u64 {
        change(
            &mut state,
            AccessChange::CreateToken(token(id, "0", 0, None)),
        );
    }
    change(&mut state, session(2, 0));
    let template = rule("allow User:0 read x*");
    let numbered = |number: usize| AccessRule {
        name: format!("topic-{number}-"),
        ..template.clone()
    };
    change(&mut state, add((0..RULES_MAX).map(numbered).collect()));
    let one_more_token = AccessChange::CreateToken(token(u64::MAX, "0", 1, None));
    for one_more in [add_user("app"), one_more_token, add(vec![template])] {
        assert!(matches!(
            refusal(&mut state, one_more),
            AccessRefusal::TooMany { .. }
        ));
    }
    let restored = ClusterState::decode_snapshot(&state.encode_snapshot()).unwrap();
    assert_eq!(restored, state);
    let access = restored.access().unwrap();
    for (topic, wanted) in [("topic-99999-eu", true), ("topic-100000-eu", false)] {
        let decision = access.decide(
            Some(&user("0")),
            None,
            Operation::Read,
            Resource::topic(topic),
        );
        assert_eq!(decision.is_allowed(), wanted);
    }
}

#[test]
fn debug_output_shows_no_salt_key_or_digest() {
    let put = AccessChange::PutUser(with_password("app", UserExpectation::Missing, 221));
    let create = AccessChange::CreateToken(token(1, "app", 0, None));
    let mut state = cluster_of(1);
    for one in [put, create] {
        let command = Command::ChangeAccess(one);
        state.apply(&command).unwrap();
        let access = state.access().unwrap();
        let shown = format!("{command:?} {access:?} {:?}", access.user(&user("app")));
        assert!(!shown.contains("221") && !shown.contains("222"), "{shown}");
    }
}
