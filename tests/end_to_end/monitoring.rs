//! Sizes, lag, disks and findings on the command line.

use serde_json::{Value, json};
use strandline_tests::harness::{AmqpClient, Broker, eventually, get};

/// The first word of each row of a table.
#[track_caller]
fn names(broker: &Broker, line: &str) -> Vec<String> {
    let text = broker.typed(line).ok().text();
    let rows = text.lines().skip(1);
    let first = rows.filter_map(|row| row.split(' ').next());
    first.map(str::to_owned).collect()
}

#[track_caller]
fn headings(broker: &Broker, line: &str) -> String {
    let text = broker.typed(line).ok().text();
    let words: Vec<_> = text.lines().next().unwrap().split_whitespace().collect();
    words.join(" ")
}

/// A broker with the topics `audit` (empty), `Orders` (5 records) and `orders.eu` (2 records).
fn with_topics() -> Broker {
    let broker = Broker::start();
    broker.typed("topic create audit --partitions 3").ok();
    for (topic, lines) in [("Orders", "1\n2\n3\n4\n5\n"), ("orders.eu", "1\n2\n")] {
        broker
            .typed(&format!("topic create {topic} --partitions 1"))
            .ok();
        broker.strand_in(&["produce", topic], lines.as_bytes()).ok();
    }
    broker
}

#[test]
fn topics_are_searched_sorted_and_limited() {
    let broker = with_topics();
    eventually("the topics' figures", || {
        let topics = broker.typed("topic list --sort records --json").ok();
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
    let limited = broker.typed("topic list --limit 2").ok();
    assert_eq!(limited.stderr, "showing 2 of 3\n");

    assert!(headings(&broker, "topic list --wide").contains("RECORDS SIZE WRITTEN READ"));
    assert_eq!(
        headings(&broker, "topic list"),
        "TOPIC PARTITIONS REPLICAS OFFSETS BYTES"
    );
    let plain = broker.typed("topic describe Orders").ok().text();
    assert!(!plain.contains("records 5  size "), "{plain}");
    let described = broker.typed("topic describe Orders --wide").ok().text();
    assert!(described.contains("\n\nrecords 5  size "), "{described}");
}

#[test]
fn groups_are_listed_with_their_lag_and_have_a_history() {
    let broker = with_topics();
    broker
        .typed("consume Orders --group slow --from-beginning --max 2")
        .ok();
    broker
        .typed("consume orders.eu --group done --from-beginning --max 2")
        .ok();
    eventually("the groups' lag", || {
        let groups = broker.json("group list --sort records");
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
        let history = broker.json("group history slow");
        (history["points"].as_array()?.last()?["lag"] == 3).then_some(())
    });
    let history = broker.typed("group history slow").ok().text();
    assert!(history.contains(": 3 unread records"), "{history}");
    assert!(history.contains("\n\nFROM "), "{history}");
    broker.typed("group history missing --day").exits(3);
}

#[test]
fn a_single_broker_reports_its_disk_and_cannot_be_decommissioned() {
    let broker = Broker::start();
    let disk = eventually("the disk's size", || {
        let disk = broker.json("cluster disks");
        Some((disk["free_bytes"].as_u64()?, disk["total_bytes"].as_u64()?))
    });
    assert!(0 < disk.0 && disk.0 < disk.1, "{disk:?}");
    // The machine's disk may be nearly full.
    let health = eventually("complete coverage", || {
        let health = broker.typed("cluster health --json").json();
        (health["lacks_coordinator"] == false).then_some(health)
    });
    let findings = health["findings"].as_array().unwrap();
    assert!(
        findings.iter().all(|one| one["kind"] == "disk-filling"),
        "{health}"
    );
    assert_eq!(health["is_well"], findings.is_empty());

    let previewed = broker.typed("cluster decommission 0 --dry-run --json");
    let refused = broker.typed("cluster decommission 0 --yes --json");
    assert_eq!(previewed.json_error(), refused.json_error());
    broker.typed("cluster drain 7 --dry-run").exits(3);

    broker.typed("topic create single --partitions 2").ok();
    let disks = broker.json("cluster disks");
    assert_eq!(disks["always_needed_by"], 2);
    let plan = broker.typed("cluster drain 0 --dry-run").ok().text();
    for needy in ["2 partitions", "metadata"] {
        assert!(
            plan.contains(&format!("{needy} would have no quorum")),
            "{plan}"
        );
    }
}

#[test]
fn a_topic_is_described_with_its_own_and_its_main_configs_unless_all_are_asked_for() {
    let broker = Broker::start();
    broker
        .typed("topic create t --config segment.bytes=65536")
        .ok();
    let short = broker.typed("topic describe t").ok().text();
    assert!(short.lines().count() < 15, "{short}");
    assert!(
        short.contains("segment.bytes") && short.contains("retention.ms"),
        "{short}"
    );
    let all = broker.typed("topic describe t --all-configs").ok().text();
    assert!(
        all.contains("cleanup.policy") && !short.contains("cleanup.policy"),
        "{all}"
    );
}

#[test]
fn a_value_on_the_command_line_is_used_or_refused() {
    let broker = with_topics();
    broker.typed("queue create mail").ok();
    for (line, code, words) in [
        ("topic list --on 9", 3, "no broker 9"),
        ("cluster moves --of 9", 3, "no broker 9"),
        ("group list --topic ordres", 0, "ordres"),
        (
            "topic create t --config retention.ms=1 --config retention.ms=2",
            2,
            "two values",
        ),
        (
            "topic alter audit --config retention.ms=1 --unset retention.ms",
            2,
            "both",
        ),
        (
            "topic alter audit --config retention.ms=1 --partitions 2",
            4,
            "the configs were changed",
        ),
        (
            "queue create q --argument a=1 --argument a=2",
            2,
            "two values",
        ),
        ("queue send mail hello --priority 3", 4, "no priorities"),
        (
            "queue connections close 1 --vhost /",
            3,
            "vhost '/' has no connection 1",
        ),
        (
            "bench produce audit --records 1 --partitions 8",
            0,
            "--partitions 3",
        ),
        (
            "bench produce audit --records 1 --durability page-cache",
            0,
            "--durability fsync",
        ),
        ("completions bash", 0, "--server has no effect"),
    ] {
        let ran = broker.typed(line).exits(code);
        assert!(ran.stderr.contains(words), "{ran}");
    }
    let validated = broker
        .typed("topic reassign audit --replicas 0 --validate-only")
        .ok();
    assert!(
        validated.text().ends_with("nothing was moved\n"),
        "{validated}"
    );
}

#[test]
fn a_form_of_the_console_refuses_what_it_would_ignore_or_could_not_do() {
    let broker = with_topics();
    for (path, words) in [
        ("/topics/Orders?from=newest&at=3", "or clear the field"),
        (
            "/group/reset?name=g&to=earliest&offset=3",
            "belongs to another choice",
        ),
        (
            "/create-queue?name=q&start=latest",
            "a window has a first record",
        ),
        ("/create-queue?name=amq.q", "are reserved"),
        ("/create-queue?name=q&lease=1ms", "100 ms to 12 hours"),
        (
            "/change-topic?topic=audit&partitions=2000000000",
            "This change is not possible",
        ),
        ("/create-user?name=u&roles=a%0Ab", "role"),
    ] {
        broker
            .typed("group reset-offsets g --topic Orders --to-latest")
            .ok();
        let page = get(broker.http(), path).unwrap();
        assert!(
            page.status >= 400 && page.body.contains(words),
            "{path}: {page:?}"
        );
    }
    let page = get(broker.http(), "/change-topic?topic=audit&partitions=4").unwrap();
    assert!(page.body.contains("Add 1 partition"), "{page:?}");
}

#[test]
fn the_console_finds_a_key_in_any_partition_and_is_no_traffic() {
    let broker = with_topics();
    for partition in ["0", "1", "2"] {
        let produce = format!("produce audit --key-separator : --partition {partition}");
        broker.piped(&produce, b"k:wanted\nother:x\n").ok();
    }
    let page = get(broker.http(), "/topics/audit?key=k").unwrap().body;
    assert!(page.contains("Found 3 in 6 records"), "{page}");
    let fetched = |records: u64| {
        let series =
            format!("strandline_topic_fetched_records_total{{topic=\"audit\"}} {records}\n");
        let metrics = get(broker.http(), "/metrics").unwrap().body;
        assert!(metrics.contains(&series), "{metrics}");
    };
    fetched(0);
    broker
        .typed("consume audit --from-beginning --until-end")
        .ok();
    fetched(6);
}

#[test]
fn a_queue_shows_only_what_applies_to_its_kind() {
    let broker = Broker::start();
    broker
        .typed("queue create log --argument x-queue-type=stream")
        .ok();
    let listed = broker.typed("queue list").ok().text();
    let words: Vec<_> = listed.split_whitespace().collect();
    assert!(
        words.join(" ").ends_with("log stream 0 - - - ? -"),
        "{listed}"
    );
    let counts = &broker.json("queue describe log")["counts"];
    assert!(
        counts["bytes"].is_null() && counts["consumers"].is_null(),
        "{counts}"
    );

    broker.typed("queue create mail").ok();
    let described = broker.typed("queue describe mail").ok().text();
    assert!(
        described.contains("30s (not for AMQP consumers"),
        "{described}"
    );
    let mut owner = AmqpClient::connect(broker.amqp());
    owner.declare("own", true);
    for (path, words) in [
        ("/queue?name=mail", "An AMQP consumer holds a message until"),
        ("/queue/purge?name=own", "Only the connection that declared"),
    ] {
        let page = get(broker.http(), path).unwrap();
        assert!(page.body.contains(words), "{path}: {page:?}");
    }
}
