//! What becomes of keys, headers, partitions, tombstones and schemas, in topics and in queues.

use ring::hmac;
use serde_json::json;
use strandline_tests::harness::{
    AmqpClient, Broker, QueueCalls, SecretFiles, eventually, numbered,
};

use crate::transforms::stage::{ORDER, Stage, assert_refused, broker, header, parsed};

#[test]
fn an_output_has_all_but_the_value_of_its_input() {
    let broker = broker();
    broker.ok("topic create in --partitions 3");
    for partition in 0..3 {
        broker
            .feed(
                &format!("produce in -p {partition} --key-separator = -H h=v"),
                "k=1",
            )
            .ok();
    }
    broker
        .create(
            "t --from in --to out --lanes 2",
            "[$key, $headers, $partition, $offset, $timestamp]",
        )
        .ok();
    broker.drained("t");
    for partition in 0..3 {
        let mut expected = broker.records(&format!("in -p {partition}"));
        expected[0]["value"] = json!(["k", {"h": "v"}, partition, 0, expected[0]["timestamp"]])
            .to_string()
            .into();
        assert_eq!(broker.records(&format!("out -p {partition}")), expected);
    }
    broker.ok("topic alter in --partitions 4");
    broker.feed("produce in -p 3", "1").ok();
    assert_eq!(broker.drained("t")["outputs"], 4);
}

#[test]
fn emit_changes_key_and_headers_and_hash_is_an_hmac() {
    let (broker, files, secret) = (broker(), SecretFiles::default(), "sixteen or more bytes");
    broker.ok("topic create in --partitions 16");
    broker
        .feed(
            "produce in --key-separator = -H old=1",
            r#"ann={"card":"4111 1234","big":12345678901234567890123,"price":1.10}"#,
        )
        .ok();
    let options = format!(
        "t --from in --to out --tombstones drop --hash-key-file {}",
        files.write("key", secret)
    );
    broker
        .create(
            &options,
            r#".card |= mask(4) | .none |= hash | emit({key: ($key | hash), headers: {new: "2"}})"#,
        )
        .ok();
    broker.drained("t");
    let tag = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()),
        b"ann",
    );
    let key: String = tag
        .as_ref()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    let value = r#"{"card":"*****1234","big":12345678901234567890123,"price":1.10,"none":null}"#;
    broker
        .feed(
            "produce out --key-separator = -H new=2",
            format!("{key}={value}"),
        )
        .ok();
    let found = broker.records("out");
    for field in ["partition", "key", "value", "headers"] {
        assert_eq!(found[0][field], found[1][field]);
    }
}

#[test]
fn tombstones_pass_a_filter_unless_they_are_run_or_dropped() {
    let broker = broker();
    broker
        .feed("produce in --key-separator = --null-marker NULL", "k=NULL")
        .ok();
    for (rule, expected) in [("pass", &["NULL"][..]), ("run", &["[null]"]), ("drop", &[])] {
        broker
            .create(
                &format!("{rule} --from in --to {rule} --tombstones {rule}"),
                "[.]",
            )
            .ok();
        broker.drained(rule);
        assert_eq!(broker.values(rule), expected);
    }
}

#[test]
fn a_framed_value_keeps_its_schema_or_is_converted() {
    let broker = broker();
    broker.feed("schema add in-value - --type avro", ORDER).ok();
    broker
        .feed(
            "schema add other - --type protobuf",
            r#"syntax = "proto3"; message A {} message B { int64 id = 1; }"#,
        )
        .ok();
    broker
        .feed(
            "produce in --schema",
            "{\"id\":9007199254740993}\n{\"id\":0}",
        )
        .ok();
    broker.ok("topic create same --config schema.validation.value=full");
    let program = r#".id |= if . == 0 then "text" else . + 2 end"#;
    for (name, output, id) in [
        ("same", "same", 1),
        ("proto", "subject:other --message B", 2),
    ] {
        broker
            .create(
                &format!("{name} --from in --to {name} --output {output}"),
                program,
            )
            .ok();
        broker.drained(name);
        assert_eq!(broker.values(name), [r#"{"id":9007199254740995}"#]);
        assert_eq!(
            broker
                .ok(&format!("schema show {name}-value --json"))
                .json()["id"],
            id
        );
        let error = &broker.records(&format!("{name}.errors"))[0];
        assert_eq!(
            ["transform.stage", "transform.path"].map(|it| header(error, it)),
            ["output", ".id"]
        );
    }
    broker
        .create("plain --from proto --to plain --output json", ".")
        .ok();
    broker.drained("plain");
    assert_eq!(
        parsed(&broker.values("plain --raw")),
        [json!({"id": 9007199254740995_u64})]
    );
}

#[test]
fn a_stream_feeds_a_list_a_window_and_a_stream() {
    let broker = broker();
    for stream in ["events", "stream"] {
        broker.ok(&format!(
            "queue create {stream} --amqp-defaults --argument x-queue-type=stream"
        ));
    }
    broker.ok("topic create under");
    broker.ok("queue create window --topic under");
    let program = r#"("list", "window", "stream") as $to | . + 1 | emit({$to})"#;
    broker
        .create(
            "t --from-stream events --to-queue list,window,stream --tombstones drop",
            program,
        )
        .ok();
    let mut client = AmqpClient::connect(broker.amqp());
    for queue in ["list", "window", "stream"] {
        client.consume(queue, 10);
    }
    client.publish("events", &["1".to_owned()]);
    assert!(client.receive(3).iter().all(|it| it.body == "2"));
    for (name, options) in [
        ("key", "{key: null}"),
        ("headers", "{headers: {}}"),
        ("kept", "{}"),
    ] {
        broker
            .create(
                &format!("{name} --from-stream events --to {name} --tombstones drop"),
                &format!("emit({options})"),
            )
            .ok();
        broker.drained(name);
        assert_eq!(
            broker.records(name)[0]["headers"][0]["key"] == "amqp",
            name != "headers"
        );
    }
}

#[test]
fn outputs_wait_for_a_full_list_through_a_crash() {
    let mut broker = broker();
    broker.ok("queue create jobs --max-length 10 --overflow reject");
    broker.feed("produce in", numbered(0..35).join("\n")).ok();
    broker
        .create("t --from in --to-queue jobs --input text", ".")
        .ok();
    let jobs = QueueCalls::connect(broker.grpc(), "jobs");
    eventually("a full list", || (jobs.counts().ready == 10).then_some(()));
    broker.kill();
    broker.restart();
    let jobs = QueueCalls::connect(broker.grpc(), "jobs");
    assert_eq!(jobs.consume(35), numbered(0..35));
    jobs.await_empty();
}

#[test]
#[ignore = "long"]
fn a_list_that_takes_nothing_stalls_its_transform_with_bounded_writes() {
    let broker = broker();
    broker.ok("queue create jobs --max-length 0 --overflow reject");
    broker.feed("produce in", "900000\n".repeat(60)).ok();
    broker
        .create("t --from in --to-queue jobs --output text", r#""x" * ."#)
        .ok();
    let info = broker.described("t", |it| {
        it["problem"]
            .to_string()
            .contains("wait for the queue `jobs`")
    });
    assert!(info["lag"].as_u64() > Some(30), "{info}");
    let logs = broker
        .ok("topic describe __strandline_queues --json")
        .json();
    let sent: u64 = logs["partitions"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["high_watermark"].as_u64().unwrap())
        .sum();
    assert!(sent <= 4, "the first output was sent {sent} times");
    assert_refused(
        broker.feed("queue delete jobs --if-empty --yes", ""),
        "empty",
    );
    let mut client = AmqpClient::connect(broker.amqp());
    client.consume("jobs", 0);
    client.receive(60);
}

#[test]
fn an_output_that_a_list_could_never_hold_is_an_error() {
    let broker = broker();
    broker.ok("queue create jobs --max-bytes 10 --overflow reject");
    broker.feed("produce in", "11\n10").ok();
    broker
        .create("t --from in --to-queue jobs --output text", r#""x" * ."#)
        .ok();
    assert_eq!(broker.drained("t")["errors"], 1);
    assert_eq!(
        QueueCalls::connect(broker.grpc(), "jobs").consume(1),
        ["x".repeat(10)]
    );
    broker.ok("queue delete jobs --if-empty --yes");
}

#[test]
fn a_key_is_framed_only_by_its_topics_subject() {
    let (broker, key) = (broker(), "\0\0\0\0\x01\x02");
    broker
        .feed("schema add framed-key - --type avro", ORDER)
        .ok();
    for (topic, shown, kind) in [
        ("framed", r#"{"id":1}"#, "object"),
        ("binary", key, "string"),
    ] {
        broker
            .feed(
                &format!("produce {topic} --key-separator ="),
                format!("{key}=1"),
            )
            .ok();
        broker
            .create(
                &format!("{topic} --from {topic} --to {kind} --output text"),
                "$key | type",
            )
            .ok();
        broker.drained(topic);
        let output = &broker.records(kind)[0];
        assert_eq!([&output["key"], &output["value"]], [shown, kind]);
    }
    broker.ok("topic create checked --config schema.validation.key=id");
    broker.create("t --from binary --to checked", ".").ok();
    assert_eq!(broker.drained("t")["outputs"], 1);
}

#[test]
fn compiling_a_pattern_does_not_count_against_the_record() {
    let broker = Broker::with(&["--worker-record-time=50ms"]);
    broker.feed("produce in", "ann").ok();
    broker
        .create(
            "t --from in --to out --input text",
            r#"test("^\\w{1,30}$")"#,
        )
        .ok();
    assert_eq!(broker.drained("t")["outputs"], 1);
}

#[test]
fn a_union_never_changes_its_branch_unnoticed() {
    let (broker, refund) = (broker(), ORDER.replace("Order", "Refund"));
    broker
        .feed(
            "schema add in-value - --type avro",
            format!(r#"{{"type":"array","items":[{ORDER},{refund}]}}"#),
        )
        .ok();
    broker
        .feed(
            "produce in",
            "\0\0\0\0\x01\x02\0\x02\0\n\0\0\0\0\x01\x02\x02\x04\0",
        )
        .ok();
    broker.create("t --from in --to out", ".[].id += 10").ok();
    broker.drained("t");
    assert_eq!(
        broker
            .ok("consume out --from-beginning --until-end --raw")
            .stdout,
        b"\0\0\0\0\x01\x02\0\x16\0\n\0\0\0\0\x01\x02\x02\x18\0\n"
    );
}

#[test]
fn a_key_is_decoded_if_its_subject_is_named_after_its_record() {
    let broker = broker();
    broker.feed("schema add a.Order - --type avro", ORDER).ok();
    broker
        .feed("produce in --key-separator =", "\0\0\0\0\x01\x02=0")
        .ok();
    broker.create("t --from in --to out", "$key.id").ok();
    broker.drained("t");
    let output = &broker.records("out")[0];
    assert_eq!([&output["key"], &output["value"]], [r#"{"id":1}"#, "1"]);
}

#[test]
#[ignore = "long"]
fn a_full_list_is_named_after_a_failed_round() {
    let broker = broker();
    broker.ok("queue create jobs --max-length 0 --overflow reject");
    broker.ok("topic create under");
    broker.ok("queue create window --topic under");
    broker.feed("produce in", "1").ok();
    let program =
        r#"(range(.) | "x" * 900000 | emit({to: "jobs"})), ("y" | ., emit({to: "window"}))"#;
    let line = "t --from in --to out --to-queue jobs,window --output text --tombstones drop";
    broker.create(line, program).ok();
    broker.drained("t");
    // Two destinations now share a topic, so the round that fills the intake's window fails.
    broker.ok("queue delete window --yes");
    broker.ok("queue create window --topic out");
    broker.feed("produce in", "10").ok();
    broker.described("t", |it| {
        it["lag"] == 1
            && it["problem"]
                .to_string()
                .contains("wait for the queue `jobs`")
    });
}
