//! Sizes, lag, disks and findings on the command line.

use serde_json::{Value, json};
use strandline_tests::harness::{Broker, Ran, eventually};

#[track_caller]
fn strand(broker: &Broker, line: &str) -> Ran {
    broker.strand(&line.split(' ').collect::<Vec<_>>())
}

/// The first word of each row of a table.
#[track_caller]
fn names(broker: &Broker, line: &str) -> Vec<String> {
    let text = strand(broker, line).ok().text();
    let rows = text.lines().skip(1);
    let first = rows.filter_map(|row| row.split(' ').next());
    first.map(str::to_owned).collect()
}

#[track_caller]
fn headings(broker: &Broker, line: &str) -> String {
    let text = strand(broker, line).ok().text();
    let words: Vec<_> = text.lines().next().unwrap().split_whitespace().collect();
    words.join(" ")
}

/// A broker with the topics `audit` (empty), `Orders` (5 records) and `orders.eu` (2 records).
fn with_topics() -> Broker {
    let broker = Broker::start();
    strand(&broker, "topic create audit --partitions 3").ok();
    for (topic, lines) in [("Orders", "1\n2\n3\n4\n5\n"), ("orders.eu", "1\n2\n")] {
        strand(&broker, &format!("topic create {topic} --partitions 1")).ok();
        broker.strand_in(&["produce", topic], lines.as_bytes()).ok();
    }
    broker
}

#[test]
fn topics_are_searched_sorted_and_limited() {
    let broker = with_topics();
    eventually("the topics' figures", || {
        let topics = strand(&broker, "topic list --sort records --json").ok();
        let topics = topics.json_lines();
        let records: Value = topics.iter().map(|one| one["records"].clone()).collect();
        (records == json!([5, 2, 0])).then_some(())
    });
    let list = |flags: &str| names(&broker, &format!("topic list {flags}"));
    assert_eq!(list("--contains ORDER"), ["Orders", "orders.eu"]);
    assert_eq!(
        list("--sort records --reverse"),
        ["audit", "orders.eu", "Orders"]
    );
    assert_eq!(list("--sort partitions --on 0 --limit 1"), ["audit"]);
    assert_eq!(list("--show empty"), ["audit"]);
    assert!(list("--show troubled").is_empty());
    let limited = strand(&broker, "topic list --limit 2").ok();
    assert_eq!(limited.stderr, "showing 2 of 3\n");

    assert!(headings(&broker, "topic list --wide").contains("RECORDS SIZE WRITTEN READ"));
    assert_eq!(
        headings(&broker, "topic list"),
        "TOPIC PARTITIONS REPLICAS OFFSETS BYTES"
    );
    let plain = strand(&broker, "topic describe Orders").ok().text();
    assert!(!plain.contains("records 5  size "), "{plain}");
    let described = strand(&broker, "topic describe Orders --wide").ok().text();
    assert!(described.contains("\n\nrecords 5  size "), "{described}");
}

#[test]
fn groups_are_listed_with_their_lag_and_have_a_history() {
    let broker = with_topics();
    strand(
        &broker,
        "consume Orders --group slow --from-beginning --max 2",
    )
    .ok();
    strand(
        &broker,
        "consume orders.eu --group done --from-beginning --max 2",
    )
    .ok();
    eventually("the groups' lag", || {
        let groups = strand(&broker, "group list --sort records --json")
            .ok()
            .json();
        let lags = json!([groups[0]["lag"], groups[1]["lag"]]);
        (lags == json!([3, 0])).then_some(())
    });
    let list = |flags: &str| names(&broker, &format!("group list {flags}"));
    assert_eq!(list("--wide"), ["done", "slow"]);
    assert_eq!(list("--reverse --limit 1"), ["slow"]);
    assert_eq!(list("--topic orders.eu"), ["done"]);
    assert_eq!(list("--contains LOW"), ["slow"]);
    assert_eq!(
        headings(&broker, "group list"),
        "GROUP STATE PROTOCOL MEMBERS"
    );

    eventually("a point of history", || {
        let history = strand(&broker, "group history slow --json").ok().json();
        (history["points"].as_array()?.last()?["lag"] == 3).then_some(())
    });
    let history = strand(&broker, "group history slow").ok().text();
    assert!(history.contains(": 3 unread records"), "{history}");
    assert!(history.contains("\n\nFROM "), "{history}");
    strand(&broker, "group history missing --day").exits(3);
}

#[test]
fn a_single_broker_reports_its_disk_and_cannot_be_decommissioned() {
    let broker = Broker::start();
    let disk = eventually("the disk's size", || {
        let disk = strand(&broker, "cluster disks --json").ok().json();
        Some((disk["free_bytes"].as_u64()?, disk["total_bytes"].as_u64()?))
    });
    assert!(0 < disk.0 && disk.0 < disk.1, "{disk:?}");
    // The machine's disk may be nearly full.
    let health = eventually("complete coverage", || {
        let health = strand(&broker, "cluster health --json").json();
        (health["lacks_coordinator"] == false).then_some(health)
    });
    let findings = health["findings"].as_array().unwrap();
    assert!(
        findings.iter().all(|one| one["kind"] == "disk-filling"),
        "{health}"
    );
    assert_eq!(health["is_well"], findings.is_empty());

    let previewed = strand(&broker, "cluster decommission 0 --dry-run --json");
    let refused = strand(&broker, "cluster decommission 0 --yes --json");
    assert_eq!(previewed.json_error(), refused.json_error());
    strand(&broker, "cluster drain 7 --dry-run").exits(3);

    strand(&broker, "topic create single --partitions 2").ok();
    let disks = strand(&broker, "cluster disks --json").ok().json();
    assert_eq!(disks["always_needed_by"], 2);
    let plan = strand(&broker, "cluster drain 0 --dry-run").ok().text();
    for needy in ["2 partitions", "metadata"] {
        assert!(
            plan.contains(&format!("{needy} would have no quorum")),
            "{plan}"
        );
    }
}
