//! Copies of compacted topics, and large batches.

use model::batch::{BatchBuilder, Codec};
use model::{Clock, SystemClock};
use serde_json::Value;
use strandline_tests::harness::{Broker, kafka};

use crate::transforms::stage::{Stage, broker};

/// A topic in which ann moves from eu to us, and then becomes inactive.
fn users() -> Broker {
    let broker = broker();
    broker.ok("topic create users --config cleanup.policy=compact");
    let records = "ann=\"eu\"\nann=\"us\"\nann=false";
    broker
        .feed("produce users --key-separator = -H secret=1", records)
        .ok();
    broker
}

#[test]
fn a_key_that_is_filtered_out_or_routed_elsewhere_gets_a_tombstone() {
    let broker = users();
    broker
        .create("filter --from users --to active", "select(.)")
        .ok();
    assert_eq!(broker.drained("filter")["filtered"], 1);
    assert_eq!(broker.values("active"), ["\"eu\"", "\"us\"", "NULL"]);
    let tombstone = &broker.records("active")[2];
    assert!(tombstone["key"] == "ann" && !tombstone.to_string().contains("secret"));

    let line = "route --from users --to eu,us --tombstones pass";
    broker.create(line, "select(.) | emit({to: .})").ok();
    broker.drained("route");
    assert_eq!(broker.values("eu"), ["\"eu\"", "NULL", "NULL"]);
    assert_eq!(broker.values("us"), ["NULL", "\"us\"", "NULL"]);
}

#[test]
fn no_tombstone_reveals_a_key_or_deletes_what_another_transform_has_written() {
    let broker = users();
    broker.ok("topic create plain");
    broker.ok("topic create empty --config cleanup.policy=compact");
    broker.create("other --from empty --to shared", ".").ok();
    for (name, options, program) in [
        ("plain", "", "select(.)"),
        ("shared", "", "select(.)"),
        ("dropped", "--tombstones drop", "select(.)"),
        (
            "hashed",
            "--tombstones pass",
            "select(.) | emit({key: ($key | hash)})",
        ),
        ("chosen", "", r#"select($key == "bob")"#),
    ] {
        broker
            .create(
                &format!("{name} --from users --to {name} {options}"),
                program,
            )
            .ok();
        broker.drained(name);
        assert!(!broker.values(name).contains(&"NULL".to_owned()), "{name}");
    }
}

#[test]
fn a_program_emits_a_tombstone() {
    let broker = users();
    let program = "emit({key: ($key | ascii_upcase), tombstone: (. == false)})";
    broker
        .create("t --from users --to out --tombstones drop", program)
        .ok();
    broker.drained("t");
    let last = broker.records("out").pop().unwrap();
    assert_eq!(
        [&last["key"], &last["value"]],
        [&Value::from("ANN"), &Value::Null]
    );
    assert_eq!(broker.values("out")[..2], ["\"eu\"", "\"us\""]);
}

#[test]
fn a_batch_that_decompresses_to_100_mib_is_transformed() {
    let broker = broker();
    broker.ok("topic create in");
    let (mut batch, value) = (BatchBuilder::new(Codec::Zstd), vec![b'x'; 1 << 20]);
    for _ in 0..100 {
        batch.push(SystemClock.now(), None, Some(&value), &[]);
    }
    let mut request = kafka::produce("in", b"");
    request.topic_data[0].partition_data[0].records = Some(batch.build().unwrap().to_bytes());
    let answer = kafka::ask(broker.kafka(), &request, 9);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    broker
        .create("t --from in --to out --input bytes", "length")
        .ok();
    assert_eq!(broker.drained("t")["errors"], 0);
    assert_eq!(broker.values("out"), ["1048576"; 100]);
}
