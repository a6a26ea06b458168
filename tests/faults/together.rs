//! Topics, queues, transactions, compaction and a transform on the same brokers, which are killed and lose power.
//!
//! A fault does not wait until the brokers have recovered from the last one, only until every load has made progress.

use std::time::Duration;

use strandline_tests::harness::{TIMEOUT, fault_cycles};
use strandline_tests::load::{PARTITIONS, Workload, verify};
use strandline_tests::transactions::TransactionLoad;
use strandline_tests::transforms::{RECORD_TIME, TransformLoad};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use crate::fault::Fault;
use crate::fixture::Fixture;
use crate::injection::{BROKERS, calm_down, conclude};
use crate::queues;
use crate::scenario::Scenario;
use crate::transactions::{self, KafkaTransport, crash};

/// In turn: two kills for each power cut.
const FAULTS: [Fault; 3] = [Fault::Kill, Fault::PowerCut, Fault::Kill];

#[test]
fn every_kind_of_load_survives_kills_and_power_cuts() {
    let Some(fixture) = Fixture::of(&FAULTS) else {
        return;
    };
    let runtime = Runtime::new().expect("a runtime starts");
    let _entered = runtime.enter();
    let flags = [transactions::FLAGS[0], RECORD_TIME];
    let mut scenario = Scenario::set(&fixture, &flags, &[], runtime.handle().clone());
    let stage = scenario.stage.clone();
    let (cluster, chance) = (&mut scenario.cluster, &mut scenario.chance);

    let records = Workload::start(&stage, chance);
    let queues = queues::start_loads(cluster, chance);
    transactions::create_topics(cluster);
    let (transport, settings) = (KafkaTransport::to(cluster), transactions::settings());
    let transactions = TransactionLoad::start(transport, settings, chance.next_u64());
    let transform = TransformLoad::start(cluster);
    let progress = || {
        runtime.block_on(stage.acknowledgements_everywhere(3));
        queues.iter().for_each(|it| it.await_progress());
        let made = runtime.block_on(timeout(TIMEOUT, transactions.progress(1)));
        made.expect("transactions are committed");
    };

    let mut verified = [0; PARTITIONS as usize];
    let (mut kills, mut power_cuts) = (0, 0);
    for (cycle, fault) in (0..fault_cycles().max(2)).zip(FAULTS.into_iter().cycle()) {
        if cycle.is_multiple_of(10) {
            transform.update(cluster, cycle + 1);
        }
        progress();
        transform.await_progress(cluster);
        runtime.block_on(verify(&stage, &mut verified));
        std::thread::sleep(chance.duration(Duration::ZERO, Duration::from_millis(500)));
        let victim = chance.below(BROKERS.into()) as u32;
        let fault = match (fault, chance.below(5)) {
            (Fault::Kill, 0) => Fault::KillAll,
            (Fault::PowerCut, 0) => Fault::PowerCutOfAll,
            _ => fault,
        };
        println!("cycle {cycle}: {fault:?} at broker {victim}");
        assert!(
            (0..BROKERS).all(|id| cluster.runs(id)),
            "a broker has ended"
        );
        match chance.below(2) {
            0 => crash(&fixture, fault, victim, cluster, &progress),
            _ => crash(&fixture, fault, victim, cluster, &|| ()),
        }
        match fault.needs_disks() {
            true => power_cuts += 1,
            false => kills += 1,
        }
    }

    runtime.block_on(calm_down(&mut scenario, records));
    transactions::conclude(&runtime, transactions);
    for queue in queues {
        queue.drain_and_judge(Duration::ZERO);
    }
    assert_eq!(transform.wrong_places(&scenario.cluster), [""; 0]);
    conclude(&mut scenario);
    let batches = stage.acknowledged();
    println!("survived {kills} kills and {power_cuts} power cuts; {batches} batches acknowledged");
}
