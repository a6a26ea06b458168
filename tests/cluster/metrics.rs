//! What metrics say of three brokers while one is down, and once it is back.

use std::time::Duration;

use strandline_tests::harness::{Cluster, eventually};

use crate::cluster::lines::produce;

const TOPIC: &str = "measured";
const PARTITIONS: u32 = 3;

fn sum(cluster: &Cluster, ids: &[u32], series: &str) -> u64 {
    ids.iter().map(|id| cluster.metric(*id, series)).sum()
}

#[test]
#[ignore = "long"]
fn metrics_report_a_dead_brokers_lag_until_it_has_caught_up() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic(TOPIC, PARTITIONS, 3, &[]).ok();
    for partition in 0..PARTITIONS as usize {
        cluster.await_leader(TOPIC, partition);
    }
    produce(&cluster, TOPIC, 0, 100);
    let all = cluster.ids();
    let (lag, under_replicated, leaderless) = (
        "strandline_follower_lag_entries{follower=\"1\"}",
        "strandline_under_replicated_partitions",
        "strandline_leaderless_partitions",
    );
    let is_whole = |cluster: &Cluster| {
        let series = [lag, under_replicated, leaderless];
        let whole = series.map(|series| sum(cluster, &all, series)) == [0; 3];
        whole.then_some(())
    };
    eventually("nothing is missing", || is_whole(&cluster));
    assert_eq!(sum(&cluster, &all, "strandline_brokers"), 3 * 3);

    cluster.kill(1);
    let left = [0, 2];
    eventually("others lead, and every partition lacks a replica", || {
        let told = [under_replicated, leaderless].map(|series| sum(&cluster, &left, series));
        (told == [u64::from(PARTITIONS), 0]).then_some(())
    });
    produce(&cluster, TOPIC, 100, 1_000);
    eventually("the dead broker's lag", || {
        (sum(&cluster, &left, lag) > 0).then_some(())
    });

    cluster.restart(1);
    eventually("nothing is missing any more", || is_whole(&cluster));

    // Without a quorum, each partition has no leader or one that reports its followers as down.
    cluster.kill(0);
    cluster.kill(1);
    eventually("no partition counts as well", || {
        let told = [under_replicated, leaderless].map(|series| sum(&cluster, &[2], series));
        (told.iter().sum::<u64>() == u64::from(PARTITIONS)).then_some(())
    });
}

#[test]
fn all_brokers_report_a_partition_leaderless_when_its_only_replica_is_down() {
    let mut cluster = Cluster::start(3);
    // One on each broker.
    cluster.create_topic(TOPIC, 3, 1, &[]).ok();
    for partition in 0..3 {
        cluster.await_leader(TOPIC, partition);
    }
    cluster.kill(1);
    for id in [0, 2] {
        eventually("it is counted", || {
            let leaderless = cluster.metric(id, "strandline_leaderless_partitions");
            (leaderless == 1).then_some(())
        });
    }
    assert_eq!(cluster.describe()["leaderless"], 1);
}

#[test]
#[ignore = "long"]
fn quiet_brokers_exchange_messages_by_interval_and_not_by_partition() {
    const INTERVALS: u32 = 4;
    let interval = Duration::from_millis(500);
    let cluster = Cluster::start_with(
        3,
        &[
            "--heartbeat-interval=500ms",
            "--election-timeout=3s",
            "--hibernate-after=1h",
        ],
    );
    cluster.create_topic(TOPIC, 60, 3, &[]).ok();
    let sent = || cluster.metric(0, "strandline_peer_sent_frames_total{peer=\"1\"}");
    // A pulse, the heartbeats, an answer to each, and gossip. Twenty leaders at their own times would send over thirty.
    eventually("at most ten messages in an interval", || {
        let before = sent();
        std::thread::sleep(interval * INTERVALS);
        (1..=10)
            .contains(&((sent() - before) / u64::from(INTERVALS)))
            .then_some(())
    });
    let sent = || cluster.metric(0, "strandline_peer_sent_bytes_total{peer=\"1\"}");
    // The heartbeats of twenty leaders, and the answers of twenty followers, would take 2 KB.
    eventually("no heartbeat of a partition", || {
        let before = sent();
        std::thread::sleep(interval * INTERVALS);
        (1..=1_000)
            .contains(&((sent() - before) / u64::from(INTERVALS)))
            .then_some(())
    });
}
