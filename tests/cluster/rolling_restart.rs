//! Every broker stops with SIGTERM and starts again, one after the other, while lines are produced and a group reads them: as it
//! was, or as another release.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::Stdio;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use strandline_tests::harness::kafka::{self, ask};
use strandline_tests::harness::{Cluster, Running, TIMEOUT, eventually, words};

use crate::cluster::lines::all_there;
use crate::cluster::released::{LAST_RELEASE, await_shown};

const TOPIC: &str = "rolling";
const KAFKA_TOPIC: &str = "over-kafka";

/// Interval between lines, for a steady load.
const PAUSE: Duration = Duration::from_millis(2);

#[test]
fn a_rolling_restart_loses_and_doubles_nothing_and_the_producer_does_not_notice() {
    let mut cluster = Cluster::start(3);
    restart_each(&mut cluster, 1, |cluster, id, _| cluster.restart(id));
}

/// In each mixture of old and new brokers both kinds lead, and replicate to the other kind.
#[test]
#[ignore = "long"]
fn a_cluster_of_the_last_release_is_upgraded_one_broker_after_the_other_and_back_and_forward_again()
{
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "a rolling upgrade") else {
        return;
    };
    let mut cluster = Cluster::plan(3, &[]);
    cluster.set_variable("STRAND_HIBERNATE_AFTER", "500ms");
    for id in cluster.ids() {
        cluster.run_as(id, Some(&released));
        cluster.launch(id);
    }
    cluster.await_all_ready();
    await_shown(&cluster, &cluster.ids(), 6);
    restart_each(&mut cluster, 3, |cluster, id, round| {
        cluster.run_as(id, (round == 1).then_some(&released));
        cluster.restart(id);
        let mut old = cluster.ids();
        old.retain(|other| (*other <= id) == (round == 1));
        await_shown(cluster, &old, 6);
        let other = (id + 1) % 3;
        for next in [id, other] {
            lead(cluster, next);
        }
    });
}

/// Stops each broker in turn and restarts it with `start`, for several rounds under load. Then checks that no line is
/// lost.
#[track_caller]
fn restart_each(cluster: &mut Cluster, rounds: u32, start: impl Fn(&mut Cluster, u32, u32)) {
    for topic in [TOPIC, KAFKA_TOPIC] {
        cluster.strand(&["topic", "create", topic]).ok();
    }
    cluster.await_leader(TOPIC, 0);
    let mut produce = cluster.command(&["produce", TOPIC, "--partition", "0", "--timeout", "60s"]);
    produce
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::inherit());
    let (mut producer, pipes) = Running::spawn(&mut produce);
    let mut input = pipes.stdin.expect("stdin is piped");
    let read = tempfile::NamedTempFile::new().expect("a temporary file");
    let in_group = format!("consume {TOPIC} --group g --from-beginning --timeout 60s");
    let mut consume = cluster.command(&words(&in_group));
    consume
        .stdout(read.reopen().expect("it is there"))
        .stderr(Stdio::inherit());
    let _consumer = Running::spawn(&mut consume);
    let lines = std::thread::scope(|scope| {
        // Dropped also where an assertion fails.
        let (goes_on, enough) = mpsc::channel::<()>();
        let writer = scope.spawn(move || {
            let mut number = 0_u64;
            while enough.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                if writeln!(input, "line {number}").is_err() {
                    break;
                }
                number += 1;
            }
            drop(input);
            number
        });
        for round in 0..rounds {
            for id in cluster.ids() {
                let ended = cluster.terminate(id);
                assert_eq!(ended.code, Some(0), "broker {id}");
                start(cluster, id, round);
                produce_over_kafka(cluster, i64::from(3 * round + id));
            }
        }
        drop(goes_on);
        writer.join().expect("writing lines does not panic")
    });
    let status = producer.wait(TIMEOUT).expect("the producer ends");
    assert_eq!(status.code(), Some(0), "all {lines} lines are acknowledged");
    assert!(lines > 100, "there was load: {lines} lines");
    all_there(cluster, TOPIC, lines);
    eventually("the group has read and committed every line", || {
        let text = std::fs::read_to_string(read.path()).expect("it is there");
        let distinct = text.lines().collect::<BTreeSet<_>>().len();
        let group = cluster.json("group describe g");
        (distinct as u64 == lines && group["partitions"][0]["lag"] == 0).then_some(())
    });
}

/// Writes a record as a Kafka client does, after at least `written` others.
#[track_caller]
fn produce_over_kafka(cluster: &Cluster, written: i64) {
    let offset = eventually("a leader takes a Kafka client's record", || {
        let leader = cluster.leader(KAFKA_TOPIC, 0)?;
        let answer = ask(
            &cluster.kafka(leader),
            &kafka::produce(KAFKA_TOPIC, b"record"),
            9,
        );
        let answer = &answer.responses[0].partition_responses[0];
        (answer.error_code == 0).then_some(answer.base_offset)
    });
    assert!(offset >= written, "{offset} after {written} records");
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
