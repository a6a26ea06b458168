//! What operators do to a cluster that works: drain, decommission, move a broker elsewhere.

use std::time::Duration;

use strandline_tests::harness::eventually;

use crate::scenario::Scenario;

pub(super) fn drain(scenario: &mut Scenario<'_>) {
    scenario.settle();
    let victim = scenario.any();
    let id = victim.to_string();
    let drain = ["cluster", "drain", &id, "--wait", "--timeout", "50s"];
    scenario.cluster.strand(&drain).ok();
    // The drained broker still votes and may win an election, after which it transfers that leadership too.
    eventually("a drained broker that leads nothing", || {
        let drained = scenario.described(victim);
        (drained["state"] == "drained" && drained["leaders"] == 0).then_some(())
    });
    scenario.acknowledgements(50);
    if scenario.chance.below(2) == 0 {
        scenario.cluster.strand(&["cluster", "undrain", &id]).ok();
    } else {
        // A drain ends with the next start.
        scenario.stop(victim);
        scenario.cluster.restart(victim);
    }
    eventually("the end of the drain", || {
        (scenario.described(victim)["state"] == "active").then_some(())
    });
}

pub(super) fn decommission(scenario: &mut Scenario<'_>) {
    scenario.settle();
    let newcomer = scenario.spare();
    scenario.cluster.restart(newcomer);
    let victim = scenario.any();
    let id = victim.to_string();
    let command = ["cluster", "decommission", &id, "--yes", "--wait"];
    scenario
        .cluster
        .strand(&[&command[..], &["--timeout", "55s"]].concat())
        .ok();
    let gone = scenario.described(victim);
    assert_eq!(gone["state"], "decommissioned", "{gone}");
    assert_eq!(gone["replicas"], 0, "{gone}");
    scenario.swap(victim, newcomer);
    scenario.settle();
    scenario.stop(victim);
    // On an empty disk it may come again.
    scenario.cluster.replace_disk(victim);
}

pub(super) fn move_away(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    if scenario.chance.below(2) == 0 {
        scenario.stop(victim);
    } else {
        scenario.cluster.kill(victim);
    }
    scenario.cluster.move_away(victim);
    scenario.pause(Duration::ZERO, Duration::from_secs(1));
    scenario.cluster.restart(victim);
    eventually("its new address is known", || {
        let address = scenario.described(victim)["address"].clone();
        (address == scenario.cluster.grpc(victim)).then_some(())
    });
}
