//! Every broker stops with SIGTERM and starts again, one after the other, while lines are produced: as it was, or as
//! another release.

use std::io::Write;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use strandline_tests::harness::{Cluster, Running, TIMEOUT, eventually, skip};

use crate::lines::all_there;
use crate::metrics::await_hibernating;
use crate::released::released;

const TOPIC: &str = "rolling";

/// Lines come this much apart, so that there is load all the time.
const PAUSE: Duration = Duration::from_millis(2);

#[test]
fn a_rolling_restart_loses_and_doubles_nothing_and_the_producer_does_not_notice() {
    let mut cluster = Cluster::start(3);
    restart_each(&mut cluster, |cluster, id| cluster.restart(id));
}

/// In each mixture of old and new brokers both kinds lead, and replicate to the other kind.
#[test]
fn a_cluster_of_the_last_release_is_upgraded_one_broker_after_the_other() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let released = match released(&home, "strand") {
        Ok(released) => released,
        Err(lacking) => return skip("a rolling upgrade", &lacking),
    };
    let mut cluster = Cluster::plan(3, &[]);
    for id in cluster.ids() {
        cluster.run_as(id, Some(&released));
        cluster.launch(id);
    }
    cluster.await_all_ready();
    restart_each(&mut cluster, |cluster, id| {
        cluster.run_as(id, None);
        cluster.restart(id);
        let other = (id + 1) % 3;
        for next in [id, other] {
            lead(cluster, next);
        }
    });
    // A follower that goes back cannot hibernate: its leader wakes for it.
    let follower = (cluster.await_leader(TOPIC, 0) + 1) % 3;
    cluster.terminate(follower);
    await_hibernating(&cluster, &[(follower + 1) % 3, (follower + 2) % 3], 1);
    cluster.run_as(follower, Some(&released));
    cluster.restart(follower);
    await_hibernating(&cluster, &cluster.ids(), 0);
    lead(&cluster, follower);
}

/// Stops one broker after the other, and has `start` start it, while lines are produced: all of them are there then.
#[track_caller]
fn restart_each(cluster: &mut Cluster, start: impl Fn(&mut Cluster, u32)) {
    cluster.strand(&["topic", "create", TOPIC]).ok();
    cluster.await_leader(TOPIC, 0);
    let mut produce = cluster.command(&["produce", TOPIC, "--partition", "0", "--timeout", "60s"]);
    produce
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::inherit());
    let (mut producer, pipes) = Running::spawn(&mut produce);
    let mut input = pipes.stdin.expect("stdin is piped");
    let enough = AtomicBool::new(false);
    let lines = std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let mut number = 0_u64;
            while !enough.load(Ordering::Relaxed) {
                if writeln!(input, "line {number}").is_err() {
                    break;
                }
                number += 1;
                std::thread::sleep(PAUSE);
            }
            drop(input);
            number
        });
        for id in cluster.ids() {
            let ended = cluster.terminate(id);
            assert_eq!(ended.code, Some(0), "broker {id}");
            start(cluster, id);
        }
        enough.store(true, Ordering::Relaxed);
        writer.join().expect("writing lines does not panic")
    });
    let status = producer.wait(TIMEOUT).expect("the producer ends");
    assert_eq!(status.code(), Some(0), "all {lines} lines are acknowledged");
    assert!(lines > 100, "there was load: {lines} lines");
    all_there(cluster, TOPIC, lines);
}

/// Has a broker lead the partition.
#[track_caller]
fn lead(cluster: &Cluster, id: u32) {
    let to = id.to_string();
    let transfer = ["cluster", "transfer-leader", TOPIC, "0", "--to", &to];
    // A broker that has just started is not in sync yet, and is refused.
    eventually(&format!("broker {id} leading"), || {
        cluster.strand(&transfer);
        (cluster.leader(TOPIC, 0) == Some(id)).then_some(())
    });
}
