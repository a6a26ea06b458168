//! Queues while the cluster changes: an upgrade, a new broker, a move.

mod amqp;

use strandline_client::{CallError, QueueOptions, Reason};
use strandline_tests::harness::{
    Cluster, QUEUE_LOGS, QueueCalls, TIMEOUT, eventually, numbered, partition_of,
};

use crate::cluster::released::{LAST_RELEASE, METADATA_FORMAT, await_shown, start_with_last_as};

const QUEUE: &str = "jobs";

#[test]
fn queues_are_refused_until_the_last_broker_is_upgraded_and_then_older_brokers_are() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "queues beside an older broker") else {
        return;
    };
    let mut cluster = start_with_last_as(&released, 3, &[]);
    let jobs = QueueCalls::connect(&cluster.grpc(0), QUEUE);
    eventually("a refusal that names the old broker", || {
        let error = jobs.create(QueueOptions::default()).unwrap_err();
        let names_it = (error.to_string()).contains("broker 2 reads only 14; upgrade it first");
        matches!(error, CallError::Refused(refusal) if names_it && refusal.is(Reason::UpgradeFirst))
            .then_some(())
    });
    cluster.strand_at(2, &["topic", "create", "as-before"]).ok();

    cluster.terminate(2);
    cluster.run_as(2, None);
    cluster.restart(2);
    eventually("the first queue", || {
        jobs.create(QueueOptions::default()).ok()
    });
    await_shown(&cluster, &[], METADATA_FORMAT);
    jobs.send(&numbered(0..10), 0).unwrap();
    let upgraded = QueueCalls::connect(&cluster.grpc(2), QUEUE);
    assert_eq!(upgraded.consume(5), numbered(0..5));

    cluster.terminate(2);
    cluster.run_as(2, Some(&released));
    cluster.launch(2);
    eventually("the old broker is refused", || {
        // It may also stop by itself, at the data that it cannot read.
        (cluster.log(0).contains("broker 2 reads version 14") || !cluster.runs(2)).then_some(())
    });
    assert_ne!(cluster.readiness(2).map(|answer| answer.status), Some(200));
    assert_eq!(jobs.consume(5), numbered(5..10));
}

#[test]
#[ignore = "long"]
fn a_new_broker_serves_queues_and_a_log_that_moves_to_it_carries_their_state() {
    let mut cluster = Cluster::start(3);
    let jobs = QueueCalls::connect(&cluster.grpc(0), QUEUE);
    let options = QueueOptions {
        priority_max: Some(1),
        ..QueueOptions::default()
    };
    jobs.create(options).unwrap();
    let small = format!("topic alter {QUEUE_LOGS} --config segment.bytes=65536");
    cluster.typed(&small).ok();
    jobs.send(&numbered(0..30), 0).unwrap();
    let held = jobs.take(10, 10 * TIMEOUT);
    let log = partition_of(&held[0].message);
    let rejected = [jobs.take(1, TIMEOUT).remove(0).lease];
    let outcomes = jobs.runtime.block_on(jobs.queue.reject(&rejected));
    outcomes.unwrap().remove(0).unwrap();
    // Once the start of the log is freed, this state can reach another replica only in a snapshot.
    let mut passed = 0;
    eventually("the log start advances", || {
        if passed < 10 {
            jobs.send(&["x".repeat(50_000)], 1).unwrap();
            passed += jobs.consume(1).len() as u64;
        }
        let described = cluster.strand(&["topic", "describe", QUEUE_LOGS, "--json"]);
        (described.ok().json()["partitions"][log]["log_start"].as_u64()? > 0).then_some(())
    });

    let new = cluster.add(&[]);
    cluster.restart(new);
    let at_new = QueueCalls::connect(&cluster.grpc(new), QUEUE);
    assert_eq!(at_new.consume(4), numbered(11..15));
    at_new.send(&numbered(30..35), 0).unwrap();

    // The new broker's copy becomes the only one.
    let replicas = new.to_string();
    let mut reassign = vec!["topic", "reassign", QUEUE_LOGS];
    reassign.extend(["--replicas", &replicas, "--wait", "--timeout", "50s"]);
    cluster.strand(&reassign).ok();
    eventually("the new broker leads", || {
        (cluster.leader(QUEUE_LOGS, log) == Some(new)).then_some(())
    });
    let counts = jobs.counts();
    assert_eq!((counts.ready, counts.held, counts.dead), (20, 10, 1));
    jobs.acknowledge(&held);
    assert_eq!(jobs.consume(20), numbered(15..35));
    let dead = at_new.runtime.block_on(at_new.queue.dead_letters(None, 10));
    assert_eq!(dead.unwrap().messages[0].message.value, Some("10".into()));
    let counts = at_new.await_empty();
    assert_eq!(
        (counts.acknowledged_total, counts.redelivered_total),
        (passed + 34, 0)
    );
}
