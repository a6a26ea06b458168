//! Tests of reading and planning an import.

use strandline_client::{AmqpPassword, AmqpValue};

use super::file::parse;
use super::plan::{ImportDefinition, ImportItem, ImportPlan};

fn plan(text: &str, vhost: Option<&str>) -> ImportPlan {
    ImportPlan::of(parse(text).unwrap(), vhost).unwrap()
}

fn labels(plan: &ImportPlan) -> Vec<String> {
    plan.items.iter().map(ImportItem::label).collect()
}

#[test]
fn a_queue_gets_the_arguments_that_its_clients_declare() {
    let text = r#"{"queues": [{"name": "q", "type": "rabbit_quorum_queue",
        "arguments": {"x-message-ttl": 6e4, "x-max-length": 5000000000, "weight": 0.5, "code": "7"}}]}"#;
    let items = plan(text, None).items;
    let ImportDefinition::Queue(queue) = &items[1].definition else {
        panic!("{items:?}");
    };
    assert!(queue.amqp_defaults && !queue.is_transient);
    assert_eq!(queue.arguments["x-queue-type"], AmqpValue::from("quorum"));
    assert_eq!(queue.arguments["x-message-ttl"], AmqpValue::Integer(60_000));
    assert_eq!(
        queue.arguments["x-max-length"],
        AmqpValue::Integer(5_000_000_000)
    );
    assert_eq!(queue.arguments["weight"], AmqpValue::Number(0.5));
    assert_eq!(queue.arguments["code"], AmqpValue::from("7"));
}

#[test]
fn the_vhost_option_selects_from_a_broker_and_places_a_single_vhost() {
    let whole = r#"{"vhosts": [{"name": "/"}, {"name": "a"}],
        "queues": [{"name": "p", "vhost": "/"}, {"name": "q", "vhost": "a", "arguments": []}]}"#;
    assert_eq!(labels(&plan(whole, None)), ["/", "a", "p", "q in a"]);
    assert_eq!(labels(&plan(whole, Some("a"))), ["a", "q in a"]);
    assert!(ImportPlan::of(parse(whole).unwrap(), Some("b")).is_err());
    let single = r#"{"queues": [{"name": "q"}], "policies": null}"#;
    assert_eq!(labels(&plan(single, Some("b"))), ["b", "q in b"]);
}

#[test]
fn built_in_things_are_skipped_and_a_binding_shares_the_fate_of_its_ends() {
    let text = r#"{"exchanges": [{"name": "amq.topic", "type": "topic"}, {"name": "h", "type": "x-random"}],
        "queues": [{"name": "h"}],
        "bindings": [{"source": "", "destination": "h", "destination_type": "queue"},
            {"source": "h", "destination": "h", "destination_type": "queue"},
            {"source": "amq.topic", "destination": "h", "destination_type": "queue"}]}"#;
    let plan = plan(text, None);
    assert_eq!(labels(&plan), ["/", "h", "amq.topic -> queue h (key '')"]);
    let left_out: Vec<_> = plan.omissions.0.into_values().flatten().collect();
    assert_eq!(left_out, ["h", "h -> queue h (key '')"]);
}

#[test]
fn what_a_policy_says_of_streams_or_federation_is_listed_as_left_out() {
    let text = r#"{"queues": [{"name": "s", "type": "stream"}], "policies": [
        {"name": "age", "pattern": "", "definition": {"max-age": "1D"}},
        {"name": "addressed", "pattern": "", "apply-to": "streams", "definition": {"max-length-bytes": 1}},
        {"name": "bytes", "pattern": "", "definition": {"max-length-bytes": 1}},
        {"name": "federated", "pattern": "", "definition": {"federation-upstream-set": "all"}}]}"#;
    let plan = plan(text, None);
    assert_eq!(labels(&plan), ["/", "bytes", "federated", "s"]);
    let left_out: Vec<_> = plan.omissions.0.into_values().flatten().collect();
    assert_eq!(left_out, ["federated", "age", "addressed", "bytes"]);
}

#[test]
fn no_user_gets_more_than_rabbitmq_gave_it() {
    let text = r#"{"users": [{"name": "guest", "password": "guest", "tags": "administrator"}, {"name": "own", "password": "p"},
            {"name": "md5", "password_hash": "AAAAAAAAAAAAAAAAAAAAAAAAAAA="}, {"name": "app", "tags": "management, team"}],
        "permissions": [{"user": "own", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
            {"user": "app", "vhost": "/", "configure": "^(?!pay)", "write": ".*", "read": ".*"},
            {"user": "app", "vhost": "v", "configure": "", "write": "^other", "read": "^ev"}],
        "topic_permissions": [{"user": "app", "vhost": "/", "exchange": "events", "write": "^eu", "read": ".*"},
            {"user": "app", "vhost": "v", "exchange": "events", "write": "", "read": ""}]}"#;
    let mut plan = plan(text, None);
    let changes = plan
        .users
        .changes(&[("own".to_owned(), None)].into(), &mut plan.omissions);
    let [(name, app)] = &changes[..] else {
        panic!("{changes:?}")
    };
    assert_eq!(
        (name.as_str(), &app.password),
        ("app", &Some(AmqpPassword::Hash(Vec::new())))
    );
    assert_eq!(app.tags.as_deref().unwrap(), ["management", "team"]);
    let patterns = app
        .set_permissions
        .iter()
        .map(|it| [&*it.configure, &it.write, &it.read]);
    assert_eq!(
        patterns.collect::<Vec<_>>(),
        [["", "", ".*"], ["", "^other", ""]]
    );
    let left_out: Vec<_> = plan.omissions.0.into_values().flatten().collect();
    assert_eq!(
        left_out,
        [
            "guest",
            "own",
            "md5",
            "configure of app",
            "own",
            "write of app",
            "read of app in v"
        ]
    );
}

#[test]
fn one_vhost_brings_only_its_users_and_a_file_without_passwords_keeps_theirs() {
    let text = r#"{"vhosts": [{"name": "v"}], "users": [{"name": "a"}, {"name": "b"}],
        "permissions": [{"user": "a", "vhost": "v", "write": "", "read": ""}, {"user": "a", "vhost": "/", "write": "", "read": ""}]}"#;
    let mut plan = plan(text, Some("v"));
    let changes = plan.users.changes(
        &[("a".to_owned(), Some(Vec::new()))].into(),
        &mut plan.omissions,
    );
    let [(_, a)] = &changes[..] else {
        panic!("{changes:?}")
    };
    assert_eq!((&a.password, a.set_permissions.len()), (&None, 1));
}

#[test]
fn a_repeated_import_revokes_what_rabbitmq_has_and_one_vhost_makes_no_administrator() {
    let text = r#"{"vhosts": [{"name": "v"}, {"name": "revoked"}], "users": [{"name": "a", "tags": ["administrator"]}],
        "permissions": [{"user": "a", "vhost": "v", "write": "", "read": ""}]}"#;
    let change = |vhost, existing| {
        let mut plan = plan(text, vhost);
        plan.users
            .changes(&existing, &mut plan.omissions)
            .remove(0)
            .1
    };
    let vhosts = ["v", "revoked", "only-here"].map(String::from).to_vec();
    assert_eq!(
        change(None, [("a".to_owned(), Some(vhosts))].into()).clear_permissions,
        ["revoked"]
    );
    assert_eq!(change(Some("v"), [].into()).tags.unwrap(), ["policymaker"]);
}
