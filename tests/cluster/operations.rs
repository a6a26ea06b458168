//! What an operator does: draining, moving, decommissioning, a replaced disk, a new address.

use serde_json::Value;
use strandline_tests::harness::{Cluster, eventually, free_port, strand, words};

use crate::cluster::lines::{all_there, produce};

const TOPIC: &str = "orders";

fn started(brokers: u32) -> Cluster {
    let cluster = Cluster::start(brokers);
    cluster
        .strand(&["topic", "create", TOPIC, "--partitions", "6"])
        .ok();
    for partition in 0..6 {
        cluster.await_leader(TOPIC, partition);
    }
    cluster
}

fn broker(cluster: &Cluster, id: u32) -> Value {
    let described = cluster.describe();
    let brokers = described["brokers"].as_array().unwrap();
    brokers
        .iter()
        .find(|broker| broker["id"] == id)
        .unwrap()
        .clone()
}

#[test]
#[ignore = "long"]
fn a_drain_moves_every_leadership_off_and_ends_at_the_next_start() {
    let mut cluster = started(3);
    produce(&cluster, TOPIC, 0, 100);
    cluster.typed("cluster drain 1 --wait --timeout 30s").ok();
    // The drained broker still votes and may win an election, after which it transfers that leadership too.
    eventually("a drained broker that leads nothing", || {
        let drained = broker(&cluster, 1);
        let leads = |partition| cluster.await_leader(TOPIC, partition) == 1;
        (drained["state"] == "drained" && drained["leaders"] == 0 && !(0..6).any(leads))
            .then_some(())
    });
    // Leadership takes its time to drift back.
    let undrain = ["cluster", "undrain", "1", "--wait", "--timeout", "5s"];
    let undrained = cluster.strand(&undrain);
    assert_eq!(undrained.code, 5, "{undrained:?}");
    assert!(undrained.stderr.contains("of 2 leaderships moved"));
    assert_eq!(broker(&cluster, 1)["state"], "active");
    cluster
        .typed_at(2, "cluster drain --self --wait --timeout 30s")
        .ok();
    eventually("the drain of the broker that was asked", || {
        (broker(&cluster, 2)["state"] == "drained").then_some(())
    });
    assert_eq!(cluster.terminate(2).code, Some(0));
    cluster.restart(2);
    eventually("the drain ends with the start", || {
        (broker(&cluster, 2)["state"] == "active").then_some(())
    });
    all_there(&cluster, TOPIC, 100);
}

#[test]
fn stopping_brokers_do_not_wait_for_impossible_leadership_transfers() {
    let cluster = started(3);
    cluster.create_topic("single", 3, 1, &[]).ok();
    for partition in 0..3 {
        cluster.await_leader("single", partition);
    }
    // All at once, as when a cluster is deleted: the last broker has no transfer target.
    std::thread::scope(|scope| {
        for server in [1, 2, 0].map(|id| cluster.grpc(id)) {
            scope.spawn(move || {
                let drain = ["cluster", "drain", "--self", "--wait", "--timeout", "50s"];
                strand(&[&drain[..], &["--server", &server]].concat(), b"").ok();
            });
        }
    });
    for id in [1, 2, 0] {
        let leads = broker(&cluster, id)["leaders"].as_u64();
        assert!(leads >= Some(1), "broker {id}: {leads:?}");
    }
}

#[test]
fn leadership_is_transferred_to_the_named_broker() {
    let cluster = started(3);
    let leader = cluster.await_leader(TOPIC, 0);
    let next = (leader + 1) % 3;
    let transfer = format!("cluster transfer-leader {TOPIC} 0 --to {next} --json");
    // A target that catches up slowly misses the transfer's timeout.
    eventually("a leadership that is handed over", || {
        let ran = cluster.typed(&transfer);
        (ran.code == 0 && ran.json()["leader"] == next).then_some(())
    });
    produce(&cluster, TOPIC, 0, 100);
    all_there(&cluster, TOPIC, 100);
}

#[test]
#[ignore = "long"]
fn a_rebalance_is_shown_first_and_then_gives_a_new_broker_its_share() {
    let mut cluster = started(3);
    let fourth = cluster.add(&["--rack", "east"]);
    cluster.restart(fourth);
    let new = broker(&cluster, fourth);
    assert_eq!(
        (&new["rack"], &new["replicas"]),
        (&"east".into(), &0.into())
    );
    let planned = cluster.strand(&["cluster", "rebalance", "--dry-run", "--json"]);
    let planned = planned.ok().json();
    let moves = planned["moves"].as_array().unwrap().len();
    assert!(moves >= 4, "{planned}");
    let under_way = cluster.strand(&["cluster", "moves", "--json"]);
    assert_eq!(under_way.ok().json_lines(), Vec::<Value>::new());
    assert_eq!(broker(&cluster, fourth)["replicas"], 0);
    let rebalance = words("cluster rebalance --wait --timeout 50s --json");
    let mut lines = cluster.strand(&rebalance).ok().json_lines();
    let result = lines.pop().unwrap();
    assert_eq!(result["moves"].as_array().unwrap().len(), moves);
    let is_over = |line: &Value| {
        let progress = &line["progress"];
        progress["done"].is_u64() && progress["done"] == progress["total"]
    };
    assert!(lines.iter().any(is_over), "{lines:?}");
    assert_eq!(broker(&cluster, fourth)["replicas"], moves);
}

#[test]
#[ignore = "long"]
fn a_decommissioned_broker_holds_nothing_any_more() {
    let mut cluster = started(3);
    produce(&cluster, TOPIC, 0, 500);
    let fourth = cluster.add(&[]);
    cluster.restart(fourth);
    cluster
        .typed("cluster decommission 1 --yes --wait --timeout 50s")
        .ok();
    let gone = broker(&cluster, 1);
    assert_eq!(
        (&gone["state"], &gone["replicas"]),
        (&"decommissioned".into(), &0.into())
    );
    let topic = cluster.json(&format!("topic describe {TOPIC}"));
    for partition in topic["partitions"].as_array().unwrap() {
        let replicas = partition["replicas"].as_array().unwrap();
        assert_eq!(replicas.len(), 3, "{partition}");
        assert!(!replicas.contains(&1.into()), "{partition}");
    }
    // What a container runs before it stops.
    cluster.typed_at(1, "cluster drain --self --wait").ok();
    cluster.terminate(1);
    produce(&cluster, TOPIC, 500, 600);
    all_there(&cluster, TOPIC, 600);
}

#[test]
fn partitions_are_given_the_replicas_that_are_named() {
    let mut cluster = started(3);
    produce(&cluster, TOPIC, 0, 500);
    let fourth = cluster.add(&[]);
    cluster.restart(fourth);
    let reassign =
        format!("topic reassign {TOPIC} --partition 0 --replicas 3,1,2 --wait --timeout 50s");
    cluster.typed(&reassign).ok();
    let topic = cluster.json(&format!("topic describe {TOPIC}"));
    assert_eq!(
        topic["partitions"][0]["replicas"],
        serde_json::json!([3, 1, 2])
    );
    assert_eq!(topic["partitions"][0]["removing"], serde_json::json!([]));
    all_there(&cluster, TOPIC, 500);
    for (replicas, warns) in [("1,2", true), ("1,2,0", false)] {
        let checked = ["topic", "reassign", TOPIC, "--validate-only", "--replicas"];
        let checked = cluster.strand(&[&checked[..], &[replicas]].concat()).ok();
        let says = checked.stderr.contains("2 replicas survive no failure");
        assert_eq!(says, warns, "{replicas}: {}", checked.stderr);
    }
    // A move to an unknown broker is refused.
    cluster
        .strand(&["topic", "reassign", TOPIC, "--replicas", "1,2,9"])
        .exits(3);
}

#[test]
#[ignore = "long"]
fn a_replaced_disk_is_filled_again() {
    let mut cluster = started(3);
    produce(&cluster, TOPIC, 0, 1_000);
    cluster.kill(2);
    cluster.replace_disk(2);
    cluster.restart(2);
    eventually("broker 2 in sync again", || {
        let topic = cluster.strand(&["topic", "describe", TOPIC, "--json"]);
        let partition = topic.ok().json()["partitions"][0].clone();
        let in_sync = partition["in_sync"].as_array()?;
        (in_sync.len() == 3 && in_sync.contains(&2.into())).then_some(())
    });
    // Now the new disk counts: without another one the topic is still there.
    cluster.kill(0);
    all_there(&cluster, TOPIC, 1_000);
    produce(&cluster, TOPIC, 1_000, 1_100);
    all_there(&cluster, TOPIC, 1_100);
}

#[test]
fn a_broker_that_returns_under_another_address_is_found() {
    let mut cluster = started(3);
    produce(&cluster, TOPIC, 0, 100);
    assert_eq!(cluster.terminate(1).code, Some(0));
    cluster.move_away(1);
    cluster.restart(1);
    produce(&cluster, TOPIC, 100, 200);
    eventually("its new address is known", || {
        (broker(&cluster, 1)["address"] == cluster.grpc(1)).then_some(())
    });
    cluster.kill(0);
    produce(&cluster, TOPIC, 200, 300);
    all_there(&cluster, TOPIC, 300);
}

#[test]
#[ignore = "long"]
fn a_broker_that_returns_under_another_address_and_finds_one_other_only_is_found_by_all() {
    let mut cluster = started(3);
    // One of the two is not the metadata leader and has to name it.
    for known in [0, 2] {
        assert_eq!(cluster.terminate(1).code, Some(0));
        cluster.move_away(1);
        let nobody = [free_port(), free_port()].map(|port| format!(",127.0.0.1:{port}"));
        let only = cluster.peer(known) + &nobody.concat();
        cluster.look_elsewhere(1, &only);
        cluster.restart(1);
    }
    produce(&cluster, TOPIC, 0, 100);
    all_there(&cluster, TOPIC, 100);
}

#[test]
fn a_move_to_a_broker_at_its_replica_limit_is_refused() {
    let cluster = Cluster::start_with(2, &["--replicas-max", "2"]);
    cluster.create_topic(TOPIC, 4, 1, &[]).ok();
    let reassign = ["topic", "reassign", TOPIC, "--replicas", "0", "--json"];
    let refused = cluster.strand_at(0, &reassign).exits(6);
    assert!(
        refused.to_string().contains("its replicas_max is 2"),
        "{refused}"
    );
}
