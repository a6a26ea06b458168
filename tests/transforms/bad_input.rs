//! No program, record or schema harms a broker.

use rpc::v1::transform_client::TransformClient;
use rpc::v1::{PutTransformRequest, TransformSpec, TransformStart};
use serde_json::json;
use strandline_tests::harness::{Broker, eventually, get};

use crate::transforms::stage::{Stage, assert_refused, broker, header, workers_of};

#[test]
fn a_bad_definition_is_refused_and_creates_nothing() {
    let broker = broker();
    broker.ok("topic create in");
    for (options, program, words) in [
        ("--from in --to out", ".a |\n  .b + * 2", "line 2, column 8"),
        (
            "--from in --to out",
            ". | nonesuch(1)",
            "line 1, column 5: the function nonesuch/1",
        ),
        ("--from in --to out", "env.HOME", "sees only its record"),
        ("--from in --to out", "import \"x\" as x; .", "line 1"),
        ("--from in --to out", "emit({})", "--tombstones"),
        (
            "--from in --to out",
            "emit({}) | del(.card)",
            "column 1: `emit` must be the last step",
        ),
        (
            "--from in --to out",
            "def f: if . then emit({}) end; f | .a",
            "column 32: `f` must be the last step",
        ),
        ("--from in --to out", &" .|".repeat(30_000), "program"),
        (
            "--from in --to out",
            &("[".repeat(32_000) + &"]".repeat(32_000)),
            "recurses too deeply",
        ),
        ("--from in --to out --output subject:none", ".", "none"),
        ("--from none --to out", ".", "no topic `none`"),
        ("--from in --to __strandline_catalog", ".", "internal"),
        ("--from in --to in --json", ".", "TRANSFORM_CYCLE"),
    ] {
        assert_refused(broker.create(&format!("t {options}"), program), words);
    }
    assert_eq!(broker.ok("topic list").text().lines().count(), 2);
    broker
        .feed("topic describe __strandline_catalog", "")
        .exits(3);
}

#[tokio::test]
async fn a_contradictory_start_is_refused_and_creates_nothing() {
    let broker = broker();
    broker.ok("topic create in");
    let request = PutTransformRequest {
        spec: Some(TransformSpec {
            name: "t".into(),
            source: "in".into(),
            topics: vec!["out".into()],
            program: ".".into(),
            ..Default::default()
        }),
        start: Some(TransformStart {
            earliest: true,
            timestamp_ms: Some(1),
        }),
        ..Default::default()
    };
    let address = format!("http://{}", broker.grpc());
    let mut client = TransformClient::connect(address).await.unwrap();
    let refusal = client.put_transform(request).await.unwrap_err();
    assert!(refusal.message().contains("`timestamp_ms`"), "{refusal}");
    broker.feed("topic describe out", "").exits(3);
}

#[test]
fn a_cycle_is_refused_also_through_errors_and_windows() {
    let broker = broker();
    broker.ok("topic create a");
    broker.ok("queue create window --topic a");
    broker.create("first --from a --to b", ".").ok();
    broker.create("second --from b --to c", ".").ok();
    for options in [
        "--from c --to a",
        "--from second.errors --to a",
        "--from c --to-queue window",
    ] {
        assert_refused(
            broker.create(&format!("third {options} --json"), "."),
            "TRANSFORM_CYCLE",
        );
    }
    assert_refused(
        broker.feed("transform update second --to a --yes --json", ""),
        "TRANSFORM_CYCLE",
    );
}

#[test]
fn a_pattern_that_backtracks_without_end_costs_only_its_record() {
    let broker = Broker::with(&["--worker-record-time=5s"]);
    let lines = format!("aa\n{}!\naa\n", "a".repeat(60));
    broker.feed("produce in", lines).ok();
    broker
        .create(
            "t --from in --to out --input text",
            r#"select(test("^(a|aa)+\\1$"))"#,
        )
        .ok();
    assert_eq!(broker.drained("t")["outputs"], 2);
    let errors = broker.records("t.errors");
    assert_eq!(errors.len(), 1);
    assert!(header(&errors[0], "transform.reason").contains("backtracks more than"));
}

#[test]
#[ignore = "long"]
fn a_record_that_exceeds_a_limit_costs_only_itself() {
    let mut broker = Broker::with(&["--worker-record-time=500ms"]);
    let bad = [
        (r#""a" | test("a") | last(repeat(1))"#, "worker_record_time"),
        (r#""x" * 2000000000"#, "worker_memory"),
        (r#""x" | until(false; . + .)"#, "(worker_"),
        ("(def f: 1 + f; f)", "recurses too deeply"),
        ("repeat(1)", "1000 outputs"),
        (
            r#"range(1e9) as $n | "x" | select(test("\($n)"))"#,
            "CPU time",
        ),
        (r#""x" * 1100000"#, "max.message.bytes"),
        ("reduce range(300) as $n (1; [.])", "256"),
    ];
    let branches: String = bad
        .iter()
        .enumerate()
        .map(|(index, (it, _))| format!("elif . == {index} then {it} "))
        .collect();
    let mut inputs: Vec<_> = (0..bad.len()).map(|it| it.to_string()).collect();
    inputs.push("[".repeat(100_000) + &"]".repeat(100_000));
    broker.feed("produce in", inputs.join("\ntrue\n")).ok();
    broker
        .create(
            "t --from in --to out",
            &format!("if . == true then . {branches} end"),
        )
        .ok();
    for errors in 1..=bad.len() as u64 {
        broker.described("t", |it| it["totals"]["errors"].as_u64() >= Some(errors));
    }
    broker.drained("t");
    assert_eq!(broker.values("out"), vec!["true"; bad.len()]);
    assert!(broker.values("t.errors") == inputs);
    for (error, words) in broker
        .records("t.errors")
        .iter()
        .zip(bad.map(|it| it.1).into_iter().chain(["256"]))
    {
        assert!(
            header(error, "transform.reason").contains(words),
            "{words}: {}",
            error["headers"]
        );
    }
    assert!(
        get(broker.http(), "/metrics")
            .unwrap()
            .body
            .contains(r#"strandline_worker_deaths_total{cause="memory"}"#)
    );

    let workers = workers_of(broker.pid());
    assert_ne!(workers, []);
    broker.kill();
    for pid in workers {
        let stat = || std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_pid())).ok();
        eventually("the worker's end", || {
            stat().is_none_or(|it| it.contains(") Z ")).then_some(())
        });
    }
}

#[test]
fn ten_such_records_fail_their_transform_and_no_other() {
    let broker = broker();
    broker.feed("produce in", "1\n".repeat(30)).ok();
    broker
        .create("bad --from in --to out", r#""x" * 2000000000"#)
        .ok();
    broker.create("good --from in --to copy", ".").ok();
    broker.described("bad", |it| {
        it["state"] == "failed" && it["totals"]["errors"] == 10
    });
    assert_eq!(broker.drained("good")["outputs"], 30);
    broker.ok("transform update bad . --yes");
    assert_eq!(broker.drained("bad")["outputs"], 20);
}

#[test]
#[ignore = "long"]
fn schema_bombs_are_refused_or_cost_only_their_record() {
    let broker = Broker::with(&["--worker-record-time=500ms"]);
    let nested = |open: &str, core: &str| open.repeat(30_000) + core + &"}".repeat(30_000);
    for (kind, text) in [
        ("avro", nested(r#"{"type":"array","items":"#, r#""int""#)),
        ("json", nested(r#"{"not":"#, "{}")),
        ("protobuf", nested("message A {", "")),
        (
            "json",
            r#"{"$ref": "file:///nonexistent/schema.json"}"#.to_owned(),
        ),
    ] {
        assert_refused(
            broker.feed(&format!("schema add s - --type {kind} --json"), text),
            "INVALID_SCHEMA",
        );
    }
    // The last level takes nothing, and each level before it reports the errors of the next one twice.
    let mut doubling = json!({"$ref": "#/definitions/0", "definitions": {"60": false}});
    for level in 0..60 {
        let next = json!({"$ref": format!("#/definitions/{}", level + 1)});
        doubling["definitions"][level.to_string()] = json!({"anyOf": [next, next]});
    }
    broker
        .feed(
            "schema add doubling-value - --type json",
            doubling.to_string(),
        )
        .ok();
    broker
        .feed(
            "schema add nulls-value - --type avro",
            r#"{"type":"array","items":"null"}"#,
        )
        .ok();
    broker
        .feed(
            "schema add pattern-value - --type json",
            r#"{"pattern": "^(a+)+\\1$"}"#,
        )
        .ok();
    let endless = format!("\0\0\0\0\x03\"{}!\"", "a".repeat(60));
    for (topic, record) in [
        ("doubling", &b"\0\0\0\0\x011"[..]),
        ("pattern", endless.as_bytes()),
        ("nulls", b"\0\0\0\0\x02\xfe\xff\xff\xff\xff\x7f\0"),
    ] {
        broker.ok(&format!(
            "topic create {topic} --config schema.validation.value=full"
        ));
        assert_refused(
            broker.feed(&format!("produce {topic} --json"), record),
            "INVALID_RECORD",
        );
    }
    broker.feed("produce --schema nulls", "[null]").ok();
    broker.feed("produce --schema pattern", r#""aa""#).ok();
}
