//! Previews, errors, and what an operator does with a transform.

use serde_json::json;
use strandline_tests::harness::{Broker, eventually, get};

use crate::transforms::stage::{RECORD_TIME, Stage, assert_refused, broker, header};

#[test]
fn a_preview_shows_the_last_records_and_changes_nothing() {
    let broker = broker();
    broker.feed("produce in", "0\n".repeat(30) + "1\nx").ok();
    let create = "transform create t --from in --to out select(.>0)+1";
    let shown = broker.ok(&format!("{create} --dry-run")).text();
    for part in [
        "0:30  1\n  -> out  2\n0:31  x\n  -> fails: not JSON",
        "20 records: 1 output, 1 error",
    ] {
        assert!(shown.contains(part), "{shown}");
    }

    assert_eq!(broker.ok("transform list --json").json(), json!([]));
    broker.feed("topic describe out", "").exits(3);
}

#[test]
fn errors_are_kept_reported_without_their_text_and_retried_once() {
    let broker = broker();
    broker.feed("produce in -H own=1", "1\n\"secret\"\n[]").ok();
    broker.create("t --from in --to out", "$offset, . + 1").ok();
    broker.drained("t");
    assert_eq!(broker.values("out"), ["0", "2"]);
    let error = &broker.records("t.errors")[0];
    let fields = ["stage", "version", "topic", "partition", "offset"]
        .map(|it| header(error, &format!("transform.{it}")));
    assert_eq!(fields, ["program", "1", "in", "0", "1"]);
    assert!(header(error, "transform.reason").contains("secret"));
    let health = eventually("a finding", || {
        Some(broker.feed("cluster health", "").text()).filter(|it| it.contains("t.errors"))
    });
    assert!(
        !(health + &broker.log() + &get(broker.http(), "/metrics").unwrap().body)
            .contains("secret")
    );

    for program in ["[$offset,$headers,ascii_upcase]", "$offset", "error"] {
        broker.ok(&format!("transform update t {program} --yes"));
        broker.ok("transform retry t");
        broker.drained("t");
    }
    assert_eq!(
        broker.values("out"),
        ["0", "2", r#"[1,{"own":"1"},"SECRET"]"#, "2"]
    );
    assert_eq!(
        broker.drained("t"),
        json!({"inputs": 3, "outputs": 4, "filtered": 0, "errors": 3, "retried": 3, "skipped": 0})
    );
    broker.described("t", |it| it["has_errors"] == false);
}

#[test]
fn on_error_pause_stops_before_the_record() {
    let broker = broker();
    broker.feed("produce in", "1\n\"2\"\n3").ok();
    broker
        .create("t --from in --to out --on-error pause", ". + 1")
        .ok();
    let failed = broker.described("t", |it| it["state"] == "failed" && it["lag"] == 2);
    assert!(
        failed["problem"]
            .as_str()
            .unwrap()
            .contains("offset 1 of partition 0"),
        "{failed}"
    );
    assert!(
        broker
            .ok("transform update t --dry-run")
            .text()
            .starts_with("0:1  \"2\"\n  -> fails")
    );
    broker.ok("transform update t tonumber+1 --yes");
    broker.drained("t");
    assert_eq!(broker.values("out"), ["2", "3", "4"]);
}

#[test]
fn a_transform_is_paused_resumed_reset_and_deleted() {
    let mut broker = broker();
    broker.feed("produce in", "1").ok();
    broker.create("t --from in --to out", ".").ok();
    assert_refused(broker.create("t --from in --to out", "."), "exists");
    broker.drained("t");
    broker.ok("transform pause t");
    broker.feed("produce in", "2\n3").ok();
    broker.kill();
    broker.restart();
    broker.described("t", |it| it["state"] == "paused" && it["lag"] == 2);
    broker.ok("topic delete-records in --partition 0 --before 2");
    broker.ok("transform resume t");
    assert_eq!(broker.drained("t")["skipped"], 1);
    broker.ok("transform reset t --start earliest --yes");
    broker.drained("t");
    broker.ok("transform delete t --yes");
    broker.feed("transform describe t", "").exits(3);
    broker.feed("produce in", "4").ok();
    broker.create("t --from in --to out", "-.").ok();
    broker.drained("t");
    assert_eq!(broker.values("out"), ["1", "3", "3", "-3", "-4"]);
    assert!(!broker.ok("group list").text().contains("transforms"));
}

#[test]
#[ignore = "long"]
fn deleted_topics_and_queues_stall_it_until_the_named_remedy() {
    let broker = broker();
    broker.ok("topic create in");
    broker
        .create("t --from in --to out --to-queue jobs", ".")
        .ok();
    for (deleted, remedy) in [
        ("topic delete out", "update t"),
        ("queue delete jobs", "update t"),
        ("topic delete in", "reset t --start earliest"),
    ] {
        broker.ok(&format!("{deleted} --yes"));
        broker.feed("produce in", "1").ok();
        let command = format!("strand transform {}", remedy.split(' ').next().unwrap());
        broker.described("t", |it| {
            it["state"] == "stalled" && it["problem"].to_string().contains(&command)
        });
        broker.ok(&format!("transform {remedy} --yes"));
        broker.drained("t");
    }
    assert_eq!(broker.values("out"), ["1"; 3]);
}

#[test]
fn clients_touch_neither_the_catalog_nor_the_offsets() {
    let broker = broker();
    for name in ["catalog", "intake_1"] {
        assert_refused(
            broker.feed(&format!("topic create __strandline_{name}"), ""),
            "internal",
        );
    }
    broker.feed("produce in", "1").ok();
    broker.create("t --from in --to out", ".").ok();
    for line in [
        "produce",
        "consume --from-beginning --until-end",
        "topic delete --yes",
    ] {
        assert_refused(
            broker.feed(&format!("{line} __strandline_catalog"), "1"),
            "internal",
        );
    }
    for line in [
        "consume in --until-end --group /transforms/t@0",
        "group delete /transforms/t@0 --yes",
    ] {
        assert_refused(broker.feed(line, ""), "reserved for a transform");
    }
}

#[test]
#[ignore = "long"]
fn a_reset_during_a_retry_repeats_no_error() {
    let (broker, inputs) = (
        broker(),
        (0..400).map(|it| it.to_string()).collect::<Vec<_>>(),
    );
    broker.feed("produce in", inputs.join("\n")).ok();
    broker.create("t --from in --to out", "error").ok();
    broker.drained("t");
    broker.ok("transform update t select(last(range(2000))) --yes");
    for _ in 0..5 {
        broker.ok("transform retry t");
        broker.ok("transform reset t --start latest --yes");
    }
    broker.ok("transform retry t");
    broker.drained("t");
    assert_eq!(broker.values("out"), inputs);
}

#[test]
fn many_lanes_get_no_more_turns_than_one() {
    let broker = Broker::with(&[RECORD_TIME, "--workers=1"]);
    broker.ok("topic create wide --partitions 64");
    broker.ok("topic create out --partitions 1");
    let keyed: String = (0..2_000).map(|key| format!("{key}=0\n")).collect();
    broker.feed("produce wide --key-separator =", keyed).ok();
    broker.feed("produce narrow", "1\n".repeat(5)).ok();
    // Unoptimised, a record is a job of its own.
    let slow = "select(last(range(30000)))";
    broker
        .create("wide --from wide --to out --lanes 64", slow)
        .ok();
    broker.create("narrow --from narrow --to out", slow).ok();
    broker.described("narrow", |it| it["lag"] == 0);
    broker.ok("transform pause wide");
    let order = eventually("the outputs", || {
        Some(broker.values("out").concat()).filter(|it| it.matches('1').count() == 5)
    });
    assert!(order.trim_matches('0').len() < 60, "{order}");
}

#[test]
#[ignore = "long"]
fn a_backlog_of_many_rounds_arrives_once_and_in_order() {
    let mut broker = broker();
    let padding = "x".repeat(20_000);
    let inputs: String = (0..1_000)
        .map(|n| format!("{{\"n\":{n},\"padding\":\"{padding}\"}}\n"))
        .collect();
    broker.feed("produce in", inputs).ok();
    broker.create("t --from in --to out", ".n").ok();
    broker.described("t", |it| it["totals"]["inputs"].as_u64() > Some(0));
    broker.kill();
    broker.restart();
    broker.drained("t");
    assert_eq!(
        broker.values("out"),
        Vec::from_iter((0..1_000).map(|n| n.to_string()))
    );
}
