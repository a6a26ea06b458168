//! Random joins, leaves, crashes, stalls, lost responses and late requests, with coordinator failovers and growing
//! topics. No partition is ever processed by two members, and in the end all are processed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{Rng, SeedableRng};

use super::super::{GroupHeartbeat, MemberAssignment, NamedPartition};
use super::stage::{Stage, group, member, settings};
use crate::GroupError;

/// A consumer as it sees itself.
#[derive(Clone, Default)]
struct Consumer {
    assignment: MemberAssignment,
    /// What it processes: it may take a while to stop.
    holds: BTreeSet<NamedPartition>,
    heard_at: Option<tokio::time::Instant>,
}

const SESSION: Duration = Duration::from_secs(10);

struct Storm {
    stage: Stage,
    chance: StdRng,
    consumers: BTreeMap<String, Consumer>,
    born: usize,
    /// Requests still in flight.
    late: Vec<GroupHeartbeat>,
}

impl Storm {
    fn step(&mut self) {
        let name = self.consumers.keys().choose(&mut self.chance).cloned();
        match (self.chance.random_range(0..100), name) {
            (0..6, _) if self.consumers.len() < 8 => {
                self.born += 1;
                let name = format!("m-{}", self.born);
                let assignment = self.stage.join(&name, settings(&["t", "u"])).unwrap();
                self.consumers.insert(name.clone(), Consumer::default());
                self.hear(&name, assignment);
            }
            // It crashes without leaving, and stops processing.
            (6..8, Some(name)) => drop(self.consumers.remove(&name)),
            (8..10, Some(name)) => {
                self.consumers.remove(&name);
                let _ = self.stage.leave(&name);
            }
            (10..12, _) => self.stage.fail_over(),
            (12, _) => self.stage.grow("t", 1),
            (13..16, _) if !self.late.is_empty() => {
                let at = self.chance.random_range(0..self.late.len());
                let mut late = self.late.swap_remove(at);
                let _ = self.stage.ask(&mut late);
            }
            (16..40, Some(name)) => self.finish_some(&name),
            (_, Some(name)) => self.beat(&name),
            (_, None) => {}
        }
        let wait = Duration::from_millis(self.chance.random_range(0..400));
        self.stage.pass(wait);
        self.give_up_what_is_not_certain();
        self.check();
    }

    /// Releases some revoked partitions.
    fn finish_some(&mut self, name: &str) {
        let Some(consumer) = self.consumers.get_mut(name) else {
            return;
        };
        let (assignment, chance) = (&consumer.assignment.partitions, &mut self.chance);
        consumer
            .holds
            .retain(|partition| assignment.contains(partition) || chance.random_bool(0.5));
    }

    fn beat(&mut self, name: &str) {
        let consumer = &self.consumers[name];
        let (id, holds) = (member(name), consumer.holds.clone());
        let mut request = GroupHeartbeat::new(
            group(),
            id,
            consumer.assignment.epoch,
            holds,
            self.stage.now,
        );
        if self.chance.random_bool(0.1) {
            self.late.push(request.clone());
        }
        let sent = self.stage.now;
        let answer = self
            .stage
            .ask(&mut request)
            .expect("its deadline has passed");
        match answer {
            // The response is either lost or applied.
            Ok(_) if self.chance.random_bool(0.1) => {}
            Ok(assignment) => {
                self.hear(name, assignment);
                self.consumers.get_mut(name).unwrap().heard_at = Some(sent);
            }
            Err(GroupError::UnknownMember { .. }) => drop(self.consumers.remove(name)),
            Err(error) => panic!("{name}: {error}"),
        }
    }

    fn hear(&mut self, name: &str, assignment: MemberAssignment) {
        let now = self.stage.now;
        let consumer = self.consumers.get_mut(name).unwrap();
        consumer.holds.extend(assignment.partitions.iter().cloned());
        consumer.assignment = assignment;
        consumer.heard_at = Some(now);
    }

    /// A consumer stops processing after a session timeout without a response.
    fn give_up_what_is_not_certain(&mut self) {
        let now = self.stage.now;
        self.consumers
            .retain(|_, one| one.heard_at.is_some_and(|heard| now < heard + SESSION));
    }

    fn check(&self) {
        let mut seen: BTreeMap<&NamedPartition, &String> = BTreeMap::new();
        for (name, consumer) in &self.consumers {
            for partition in &consumer.holds {
                let other = seen.insert(partition, name);
                assert!(
                    other.is_none(),
                    "{partition:?} is with {other:?} and {name}"
                );
            }
        }
    }

    fn settle(&mut self) {
        self.late.clear();
        for _ in 0..100 {
            let names: Vec<_> = self.consumers.keys().cloned().collect();
            for name in names {
                let consumer = self.consumers.get_mut(&name).unwrap();
                let assignment = consumer.assignment.partitions.clone();
                consumer
                    .holds
                    .retain(|partition| assignment.contains(partition));
                self.beat(&name);
            }
            self.stage.pass(Duration::from_millis(500));
        }
        let held: usize = self
            .consumers
            .values()
            .map(|one| one.assignment.partitions.len())
            .sum();
        let topics = self
            .stage
            .cluster
            .topics()
            .map(|topic| topic.partition_count() as usize);
        assert_eq!(held, topics.sum::<usize>(), "everything is processed");
        let loads = self
            .consumers
            .values()
            .map(|one| one.assignment.partitions.len());
        let (least, most) = (loads.clone().min().unwrap(), loads.max().unwrap());
        assert!(most <= least + 1, "{least} and {most}");
    }
}

#[test]
#[ignore = "long"]
fn no_partition_is_processed_by_two_and_in_the_end_everything_is() {
    let mut chance = StdRng::seed_from_u64(test_features::seed());
    for _ in 0..20 {
        let mut storm = Storm {
            stage: Stage::of(&[("t", 5), ("u", 3)]),
            chance: rand::SeedableRng::seed_from_u64(chance.random()),
            consumers: BTreeMap::new(),
            born: 0,
            late: Vec::new(),
        };
        for _ in 0..600 {
            storm.step();
        }
        let assignment = storm.stage.join("last", settings(&["t", "u"])).unwrap();
        storm
            .consumers
            .insert("last".to_owned(), Consumer::default());
        storm.hear("last", assignment);
        storm.settle();
    }
}
