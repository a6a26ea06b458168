//! Bit flips on disks. Each must be detected, never served, and repaired from other replicas.

use strandline_tests::harness::eventually;
use strandline_tests::load::PARTITIONS;

use crate::replicas::{Segment, segments};
use crate::scenario::Scenario;

/// How many bits flip on one disk.
const FLIPS: usize = 3;

/// With this many, a partition's older half is neither written nor read.
const SEGMENTS_MIN: usize = 3;

pub(super) fn at_rest(scenario: &mut Scenario<'_>) {
    await_segments(scenario);
    let victim = scenario.any();
    let logged = scenario.cluster.log(victim).len();
    scenario.stop(victim);
    let all: Vec<_> = partitions(scenario, victim).flatten().collect();
    let damaged = flip(scenario, &all);
    scenario.cluster.launch(victim);
    repaired(scenario, victim, logged, &damaged);
}

pub(super) fn while_running(scenario: &mut Scenario<'_>) {
    await_segments(scenario);
    let victim = scenario.any();
    // Data read since the start counts as verified, so restart first.
    scenario.stop(victim);
    scenario.cluster.restart(victim);
    let logged = scenario.cluster.log(victim).len();
    let olds: Vec<_> = partitions(scenario, victim).flat_map(older_half).collect();
    let damaged = flip(scenario, &olds);
    repaired(scenario, victim, logged, &damaged);
}

pub(super) fn of_two(scenario: &mut Scenario<'_>) {
    await_segments(scenario);
    let victims = scenario.shuffled();
    let [one, other] = [victims[0], victims[1]];
    let logged = [one, other].map(|id| scenario.cluster.log(id).len());
    scenario.stop(one);
    scenario.stop(other);
    // No entry is damaged on both.
    let olds: Vec<_> = partitions(scenario, one)
        .filter_map(|of_one| older_half(of_one).pop())
        .collect();
    let news: Vec<_> = partitions(scenario, other)
        .filter_map(|mut of_one| of_one.pop())
        .collect();
    let damaged = [flip(scenario, &olds), flip(scenario, &news)];
    for id in [one, other] {
        scenario.cluster.launch(id);
    }
    for ((id, logged), damaged) in [one, other].into_iter().zip(logged).zip(damaged) {
        repaired(scenario, id, logged, &damaged);
    }
}

/// The segments of each partition.
fn partitions(scenario: &Scenario<'_>, id: u32) -> impl Iterator<Item = Vec<Segment>> {
    (0..PARTITIONS).map(move |partition| segments(&scenario.log(id, partition)))
}

fn older_half(mut segments: Vec<Segment>) -> Vec<Segment> {
    segments.truncate(segments.len() / 2);
    segments
}

#[track_caller]
fn await_segments(scenario: &mut Scenario<'_>) {
    scenario.settle();
    eventually("finished segments in every replica", || {
        let members = scenario.members().into_iter();
        let mut replicas = members.flat_map(|id| partitions(scenario, id));
        replicas.all(|it| it.len() >= SEGMENTS_MIN).then_some(())
    });
}

fn flip(scenario: &mut Scenario<'_>, among: &[Segment]) -> Vec<Segment> {
    assert!(!among.is_empty(), "there is a segment to damage");
    let mut damaged = Vec::new();
    for _ in 0..FLIPS.min(among.len()) {
        let segment = among[scenario.chance.index(among.len())].clone();
        segment.flip_a_bit(&mut scenario.chance);
        damaged.push(segment);
    }
    damaged
}

#[track_caller]
fn repaired(scenario: &mut Scenario<'_>, victim: u32, logged: usize, damaged: &[Segment]) {
    if damaged.iter().all(Segment::is_sound) {
        // Flipped, and flipped back.
        return;
    }
    eventually("the damage is noticed", || {
        scenario.cluster.log(victim)[logged..]
            .contains("damage")
            .then_some(())
    });
    eventually("the damage is repaired", || {
        damaged.iter().all(Segment::is_sound).then_some(())
    });
    scenario.settle();
}
