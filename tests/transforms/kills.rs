//! Exactly once, and no id twice, while brokers and workers die.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use rustix::process::{Signal, kill_process};
use serde_json::Value;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{
    AmqpClient, Cluster, Running, TIMEOUT, Turn, eventually, example_binary, strand_binary,
};

use crate::stage::{RECORD_TIME, Stage, parsed, workers_of};

/// One more than the replicas.
const BROKERS: u32 = 4;

fn kills() -> u32 {
    std::env::var("STRAND_TRANSFORM_KILLS").map_or(6, |it| it.parse().expect("a number"))
}

fn program(version: u32) -> String {
    format!(
        r#"if . % 10 == 0 then error else {{n: ., p: $partition, version: {version}}} | ., emit({{to: "jobs"}}) end"#
    )
}

#[test]
fn each_input_is_among_the_outputs_or_the_errors_once() {
    assert_eq!(wrong_places(kills(), None), [""; 0]);
}

#[test]
#[ignore = "run by `.ci/full rust`"]
fn a_planted_list_that_ignores_its_mark_is_found() {
    assert_eq!(
        wrong_places(2 * BROKERS, Some(&example_binary("static_strand"))),
        ["jobs"]
    );
}

/// Kills brokers and workers in turn, and returns the destinations that lack an input, repeat one or disorder them.
fn wrong_places(kills: u32, planted: Option<&Path>) -> Vec<&'static str> {
    let (_turn, mut chance) = (Turn::on_a_processor(), Chance::seeded());
    let mut cluster = Cluster::plan(BROKERS, &[RECORD_TIME]);
    if planted.is_some() {
        cluster.set_variable("PLANTED_BUG", "IgnoreIntakeMark");
    }
    for id in 0..BROKERS {
        cluster.run_as(id, planted);
        cluster.launch(id);
    }
    cluster.await_all_ready();
    cluster.create_topic("in", 6, 3, &[]).ok();
    cluster
        .create(
            "t --from in --to out --to-queue jobs --lanes 4 --tombstones drop",
            &program(0),
        )
        .ok();
    let (servers, (running, stop)) = (cluster.servers(), mpsc::channel::<()>());
    let producer = thread::spawn(move || produce(&servers, &stop));
    for kill in 0..kills {
        if kill % 2 == 0 {
            let id = kill / 2 % BROKERS;
            cluster.kill(id);
            if chance.below(2) == 0 {
                await_progress(&cluster);
            }
            cluster.restart(id);
        } else {
            let worker = eventually("a worker", || {
                workers_of(cluster.pid(chance.below(BROKERS.into()) as u32)).pop()
            });
            kill_process(worker, Signal::KILL).unwrap();
            eventually("an update", || {
                (cluster
                    .feed("transform update t --yes --file -", program(kill))
                    .code
                    == 0)
                    .then_some(())
            });
        }
        await_progress(&cluster);
    }
    drop(running);
    let count = producer.join().unwrap();
    let (failing, passing): (Vec<u64>, Vec<u64>) = (0..count).partition(|it| it % 10 == 0);
    let totals = cluster.drained("t");
    assert_eq!(
        [&totals["inputs"], &totals["errors"], &totals["outputs"]],
        [count as usize, failing.len(), 2 * passing.len()]
    );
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
        ("jobs", is_each_once(&jobs(&cluster), &passing)),
    ];
    verdicts
        .into_iter()
        .filter(|(_, is_right)| !is_right)
        .map(|(place, _)| place)
        .collect()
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

/// Waits until the transform has moved in every partition.
fn await_progress(cluster: &Cluster) {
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
    for output in parsed(outputs) {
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

#[test]
fn three_brokers_register_at_once_and_give_no_id_twice() {
    let (_turn, mut cluster) = (
        Turn::on_a_processor(),
        Cluster::start_with(3, &[RECORD_TIME]),
    );
    cluster.feed("schema add first - --type json", "{}").ok();
    let (sender, answers) = mpsc::channel();
    let writers = [0, 1, 2].map(|id| {
        let (server, sender) = (cluster.grpc(id), sender.clone());
        thread::spawn(move || {
            for subject in (0..).map(|number| format!("s{id}-{number}")) {
                let ran = server.feed(
                    &format!("schema add {subject} - --type json --json"),
                    format!(r#"{{"title":"{subject}"}}"#),
                );
                if sender
                    .send((ran.code == 0).then(|| (ran.json()["id"].as_u64().unwrap(), subject)))
                    .is_err()
                {
                    return;
                }
            }
        })
    });
    let mut given = Vec::new();
    for id in (0..kills().div_ceil(6) * 3).map(|it| it % 3) {
        for change in [Cluster::kill, Cluster::restart] {
            change(&mut cluster, id);
            given.extend(answers.try_iter().flatten());
            given.extend(
                (0..3)
                    .map(|_| eventually("a registration", || answers.try_iter().flatten().next())),
            );
        }
    }
    drop(answers);
    writers.into_iter().for_each(|it| it.join().unwrap());
    for id in 0..3 {
        let listed = cluster.grpc(id).ok("schema list --json").json();
        let listed = listed.as_array().unwrap();
        let subjects: BTreeMap<_, _> = listed
            .iter()
            .map(|it| (it["id"].as_u64().unwrap(), &it["subject"]))
            .collect();
        assert_eq!(subjects.len(), listed.len());
        given
            .iter()
            .for_each(|(id, subject)| assert_eq!(subjects[id], subject));
    }
    cluster.kill(1);
    cluster.kill(2);
    cluster.grpc(0).ok("schema show --id 1");
}
