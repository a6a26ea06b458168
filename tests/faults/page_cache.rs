//! Power cuts under a topic on `page-cache`: what is acknowledged is written and not synced.

use serde_json::Value;
use strandline_tests::harness::{Cluster, eventually};
use strandline_tests::load::{PARTITIONS, Workload, verify};
use tokio::runtime::Runtime;
use tokio::task::block_in_place;

use crate::fault::Fault;
use crate::fixture::Fixture;
use crate::injection::{BROKERS, calm_down, conclude};
use crate::scenario::Scenario;

const LAX: &str = "durability=page-cache";

#[test]
fn no_record_on_page_cache_is_lost_when_the_power_of_one_broker_after_the_other_is_cut() {
    let Some(fixture) = Fixture::of(&[Fault::PowerCut]) else {
        return;
    };
    let runtime = Runtime::new().expect("a runtime starts");
    let mut scenario = Scenario::set(&fixture, &[], &[LAX], runtime.handle().clone());
    runtime.block_on(async {
        let stage = scenario.stage.clone();
        let load = Workload::start(&stage, &mut scenario.chance);
        let mut verified = [0; PARTITIONS as usize];
        for cycle in 1..=3 {
            stage.acknowledgements(scenario.chance.below(200)).await;
            block_in_place(|| {
                Fault::PowerCut.strike(&mut scenario);
                // With two replicas in doubt, no quorum would have the records.
                scenario.settle();
            });
            stage.acknowledgements(20).await;
            verify(&stage, &mut verified).await;
            println!("cycle {cycle}: {} acknowledged", stage.acknowledged());
        }
        calm_down(&mut scenario, load).await;
    });
    // Each came back by itself, and said so.
    let given_back = scenario.members().into_iter().any(|id| {
        let log = scenario.cluster.log(id);
        log.contains("replica readmitted")
    });
    assert!(given_back, "no replica was in doubt");
    conclude(&mut scenario);
}

fn lines(count: usize) -> Vec<String> {
    (0..count).map(|n| format!("record {n}")).collect()
}

#[track_caller]
fn produce(cluster: &Cluster, topic: &str, lines: &[String]) {
    let input = lines.join("\n");
    cluster
        .strand_in(&["produce", topic], input.as_bytes())
        .ok();
}

#[track_caller]
fn consumed(cluster: &Cluster, topic: &str) -> Vec<String> {
    let read = cluster.strand(&["consume", topic, "--from-beginning", "--until-end"]);
    read.ok().text().lines().map(str::to_owned).collect()
}

/// `strand cluster describe`, for people.
fn health(cluster: &Cluster) -> String {
    cluster.strand(&["cluster", "describe"]).ok().text()
}

/// The states of the doubts about the topic's only partition.
fn doubts(cluster: &Cluster, topic: &str) -> Vec<String> {
    let described = cluster.strand(&["topic", "describe", topic, "--json"]);
    if described.code != 0 {
        return Vec::new();
    }
    let doubts = described.json()["partitions"][0]["doubts"].clone();
    let doubts = doubts.as_array().cloned().unwrap_or_default();
    let state = |doubt: &Value| doubt["state"].as_str().unwrap_or_default().to_owned();
    doubts.iter().map(state).collect()
}

#[test]
fn when_the_power_of_all_is_cut_page_cache_topics_wait_for_an_operator_and_others_for_nobody() {
    let Some(fixture) = Fixture::of(&[Fault::PowerCutOfAll]) else {
        return;
    };
    let mut cluster = fixture.start(&[]);
    cluster.create_topic("lax", 1, BROKERS, &[LAX]).ok();
    cluster.create_topic("strict", 1, BROKERS, &[]).ok();
    let written = lines(500);
    produce(&cluster, "lax", &written);
    produce(&cluster, "strict", &written);
    let all = cluster.ids();
    fixture.cut_power(&mut cluster, &all);
    all.into_iter().for_each(|id| cluster.launch(id));
    eventually("everybody's doubt is known", || {
        let all = doubts(&cluster, "lax");
        (all == vec!["in-doubt"; BROKERS as usize]).then_some(())
    });
    assert_eq!(consumed(&cluster, "strict"), written);
    produce(&cluster, "strict", &lines(1));
    let refused = cluster.strand_in(&["produce", "lax", "--timeout", "2s", "--json"], b"x");
    assert_eq!(refused.code, 5, "{refused:?}");
    assert!(health(&cluster).contains("1 with replicas in doubt"));
    let described = cluster.describe();
    let names: Vec<_> = described.as_object().expect("an object").keys().collect();
    assert_eq!(
        names,
        [
            "brokers",
            "cluster_id",
            "formats",
            "leaderless",
            "under_replicated"
        ]
    );
    let ready = cluster.readiness(0).expect("answers");
    assert_eq!(ready.status, 503);
    let remedy = "strand topic accept-loss lax --partition 0";
    assert!(ready.body.contains(remedy), "{}", ready.body);
    let unasked = ["topic", "accept-loss", "lax"];
    cluster.strand(&unasked).exits(1);
    let nothing = cluster.strand(&["topic", "accept-loss", "strict", "--yes"]);
    nothing.exits(4);
    cluster
        .strand(&["topic", "accept-loss", "lax", "--yes"])
        .ok();
    cluster.await_all_ready();
    let left = consumed(&cluster, "lax");
    println!("{} of {} records are left", left.len(), written.len());
    assert_eq!(left, written[..left.len()]);
    produce(&cluster, "lax", &["new".to_owned()]);
    assert_eq!(consumed(&cluster, "lax").len(), left.len() + 1);
    eventually("the loss is reported", || {
        let is_told = doubts(&cluster, "lax").contains(&"lost".to_owned());
        (is_told && health(&cluster).contains("1 after an accepted loss")).then_some(())
    });
    let told = (0..BROKERS).filter(|id| cluster.log(*id).contains("LOSS ACCEPTED"));
    assert!(told.count() > 0);
    let again = cluster.strand(&["topic", "accept-loss", "lax", "--yes"]);
    again.exits(4);
    for id in cluster.ids() {
        assert_eq!(cluster.terminate(id).code, Some(0), "broker {id}");
    }
}

#[test]
fn a_power_cut_that_was_got_over_does_not_make_the_next_clean_stop_another() {
    let Some(fixture) = Fixture::of(&[Fault::PowerCut]) else {
        return;
    };
    let mut cluster = fixture.start(&[]);
    cluster.create_topic("lax", 1, BROKERS, &[LAX]).ok();
    produce(&cluster, "lax", &lines(500));
    let (id, disk) = (1, fixture.disk(1));
    fixture.cut_power(&mut cluster, &[id]);
    cluster.restart(id);
    let power_cuts = |cluster: &Cluster| {
        let log = cluster.log(id);
        log.matches("the run before did not end").count()
    };
    assert_eq!(power_cuts(&cluster), 1);
    produce(&cluster, "lax", &lines(500));
    assert_eq!(cluster.terminate(id).code, Some(0));
    // Unsynced data would be lost here.
    disk.cut_power();
    disk.restore_power();
    cluster.restart(id);
    assert_eq!(power_cuts(&cluster), 1);
}
