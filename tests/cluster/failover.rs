//! Kills of a leader, and of all brokers at once.

use std::time::Duration;

use rpc::v1::FetchPartition;
use strandline_tests::harness::{Api, Cluster, eventually};
use tokio::runtime::Runtime;

use crate::cluster::lines::{all_there, produce};

const TOPIC: &str = "survivor";

fn started() -> Cluster {
    let cluster = Cluster::start(3);
    let create = ["topic", "create", TOPIC, "--partitions", "3", "--json"];
    let created = cluster.strand(&create).ok().json();
    let replicas = created["partitions"][0]["replicas"].as_array().unwrap();
    assert_eq!(
        replicas.len(),
        3,
        "three replicas where there are three brokers"
    );
    cluster
}

#[test]
fn a_topic_survives_the_kill_of_its_leader() {
    let mut cluster = started();
    produce(&cluster, TOPIC, 0, 1_000);
    let leader = cluster.await_leader(TOPIC, 0);
    cluster.kill(leader);
    produce(&cluster, TOPIC, 1_000, 2_000);
    all_there(&cluster, TOPIC, 2_000);
    cluster.restart(leader);
    produce(&cluster, TOPIC, 2_000, 3_000);
    all_there(&cluster, TOPIC, 3_000);
}

#[test]
fn everything_acknowledged_survives_the_kill_of_all_brokers_at_once() {
    let mut cluster = started();
    for round in 0..2 {
        produce(&cluster, TOPIC, round * 1_000, (round + 1) * 1_000);
        for id in cluster.ids() {
            cluster.kill(id);
        }
        cluster.start_all();
        all_there(&cluster, TOPIC, (round + 1) * 1_000);
    }
}

#[test]
fn any_broker_responds_and_names_the_leader() {
    let cluster = started();
    produce(&cluster, TOPIC, 0, 100);
    for id in cluster.ids() {
        let read = cluster.typed_at(
            id,
            &format!("consume {TOPIC} --partition 0 --from-beginning --until-end"),
        );
        assert_eq!(read.ok().text().lines().count(), 100);
    }
    let runtime = Runtime::new().unwrap();
    let told = |id| {
        let from = FetchPartition {
            topic: TOPIC.to_owned(),
            ..FetchPartition::default()
        };
        let read = runtime.block_on(async {
            let mut api = Api::connect(&cluster.grpc(id)).await.ok()?;
            let read = api.fetch(from, Duration::ZERO).await.ok()?;
            read.error.is_none().then_some(read)
        })?;
        Some(read.leader.map(|leader| leader.grpc_address))
    };
    for id in cluster.ids() {
        // A broker that forwarded a request names the leader. Leadership may move meanwhile.
        eventually("word of who leads", || {
            let leader = cluster.await_leader(TOPIC, 0);
            let expected = (id != leader).then(|| cluster.grpc(leader));
            (told(id)? == expected).then_some(())
        });
    }
}
