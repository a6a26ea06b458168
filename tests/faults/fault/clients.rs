//! Client overload.

use std::thread::sleep;
use std::time::Duration;

use strandline_tests::harness::eventually;

use crate::scenario::Scenario;

/// Load multiplier of the surge, whose clients never pause.
const WORKLOADS: usize = 5;
const LASTS: Duration = Duration::from_secs(4);

/// Window over which acknowledgements are counted.
const WINDOW: Duration = Duration::from_secs(1);

/// The backlog is processed or refused, so the slowdown ends with the surge.
pub(super) fn surge(scenario: &mut Scenario<'_>) {
    scenario.settle();
    let usual = done(scenario);
    scenario.add_workloads(WORKLOADS, LASTS);
    eventually("a cluster as quick as before", || {
        (done(scenario) >= usual / 2).then_some(())
    });
}

/// How many batches are acknowledged in a while.
fn done(scenario: &Scenario<'_>) -> u64 {
    let before = scenario.stage.acknowledged();
    sleep(WINDOW);
    scenario.stage.acknowledged() - before
}
