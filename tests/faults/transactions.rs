//! Transactions and a compacted topic over Kafka's protocol, while brokers are killed, lose power and are cut off.

mod connection;
mod planted;
mod requests;
mod transport;

use std::time::Duration;

use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, TIMEOUT, eventually, fault_cycles, runs_shipped_binary};
use strandline_tests::transactions::{COMPACTED_TOPIC, LoadSettings, TransactionLoad};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::fault::Fault;
use crate::fixture::Fixture;
use crate::injection::BROKERS;
pub(crate) use transport::KafkaTransport;

pub(crate) const FLAGS: [&str; 1] = ["--retention-check-interval=1s"];

#[test]
fn transactions_and_last_values_survive_kills() {
    inject([Fault::Kill, Fault::KillAll]);
}

#[test]
fn transactions_and_last_values_survive_power_cuts() {
    inject([Fault::PowerCut, Fault::PowerCutOfAll]);
}

#[test]
fn transactions_and_last_values_survive_network_cuts() {
    inject([Fault::CutOff, Fault::OneWay]);
}

pub(crate) fn settings() -> LoadSettings {
    // Unoptimised brokers on a busy machine keep no tight deadline.
    let (pause, abort_within) = match runs_shipped_binary() {
        true => (Duration::from_millis(20), Duration::from_secs(5)),
        false => (Duration::from_millis(100), TIMEOUT / 2),
    };
    LoadSettings {
        whole_partitions: 2,
        pause,
        answer_within: Duration::from_secs(5),
        timeout_max: Duration::from_secs(8),
        abort_within,
        // Longer than the three checks that a tombstone takes to go anyway.
        delete_retention: Duration::from_secs(5),
        // The history's clock is monotonic, and the brokers' may be slewed.
        clocks_apart: Duration::from_millis(10),
    }
}

pub(crate) fn create_topics(cluster: &Cluster) {
    for (name, partitions, configs) in settings().topics() {
        let configs: Vec<_> = configs.iter().map(String::as_str).collect();
        cluster
            .create_topic(name, partitions, BROKERS, &configs)
            .ok();
    }
}

/// Injects the faults in turn.
#[track_caller]
fn inject(faults: [Fault; 2]) {
    let Some(fixture) = Fixture::of(&faults) else {
        return;
    };
    let mut chance = Chance::seeded();
    let mut cluster = fixture.start(&FLAGS);
    create_topics(&cluster);
    let runtime = Runtime::new().expect("a runtime starts");
    let _entered = runtime.enter();
    let load = TransactionLoad::start(KafkaTransport::to(&cluster), settings(), chance.next_u64());
    let progress = || {
        let made = runtime.block_on(timeout(TIMEOUT, load.progress(3)));
        made.expect("transactions are committed");
    };
    for (cycle, fault) in (0..fault_cycles().max(2)).zip(faults.into_iter().cycle()) {
        progress();
        let victim = match chance.below(2) {
            0 => cluster.await_leader(COMPACTED_TOPIC, 0),
            _ => chance.below(BROKERS.into()) as u32,
        };
        println!("cycle {cycle}: {fault:?} at broker {victim}");
        match fault.needs_network() {
            true => cut(&fixture, fault, victim, &mut chance, &progress),
            false => crash(&fixture, fault, victim, &mut cluster, &progress),
        }
        cluster.await_all_ready();
    }
    conclude(&runtime, load);
}

/// Checks the load's history, once the faults have ended.
pub(crate) fn conclude(runtime: &Runtime, load: TransactionLoad<KafkaTransport>) {
    eventually("the cleaner has removed a tombstone", || {
        (load.removed().tombstones > 0).then_some(())
    });
    let report = runtime.block_on(load.conclude(TIMEOUT));
    println!("{:?}", report.counts);
    assert!(report.violations.is_empty(), "{:#?}", report.violations);
}

/// A single victim stays down until the others have made progress.
pub(crate) fn crash(
    fixture: &Fixture,
    fault: Fault,
    victim: u32,
    cluster: &mut Cluster,
    progress: &dyn Fn(),
) {
    let victims = match fault {
        Fault::KillAll | Fault::PowerCutOfAll => (0..BROKERS).collect(),
        _ => vec![victim],
    };
    if fault.needs_disks() {
        fixture.cut_power(cluster, &victims);
    } else {
        victims.iter().for_each(|id| cluster.freeze(*id));
        victims.iter().for_each(|id| cluster.kill(*id));
    }
    if victims.len() == 1 {
        progress();
    }
    victims.iter().for_each(|id| cluster.launch(*id));
}

/// Clients still reach the victim.
fn cut(fixture: &Fixture, fault: Fault, victim: u32, chance: &mut Chance, progress: &dyn Fn()) {
    let others = (0..BROKERS).filter(|id| *id != victim);
    let mut ways: Vec<_> = others.flat_map(|id| [(victim, id), (id, victim)]).collect();
    if fault == Fault::OneWay {
        let is_mute = chance.below(2) == 0;
        ways.retain(|(from, _)| (*from == victim) == is_mute);
    }
    let network = fixture.network();
    ways.iter().for_each(|(from, to)| network.cut(*from, *to));
    progress();
    ways.iter().for_each(|(from, to)| network.mend(*from, *to));
}
