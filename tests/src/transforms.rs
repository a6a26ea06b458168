//! A load for a transform that writes to a topic, a list and its errors, and the check that it does so exactly once.

mod stage;

use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde_json::Value;

use crate::harness::{AmqpClient, Cluster, Running, TIMEOUT, eventually, strand_binary};
pub use stage::Stage;

/// An unoptimised worker needs more than the default.
pub const RECORD_TIME: &str = "--worker-record-time=2s";

/// The transform `t` and the producer of its source.
pub struct TransformLoad {
    /// The producer ends when this is dropped.
    running: mpsc::Sender<()>,
    producer: JoinHandle<u64>,
}

impl TransformLoad {
    /// Creates the topics, the list and the transform.
    pub fn start(cluster: &Cluster) -> Self {
        cluster.create_topic("in", 6, 3, &[]).ok();
        cluster
            .create(
                "t --from in --to out --to-queue jobs --lanes 4 --tombstones drop",
                &program(0),
            )
            .ok();
        let (servers, (running, stop)) = (cluster.servers(), mpsc::channel::<()>());
        let producer = thread::spawn(move || produce(&servers, &stop));
        Self { running, producer }
    }

    /// Replaces the program. Versions must rise, and the check needs at least one above 0.
    pub fn update(&self, cluster: &Cluster, version: u32) {
        eventually("an update", || {
            (cluster
                .feed("transform update t --yes --file -", program(version))
                .code
                == 0)
                .then_some(())
        });
    }

    /// Waits until the transform has moved in every partition.
    pub fn await_progress(&self, cluster: &Cluster) {
        let offsets = |info: &Value| {
            (0..6)
                .map(|it| info["partitions"][it]["offset"].as_u64())
                .collect::<Option<Vec<_>>>()
        };
        let before = offsets(&cluster.described("t", |it| offsets(it).is_some())).unwrap();
        cluster.described("t", |it| {
            offsets(it).is_some_and(|now| now.iter().zip(&before).all(|(now, before)| now > before))
        });
    }

    /// Stops the producer, and returns the destinations that lack an input, repeat one or disorder them.
    pub fn wrong_places(self, cluster: &Cluster) -> Vec<&'static str> {
        drop(self.running);
        let count = self.producer.join().unwrap();
        let (failing, passing): (Vec<u64>, Vec<u64>) = (0..count).partition(|it| it % 10 == 0);
        let totals = cluster.drained("t");
        assert_eq!(
            [&totals["inputs"], &totals["errors"], &totals["outputs"]],
            [count as usize, failing.len(), 2 * passing.len()]
        );
        println!("{count} inputs were transformed");
        let mut errors: Vec<u64> = cluster
            .values("t.errors")
            .iter()
            .map(|it| it.parse().unwrap())
            .collect();
        errors.sort();
        let outputs = cluster.values("out");
        assert!(outputs.iter().any(|it| !it.ends_with("\"version\":0}")));
        let verdicts = [
            ("t.errors", errors == failing),
            ("out", is_each_once(&outputs, &passing)),
            ("jobs", is_each_once(&jobs(cluster), &passing)),
        ];
        verdicts
            .into_iter()
            .filter(|(_, is_right)| !is_right)
            .map(|(place, _)| place)
            .collect()
    }
}

fn program(version: u32) -> String {
    format!(
        r#"if . % 10 == 0 then error else {{n: ., p: $partition, version: {version}}} | ., emit({{to: "jobs"}}) end"#
    )
}

/// Writes numbers from 0 at a steady rate, and returns their count.
fn produce(servers: &str, stop: &mpsc::Receiver<()>) -> u64 {
    let arguments = [
        "produce",
        "in",
        "--key-separator",
        "=",
        "--timeout",
        "5min",
        "--server",
        servers,
    ];
    let (mut process, mut pipes) = Running::spawn(
        Command::new(strand_binary())
            .args(arguments)
            .stdin(Stdio::piped()),
    );
    let (mut count, mut input) = (0, pipes.stdin.take().unwrap());
    while stop.recv_timeout(Duration::from_millis(25)) == Err(RecvTimeoutError::Timeout) {
        input
            .write_all(
                (count..count + 3)
                    .map(|it| format!("{it}={it}\n"))
                    .collect::<String>()
                    .as_bytes(),
            )
            .unwrap();
        count += 3;
    }
    drop(input);
    assert!(process.wait(TIMEOUT).is_some_and(|it| it.success()));
    count
}

/// All that reaches the list before the output of one last input.
fn jobs(cluster: &Cluster) -> Vec<String> {
    cluster.feed("produce in", "-1").ok();
    let mut client = AmqpClient::connect(&cluster.amqp(0));
    client.consume("jobs", 1_000);
    let next = || {
        let delivery = client.receive(1).remove(0);
        client.acknowledge(delivery.tag);
        delivery.body
    };
    std::iter::repeat_with(next)
        .take_while(|it| !it.contains("-1"))
        .collect()
}

/// Also checks that neither the numbers nor the versions of a partition go back.
fn is_each_once(outputs: &[String], expected: &[u64]) -> bool {
    let (mut numbers, mut last) = (Vec::new(), BTreeMap::new());
    for output in outputs {
        let output: Value = serde_json::from_str(output).unwrap();
        let [number, partition, version] =
            ["n", "p", "version"].map(|it| output[it].as_u64().unwrap());
        if let Some(before) = last
            .insert(partition, (number, version))
            .filter(|it| it.0 >= number || it.1 > version)
        {
            println!("{output} follows {before:?}");
            return false;
        }
        numbers.push(number);
    }
    numbers.sort();
    numbers == expected
}
