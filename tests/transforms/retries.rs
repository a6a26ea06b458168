//! A retry overwrites no newer value in a compacted destination.

use serde_json::json;
use strandline_tests::harness::Broker;

use crate::transforms::stage::{Stage, broker, header};

/// The transform `t` has written these lines of `in` to the compacted `table`, and to `log`. Strings have failed.
fn transformed(source_policy: &str, lines: &str) -> Broker {
    let broker = broker();
    for (topic, policy) in [
        ("in", source_policy),
        ("table", "compact"),
        ("log", "delete"),
    ] {
        broker.ok(&format!(
            "topic create {topic} --partitions 1 --config cleanup.policy={policy}"
        ));
    }
    broker
        .feed("produce in --key-separator = --null-marker NULL", lines)
        .ok();
    let line = "t --from in --to table,log --tombstones pass";
    broker.create(line, &both(". + 0")).ok();
    broker.drained("t");
    broker
}

/// Writes each output of a program to both destinations.
fn both(program: &str) -> String {
    format!(r#"{program} | (., emit({{to: "log"}}))"#)
}

fn retry(broker: &Broker, program: &str) {
    broker
        .feed("transform update t --yes --file -", program)
        .ok();
    broker.ok("transform retry t");
    broker.drained("t");
}

#[test]
fn a_retry_from_a_compacted_source_writes_only_the_last_record_of_a_key() {
    let lines = "ann=\"1\"\nann=2\nbob=\"3\"\nbob=NULL\neve=\"4\"\neve=\"5\"\njoe=6\njoe=\"0\"";
    for is_cleaned in [false, true] {
        let broker = transformed("compact", lines);
        if is_cleaned {
            broker.ok("topic compact in --wait");
        }
        retry(&broker, &both("tonumber | select(. > 0)"));
        assert_eq!(broker.values("table"), ["2", "NULL", "6", "5", "NULL"]);
        assert_eq!(broker.values("log"), ["2", "NULL", "6", "1", "3", "4", "5"]);
        broker.described("t", |it| it["open_errors"] == 0);
    }
}

#[test]
fn a_record_of_another_source_stays_an_error_if_its_key_may_have_a_newer_value() {
    let broker = transformed("delete", "ann=\"1\"\nann=2\nbob=\"3\"\neve=\"4\"");
    let program = r#"tonumber | if . == 4 then emit({key: "ann"}) else . end"#;
    retry(&broker, program);
    assert_eq!(broker.values("table"), ["2", "3"]);
    broker.described("t", |it| it["open_errors"] == 2);
    let errors = broker.records("t.errors");
    let open = errors.last_chunk::<2>().unwrap();
    assert_eq!(
        json!([open[0]["key"], open[1]["key"]]),
        json!(["ann", "eve"])
    );
    for error in open {
        assert!(header(error, "transform.reason").contains("may have a newer value"));
    }
}
