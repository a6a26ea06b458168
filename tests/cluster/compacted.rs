//! `strand topic compact` and `erase`, also during an upgrade.

mod erasure;

use std::fs;
use std::process::Command;

use serde_json::json;
use strandline_tests::harness::{Cluster, TIMEOUT, eventually, get, run};

use crate::cluster::released::{LAST_RELEASE, await_shown, start_with_last_as};

const CREATE: &str = "topic create t --config cleanup.policy=compact";
const CONSUME: &str = "consume t --from-beginning --until-end";

fn has_on_disk(cluster: &Cluster, broker: u32, text: &str) -> bool {
    let grep = Command::new("grep")
        .args(["-rqs", text])
        .arg(cluster.data(broker))
        .status();
    grep.expect("grep runs").success()
}

#[test]
#[ignore = "long"]
fn an_erasure_ends_when_no_file_of_any_replica_has_the_values() {
    let mut cluster = Cluster::start(4);
    cluster.typed(&format!("{CREATE} --partitions 4")).ok();
    for (partition, lines) in [(0, "eve:hush-1\nbob:kept\n"), (2, "eve:hush-2\n")] {
        cluster
            .piped(
                &format!("produce t --key-separator : --partition {partition}"),
                lines.as_bytes(),
            )
            .ok();
    }
    // The first cleaning needs all brokers.
    cluster.typed("topic compact t --wait").ok();
    let away = cluster.await_leader("t", 0);
    cluster.terminate(away);
    let mut seconds = 1;
    let late = eventually("the erasure waits for the stopped broker", || {
        seconds *= 2;
        let said = cluster
            .typed(&format!(
                "topic erase t --key eve --wait --timeout {seconds}s"
            ))
            .exits(5)
            .stderr;
        said.contains("9 of 12 replicas").then_some(said)
    });
    assert!(
        late.contains(&format!("on broker {away}")) && has_on_disk(&cluster, away, "hush-"),
        "{late}"
    );
    cluster.restart(away);
    cluster
        .piped("produce t --key-separator : --partition 1", b"eve:hush-3\n")
        .ok();
    let erased = cluster
        .typed("topic erase t --key-base64 ZXZl --wait --output json")
        .ok();
    assert_eq!(
        erased.json_lines().pop(),
        Some(json!({"name": "t", "done": true, "partitions": [1]}))
    );
    assert_eq!((0..4).find(|id| has_on_disk(&cluster, *id, "hush-")), None);
    assert_eq!(cluster.typed(CONSUME).ok().text().trim(), "kept");

    eventually("the console shows how far it is compacted", || {
        let page = get(&cluster.http(0), "/topics/t/partitions")?;
        page.body
            .contains(">0 B to compact, from offset")
            .then_some(())
    });

    cluster.typed("topic create plain").ok();
    eventually("the console warns before it is compacted", || {
        let page = get(
            &cluster.http(0),
            "/change-topic?topic=plain&config=cleanup.policy&value=compact",
        )?;
        page.body
            .contains("deletes all but the last record")
            .then_some(())
    });
    let refused = cluster.typed("topic compact plain").exits(4).stderr;
    assert!(
        refused.contains("--config cleanup.policy=compact"),
        "{refused}"
    );
}

#[test]
fn an_operator_sees_how_far_a_topic_is_compacted_and_verifies_its_files() {
    let mut cluster = Cluster::start(1);
    cluster.typed(&format!("{CREATE} --partitions 1")).ok();
    cluster
        .piped("produce t --key-separator :", b"a:1\nb:1\na:2\n")
        .ok();
    cluster.typed("topic compact t --wait").ok();
    assert!(
        cluster
            .typed("topic describe t --wide")
            .ok()
            .text()
            .contains("DIRTY FROM")
    );
    let topic = &cluster
        .typed("topic describe t --wide --json")
        .ok()
        .json_lines()[0];
    assert_eq!(topic["compaction"][0]["dirty_from"], 3);
    let counted = |what| cluster.metric(0, &format!("strandline_cleaner_{what}_total"));
    assert_eq!(["removed_records", "failures"].map(counted), [1, 0]);
    assert!(counted("passes") > 0);
    assert!((1..counted("dirty_bytes")).contains(&counted("written_bytes")));

    cluster.terminate(0);
    let directory = format!("partitions/{}/0", topic["id"].as_str().expect("an id"));
    let mut files = fs::read_dir(cluster.data(0).join(directory))
        .expect("the partition")
        .flatten()
        .map(|it| it.path());
    let file = files
        .find(|it| it.extension().is_some_and(|it| it == "settled"))
        .expect("a settled file");
    let dump = || cluster.typed(&format!("log dump {} --json", file.display()));
    let rows = dump().ok().json_lines();
    assert_eq!(
        rows.iter()
            .map(|it| it["records"].as_u64())
            .sum::<Option<u64>>(),
        Some(2)
    );
    let intact = fs::read(&file).expect("it is read");
    // A batch's own checksum does not cover its offset.
    for (at, problem) in [
        (7, "the block from byte 0"),
        (intact.len() - 9, "its footer"),
        (intact.len() - 4, "no footer"),
    ] {
        let mut bytes = intact.clone();
        bytes[at] ^= 1;
        fs::write(&file, bytes).expect("it is written");
        let dumped = dump().exits(7);
        assert!(dumped.stderr.contains(problem), "{}", dumped.stderr);
        assert_eq!(dumped.json_lines().len(), rows.len());
    }
}

#[test]
#[ignore = "long"]
fn compaction_runs_beside_an_old_broker_and_an_erasure_waits_for_its_upgrade() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "compaction beside an older broker") else {
        return;
    };
    let mut cluster = start_with_last_as(&released, 3, &["--retention-check-interval=200ms"]);
    let configs = "--partitions 3 --config max.compaction.lag.ms=1 --config delete.retention.ms=0";
    cluster.typed(&format!("{CREATE} {configs}")).ok();
    for partition in 0..3 {
        let produce =
            format!("produce t --key-separator : --null-marker - --partition {partition}");
        cluster
            .piped(&produce, b"a:old\nb:new\nc:old\na:new\nc:-\n")
            .ok();
    }
    // The old broker leads a partition, and so raises the format as far as compaction needs.
    let compacted = "new\n".repeat(6);
    eventually("the topic is compacted", || {
        (cluster.typed(CONSUME).ok().text() == compacted).then_some(())
    });
    let mut old = Command::new(released);
    old.args(CONSUME.split(' '))
        .args(["--server", &cluster.servers()]);
    assert_eq!(run(old, b"", TIMEOUT).ok().text(), compacted);

    // It cannot say whether its journal has a former replica's records.
    let late = cluster.typed_at(0, "topic erase t --key a --wait --timeout 10s");
    let late = late.exits(5).stderr;
    assert!(
        late.contains("broker 2 may have a former replica"),
        "{late}"
    );
    cluster.terminate(2);
    cluster.run_as(2, None);
    cluster.restart(2);
    cluster.typed("topic erase t --key b --wait").ok();
    await_shown(&cluster, &[], 12);
}

#[test]
fn a_compacted_topic_shows_its_records_and_no_retention_and_warns_before_its_keys_move() {
    let cluster = Cluster::start(1);
    cluster.typed(&format!("{CREATE} --partitions 1")).ok();
    let produce = || {
        cluster
            .piped("produce t --key-separator :", &b"a:1\n".repeat(100))
            .ok()
    };
    let records = || cluster.json("topic describe t --wide")["usage"]["records"].take();
    produce();
    assert_eq!(records(), 100);
    cluster.typed("topic compact t --wait").ok();
    assert_eq!(records(), 1);
    produce();
    assert_eq!(records(), 101);
    assert_eq!(cluster.json("topic list --wide")["records"], 101);
    let described = cluster.typed("topic describe t").ok().text();
    assert!(!described.contains("604800000"), "{described}");

    cluster.typed("topic create plain --partitions 1").ok();
    let altered = cluster.typed("topic alter plain --partitions 2").ok();
    assert_eq!(altered.stderr, "");
    let refused = cluster.typed("topic alter t --partitions 2").exits(1);
    assert!(
        refused.stderr.contains("keys move") && refused.stderr.contains("--yes"),
        "{refused}"
    );
    // This would fail if the refused command had added the partition.
    cluster.typed("topic alter t --partitions 2 --yes").ok();
}
