//! A broker that returns catches up, whatever the size of the batches. With a large lag, it is not ready until then.

use strandline_tests::harness::kafka::{ask, produce};
use strandline_tests::harness::{Cluster, eventually, get};

const TOPIC: &str = "busy";

/// Each a record of its own batch: a replica that lacks more than 4096 of them does not keep up.
const BATCHES: u64 = 12_000;
const IN_SYNC_LAG_MAX: u64 = 4_096;

/// Number of leadership transfers while the broker catches up.
const CHANGES: u32 = 5;

/// How many batches a broker has of the partition.
fn batches_of(cluster: &Cluster, id: u32) -> u64 {
    let series =
        format!("strandline_partition_log_end_offset{{topic=\"{TOPIC}\",partition=\"0\"}} ");
    let page = get(&cluster.http(id), "/metrics/partitions").map(|page| page.body);
    let page = page.unwrap_or_default();
    let value = page.lines().find_map(|line| line.strip_prefix(&series));
    value.map_or(0, |value| value.parse().expect("a number"))
}

#[test]
#[ignore = "long"]
fn a_lagging_broker_is_not_ready_until_caught_up_despite_leader_changes() {
    let mut cluster = Cluster::start_with(3, &["--catch-up-bytes-per-second", "1MiB"]);
    cluster
        .create_topic(TOPIC, 1, 3, &["durability=page-cache"])
        .ok();
    let behind = (cluster.await_leader(TOPIC, 0) + 1) % 3;
    cluster.kill(behind);
    let shape = "--batch-records 1 --record-bytes 1000 --in-flight 1000";
    let fill = format!("bench produce {TOPIC} --records {BATCHES} {shape}");
    cluster.typed(&fill).ok();
    cluster.launch(behind);
    let mut changes = 0;
    eventually("it is ready", || {
        // A new leader has not yet reported which replicas are in sync.
        if changes < CHANGES {
            let transfer = ["cluster", "transfer-leader", TOPIC, "0"];
            changes += u32::from(cluster.strand(&transfer).code == 0);
        }
        let answer = cluster.readiness(behind)?;
        (answer.status == 200).then_some(())
    });
    let there = batches_of(&cluster, behind);
    assert!(
        there + IN_SYNC_LAG_MAX >= BATCHES,
        "ready with {there} of {BATCHES}"
    );
    assert!(changes > 0, "nobody else led meanwhile");
}

#[test]
fn a_batch_larger_than_any_grpc_message_reaches_a_running_and_a_returning_follower() {
    let mut cluster = Cluster::start(3);
    cluster
        .create_topic(TOPIC, 1, 3, &["max.message.bytes=64MiB"])
        .ok();
    let behind = (cluster.await_leader(TOPIC, 0) + 1) % 3;
    cluster.kill(behind);
    let request = produce(TOPIC, &vec![b'x'; 21 << 20]);
    eventually("the batch is acknowledged", || {
        let leader = cluster.leader(TOPIC, 0).filter(|id| *id != behind)?;
        let answer = ask(&cluster.kafka(leader), &request, 9);
        (answer.responses[0].partition_responses[0].error_code == 0).then_some(())
    });
    cluster.restart(behind);
    eventually("the returning broker has the batch", || {
        (batches_of(&cluster, behind) > 0).then_some(())
    });
}
