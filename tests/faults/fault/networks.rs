//! Silent network partitions: one broker isolated, in both directions or one.

use std::time::Duration;

use strandline_tests::harness::eventually;

use crate::scenario::Scenario;

/// Long enough for elections on either side.
const CUT_MAX: Duration = Duration::from_secs(5);
const CUT_MIN: Duration = Duration::from_millis(200);

pub(super) fn cut_off(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    let others = scenario.others(victim);
    let network = scenario.fixture.network();
    network.isolate(victim, &others);
    scenario.pause(CUT_MIN, CUT_MAX);
    // The others continue, including the partitions it led.
    scenario.progress_everywhere(20);
    network.rejoin(victim, &others);
}

/// The others detect the silence and continue without the broker.
pub(super) fn vanish(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    let others = scenario.others(victim);
    let network = scenario.fixture.network();
    network.isolate(victim, &others);
    scenario.cluster.kill(victim);
    scenario.progress_everywhere(20);
    for id in &others {
        eventually("the vanished broker counts as unreachable", || {
            let brokers = scenario
                .cluster
                .strand_at(*id, &["cluster", "describe", "--json"]);
            let brokers = brokers.ok().json()["brokers"].clone();
            let mut brokers = brokers.as_array().into_iter().flatten();
            let gone = brokers.find(|broker| broker["id"] == victim)?;
            (gone["state"] == "unreachable").then_some(())
        });
    }
    network.rejoin(victim, &others);
    scenario.cluster.launch(victim);
}

pub(super) fn cut_one_way(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    let is_mute = scenario.chance.below(2) == 0;
    let way = |other| match is_mute {
        true => (victim, other),
        false => (other, victim),
    };
    let ways: Vec<_> = scenario.others(victim).into_iter().map(way).collect();
    let network = scenario.fixture.network();
    for (from, to) in &ways {
        network.cut(*from, *to);
    }
    scenario.pause(CUT_MIN, CUT_MAX);
    // Also if the victim is a leader that can send but not receive.
    scenario.progress_everywhere(20);
    for (from, to) in ways {
        network.mend(from, to);
    }
}
