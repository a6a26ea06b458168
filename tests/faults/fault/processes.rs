//! Processes that are killed, paused, stopped, one or all of them.

use std::time::Duration;

use rustix::process::Signal;

use crate::scenario::Scenario;

/// Long enough for an election, twice over.
const PAUSE_MAX: Duration = Duration::from_secs(7);

pub(super) fn kill(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    scenario.cluster.kill(victim);
    scenario.pause(Duration::ZERO, PAUSE_MAX);
    scenario.cluster.launch(victim);
}

pub(super) fn kill_all(scenario: &mut Scenario<'_>) {
    let order = scenario.shuffled();
    for id in &order {
        scenario.cluster.kill(*id);
    }
    for id in order.into_iter().rev() {
        scenario.cluster.launch(id);
        scenario.pause(Duration::ZERO, Duration::from_millis(500));
    }
}

pub(super) fn pause(scenario: &mut Scenario<'_>, count: usize) {
    let mut victims = scenario.shuffled();
    victims.truncate(count);
    for victim in &victims {
        scenario.cluster.signal(*victim, Signal::STOP);
    }
    scenario.pause(Duration::from_millis(100), PAUSE_MAX);
    for victim in victims {
        scenario.cluster.signal(victim, Signal::CONT);
    }
}

pub(super) fn restart_in_turn(scenario: &mut Scenario<'_>) {
    for id in scenario.members() {
        scenario.stop(id);
        scenario.cluster.restart(id);
    }
}
