//! `strand exchange import`.

use serde_json::{Value, json};
use strandline_tests::harness::Broker;

use super::queues::{assert_fails, column, describe};

/// A whole broker in the format of RabbitMQ's export.
const DEFINITIONS: &str = r#"{
  "rabbit_version": "4.1.0",
  "users": [{"name": "shop", "password": "secret"}, {"name": "odd", "password_hash": "c2VjcmV0", "tags": []}],
  "vhosts": [{"name": "/"}, {"name": "läden", "metadata": {"default_queue_type": "quorum"}}],
  "permissions": [{"user": "shop", "vhost": "läden", "configure": ".*", "write": ".*", "read": ".*"}],
  "topic_permissions": [],
  "parameters": [{"component": "shovel", "vhost": "/", "name": "to-eu", "value": {"dest-uri": "amqp://u:secret@eu"}}],
  "global_parameters": [{"name": "cluster_name", "value": "rabbit@one"}],
  "policies": [{"vhost": "/", "name": "limit", "pattern": "^mail", "apply-to": "queues", "priority": 1,
    "definition": {"max-length": 100, "ha-mode": "all", "federation-upstream-set": "all"}}],
  "queues": [
    {"name": "mail", "vhost": "/", "durable": true, "auto_delete": false, "arguments": {"x-message-ttl": 60000}},
    {"name": "amq.gen-1", "vhost": "/", "durable": true, "auto_delete": true, "arguments": {}},
    {"name": "orders", "vhost": "läden", "durable": true, "auto_delete": false, "type": "quorum", "arguments": {}}
  ],
  "exchanges": [
    {"name": "events", "vhost": "/", "type": "headers", "durable": true, "auto_delete": false, "internal": false},
    {"name": "shards", "vhost": "/", "type": "x-random", "durable": true, "arguments": {}}
  ],
  "bindings": [
    {"source": "events", "vhost": "/", "destination": "mail", "destination_type": "queue", "routing_key": "",
      "arguments": {"x-match": "all", "version": 2}},
    {"source": "shards", "vhost": "/", "destination": "mail", "destination_type": "queue", "routing_key": "1"}
  ]
}"#;

const KINDS: [&str; 5] = ["vhosts", "policies", "exchanges", "queues", "bindings"];

#[track_caller]
fn import(broker: &Broker, options: &str, file: &[u8]) -> Value {
    broker
        .piped(&format!("exchange import - --json {options}"), file)
        .ok()
        .json()
}

fn counted(summary: &Value, what: &str) -> [u64; 5] {
    KINDS.map(|kind| summary["counts"][kind][what].as_u64().unwrap_or(0))
}

#[test]
fn a_broker_is_imported_once_after_a_dry_run_that_changes_nothing() {
    let broker = Broker::start();
    let file = DEFINITIONS.as_bytes();
    let planned = import(&broker, "--dry-run", file);
    assert_eq!(column(&broker, "queue list", "name"), json!([]));
    assert_eq!(column(&broker, "exchange vhost list", "name"), json!(["/"]));
    let done = import(&broker, "", file);
    assert_eq!(done["counts"], planned["counts"]);
    assert_eq!(counted(&done, "created"), [1, 1, 1, 2, 1]);
    assert_eq!(counted(&done, "not_imported"), [0, 0, 1, 1, 1]);
    for options in ["", "--dry-run"] {
        let again = import(&broker, options, file);
        assert_eq!(counted(&again, "created"), [0; 5]);
        assert_eq!(counted(&again, "existed"), [2, 1, 1, 2, 1]);
    }

    assert_eq!(
        broker.json("security permission list"),
        json!([{"user": "shop", "vhost": "läden", "configure": ".*", "write": ".*", "read": ".*"}])
    );
    broker.typed("queue create new --vhost läden").ok();
    assert_eq!(
        describe(&broker, "new --vhost läden")["amqp_type"],
        "quorum"
    );
    let mail = describe(&broker, "mail");
    assert_eq!(mail["arguments"], json!({"x-message-ttl": 60_000}));
    assert_eq!(mail["settings"]["max_length"], 100);
    assert_eq!(
        describe(&broker, "orders --vhost läden")["amqp_type"],
        "quorum"
    );
    let routed = column(&broker, "exchange route events -H version=2", "queues");
    assert_eq!(routed, json!([["mail"]]));
}

#[test]
fn what_is_left_out_is_named_with_a_remedy_and_without_secrets() {
    let broker = Broker::start();
    let text = broker
        .piped("exchange import -", DEFINITIONS.as_bytes())
        .ok()
        .text();
    for words in [
        "users not imported: odd",
        "--allow-plaintext-passwords",
        "parameters not imported: to-eu",
        "no shovels",
        "the type x-random is not supported",
        "bindings not imported: shards -> queue mail",
        "queues not imported: amq.gen-1",
        "federation in policies not imported: limit",
    ] {
        assert!(text.contains(words), "{words} in {text}");
    }
    assert!(
        !text.contains("secret") && !text.contains("c2VjcmV0"),
        "{text}"
    );
}

#[test]
fn a_file_reads_the_same_however_it_was_saved() {
    let broker = Broker::start();
    let expected = import(&broker, "--dry-run", DEFINITIONS.as_bytes());
    let windows = format!("\u{feff}{}", DEFINITIONS.replace('\n', "\r\n"));
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("definitions (1).json");
    for bytes in [
        windows.clone().into_bytes(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ] {
        std::fs::write(&path, bytes).unwrap();
        let arguments = [
            "exchange",
            "import",
            path.to_str().unwrap(),
            "--dry-run",
            "--json",
        ];
        let ran = broker.strand(&arguments).ok();
        assert_eq!(ran.json(), expected);
        assert_eq!(ran.stderr, "");
    }
}

#[test]
fn a_bad_file_imports_nothing_and_a_refused_definition_spares_the_others() {
    let broker = Broker::start();
    assert_fails(
        &broker,
        "exchange import /no/such.json",
        3,
        "FILE_NOT_FOUND",
    );
    let (cut, _) = DEFINITIONS.split_once("\"bindings\"").unwrap();
    let refused = broker.piped("exchange import -", cut.as_bytes()).exits(4);
    assert!(refused.stderr.contains("at line"), "{refused}");
    assert_eq!(column(&broker, "queue list", "name"), json!([]));

    broker.typed("queue create mail").ok();
    let partly = broker
        .piped("exchange import - --json", DEFINITIONS.as_bytes())
        .exits(4);
    assert_eq!(partly.json_error()["reason"], "DECLARED_DIFFERENTLY");
    assert_eq!(partly.json()["refused"][0]["name"], "mail");
    assert_eq!(counted(&partly.json(), "created"), [1, 1, 1, 1, 1]);
}

#[test]
#[ignore = "long"]
fn thousands_of_queues_of_one_vhost_go_where_the_option_says() {
    let broker = Broker::start();
    let names = || (0..3_000).map(|number| format!("q{number}"));
    let binding = |name: String| json!({"source": "amq.direct", "destination": name, "destination_type": "queue", "routing_key": name});
    let queues: Vec<_> = names().map(|name| json!({"name": name})).collect();
    let bindings: Vec<_> = names().map(binding).collect();
    let file = json!({"queues": queues, "bindings": bindings}).to_string();
    let done = import(&broker, "--vhost shop", file.as_bytes());
    assert_eq!(counted(&done, "created"), [1, 0, 0, 3_000, 3_000]);
    let listed = column(&broker, "queue list --vhost shop", "name");
    assert_eq!(listed.as_array().unwrap().len(), 3_000);
    let routed = column(
        &broker,
        "exchange route amq.direct -k q2999 --vhost shop",
        "queues",
    );
    assert_eq!(routed, json!([["q2999"]]));
}

#[test]
fn a_dry_run_gives_the_verdict_of_the_import() {
    let broker = Broker::start();
    broker.typed("queue create differs").ok();
    broker.typed("topic create taken").ok();
    let policy =
        |name, pattern| json!({"name": name, "pattern": pattern, "definition": {"max-length": 1}});
    let stream = |name| json!({"name": name, "type": "stream"});
    let binding = |name| json!({"source": "x", "destination": name, "destination_type": "queue"});
    let mut queues = vec![
        stream("app:events"),
        stream("taken"),
        json!({"name": "differs", "durable": false}),
        json!({"name": "invalid", "arguments": {"x-expires": 0}}),
    ];
    // The bindings come in a later request than their ends.
    queues.extend((0..500).map(|number| json!({"name": format!("q{number}")})));
    let file = json!({
        "policies": [policy("spares", r".*(?<!\.dlq)$"), policy("unsupported", "(?<=a)b")],
        "exchanges": [{"name": "x", "type": "direct"}],
        "queues": queues,
        "bindings": (["app:events", "differs", "invalid", "q0"].map(binding)),
    });
    let [dry, real] = ["--dry-run", ""].map(|option| {
        let command = format!("exchange import - --json {option}");
        broker
            .piped(&command, file.to_string().as_bytes())
            .exits(4)
            .json()
    });
    assert_eq!(counted(&real, "created"), [0, 1, 1, 501, 3]);
    assert_eq!(counted(&real, "refused"), [0, 1, 0, 3, 1]);
    assert_eq!(dry["counts"], real["counts"]);
    assert_eq!(dry["refused"], real["refused"]);
}
