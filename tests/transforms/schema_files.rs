//! Schemas as people keep them in files, and as transforms take them to their destinations.

use rustix::process::getpriority_process;
use serde_json::json;
use strandline_tests::harness::SecretFiles;

use crate::transforms::stage::{ORDER, Stage, assert_refused, broker, header, workers_of};

#[test]
fn a_files_format_is_found_whatever_its_form_and_name() {
    let (broker, files) = (broker(), SecretFiles::default());
    let add = |name: &str, text: &str| {
        broker.feed(
            &format!("schema add {name} {}", files.write(name, text)),
            "",
        )
    };
    let reference = json!([{"name": "Order", "subject": "ORDER.AVSC", "version": 1}]);
    for (name, text, kind) in [
        ("ORDER.AVSC", ORDER.to_owned(), "AVRO"),
        ("avro.json", ORDER.to_owned(), "AVRO"),
        ("request.json", json!({"schema": ORDER}).to_string(), "AVRO"),
        (
            "typed.json",
            json!({"schema": "{}", "schemaType": "JSON"}).to_string(),
            "JSON",
        ),
        (
            "named.json",
            json!({"schema": r#"["null","Order"]"#, "references": reference}).to_string(),
            "AVRO",
        ),
        (
            "own.json",
            json!({"type": "object", "schema": "mine"}).to_string(),
            "JSON",
        ),
    ] {
        add(name, &text).ok();
        assert_eq!(
            broker.ok(&format!("schema show {name} --json")).json()["type"],
            kind
        );
    }
    assert_refused(
        add("nested.json", "{\n\"schema\": {}}"),
        "line 2: this is a request",
    );
    assert_refused(add("broken.avsc", "{\n\"type\" 1}"), "line 2");
}

#[test]
fn the_option_version_names_a_schemas_version() {
    let broker = broker();
    for text in ["\"int\"", "\"long\""] {
        broker.feed("schema add s - --type avro", text).ok();
    }
    assert_eq!(broker.ok("schema show s --version 1").text(), "\"int\"\n");
    broker.ok("schema delete s --version 2 --yes");
    assert_eq!(broker.ok("schema show s").text(), "\"int\"\n");
}

#[test]
fn a_destinations_level_holds_in_whatever_order_the_versions_arrive() {
    let broker = broker();
    broker.ok("schema compatibility none in-value");
    for kind in ["int", "long", "boolean"] {
        broker
            .feed("schema add in-value - --type avro", format!("\"{kind}\""))
            .ok();
    }
    // The second version, then the first, which cannot read it; then the third, which reads neither.
    let records = "\0\0\0\0\x02\x02\n\0\0\0\0\x01\x04\n\0\0\0\0\x03\x01";
    broker.feed("produce in", records).ok();
    broker.ok("schema compatibility full-transitive strict-value");
    for (name, expected) in [("backward", &["1", "2"][..]), ("strict", &["1"])] {
        broker
            .create(&format!("{name} --from in --to {name}"), ".")
            .ok();
        broker.drained(name);
        assert_eq!(broker.values(name), expected);
        let error = &broker.records(&format!("{name}.errors"))[0];
        assert!(
            header(error, "transform.reason").contains("incompatible"),
            "{error}"
        );
    }
}

#[test]
fn a_new_schema_is_read_at_the_brokers_priority() {
    let broker = broker();
    broker.feed("schema add s - --type avro", ORDER).ok();
    let priorities = workers_of(broker.pid())
        .into_iter()
        .map(|it| getpriority_process(Some(it)));
    assert_eq!(Vec::from_iter(priorities), [getpriority_process(None)]);
}
