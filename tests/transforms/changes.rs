//! Change data capture: from Debezium's envelopes to a compacted topic of rows, with derived schemas.

use serde_json::{Value, json};
use strandline_tests::harness::Broker;

use crate::transforms::pages::{example, run_example};
use crate::transforms::stage::{Stage, assert_refused, broker, header, parsed};

const PAGE: &str = include_str!("../../docs/use/change-data-capture.md");
const SOURCE: &str = "shop.public.customers";
const CITY: &str = r#",{"name":"city","type":["null","string"],"default":null}"#;

/// An envelope whose row has these columns after the first four.
fn avro(columns: &str) -> String {
    format!(
        r#"{{"type":"record","name":"Envelope","namespace":"shop","fields":[
        {{"name":"before","default":null,"type":["null",{{"type":"record","name":"Value","fields":[
            {{"name":"id","type":"int"}},{{"name":"email","type":"string"}},
            {{"name":"phone","type":["null","string"],"default":null}},{{"name":"card","type":"string"}}{columns}]}}]}},
        {{"name":"after","default":null,"type":["null","Value"]}},{{"name":"op","type":"string"}}]}}"#
    )
}

fn protobuf(columns: &str) -> String {
    format!(
        r#"syntax = "proto3"; package shop; message Envelope {{
            Value before = 1; Value after = 2; string op = 3;
            message Value {{ int32 id = 1; string email = 2; optional string phone = 3; string card = 4; {columns} }}
        }}"#
    )
}

fn add_version(broker: &Broker, kind: &str, text: &str) {
    (broker.feed(&format!("schema add {SOURCE}-value - --type {kind}"), text)).ok();
}

/// With the subject's latest version. `columns` are added to the row.
fn insert(broker: &Broker, id: u32, columns: &str) {
    let row =
        format!(r#"{{"id":{id},"email":"a@example.com","phone":"123456","card":"4111"{columns}}}"#);
    produce(broker, &format!(r#"{id}={{"after":{row},"op":"c"}}"#));
}

fn produce(broker: &Broker, line: &str) {
    (broker.feed(
        &format!("produce {SOURCE} --schema --key-separator ="),
        line,
    ))
    .ok();
}

fn schema_of(broker: &Broker, subject: &str) -> Value {
    broker.ok(&format!("schema show {subject} --json")).json()
}

#[test]
fn the_example_masks_rows_deletes_them_and_follows_an_added_column() {
    for (kind, versions) in [
        ("avro", [avro(""), avro(CITY)]),
        ("protobuf", [protobuf(""), protobuf("string city = 5;")]),
    ] {
        let broker = broker();
        add_version(&broker, kind, &versions[0]);
        insert(&broker, 1, "");
        run_example(&broker, example(PAGE, 0));
        broker.drained("customers");
        add_version(&broker, kind, &versions[1]);
        insert(&broker, 2, r#","city":"Oslo""#);
        produce(
            &broker,
            r#"1={"before":{"id":1,"email":"","card":""},"op":"d"}"#,
        );
        assert_eq!(broker.drained("customers")["errors"], 0, "{kind}");

        let records = broker.records("customers");
        assert_eq!(
            [&records[2]["key"], &records[2]["value"]],
            [&json!("1"), &Value::Null]
        );
        let mut rows = parsed(&broker.values("customers")[..2]);
        for row in &mut rows {
            assert_eq!(row["email"].take().as_str().unwrap().len(), 64);
        }
        let expected = [
            json!({"id": 1, "email": null, "phone": "**3456"}),
            json!({"id": 2, "email": null, "phone": "**3456", "city": "Oslo"}),
        ];
        assert_eq!(rows, expected, "{kind}");
        let latest = schema_of(&broker, "customers-value");
        assert!(
            latest["version"] == 2 && !latest.to_string().contains("card"),
            "{latest}"
        );
        broker.ok("topic compact customers --wait");
        assert!(
            broker
                .records("customers")
                .iter()
                .all(|it| it["key"] == "2" || it["value"].is_null())
        );
    }
}

#[test]
fn a_row_that_a_condition_excludes_is_deleted_under_its_hashed_key() {
    let broker = broker();
    add_version(&broker, "avro", &avro(""));
    insert(&broker, 1, "");
    produce(
        &broker,
        r#"1={"after":{"id":1,"email":"","card":""},"op":"u"}"#,
    );
    produce(&broker, r#"1={"op":"d"}"#);
    let program = ".after | if .phone then del(.id) else null end | emit({key: ($key | hash)})";
    broker
        .create(
            &format!("t --from {SOURCE} --to rows --compact --tombstones drop"),
            program,
        )
        .ok();
    broker.drained("t");
    let records = broker.records("rows");
    assert_eq!(
        Vec::from_iter(records.iter().map(|it| it["value"].is_null())),
        [false, true, true]
    );
    assert!(records[0]["key"] != "1" && records.iter().all(|it| it["key"] == records[0]["key"]));
}

#[test]
fn a_preview_shows_the_rows_and_registers_nothing() {
    let broker = broker();
    add_version(&broker, "avro", &avro(""));
    insert(&broker, 1, "");
    broker.ok("topic create rows --config schema.validation.value=full");
    let line = format!("transform create t --from {SOURCE} --to rows --dry-run --json --file -");
    for (program, row) in [
        (".after | {id}", r#"{"id":1}"#),
        (".after | {card}", r#"{"card":"4111"}"#),
    ] {
        let tried = broker.feed(&line, program).ok().json();
        assert_eq!(tried["preview"][0]["outputs"][0]["value"], row, "{tried}");
    }
    broker.feed("schema show rows-value", "").exits(3);
    assert_refused(
        broker.create(&format!("t --from {SOURCE} --to rows --compact"), ".after"),
        "is not compacted",
    );
}

/// Version 3 can read version 2, and that version 1. No other pair is compatible in both directions.
#[test]
fn the_order_in_which_versions_arrive_does_not_matter() {
    let broker = broker();
    let versions = [
        (avro(""), ""),
        (avro(r#",{"name":"n","type":"int","default":0}"#), ""),
        (avro(r#",{"name":"n","type":"long"}"#), r#","n":1"#),
    ];
    let mut framed = Vec::new();
    for (id, (text, columns)) in (1..).zip(&versions) {
        add_version(&broker, "avro", text);
        insert(&broker, id, columns);
        framed.push(broker.values(&format!("{SOURCE} --raw")).pop().unwrap());
    }
    for (name, order) in [
        ("skips", [0, 2, 1]),
        ("descends", [2, 0, 1]),
        ("mixed", [1, 0, 2]),
    ] {
        for (text, _) in &versions {
            (broker.feed(&format!("schema add {name}-value - --type avro"), text)).ok();
        }
        broker
            .feed(
                &format!("produce {name} --raw"),
                order.map(|it| &*framed[it]).join("\n"),
            )
            .ok();
        broker
            .create(
                &format!("{name} --from {name} --to {name}.rows"),
                ".after | del(.card)",
            )
            .ok();
        let totals = broker.drained(name);
        assert_eq!([&totals["outputs"], &totals["errors"]], [3, 0], "{name}");
    }
}

#[test]
fn the_destinations_level_holds_and_a_retry_follows_its_change() {
    let broker = broker();
    add_version(&broker, "avro", &avro(""));
    insert(&broker, 1, "");
    broker.ok(&format!("schema compatibility none {SOURCE}-value"));
    add_version(&broker, "avro", &avro(r#",{"name":"n","type":"int"}"#));
    insert(&broker, 2, r#","n":1"#);
    broker
        .create(&format!("t --from {SOURCE} --to rows --compact"), ".after")
        .ok();
    assert_eq!(broker.drained("t")["errors"], 1);
    assert!(
        header(&broker.records("t.errors")[0], "transform.reason")
            .contains("`rows-value` does not take")
    );
    broker.ok("schema compatibility none rows-value");
    broker.ok("transform retry t");
    broker.drained("t");
    assert_eq!(parsed(&broker.values("rows"))[1]["n"], 1);
}

#[test]
fn outputs_without_a_derived_schema_fail_with_a_remedy() {
    let broker = broker();
    add_version(&broker, "avro", &avro(""));
    insert(&broker, 1, "");
    for (name, destination, program) in [
        ("queued", "--to-queue jobs", ".after"),
        (
            "computed",
            "--to rows",
            ".after | with_entries(.key |= ascii_upcase)",
        ),
        ("untyped", "--to rows", ".after | .tenant = $headers.tenant"),
    ] {
        broker
            .create(&format!("{name} --from {SOURCE} {destination}"), program)
            .ok();
        broker.drained(name);
        let error = &broker.records(&format!("{name}.errors"))[0];
        assert!(
            header(error, "transform.reason").contains("--output json"),
            "{error}"
        );
    }
}
