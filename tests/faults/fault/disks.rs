//! Disks: without power, full, replaced, rolled back.

use std::thread::sleep;
use std::time::{Duration, Instant};

use strandline_tests::harness::{Ballast, TamperedSyncs, eventually, skip};

use crate::scenario::{Scenario, TOPIC};

/// A fifth of a second.
const SLOW_SYNC: &str = "delay_enter=200000";

/// How long a broker that must not take part is watched: several election timeouts.
const WATCH: Duration = Duration::from_secs(5);

/// How often the older copy of a disk is started, as a supervisor would retry.
const COPY_STARTS: u32 = 3;

pub(super) fn cut_power(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    scenario.fixture.cut_power(&mut scenario.cluster, &[victim]);
    scenario.cluster.launch(victim);
}

pub(super) fn cut_power_of_all(scenario: &mut Scenario<'_>) {
    let members = scenario.members();
    scenario.fixture.cut_power(&mut scenario.cluster, &members);
    for id in members {
        scenario.cluster.launch(id);
    }
}

/// Leadership moves, or producers get an error that names the cause.
pub(super) fn fill_leader(scenario: &mut Scenario<'_>) {
    let leader = scenario.cluster.await_leader(TOPIC, 0);
    let refused_before = scenario.stage.refused("NO_SPACE");
    let _full = Ballast::fill(scenario.fixture.disk(leader).path());
    eventually("a refusal for want of space, or another leader", || {
        let is_refused = scenario.stage.refused("NO_SPACE") > refused_before;
        let is_led_elsewhere = || {
            let now = scenario.cluster.leader(TOPIC, 0);
            now.is_some_and(|now| now != leader)
        };
        (is_refused || is_led_elsewhere()).then_some(())
    });
    assert!(scenario.cluster.runs(leader), "broker {leader} goes on");
}

/// The other brokers continue without it.
pub(super) fn fill_follower(scenario: &mut Scenario<'_>) {
    let leaders = [0, 1].map(|partition| scenario.cluster.await_leader(TOPIC, partition));
    let mut members = scenario.members();
    members.retain(|id| !leaders.contains(id));
    let follower = members[0];
    let mut full = Ballast::fill(scenario.fixture.disk(follower).path());
    scenario.acknowledgements(50);
    full.top_up();
    scenario.acknowledgements(50);
    assert!(scenario.cluster.runs(follower), "broker {follower} goes on");
}

/// The cluster continues, more slowly, whichever broker leads.
pub(super) fn slow_down(scenario: &mut Scenario<'_>) {
    let victim = scenario.any();
    let pid = scenario.cluster.pid(victim);
    match TamperedSyncs::attach(pid, SLOW_SYNC) {
        Ok(slow) => {
            scenario.acknowledgements(50);
            slow.detach();
        }
        Err(lacking) => skip("a slow disk", &lacking),
    }
}

pub(super) fn replace(scenario: &mut Scenario<'_>) {
    // Losing two disks at once would lose records that only they hold.
    scenario.settle();
    let victim = scenario.any();
    scenario.cluster.kill(victim);
    scenario.cluster.replace_disk(victim);
    scenario.pause(Duration::ZERO, Duration::from_secs(1));
    scenario.cluster.launch(victim);
    scenario.settle();
}

/// The older copy is refused, and takes part only as what it is: an empty disk, once it is made one.
pub(super) fn roll_back(scenario: &mut Scenario<'_>) {
    scenario.settle();
    let victim = scenario.any();
    scenario.stop(victim);
    let copy = scenario.cluster.copy_disk(victim);
    // The copy's first start reaches the same start count as this one; its second exceeds it.
    scenario.cluster.restart(victim);
    scenario.acknowledgements(20);
    scenario.stop(victim);
    scenario.cluster.roll_disk_back(victim, &copy);
    for start in 0..COPY_STARTS {
        if start > 0 {
            scenario.cluster.kill(victim);
        }
        let logged = scenario.cluster.log(victim).len();
        scenario.cluster.launch(victim);
        eventually("the refusal of an older copy of a disk", || {
            let log = scenario.cluster.log(victim);
            log[logged..].contains("older copy").then_some(())
        });
    }
    let watched = Instant::now();
    while watched.elapsed() < WATCH {
        let answer = scenario.cluster.readiness(victim);
        let is_ready = answer.is_some_and(|answer| answer.status == 200);
        assert!(!is_ready, "broker {victim} is ready on an older copy");
        for partition in [0, 1] {
            assert_ne!(scenario.cluster.leader(TOPIC, partition), Some(victim));
        }
        sleep(Duration::from_millis(100));
    }
    scenario.acknowledgements(20);
    scenario.cluster.kill(victim);
    scenario.cluster.replace_disk(victim);
    scenario.cluster.launch(victim);
    scenario.settle();
}
