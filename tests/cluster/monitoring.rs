//! Figures and findings that one broker collects from the others.

mod answers;
mod members;

use serde_json::{Value, json};
use strandline_tests::harness::{Cluster, eventually};

use crate::cluster::lines::produce;

#[test]
fn any_broker_reports_a_topic_until_its_only_replica_is_killed() {
    let mut cluster = Cluster::start_with(3, &["--monitor-interval", "1s"]);
    cluster.create_topic("single", 1, 1, &[]).ok();
    let host = cluster.await_leader("single", 0);
    let other = (host + 1) % 3;
    produce(&cluster, "single", 0, 100);
    eventually("the size at a broker without a replica", || {
        let described =
            cluster.strand_at(other, &["topic", "describe", "single", "--wide", "--json"]);
        let described: Value = serde_json::from_slice(&described.stdout).ok()?;
        let usage = &described["usage"];
        (usage["records"] == 100 && usage["bytes"].as_u64() > Some(0)).then_some(())
    });

    cluster.create_topic("orders", 1, 3, &[]).ok();
    let plan = eventually("a leadership that would move", || {
        let leader = cluster.await_leader("orders", 0).to_string();
        let plan = cluster.strand(&["cluster", "drain", &leader, "--dry-run", "--json"]);
        Some(plan.ok().json()).filter(|plan| plan["moving"] == 1)
    });
    assert_eq!(plan["leader_moves"][0]["topic"], "orders");
    assert_eq!(plan["leader_moves"][0]["from"], plan["broker"]);
    let brokers = cluster.describe()["brokers"].take();
    let mut states = brokers.as_array().unwrap().iter().map(|one| &one["state"]);
    assert!(states.all(|state| state != "drained"), "{brokers}");

    cluster.kill(host);
    let listed = eventually("a missing broker", || {
        let listed = cluster.strand_at(other, &["topic", "list", "--contains", "single", "--json"]);
        let warning = format!("no figures from broker {host}:");
        listed.stderr.contains(&warning).then_some(listed)
    });
    assert_eq!(listed.ok().json()["records"], Value::Null);
    let health = eventually("findings about the broker and its partition", || {
        let ran = cluster.strand_at(other, &["cluster", "health", "--json"]);
        let health: Value = serde_json::from_slice(&ran.stdout).ok()?;
        assert_eq!(health["is_well"], false, "{health}");
        let findings = health["findings"].as_array()?;
        let has = |kind: &str| findings.iter().any(|one| one["kind"] == kind);
        (has("broker-unreachable") && has("leaderless")).then_some(ran)
    });
    assert_eq!(health.exits(1).json()["missing_brokers"], json!([host]));
    let text = cluster.typed_at(other, "cluster health").exits(1).text();
    assert!(
        text.starts_with("urgent: ") && text.contains("More: strand "),
        "{text}"
    );
}
