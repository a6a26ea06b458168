use broker::{AccessChange, UserChange, UserExpectation, from_salted_password};
use model::access::{AccessRule, Operation, Permission, Resource, ResourceType, ScramMechanism};

use super::{add_rule, allow, certified, change, origin, put_user, start, user, with_key};

fn on_cluster(grantee: &str, operation: Operation) -> AccessRule {
    AccessRule {
        resource_type: ResourceType::Cluster,
        ..allow(grantee, operation, Resource::CLUSTER.name)
    }
}

#[tokio::test]
async fn a_rule_and_its_mark_count_as_one_and_leave_together() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    put_user(broker, "app", None).await;
    let rule = allow("User:app", Operation::Read, "*");
    let mark = rule.topics_only_mark().unwrap();
    let caller = broker.caller(&certified("app"));
    let both = vec![rule.clone(), mark.clone()];
    let alone = vec![rule];
    // What is added and removed, the counts, and whether a topic and a queue may be read.
    for (add, remove, counts, may) in [
        (&both, &vec![], (1, 0), [true, false]),
        (&both, &vec![], (0, 0), [true, false]),
        (&alone, &vec![], (1, 0), [true, true]),
        (&both, &vec![], (1, 0), [true, false]),
        (&vec![], &alone, (0, 1), [false, false]),
    ] {
        let add = add.clone();
        let remove = remove.clone();
        let changed = change(broker, AccessChange::UpdateRules { add, remove }).await;
        assert_eq!((changed.added, changed.removed), counts);
        let names = ["orders", "/queues/mail"].map(Resource::topic);
        assert_eq!(names.map(|name| caller.may(Operation::Read, name)), may);
    }
    assert!(!broker.has_rule(&mark));
    node.stop().await;
}

#[tokio::test]
async fn the_metrics_have_a_right_of_their_own_which_no_wildcard_gives() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    add_rule(broker, allow("User:*", Operation::Read, "*")).await;
    let caller = broker.caller(&origin(true));
    let remedy = caller.check_metrics().unwrap_err().to_string();
    assert!(
        remedy.ends_with("allow anonymous describe topic /metrics`"),
        "{remedy}"
    );
    add_rule(broker, allow("User:*", Operation::Describe, "/metrics")).await;
    caller.check_metrics().unwrap();
    let refusal = caller.check(Operation::Describe, Resource::CLUSTER);
    let refusal = refusal.unwrap_err().to_string();
    assert!(!refusal.contains("strand security allow"), "{refusal}");

    add_rule(broker, on_cluster("User:*", Operation::Describe)).await;
    let deny = AccessRule {
        permission: Permission::Deny,
        ..allow("User:*", Operation::Describe, "/metrics")
    };
    add_rule(broker, deny).await;
    assert!(!caller.may_read_metrics());
    node.stop().await;
}

#[tokio::test]
async fn stored_rules_and_passwords_that_mislead_are_listed() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    put_user(broker, "app", Some("old")).await;
    let mut half = UserChange::new(user("app"), UserExpectation::Existing);
    half.set = vec![from_salted_password(
        ScramMechanism::Sha512,
        vec![1; 64],
        4096,
        &[2; 64],
    )];
    change(broker, AccessChange::PutUser(half)).await;
    for rule in [
        allow("User:CN=app,O=Acme", Operation::Read, "orders"),
        allow("User:app", Operation::Read, "*"),
        allow("User:app", Operation::Read, "a,b"),
        allow("User:app", Operation::Read, "orders"),
        allow("User:later", Operation::Read, "orders"),
        allow("Role:admins", Operation::All, "*"),
        on_cluster("Role:admins", Operation::All),
    ] {
        // Earlier releases stored rules without checking their names.
        let add = vec![rule];
        let remove = Vec::new();
        let command = metadata::Command::ChangeAccess(AccessChange::UpdateRules { add, remove });
        broker.change(command).await.unwrap();
    }
    let expected = [
        "user `app` has an earlier password for SCRAM-SHA-256",
        "not as its subject `CN=app,O=Acme`",
        "`strand security allow --topics-only app read topic '*'` leaves them out",
        "no topic can be named `a,b`",
        "User:later have no effect: there is no such user",
    ];
    let warnings = broker.access_warnings();
    assert_eq!(warnings.len(), expected.len(), "{warnings:#?}");
    for (warning, part) in warnings.iter().zip(expected) {
        assert!(warning.contains(part), "{warning}");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_check_knows_what_a_right_on_the_cluster_allows() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    for operation in [Operation::Describe, Operation::Create] {
        add_rule(broker, on_cluster("User:*", operation)).await;
    }
    for (operation, name, is_allowed) in [
        (Operation::Describe, "/metrics", true),
        (Operation::Describe, "orders", false),
        (Operation::Create, "orders", true),
        (Operation::Create, "/queues/mail", false),
    ] {
        let rule = broker.deciding_rule(None, None, operation, Resource::topic(name));
        assert_eq!(rule.is_some(), is_allowed, "{operation} {name}");
    }
    node.stop().await;
}

#[tokio::test]
async fn a_user_named_like_a_subject_may_have_rules_once_it_can_log_in_by_a_token_or_jwt() {
    let node = start(with_key(true)).await;
    let broker = &node.broker;
    let [by_token, by_jwt, missing] = ["uid=a,ou=x", "uid=b,ou=x", "uid=c,ou=x"].map(user);
    let are_users =
        || [&by_token, &by_jwt, &missing].map(|one| broker.why_not_a_user(one).is_none());
    for name in [&by_token, &by_jwt] {
        put_user(broker, name.as_str(), None).await;
    }
    let admin = broker.admin_caller();
    let created = broker.create_token(&admin, by_token.clone(), None).await;
    created.unwrap();
    assert_eq!(are_users(), [true, false, false]);
    drop(broker.jwt_key_requests());
    assert_eq!(are_users(), [true, true, false]);
    node.stop().await;
}

#[tokio::test]
async fn a_mark_that_an_older_broker_has_left_behind_is_listed() {
    let node = start(with_key(true)).await;
    let rule = allow("User:ANONYMOUS", Operation::Read, "*");
    add_rule(&node.broker, rule.topics_only_mark().unwrap()).await;
    let warnings = node.broker.access_warnings();
    let remedy = "`strand security revoke anonymous read topic /topics-only` removes it";
    assert!(warnings.concat().ends_with(remedy), "{warnings:?}");
    node.stop().await;
}
