//! Exactly once, and no id twice, while brokers and workers die.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::mpsc;
use std::thread;

use rustix::process::{Signal, kill_process};
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, Turn, eventually, example_binary};
use strandline_tests::transforms::TransformLoad;

use crate::transforms::stage::{RECORD_TIME, Stage, workers_of};

/// One more than the replicas.
const BROKERS: u32 = 4;

fn kills() -> u32 {
    std::env::var("STRAND_TRANSFORM_KILLS").map_or(6, |it| it.parse().expect("a number"))
}

#[test]
#[ignore = "long"]
fn each_input_is_among_the_outputs_or_the_errors_once() {
    assert_eq!(wrong_places(kills(), None), [""; 0]);
}

#[test]
#[ignore = "long"]
fn a_planted_list_that_ignores_its_mark_is_found() {
    assert_eq!(
        wrong_places(2 * BROKERS, Some(&example_binary("static_strand"))),
        ["jobs"]
    );
}

/// Kills brokers and workers in turn.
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
    let load = TransformLoad::start(&cluster);
    for kill in 0..kills {
        if kill % 2 == 0 {
            let id = kill / 2 % BROKERS;
            cluster.kill(id);
            if chance.below(2) == 0 {
                load.await_progress(&cluster);
            }
            cluster.restart(id);
        } else {
            let worker = eventually("a worker", || {
                workers_of(cluster.pid(chance.below(BROKERS.into()) as u32)).pop()
            });
            kill_process(worker, Signal::KILL).unwrap();
            load.update(&cluster, kill);
        }
        load.await_progress(&cluster);
    }
    load.wrong_places(&cluster)
}

#[test]
#[ignore = "long"]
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
