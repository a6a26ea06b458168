//! Senders and workers of a list and a window, while the leaders of their logs fail and workers are replaced.

mod load;

use std::time::Duration;

use rustix::process::Signal;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, JumpingClock, Turn, fault_cycles};

use crate::fault::Fault;
use crate::fixture::Fixture;
use crate::injection::BROKERS;
use load::QueueLoad;

/// How far a jumping clock is off, in seconds.
const CLOCK_ERROR: i64 = 3_600;

#[test]
fn no_message_is_lost_or_has_two_holders_while_leaders_are_killed_and_paused() {
    let _turn = Turn::on_a_processor();
    let mut chance = Chance::seeded();
    let kills_first = chance.below(2) == 0;
    let mut cluster = Cluster::start(BROKERS);
    inject_at_leaders(
        &mut cluster,
        chance,
        Duration::ZERO,
        |cluster, cycle, leader, progress| {
            if cycle.is_multiple_of(2) == kills_first {
                return kill(cluster, leader, progress);
            }
            cluster.freeze(leader);
            progress();
            cluster.signal(leader, Signal::CONT);
        },
    );
}

#[test]
fn no_message_is_lost_or_has_two_holders_while_leaders_are_cut_off() {
    let Some(fixture) = Fixture::of(&[Fault::CutOff]) else {
        return;
    };
    let mut cluster = fixture.start(&[]);
    let network = fixture.network();
    inject_at_leaders(
        &mut cluster,
        Chance::seeded(),
        Duration::ZERO,
        |_, _, leader, progress| {
            let others: Vec<_> = (0..BROKERS).filter(|id| *id != leader).collect();
            network.isolate(leader, &others);
            progress();
            network.rejoin(leader, &others);
        },
    );
}

/// A new leader whose clock is ahead ends leases early, so handlers may overlap here.
#[test]
fn no_message_is_lost_while_clocks_jump_and_leaders_are_killed() {
    let _turn = Turn::on_a_processor();
    let mut cluster = Cluster::plan(BROKERS, &[]);
    let install = |id| JumpingClock::install(&mut cluster, id);
    let clocks: Vec<_> = (0..BROKERS).map(install).collect();
    (0..BROKERS).for_each(|id| cluster.launch(id));
    cluster.await_all_ready();
    let apart = Duration::from_secs(2 * CLOCK_ERROR.unsigned_abs());
    inject_at_leaders(
        &mut cluster,
        Chance::seeded(),
        apart,
        |cluster, cycle, leader, progress| {
            // The next leader is far ahead of this one, and in the next cycle far behind.
            for (id, clock) in (0..BROKERS).zip(&clocks) {
                let is_ahead = (id == leader) != cycle.is_multiple_of(2);
                clock.set(if is_ahead { CLOCK_ERROR } else { -CLOCK_ERROR });
            }
            kill(cluster, leader, progress);
        },
    );
}

fn kill(cluster: &mut Cluster, id: u32, progress: &dyn Fn()) {
    cluster.kill(id);
    progress();
    cluster.launch(id);
}

/// A list and a window.
pub(crate) fn start_loads(cluster: &Cluster, chance: &mut Chance) -> [QueueLoad; 2] {
    cluster.create_topic("images", 1, BROKERS, &[]).ok();
    [("list", None), ("window", Some("images"))]
        .map(|(name, topic)| QueueLoad::start(cluster, name, topic, chance.next_u64()))
}

/// Injects a fault at each queue's leader in turn. `strike` gets the cycle, the leader, and a function that waits until
/// both queues have made progress.
fn inject_at_leaders(
    cluster: &mut Cluster,
    mut chance: Chance,
    clocks_apart: Duration,
    strike: impl Fn(&mut Cluster, u32, u32, &dyn Fn()),
) {
    let mut loads = start_loads(cluster, &mut chance);
    for cycle in 0..fault_cycles().max(2) {
        let target = &mut loads[cycle as usize % 2];
        target.await_progress();
        target.replace_worker();
        let leader = target.leader(cluster);
        println!("cycle {cycle}: broker {leader} fails");
        strike(cluster, cycle, leader, &|| {
            loads.iter().for_each(QueueLoad::await_progress)
        });
        cluster.await_all_ready();
    }
    for load in loads {
        load.drain_and_judge(clocks_apart);
    }
}
