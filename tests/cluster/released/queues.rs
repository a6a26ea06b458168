//! Looking at queues during an upgrade.

use strandline_tests::harness::{Cluster, eventually};

use super::LAST_RELEASE;

#[test]
fn the_queues_of_an_old_leader_are_counted_and_a_peek_is_refused_with_the_remedy() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "queues beside old brokers") else {
        return;
    };
    let mut cluster = Cluster::plan(3, &[]);
    for id in cluster.ids() {
        cluster.run_as(id, (id > 0).then_some(&released));
        cluster.launch(id);
    }
    cluster.await_all_ready();
    let at = |id, line: &str| cluster.typed_at(id, line);
    at(0, "topic create t --partitions 3 --replication-factor 1").ok();
    at(0, "queue create q --topic t").ok();
    at(0, "queue send q a b c").ok();
    eventually("the queue is counted", || {
        at(0, "queue list --show waiting")
            .text()
            .contains("3 ready")
            .then_some(())
    });
    assert!(at(0, "queue peek q").stderr.contains("finish the upgrade"));
    assert!(
        at(0, "queue consumers q")
            .ok()
            .stderr
            .contains("no figures from brokers 1")
    );
    at(0, "queue connections list --all-brokers").ok();
    assert!(
        at(1, "queue connections close 1 --on 0")
            .stderr
            .contains("only its own connections")
    );
}
