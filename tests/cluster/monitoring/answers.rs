//! Asks every broker of four, each without some of the replicas, about what the test wrote: by table, JSON, console and
//! metrics.

use std::thread::sleep;
use std::time::{Duration, Instant};

use model::batch::{BatchBuilder, Codec};
use model::{Clock, SystemClock, Timestamp};
use rustix::process::Signal;
use serde_json::{Value, json};
use strandline_tests::harness::{AmqpClient, Cluster, TIMEOUT, eventually, get, kafka};

use super::members::{join_classic, join_consumer, join_share, leave_share};
use crate::cluster::lines::numbered;

/// A queue's name that would reverse and clear a terminal, and how it must appear.
const HOSTILE: [&str; 2] = ["a\u{202e}b\u{1b}[2J", r"a\u{202e}b\u{1b}[2J"];

/// Name, protocol, topic, the partitions of its one member, and lag. `gone` has no member.
const GROUPS: [(&str, &str, &str, u64, u64); 4] = [
    ("classic", "classic", "orders", 4, 80),
    ("consumer", "consumer", "orders", 4, 68),
    ("gone", "share", "old", 0, 1),
    ("shared", "share", "jobs", 2, 500),
];

/// What is wrong with an answer.
type Verdict = Result<(), String>;

#[test]
#[ignore = "long"]
fn every_broker_shows_what_was_written_or_that_it_does_not_know() {
    let mut cluster = Cluster::start_with(4, &["--monitor-interval", "1s"]);
    let _consumer = write(&cluster);
    for id in cluster.ids() {
        let asked = Asked(&cluster, id);
        for check in [topics, groups, queues, findings] {
            // Renews their sessions.
            join_consumer(&cluster, "consumer", "orders");
            join_share(&cluster, "shared", "jobs");
            holds(|| check(asked));
        }
    }
    holds(|| metrics(&cluster));
    for dry_run in ["", " --dry-run"] {
        for (group, reason) in [
            ("classic", "GROUP_HAS_MEMBERS"),
            ("gone", "OTHER_GROUP_PROTOCOL"),
        ] {
            let line = format!("group reset-offsets {group} --to-earliest --json{dry_run}");
            assert_eq!(
                cluster.typed(&line).json_error()["reason"],
                reason,
                "{line}"
            );
        }
    }

    let holder = cluster.await_leader("single", 0);
    let others: Vec<_> = cluster
        .ids()
        .into_iter()
        .filter(|id| *id != holder)
        .collect();
    holds(|| {
        cluster.freeze(holder);
        let page = Asked(&cluster, others[0]).page("/topics/single/partitions");
        cluster.signal(holder, Signal::CONT);
        has(
            &page?,
            &format!("No figures from broker {holder}: reachable, but slow"),
        )
    });
    cluster.await_all_ready();

    let logged: Vec<_> = cluster
        .ids()
        .iter()
        .map(|id| cluster.log(*id).len())
        .collect();
    assert_eq!(cluster.terminate(holder).code, Some(0));
    for &id in &others {
        holds(|| unknown(Asked(&cluster, id), holder));
    }
    // The lag in the topic's other partitions is known, but is not the total.
    holds(|| same(sum(&cluster, &others, "/metrics", LAG_OF_PARTIAL), None));
    for (id, logged) in (0..).zip(logged) {
        let log = &cluster.log(id)[logged..];
        assert!(
            !log.contains("ERROR") && !log.contains("cluster_key"),
            "broker {id}: {log}"
        );
    }

    cluster.kill(others[1]);
    cluster.kill(others[2]);
    holds(|| without_quorum(Asked(&cluster, others[0])));
}

const LAG_OF_PARTIAL: &str = r#"strandline_group_lag_records{group="partial",topic="single"}"#;

/// Returns the consumer of the queue `packing`.
fn write(cluster: &Cluster) -> AmqpClient {
    let run = |line: &str| cluster.typed(line).ok();
    let produce = |topic: &str, partition: u64, records: u64| {
        let line = format!("produce {topic} --partition {partition}");
        cluster.piped(&line, &numbered(0, records)).ok();
    };
    for (topic, partitions, replicas) in [
        ("orders", 4, 3),
        ("jobs", 2, 3),
        ("old", 1, 3),
        ("single", 4, 1),
    ] {
        cluster.create_topic(topic, partitions, replicas, &[]).ok();
    }
    (0..4).for_each(|partition| produce("orders", partition, 10 * (partition + 1)));
    produce("single", 0, 7);
    run("group reset-offsets partial --topic single --to-earliest");
    run("group reset-offsets classic --topic orders --to-offset 5");
    run("group reset-offsets consumer --topic orders --to-offset 8");
    join_classic(cluster, "classic", "orders", 4);
    join_share(cluster, "shared", "jobs");
    join_share(cluster, "gone", "old");
    leave_share(cluster, "gone");
    produce("jobs", 0, 200);
    produce("jobs", 1, 300);
    produce_an_hour_ago(cluster, "old");

    run("queue create mail");
    run("queue send mail 1 2 3 4 5 6");
    let taken = run("queue receive mail --json").json();
    run(&format!(
        "queue reject mail {}",
        taken["lease"].as_str().unwrap()
    ));
    run(&format!("queue create {}", HOSTILE[0]));
    // A queue has series once its log knows it.
    run(&format!("queue send {} 1", HOSTILE[0]));
    run(&format!("queue purge {} --yes", HOSTILE[0]));
    run("queue create packing --topic orders");
    let mut consumer = AmqpClient::connect(&cluster.amqp(0));
    consumer.consume("packing", 1);
    consumer
}

fn produce_an_hour_ago(cluster: &Cluster, topic: &str) {
    let mut batch = BatchBuilder::new(Codec::None);
    let time = Timestamp::from_millis(SystemClock.now().as_millis() - 3_600_000);
    batch.push(time, None, Some(b"old"), &[]);
    let mut request = kafka::produce(topic, b"");
    request.topic_data[0].partition_data[0].records = Some(batch.build().unwrap().to_bytes());
    eventually("an old record", || {
        let written = kafka::ask(&cluster.kafka(cluster.leader(topic, 0)?), &request, 9);
        (written.responses[0].partition_responses[0].error_code == 0).then_some(())
    });
}

fn topics(asked: Asked<'_>) -> Verdict {
    let described = asked.json("topic describe orders")?;
    same(
        column(&described["partitions"], "high_watermark"),
        json!([10, 20, 30, 40]),
    )?;
    let bytes = column(&described["partitions"], "bytes");
    let bytes: Vec<_> = bytes
        .as_array()
        .unwrap()
        .iter()
        .filter_map(Value::as_u64)
        .collect();
    same(bytes.iter().filter(|bytes| **bytes > 100).count(), 4)?;
    has(
        &asked.text("topic describe orders")?,
        &format!(" 0 40 {} ", bytes[3]),
    )?;
    let listed = asked.text("topic list")?;
    let wide = asked.text("topic list --wide")?;
    let page = asked.page("/topics")?;
    for (topic, partitions, replicas, records) in [
        ("jobs", 2, 3, 500),
        ("orders", 4, 3, 100),
        ("single", 4, 1, 7),
    ] {
        let row = format!(" {topic} {partitions} {replicas} {records} ");
        has(&listed, &row)?;
        has(&wide, &row)?;
        has(&page, &format!(" {topic} {partitions} {records} "))?;
    }
    // A share group has no offset that could be before a record.
    has(&asked.page("/topics/jobs/0/0")?, "(1 group not checked)")?;
    // A share group reads its topic, also without members.
    same(asked.run("topic list --show unread --json")?, String::new())
}

fn groups(asked: Asked<'_>) -> Verdict {
    let listed = asked.json("group list --wide")?;
    for (group, protocol, topic, owned, lag) in GROUPS {
        let members = u64::from(owned > 0);
        let summary = listed
            .as_array()
            .unwrap()
            .iter()
            .find(|one| one["group"] == group);
        let summary = summary.ok_or(format!("no {group} in {listed}"))?;
        let seen = ["protocol", "topics", "members", "lag"].map(|field| summary[field].clone());
        same(json!(seen), json!([protocol, [topic], members, lag]))?;
        same(summary["progress"] == "abandoned", members == 0)?;

        let described = asked.json(&format!("group describe {group}"))?;
        let lags = column(&described["partitions"], "lag");
        same(
            lags.as_array().unwrap().iter().map(Value::as_u64).sum(),
            Some(lag),
        )?;
        same(
            column(&described["members"], "partitions"),
            json!(vec![owned; members as usize]),
        )?;
        let text = asked.text(&format!("group describe {group}"))?;
        has(&text, &format!(" {members} members, {lag} records behind "))?;

        let page = asked.page(&format!("/group?name={group}"))?;
        has(&page, &format!(" Unread records {lag} "))?;
        if owned > 0 {
            has(
                &page,
                &format!(
                    " {topic} 0{} and {} ",
                    if owned == 4 { ", 1, 2" } else { "" },
                    owned - 1
                ),
            )?;
        }
    }
    Ok(())
}

fn queues(asked: Asked<'_>) -> Verdict {
    let counts = &asked.json("queue describe mail")?["counts"];
    same(
        json!([counts["ready"], counts["dead"], counts["consumers"]]),
        json!([5, 1, 0]),
    )?;
    let counts = &asked.json("queue describe shared:jobs")?["counts"];
    same(
        json!([counts["ready"], counts["bytes"], counts["consumers"]]),
        json!([500, null, null]),
    )?;
    let (listed, page) = (asked.text("queue list")?, asked.page("/queues")?);
    has(&listed, " mail list 5 0 0 1 0 ")?;
    has(&listed, " packing window 99 0 1 0 1 ")?;
    has(&listed, HOSTILE[1])?;
    has(&asked.run("queue list --json")?, r"a\u202eb\u001b[2J")?;
    has(&page, " mail 5 0 0 1 0 ")?;
    has(&page, HOSTILE[1])
}

fn findings(asked: Asked<'_>) -> Verdict {
    // The machine's disk may be nearly full, and `partial` is abandoned after a minute.
    let ran = asked.0.strand_at(asked.1, &["cluster", "health", "--json"]);
    let health: Value = serde_json::from_slice(&ran.stdout).map_err(|_| ran.to_string())?;
    let mut found = health["findings"].as_array().unwrap().clone();
    found.retain(|one| one["kind"] != "disk-filling" && one["group"] != "partial");
    // These two never commit, which is a finding after a minute.
    let is_idle = |one: &Value| one["group"] == "classic" || one["group"] == "consumer";
    found.retain(|one| !(one["kind"] == "group-stuck" && is_idle(one)));
    let found = Value::from(found);
    same(
        column(&found, "kind"),
        json!([
            "group-abandoned",
            "queue-without-consumer",
            "dead-letters",
            "few-replicas"
        ]),
    )?;
    same(column(&found, "queue"), json!([null, "mail", "mail", null]))?;
    let page = asked.page("/")?;
    has(&page, " Group gone has no consumers, 1 h")?;
    has(&page, " Queue mail has 5 ready messages and no consumer. ")?;
    has(&page, " Queue mail has 1 dead letter. ")?;
    has(&page, " Brokers 4 ")
}

/// Each broker reports what it leads or coordinates.
fn metrics(cluster: &Cluster) -> Verdict {
    let all = |path: &str, series: &str| sum(cluster, &cluster.ids(), path, series);
    for (group, _, topic, _, lag) in GROUPS {
        let series = format!(r#"strandline_group_lag_records{{group="{group}",topic="{topic}"}}"#);
        same(all("/metrics", &series), Some(lag))?;
    }
    same(all("/metrics", LAG_OF_PARTIAL), Some(7))?;
    let end = r#"strandline_partition_high_watermark_offset{topic="orders",partition="3"}"#;
    same(all("/metrics/partitions", end), Some(3 * 40))?;
    let hostile = HOSTILE[1].replace('\\', r"\\");
    for (metric, queue, value) in [
        ("ready_messages", "mail", 5),
        ("dead_messages", "mail", 1),
        // Once for each partition.
        ("consumers", "packing", 4),
        ("ready_messages", &hostile, 0),
    ] {
        let series = format!(r#"strandline_queue_{metric}{{vhost="/",queue="{queue}"}}"#);
        same(all("/metrics/partitions", &series), Some(value))?;
    }
    Ok(())
}

/// Without the only replica of partition 0 of `single`.
fn unknown(asked: Asked<'_>, holder: u32) -> Verdict {
    let partition = &asked.json("topic describe single")?["partitions"][0];
    let seen = ["log_start", "high_watermark", "bytes"].map(|field| partition[field].clone());
    same(json!(seen), json!([null, null, null]))?;
    has(&asked.text("topic describe single")?, " ? ? ? ")?;
    let listed = asked.text("topic list")?;
    has(&listed, " single 4 1 ? ? ")?;
    has(&listed, " orders 4 3 100 ")?;
    has(
        &asked.text("group describe partial")?,
        " 0 members, lag unknown",
    )?;
    has(&asked.page("/group?name=partial")?, " Unread records ? ")?;
    let page = asked.page("/")?;
    has(&page, " Brokers 3 of 4 1 unreachable ")?;
    has(
        &page,
        &format!("No figures from broker {holder}: no response."),
    )
}

fn without_quorum(asked: Asked<'_>) -> Verdict {
    // Not `no groups`.
    let listed = asked.text("group list --wide")?;
    same(listed.ends_with(" RECORDS SINCE "), true)?;
    has(&asked.text("queue list")?, " mail list ? ? ? ? ? ? ")
}

/// One broker of a cluster.
#[derive(Clone, Copy)]
struct Asked<'a>(&'a Cluster, u32);

impl Asked<'_> {
    fn run(self, line: &str) -> Result<String, String> {
        let ran = self.0.typed_at(self.1, line);
        (ran.code == 0).then(|| ran.text()).ok_or(ran.to_string())
    }

    fn json(self, line: &str) -> Result<Value, String> {
        Ok(serde_json::from_str(&self.run(&format!("{line} --json"))?).unwrap())
    }

    fn text(self, line: &str) -> Result<String, String> {
        Ok(self.spaced(&self.run(line)?))
    }

    /// A page of the console without its markup.
    fn page(self, path: &str) -> Result<String, String> {
        let page = get(&self.0.http(self.1), path).ok_or(format!("no answer to {path}"))?;
        let texts: Vec<_> = page.body.split(['<', '>']).step_by(2).collect();
        Ok(self.spaced(&texts.join(" ")))
    }

    /// The words with one space around each, after the broker that gave them.
    fn spaced(self, text: &str) -> String {
        assert!(!text.contains(['\u{202e}', '\u{1b}']), "{text:?}");
        let words: Vec<_> = text.split_whitespace().collect();
        format!("broker {}: {} ", self.1, words.join(" "))
    }
}

/// A series summed over the brokers; `None` if none of them has it.
fn sum(cluster: &Cluster, ids: &[u32], path: &str, series: &str) -> Option<u64> {
    let values = ids.iter().filter_map(|id| {
        let page = get(&cluster.http(*id), path).unwrap().body;
        let value = page.lines().find_map(|line| line.strip_prefix(series))?;
        Some(value.trim().parse::<u64>().unwrap())
    });
    values.reduce(|sum, value| sum + value)
}

/// Samples are reused for a moment, so an answer may take some tries to be right.
#[track_caller]
fn holds(mut check: impl FnMut() -> Verdict) {
    let began = Instant::now();
    while let Err(problem) = check() {
        assert!(began.elapsed() < TIMEOUT, "{problem}");
        sleep(Duration::from_millis(50));
    }
}

#[track_caller]
fn same<T: PartialEq + std::fmt::Debug>(seen: T, expected: T) -> Verdict {
    let at = std::panic::Location::caller();
    (seen == expected)
        .then_some(())
        .ok_or(format!("{at}: {seen:?} is not {expected:?}"))
}

fn has(text: &str, part: &str) -> Verdict {
    text.contains(part)
        .then_some(())
        .ok_or(format!("no `{part}` in {text}"))
}

fn column(rows: &Value, field: &str) -> Value {
    let rows = rows.as_array().unwrap().iter();
    rows.map(|row| row[field].clone()).collect()
}
