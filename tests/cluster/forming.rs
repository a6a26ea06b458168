//! Forming and joining: any start order, missing brokers, brokers of other clusters.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use checker::history::Action;
use serde_json::Value;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, eventually};
use strandline_tests::load::{PARTITIONS, Stage, Workload, judge, read_to_end};
use tokio::runtime::Runtime;

/// The cluster id that each broker reports.
fn cluster_ids(cluster: &Cluster) -> BTreeSet<String> {
    let id = |broker| {
        let described = cluster.strand_at(broker, &["cluster", "describe", "--json"]);
        described.ok().json()["cluster_id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    cluster.ids().into_iter().map(id).collect()
}

#[test]
fn one_cluster_forms_whatever_the_order_and_the_repetition_of_starts() {
    let mut chance = Chance::seeded();
    let mut cluster = Cluster::plan(3, &[]);
    // Random starts and kills; in the end all brokers run.
    for _ in 0..8 {
        let id = u32::try_from(chance.below(3)).unwrap();
        match cluster.runs(id) {
            true => cluster.kill(id),
            false => cluster.launch(id),
        }
        std::thread::sleep(chance.duration(Duration::ZERO, Duration::from_millis(300)));
    }
    for id in [2, 0, 1] {
        if !cluster.runs(id) {
            cluster.launch(id);
        }
    }
    cluster.await_all_ready();
    assert_eq!(cluster_ids(&cluster).len(), 1);
    let described = cluster.describe();
    let brokers = described["brokers"].as_array().unwrap();
    let ids: Vec<_> = brokers
        .iter()
        .map(|broker| broker["id"].as_u64().unwrap())
        .collect();
    assert_eq!(ids, [0, 1, 2]);
    let names = |json: &Value| {
        json.as_object()
            .unwrap()
            .keys()
            .cloned()
            .collect::<Vec<_>>()
    };
    assert_eq!(
        names(&described),
        [
            "brokers",
            "cluster_id",
            "formats",
            "leaderless",
            "under_replicated"
        ]
    );
    for broker in brokers {
        let expected =
            "address disk_bytes id leaders must_return_for rack reads replicas state version";
        assert_eq!(names(broker).join(" "), expected);
    }
    serves(&cluster, &mut chance);
}

/// Checks that the cluster serves clients.
fn serves(cluster: &Cluster, chance: &mut Chance) {
    let topic = "formed";
    cluster.create_topic(topic, PARTITIONS, 3, &[]).ok();
    let addresses = cluster.ids().into_iter().map(|id| cluster.grpc(id));
    let stage = Stage::new(topic.to_owned(), addresses.collect());
    Runtime::new().unwrap().block_on(async {
        stage.recorder.invoke(0, Action::Heal);
        let load = Workload::start(&stage, chance);
        stage.acknowledgements_everywhere(200).await;
        load.stop().await;
        for partition in 0..PARTITIONS {
            read_to_end(&stage, partition, 0, true).await;
        }
    });
    judge(&stage);
}

#[test]
fn two_of_three_wait_say_so_and_stop_cleanly_and_the_third_completes_them() {
    let mut cluster = Cluster::plan(3, &[]);
    cluster.launch(0);
    cluster.launch(1);
    let waiting = eventually("a broker that says that it waits", || {
        let answer = cluster.readiness(0)?;
        answer
            .body
            .contains("not in a cluster yet")
            .then_some(answer)
    });
    assert_eq!(waiting.status, 503);
    // The client would retry for 30 s.
    let began = Instant::now();
    let consume = ["consume", "t", "--until-end", "--timeout", "2s"];
    let gave_up = cluster.strand_at(0, &consume);
    assert_eq!(gave_up.code, 5, "{gave_up:?}");
    assert!(
        gave_up.stderr.contains("trying again for 2s"),
        "{gave_up:?}"
    );
    assert!(began.elapsed() < Duration::from_secs(20));
    assert_eq!(cluster.terminate(0).code, Some(0));
    assert!(!cluster.log(1).contains("joined the cluster"));
    cluster.launch(2);
    cluster.launch(0);
    cluster.await_all_ready();
    assert_eq!(cluster_ids(&cluster).len(), 1);
}

#[test]
fn a_broker_that_comes_later_joins() {
    let mut cluster = Cluster::start(2);
    let before = cluster_ids(&cluster);
    let later = cluster.add(&[]);
    cluster.restart(later);
    let ids = eventually("the later broker among the others", || {
        let described = cluster.describe();
        let brokers = described["brokers"].as_array()?.clone();
        (brokers.len() == 3).then_some(brokers)
    });
    assert_eq!(ids[2]["id"], later);
    assert_eq!(cluster_ids(&cluster), before);
}

#[test]
fn a_new_broker_0_that_knows_one_other_broker_joins_its_cluster() {
    let mut cluster = Cluster::start(3);
    let before = cluster_ids(&cluster);
    cluster.kill(0);
    cluster.replace_disk(0);
    cluster.look_elsewhere(0, &cluster.peer(1));
    cluster.restart(0);
    assert_eq!(cluster_ids(&cluster), before);
}

#[test]
fn a_member_of_another_cluster_is_refused_by_both_names() {
    let first = Cluster::start(2);
    let mut second = Cluster::start(2);
    assert_eq!(second.terminate(1).code, Some(0));
    second.look_elsewhere(1, &first.peers());
    second.launch(1);
    eventually("a refusal of the stranger", || {
        let log = first.log(0);
        let names_both = [0, 1].map(|id| log.contains(&format!("broker {id} (")));
        (log.contains("is a member of cluster") && names_both == [true; 2]).then_some(())
    });
    assert_ne!(second.readiness(1).map(|answer| answer.status), Some(200));
    assert_eq!(second.terminate(1).code, Some(0));
    assert_eq!(first.describe()["brokers"].as_array().unwrap().len(), 2);
}

#[test]
fn a_broker_of_another_cluster_name_is_refused_by_name() {
    let mut cluster = Cluster::start(2);
    let stranger = cluster.add(&["--cluster-name=elsewhere"]);
    cluster.launch(stranger);
    eventually("a refusal in the stranger's log", || {
        let log = cluster.log(stranger);
        (log.contains("elsewhere") && log.contains("strandline")).then_some(())
    });
    assert_eq!(cluster.terminate(stranger).code, Some(0));
    assert_eq!(cluster.describe()["brokers"].as_array().unwrap().len(), 2);
}

#[test]
fn a_broker_that_waits_for_its_cluster_keeps_no_client_waiting() {
    use std::io::Read;
    let mut cluster = Cluster::plan(3, &[]);
    cluster.launch(0);
    for address in [cluster.grpc(0), cluster.kafka(0)] {
        let mut client = eventually("it listens", || std::net::TcpStream::connect(&address).ok());
        client
            .set_read_timeout(Some(strandline_tests::harness::TIMEOUT))
            .unwrap();
        assert_eq!(
            client.read(&mut [0]).unwrap(),
            0,
            "the connection is closed"
        );
    }
}
