//! An option is used, is refused, or gets a warning that it has no effect.

use kafka_wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use serde_json::json;
use strandline_tests::harness::kafka::ask;
use strandline_tests::harness::{Broker, SecretFiles, SecuredBroker, eventually, strand, words};

#[test]
fn no_option_of_an_exchange_is_dropped_in_silence() {
    let broker = Broker::start();
    broker.typed("queue create q").ok();
    broker.typed("exchange create e --argument a=1").ok();
    for (line, code, words) in [
        ("create f --argument a=1 --argument a=2", 2, "two values"),
        (
            "create f --alternate a --argument alternate-exchange=b",
            2,
            "two values",
        ),
        (
            "bind e --queue q --argument a=1 --argument a=2",
            2,
            "two values",
        ),
        ("route e -H a=1 -H a=2", 2, "two values"),
        ("publish e body -H a=1 -H a=2", 2, "two values"),
        (
            "publish e body --delay 1s -H x-strandline-delay=5",
            2,
            "two values",
        ),
        ("policy set p ^x max-length=1 max-length=2", 2, "two values"),
        ("policy set p ^x ha-mode=all", 0, "`ha-mode` has no effect"),
        (
            "policy set p ^x max-length=1 --apply-to exchanges",
            0,
            "no setting of exchanges",
        ),
        (
            "policy set p ^x alternate-exchange=e --apply-to queues",
            0,
            "no setting of queues",
        ),
        ("vhost create shop --vhost /", 0, "--vhost has no effect"),
        ("bindings misspelt", 0, "misspelt"),
        ("bindings e --queue misspelt", 0, "misspelt"),
    ] {
        let ran = broker.typed(&format!("exchange {line}")).exits(code);
        assert!(ran.stderr.contains(words), "{ran}");
    }
    for line in [
        "create e --argument a=1",
        "bindings e",
        "policy set p ^x max-length=1",
    ] {
        let ran = broker.typed(&format!("exchange {line}")).ok();
        assert!(!ran.stderr.contains("warning"), "{ran}");
    }
    let again = broker.typed("exchange create e --argument a=2 --json").ok();
    assert!(again.stderr.contains("keeps its arguments"), "{again}");
    assert_eq!(again.json()["arguments"], json!({"a": 1}));
}

#[test]
fn no_option_of_security_is_dropped_in_silence() {
    let (broker, files) = (Broker::start(), SecretFiles::default());
    broker.typed("security deny app read topic *").ok();
    let with_ca = format!(
        "user add app --ca-file ca.pem --kafka-to {}",
        files.path("app")
    );
    let revoke = "revoke app read topic * --deny --topics-only";
    for (line, code, words) in [
        ("key", 0, "--server has no effect"),
        (
            "user add app --no-password --ca-file ca.pem",
            2,
            "--ca-file",
        ),
        (with_ca.as_str(), 0, "--ca-file has no effect"),
        (revoke, 3, "also covers queues"),
        ("deny app write topic * --topics-only", 0, ""),
        ("revoke app write topic * --deny --topics-only", 0, ""),
        ("revoke app read topic * --deny", 0, ""),
    ] {
        let ran = broker.typed(&format!("security {line}")).exits(code);
        assert!(ran.stderr.contains(words), "{ran}");
    }
}

#[test]
fn the_settings_are_printed_as_json_if_that_is_asked_for() {
    let line = "broker --print-config --json --default-partitions 3 --grpc 127.0.0.1:4321";
    let printed = strand(&words(line), b"").ok().json();
    assert_eq!(
        printed["default_partitions"],
        json!({"value": 3, "source": "flag --default-partitions"})
    );
    assert_eq!(printed["grpc"]["value"], "127.0.0.1:4321");
    for (name, setting) in printed.as_object().unwrap() {
        assert_eq!(
            setting["value"].is_null(),
            setting["source"].is_null(),
            "{name}"
        );
    }
}

#[test]
fn a_dry_run_shows_its_plan_and_fails_for_a_user_who_may_not_act() {
    let secured = SecuredBroker::with(&[]);
    secured.add_user("app");
    secured.admin("security allow app describe cluster");
    let line = "cluster drain 0 --dry-run --json";
    let refused = secured.strand_as("app", line, b"").exits(4);
    assert!(refused.stderr.contains("NOT_ALLOWED"), "{refused}");
    assert_eq!(refused.json()["broker"], 0);
    secured.admin("security allow app alter cluster");
    secured.strand_as("app", line, b"").ok();
}

#[test]
fn the_log_names_the_configs_of_a_kafka_client_that_are_not_in_force() {
    let broker = Broker::start();
    let configs = [
        ("max.message.bytes", "104857600"),
        ("durability", "page-cache"),
        ("flush.messages", "1"),
    ];
    let configs = configs.map(|(name, value)| CreatableTopicConfig {
        name: name.to_owned(),
        value: Some(value.to_owned()),
    });
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: "t".to_owned(),
            num_partitions: 1,
            replication_factor: 1,
            configs: configs.into(),
            ..CreatableTopic::default()
        }],
        ..CreateTopicsRequest::default()
    };
    assert_eq!(ask(broker.kafka(), &request, 7).topics[0].error_code, 0);
    for (event, value) in [
        ("max.message.bytes is lowered", "104857600"),
        ("stored but not in force", "flush.messages"),
    ] {
        let is_it = |line: &str| line.contains(event) && line.contains(value);
        eventually(event, || broker.log().lines().any(is_it).then_some(()));
    }
}
