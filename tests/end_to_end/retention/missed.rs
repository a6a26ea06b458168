//! A group whose unread records are deleted.

use strandline_tests::harness::{Broker, eventually, get};

#[test]
fn a_group_that_misses_records_is_told_so_and_has_a_finding_and_a_metric() {
    let broker = Broker::start();
    broker.typed("topic create t --partitions 1").ok();
    broker.piped("produce t", b"0\n1\n2\n3\n4\n5\n").ok();
    broker
        .typed("consume t -g late --from-beginning --max 2")
        .ok();
    broker
        .typed("topic delete-records t --partition 0 --before 5")
        .ok();
    eventually("the finding", || {
        let health = broker.typed("cluster health").text();
        health.contains("has missed 3 records").then_some(())
    });
    let series = r#"strandline_group_missed_records{group="late",topic="t"} 3"#;
    eventually("the metric", || {
        let page = get(broker.http(), "/metrics")?;
        page.body.lines().any(|it| it == series).then_some(())
    });
    let resumed = broker.typed("consume t -g late --until-end").ok();
    assert_eq!(resumed.text(), "5\n");
    assert!(resumed.stderr.contains("skipped 3 records"), "{resumed}");
    let begun = broker
        .typed("consume t -g new --from-beginning --until-end")
        .ok();
    assert!(!begun.stderr.contains("skipped"), "{begun}");
}

#[test]
fn a_group_that_jumps_ahead_and_commits_before_the_next_sample_has_the_finding_too() {
    let broker = Broker::start();
    broker.typed("topic create t --partitions 1").ok();
    broker.piped("produce t", b"0\n1\n2\n3\n4\n5\n").ok();
    for line in [
        "consume t -g slow --from-beginning --max 2",
        "topic delete-records t --partition 0 --before 5",
        "consume t -g slow --until-end",
    ] {
        broker.typed(line).ok();
    }
    eventually("the finding", || {
        let health = broker.typed("cluster health").text();
        health.contains("has missed 3 records").then_some(())
    });
}
