//! The registry beside Confluent's clients and another registry, and after a loss of its last records.

use std::fs;

use serde_json::{Value, json};
use strandline_tests::harness::{Broker, get, segment_files, strand};

use crate::transforms::stage::{ORDER, Stage, assert_refused, broker};

#[test]
fn a_schema_with_its_references_inside_is_found_and_served() {
    let broker = broker();
    let list = |items: &str| format!(r#"{{"type":"array","items":{items}}}"#);
    add(&broker, "order", ORDER);
    add(&broker, "s --reference Order=order", &list("\"Order\""));
    let whole = json!({"schema": list(ORDER)});
    for path in ["/subjects/s", "/subjects/s/versions"] {
        let found = post(&broker, path, &whole);
        assert_eq!([&found["version"], &found["id"]], [1, 2], "{found}");
    }
    let other = json!({"schema": list(&ORDER.replace("long", "int"))});
    assert_eq!(post(&broker, "/subjects/s", &other)["error_code"], 40403);

    let schema_of = |answer: Value| answer["schema"].as_str().unwrap().parse::<Value>().unwrap();
    let resolved: Value = list(ORDER).parse().unwrap();
    for path in ["/schemas/ids/2", "/subjects/s/versions/1"] {
        assert_eq!(schema_of(read(&broker, path))["items"], "Order");
        let version = read(&broker, &format!("{path}?format=resolved"));
        assert_eq!(schema_of(version), resolved);
        let text = read(&broker, &format!("{path}/schema?format=resolved"));
        assert_eq!(text, resolved);
    }
    let found = post(&broker, "/subjects/s?format=resolved", &whole);
    assert_eq!(schema_of(found), resolved);
}

#[test]
fn a_level_outlasts_a_soft_delete_but_no_permanent_one() {
    let broker = broker();
    for version in ["", "1"] {
        add(&broker, "s", ORDER);
        broker.ok("schema compatibility full s");
        broker.ok(&format!("schema delete s {version} --yes"));
        assert_eq!(read(&broker, "/config/s")["compatibilityLevel"], "FULL");
        broker.ok(&format!("schema delete s {version} --permanent --yes"));
        assert_eq!(read(&broker, "/config/s")["error_code"], 40408);
    }
}

#[test]
fn validation_knows_the_three_strategies_for_subjects() {
    let broker = broker();
    broker.ok("topic create t --config schema.validation.value=full");
    let named = |name: &str| ORDER.replace("Order", name);
    let ids = [
        ("shop.Order", "shop.Order"),
        ("t-shop.Refund", "shop.Refund"),
        ("other-shop.Sale", "shop.Sale"),
        ("other-value", "shop.Visit"),
    ]
    .map(|(subject, name)| add(&broker, subject, &named(name)));
    let record = |id: u64| format!("\0\0\0\0{}\x02\n", char::from(id as u8));
    let produce = |ids: &[u64]| {
        let lines = String::from_iter(ids.iter().copied().map(record));
        broker.feed("produce t", lines)
    };
    produce(&[ids[0], ids[1], ids[0]]).ok();
    for id in [ids[2], ids[3], 99] {
        assert_refused(produce(&[ids[0], id]), "nor `NAME` or `t-NAME`");
    }
    let own = add(&broker, "t-value", ORDER);
    produce(&[own]).ok();
    assert_refused(produce(&ids[..1]), "`t-value` does not have");
    broker.ok("schema delete t-value --yes");
    assert_refused(produce(&ids[..1]), "`t-value` does not have");
}

#[test]
fn a_transform_does_not_shut_out_the_producers_of_a_record_name_strategy() {
    let broker = broker();
    broker.ok("topic create out --config schema.validation.value=id");
    let id = add(&broker, "Order", ORDER);
    let record = format!("\0\0\0\0{}\x02", char::from(id as u8));
    for line in ["produce in", "produce out"] {
        broker.feed(line, record.as_str()).ok();
    }
    broker.create("t --from in --to out", ".").ok();
    broker.described("t", |it| {
        it["state"] == "stalled" && it["problem"].to_string().contains("`out-value`")
    });
    broker.feed("schema show out-value", "").exits(3);
    add(&broker, "out-value", ORDER);
    assert_eq!(broker.drained("t")["outputs"], 1);
}

#[test]
fn an_import_from_an_empty_registry_leaves_a_gap_of_ids() {
    let (old, new) = (broker(), broker());
    new.ok(&format!("schema import http://{}", old.registry()));
    assert_eq!(add(&new, "s", ORDER), 2_000_000);
}

#[test]
fn an_import_goes_on_while_both_registries_are_in_use() {
    let (old, new) = (broker(), broker());
    let import = format!("schema import http://{} --json", old.registry());
    let documented = |doc: &str| ORDER.replace("\"fields", &format!(r#""doc":"{doc}","fields"#));
    add(&old, "s", ORDER);
    new.ok(&import);
    assert_eq!(add(&new, "s", &documented("new")), 2_000_000);
    assert_eq!(add(&old, "s", &documented("old")), 2);
    add(&old, "a --reference Order=s:2", r#"["Order"]"#);
    old.ok("schema compatibility none s");
    new.ok("schema compatibility full s");
    for added in [2, 0] {
        let ran = new.ok(&import);
        assert_eq!(ran.stderr.contains("is version 3 here"), added > 0, "{ran}");
        assert!(ran.stderr.contains("s keeps its level FULL"), "{ran}");
        assert_eq!(ran.json()["added"], added);
    }
    for path in ["/schemas/ids/2", "/schemas/ids/3/schema?format=resolved"] {
        assert_eq!(read(&old, path), read(&new, path));
    }
    assert_eq!(add(&new, "t", "\"int\""), 2_000_001);
}

#[test]
fn an_id_that_was_taken_before_the_first_import_spares_the_others() {
    let (old, new) = (broker(), broker());
    add(&new, "s", &ORDER.replace("long", "int"));
    add(&old, "s", ORDER);
    add(&old, "a --reference Order=s", r#"["Order"]"#);
    add(&old, "z", "\"long\"");
    let ran = new.feed(&format!("schema import http://{}", old.registry()), "");
    assert_refused(ran.exits(4), "left out 2 versions of 3");
    assert_eq!(read(&new, "/subjects"), json!(["s", "z"]));
}

#[test]
fn ids_that_a_repair_has_lost_are_not_issued_again() {
    const MARK: &[u8] = b"LostOrder";
    let mut broker = broker();
    add(&broker, "kept", ORDER);
    let lost = add(&broker, "lost", &ORDER.replace("Order", "LostOrder"));
    broker.terminate();
    for file in segment_files(broker.data()) {
        let mut bytes = fs::read(&file).unwrap();
        if let Some(at) = bytes.windows(MARK.len()).position(|it| it == MARK) {
            bytes[at] ^= 1;
            fs::write(&file, bytes).unwrap();
        }
    }
    let data = broker.data().to_str().unwrap();
    strand(&["log", "repair", "--data", data], b"").exits(1);
    broker.restart();
    assert_eq!(read(&broker, "/subjects"), json!(["kept"]));
    assert_eq!(add(&broker, "next", "\"int\""), lost + 1);
}

#[test]
fn an_avro_bomb_costs_only_its_own_request_or_record() {
    // Its workers have the default limits.
    let broker = Broker::start();
    // Each level has the one below twice, so the value has 2^40 parts and no bytes.
    let bomb = (0..40).fold(json!("null"), |inner, level| {
        let again = inner.get("name").unwrap_or(&inner).clone();
        let fields = [("a", inner), ("b", again)]
            .map(|(name, kind)| json!({"name": name, "type": kind, "default": if level > 0 { json!({}) } else { Value::Null }}));
        json!({"type": "record", "name": format!("R{level}"), "fields": fields})
    });
    add(&broker, "s", ORDER);
    let endless = ORDER.replace(
        "}]",
        r#"},{"name":"next","type":"Order","default":{"id":1}}]"#,
    );
    let compared = broker.feed("schema add s - --type avro", endless);
    assert_refused(compared.exits(4), "incompatible");
    let id = add(&broker, "t-value", &bomb.to_string());
    broker.ok("topic create t --config schema.validation.value=full");
    let record = format!("\0\0\0\0{}", char::from(id as u8));
    assert_refused(broker.feed("produce t", record), "does not fit its schema");
    add(&broker, "t-key", ORDER);
}

/// Returns the id. `subject` may have flags after it.
fn add(broker: &Broker, subject: &str, schema: &str) -> u64 {
    let added = broker.feed(
        &format!("schema add {subject} - --type avro --json"),
        schema,
    );
    added.ok().json()["id"].as_u64().unwrap()
}

fn read(broker: &Broker, path: &str) -> Value {
    get(broker.registry(), path).unwrap().body.parse().unwrap()
}

fn post(broker: &Broker, path: &str, body: &Value) -> Value {
    let answer = crate::transforms::schemas::post(broker, path, &body.to_string());
    answer.split_once("\r\n\r\n").unwrap().1.parse().unwrap()
}
