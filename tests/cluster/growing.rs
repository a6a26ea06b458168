//! One broker grows to three, and then loses its disk.

use serde_json::Value;
use strandline_tests::harness::{Cluster, eventually};

use crate::cluster::lines::{all_there, produce};

const QUEUE_LOGS: &str = "__strandline_queues";

/// Restarts a single broker with two more in its settings, without starting those.
fn make_room_for_two_more(cluster: &mut Cluster) {
    cluster.add(&[]);
    cluster.add(&[]);
    cluster.terminate(0);
    cluster.set_initial_brokers(3);
    cluster.restart(0);
}

fn replace_first_disk(cluster: &mut Cluster) {
    cluster.kill(0);
    cluster.replace_disk(0);
    cluster.restart(0);
}

fn finding(cluster: &Cluster, kind: &str) -> Option<Value> {
    let ran = cluster.typed("cluster health --json");
    let health: Value = serde_json::from_slice(&ran.stdout).expect("the findings");
    let findings = health["findings"].as_array().unwrap();
    findings.iter().find(|one| one["kind"] == kind).cloned()
}

#[test]
#[ignore = "long"]
fn a_grown_cluster_loses_nothing_with_the_disk_of_its_first_broker() {
    let mut cluster = Cluster::start(1);
    let id = cluster.describe()["cluster_id"].take();
    cluster.create_topic("orders", 1, 1, &[]).ok();
    produce(&cluster, "orders", 0, 100);
    for line in [
        "queue create jobs",
        "queue send jobs first",
        "queue create events --argument x-queue-type=stream",
        "transform create copy --from orders --to copies .",
    ] {
        cluster.typed(line).ok();
    }
    make_room_for_two_more(&mut cluster);
    cluster.restart(1);
    cluster.restart(2);
    eventually("only the users' topics have few replicas", || {
        let found = finding(&cluster, "few-replicas")?;
        let detail = found["detail"].as_str()?;
        (detail.contains("interrupts `copies` and `orders`,")).then_some(())
    });
    let plan = cluster.typed_at(2, "cluster replicate orders --dry-run --json");
    assert!(plan.ok().json()["bytes"].as_u64() > Some(0));
    cluster.typed("cluster replicate --wait --timeout 50s").ok();
    eventually("no topic has few replicas", || {
        finding(&cluster, "few-replicas").is_none().then_some(())
    });
    cluster.await_all_ready();

    replace_first_disk(&mut cluster);
    let described = cluster.typed_at(0, "cluster describe --json").ok().json();
    assert_eq!(described["cluster_id"], id);
    all_there(&cluster, "orders", 100);
    let received = cluster.typed("queue receive jobs --wait 30s --ack").ok();
    assert!(received.text().contains("first"), "{received}");
    cluster.typed("transform describe copy").ok();
}

#[test]
fn a_broker_that_would_found_a_second_cluster_neither_gets_nor_keeps_company() {
    let mut cluster = Cluster::start(1);
    let second = cluster.add(&[]);
    cluster.launch(second);
    eventually("the reason why it does not join", || {
        let log = cluster.log(second);
        log.contains("the only initial broker").then_some(())
    });
    cluster.terminate(0);
    cluster.set_initial_brokers(2);
    cluster.restart(0);
    cluster.await_all_ready();

    cluster.terminate(0);
    cluster.set_initial_brokers(1);
    cluster.launch(0);
    assert_eq!(cluster.ends(0).code, Some(2));
    assert!(cluster.log(0).contains("would found a second cluster"));
}

#[test]
#[ignore = "long"]
fn lost_queue_logs_and_a_lost_catalog_begin_again() {
    let mut cluster = Cluster::start(1);
    let add_schema = |cluster: &Cluster| {
        let line = "schema add numbers - --type avro";
        cluster.piped(line, b"\"int\"").ok();
        cluster.json("schema show numbers")["id"].as_u64()
    };
    cluster.typed("queue create jobs").ok();
    cluster.typed("queue send jobs lost").ok();
    assert_eq!(add_schema(&cluster), Some(1));
    // The restart also raises the logs' terms above those of new logs.
    make_room_for_two_more(&mut cluster);
    cluster.restart(1);
    // Nothing grows while one of three brokers is drained.
    cluster.typed("cluster drain 0").ok();
    cluster.restart(2);
    cluster.await_all_ready();
    replace_first_disk(&mut cluster);
    eventually("a finding with the remedy", || {
        let found = finding(&cluster, "leaderless")?;
        let detail = found["detail"].as_str()?;
        detail.contains("strand topic accept-loss").then_some(())
    });

    for topic in [QUEUE_LOGS, "__strandline_catalog"] {
        let accepted = cluster.typed(&format!("topic accept-loss {topic} --yes"));
        assert!(accepted.ok().text().contains("all of its records"));
    }
    cluster.typed("cluster moves --wait --timeout 50s").ok();
    cluster.typed_at(1, "queue send jobs new").ok();
    let received = cluster.typed_at(2, "queue receive jobs --wait 30s --ack");
    assert!(received.ok().text().contains("new"));
    // Records may still name the lost schema by its id.
    assert_eq!(add_schema(&cluster), Some(1 << 23));
}
