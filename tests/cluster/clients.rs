//! Clients that know one broker only, while leaders die, and that broker too.

use std::io::{Read as _, Write as _};
use std::process::{ChildStdin, Stdio};
use std::sync::mpsc::Receiver;

use strandline_tests::harness::{
    Cluster, Flood, Running, TIMEOUT, eventually, lines_of, segment_files, strand, words,
};

use crate::cluster::lines::{numbered, produce};

const TOPIC: &str = "numbered";
const ROUND: usize = 400;

/// `strand` in the background.
struct Client {
    running: Running,
    input: ChildStdin,
    stdout: Receiver<String>,
    stderr: Receiver<String>,
}

impl Client {
    fn start(cluster: &Cluster, via: u32, line: &str) -> Self {
        let mut command = cluster.command_at(&cluster.grpc(via), &words(line));
        command.stdin(Stdio::piped());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let (running, pipes) = Running::spawn(&mut command);
        Self {
            running,
            input: pipes.stdin.expect("piped"),
            stdout: lines_of(pipes.stdout.expect("piped")),
            stderr: lines_of(pipes.stderr.expect("piped")),
        }
    }

    /// Its next line of error output, which must say that it waits.
    #[track_caller]
    fn waits(&self) -> String {
        let said = self
            .stderr
            .recv_timeout(TIMEOUT)
            .expect("it says that it waits");
        assert!(said.contains("trying again"), "{said}");
        said
    }

    /// Ends its input, and returns the lines that it has printed. It must succeed.
    #[track_caller]
    fn finish(mut self) -> Vec<String> {
        drop(self.input);
        let status = self.running.wait(2 * TIMEOUT).expect("it ends");
        assert!(status.success(), "{:#?}", Vec::from_iter(self.stderr));
        Vec::from_iter(self.stdout)
    }
}

#[test]
fn a_producer_and_a_consumer_of_one_address_outlive_its_broker_and_lines_are_there_once_in_order() {
    let mut cluster = Cluster::start(3);
    cluster
        .strand(&["topic", "create", TOPIC, "--partitions", "1"])
        .ok();
    let leader = cluster.await_leader(TOPIC, 0);
    let via = (leader + 1) % 3;
    let produce = format!("produce {TOPIC} --partition 0 --timeout 60s");
    let mut producer = Client::start(&cluster, via, &produce);
    let consume = format!("consume {TOPIC} --from-beginning -n {}", 4 * ROUND);
    let consumer = Client::start(&cluster, via, &consume);
    let mut expected = Vec::new();
    for round in 0..4 {
        for line in round * ROUND..(round + 1) * ROUND {
            let line = format!("line {line}");
            writeln!(producer.input, "{line}").expect("the producer reads");
            expected.push(line);
        }

        let dies = match round {
            0 | 2 => cluster.await_leader(TOPIC, 0),
            1 => via,
            _ => break,
        };
        cluster.kill(dies);
        cluster.await_leader(TOPIC, 0);
        cluster.restart(dies);
    }
    producer.finish();
    assert_eq!(consumer.finish(), expected, "every line once, in order");
}

#[test]
fn the_first_record_of_a_topic_that_did_not_exist_is_numbered_like_all_others() {
    let cluster = Cluster::start(1);
    let produce = ["produce", "fresh", "--key-separator", ":"];
    cluster
        .strand_in(&produce, b"k:first\nk:second\nother:third\n")
        .ok();
    let mut records = 0;
    for file in segment_files(cluster.data(0)) {
        let dumped = cluster.strand(&["log", "dump", file.to_str().unwrap(), "--json"]);
        let rows = dumped.ok().json_lines().into_iter();
        for row in rows.filter(|row| row["kind"] == "records") {
            assert!(row["producer_id"].is_u64(), "{row}");
            records += row["records"].as_u64().unwrap();
        }
    }
    assert_eq!(records, 3);
}

#[test]
fn a_consumer_reports_waiting_for_a_leader_and_gives_up_only_at_its_timeout() {
    let mut cluster = Cluster::start(3);
    cluster
        .strand(&["topic", "create", TOPIC, "--partitions", "1"])
        .ok();
    let leader = cluster.await_leader(TOPIC, 0);
    produce(&cluster, TOPIC, 0, 100);
    let others = cluster.ids().into_iter().filter(|id| *id != leader);
    let others: Vec<_> = others.collect();
    for other in &others {
        cluster.kill(*other);
    }
    let consume = format!("consume {TOPIC} --from-beginning --until-end --timeout");
    cluster.typed_at(leader, &format!("{consume} 2s")).exits(5);
    let patient = Client::start(&cluster, leader, &format!("{consume} 60s"));
    patient.waits();
    for other in &others {
        cluster.launch(*other);
    }
    let read = patient.finish().join("\n") + "\n";
    assert_eq!(read.as_bytes(), numbered(0, 100));
}

#[test]
fn clients_wait_for_the_broker_that_they_are_given_and_say_so() {
    let mut cluster = Cluster::start(1);
    cluster.create_topic(TOPIC, 1, 1, &[]).ok();
    cluster.kill(0);
    let [mut producer, consumer] = ["produce", "consume --from-beginning -n 1"].map(|command| {
        let client = Client::start(&cluster, 0, &format!("{command} {TOPIC} --timeout 60s"));
        let said = client.waits();
        assert!(said.contains("connection refused"), "{said}");
        client
    });
    producer.input.write_all(b"early\n").expect("it reads");
    cluster.restart(0);
    producer.finish();
    assert_eq!(consumer.finish(), ["early"]);
}

#[test]
fn a_returning_broker_receives_unsent_records_even_with_acks_none() {
    const LINES: u64 = 20_000;
    let mut cluster = Cluster::start(1);
    cluster.create_topic(TOPIC, 1, 1, &[]).ok();
    let produce = ["produce", TOPIC, "--acks", "none", "--timeout", "60s"];
    let small = ["--batch-bytes", "10KiB", "--json"];
    let mut command = cluster.command(&[&produce[..], &small].concat());
    command.stdin(Stdio::piped()).stderr(Stdio::piped());
    let (mut producer, pipes) = Running::spawn(&mut command);
    let is_last = |cluster: &Cluster, line: &str| {
        let consume = ["consume", TOPIC, "--from-beginning", "--until-end"];
        let read = cluster.strand(&consume).ok().text();
        (read.lines().last() == Some(line)).then_some(())
    };
    let mut input = pipes.stdin.expect("piped");
    input.write_all(b"first\n").expect("it reads");
    eventually("the first line", || is_last(&cluster, "first"));
    cluster.freeze(0);
    let flood = Flood::begin(input, LINES);
    flood.until_nothing_more_is_taken();
    cluster.kill(0);
    cluster.restart(0);
    let mut input = flood.end();
    input.write_all(b"last\n").expect("it reads");
    drop(input);
    let mut said = String::new();
    let mut stderr = pipes.stderr.expect("piped");
    stderr
        .read_to_string(&mut said)
        .expect("it says how it went");
    // Records in flight when the broker was killed may be lost.
    assert!(said.contains("OUTCOME_UNKNOWN"), "{said}");
    assert_eq!(producer.wait(TIMEOUT).expect("it ends").code(), Some(5));
    eventually("the last line", || is_last(&cluster, "last"));
}

#[test]
fn a_client_that_uses_the_peer_port_gets_a_clear_error() {
    let cluster = Cluster::start(1);
    let ran = strand(&["topic", "list", "--server", &cluster.peer(0)], b"");
    assert_ne!(ran.code, 0, "{ran}");
    assert!(ran.stderr.contains("not its peer address"), "{ran}");
}
