//! Fault injection: three brokers, a replicated topic, load, repeated faults and a final check.

use checker::history::Action;
use strandline_tests::harness::fault_cycles;
use strandline_tests::load::{PARTITIONS, Workload, judge, read_to_end, verify};
use tokio::runtime::Runtime;
use tokio::task::block_in_place;

use crate::fault::Fault;
use crate::fixture::Fixture;
use crate::replicas::assert_equal;
use crate::scenario::Scenario;

/// How many brokers belong to the cluster.
pub(crate) const BROKERS: u32 = 3;

/// Injects randomly chosen faults into brokers under load, one at a time.
#[track_caller]
pub(crate) fn inject(faults: &[Fault]) {
    let Some(fixture) = Fixture::of(faults) else {
        return;
    };
    let runtime = Runtime::new().expect("a runtime starts");
    let mut scenario = Scenario::set(&fixture, &[], &[], runtime.handle().clone());
    runtime.block_on(run(&mut scenario, faults));
    conclude(&mut scenario);
}

/// Checks the clients' history and the disks' contents.
#[track_caller]
pub(crate) fn conclude(scenario: &mut Scenario<'_>) {
    judge(&scenario.stage);
    for id in scenario.members() {
        scenario.stop(id);
    }
    assert_equal(scenario, PARTITIONS);
}

async fn run(scenario: &mut Scenario<'_>, faults: &[Fault]) {
    let stage = scenario.stage.clone();
    let load = Workload::start(&stage, &mut scenario.chance);
    let mut verified = [0; PARTITIONS as usize];
    // A mix takes two.
    for cycle in 1..=fault_cycles().max(if faults.len() > 1 { 2 } else { 1 }) {
        stage.acknowledgements(scenario.chance.below(200)).await;
        let fault = faults[scenario.chance.index(faults.len())];
        println!("cycle {cycle}: {fault:?}");
        // Blocks this task only: the load runs on other threads.
        block_in_place(|| fault.strike(scenario));
        scenario.tell_addresses();
        stage.acknowledgements(20).await;
        verify(&stage, &mut verified).await;
        println!("cycle {cycle}: {} acknowledged", stage.acknowledged());
    }
    calm_down(scenario, load).await;
}

/// Ends the faults, checks that the load makes progress, then reads everything back.
pub(crate) async fn calm_down(scenario: &mut Scenario<'_>, load: Workload) {
    let stage = scenario.stage.clone();
    block_in_place(|| scenario.settle());
    stage.recorder.invoke(0, Action::Heal);
    stage.acknowledgements(100).await;
    load.stop().await;
    for partition in 0..PARTITIONS {
        read_to_end(&stage, partition, 0, true).await;
    }
}
