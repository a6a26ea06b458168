//! Sums over all topics that follow each change, so that planning one topic does not visit the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{ReplicaId, TopicId, TopicName};

use crate::topic::{Partition, Topic};

/// What the partitions' target replicas put on one broker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlacedLoad {
    /// The partitions with a target replica on it.
    pub replicas: u64,
    /// Those of them whose preferred leader it is.
    pub leaders: u64,
}

/// Derived from the topics; never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TopicTally {
    /// Has no entry for a replica without partitions.
    pub(crate) loads: BTreeMap<ReplicaId, PlacedLoad>,
    /// The topics with a moving partition.
    pub(crate) moving: BTreeSet<TopicName>,
}

impl TopicTally {
    pub(crate) fn of(topics: &BTreeMap<TopicId, Arc<Topic>>) -> Self {
        let mut tally = Self::default();
        topics.values().for_each(|topic| tally.add(topic));
        tally
    }

    pub(crate) fn add(&mut self, topic: &Topic) {
        for partition in topic.partitions() {
            for (index, replica) in partition.replicas.iter().enumerate() {
                let load = self.loads.entry(*replica).or_default();
                load.replicas += 1;
                load.leaders += u64::from(index == 0);
            }
        }
        if topic.partitions().iter().any(Partition::is_moving) {
            self.moving.insert(topic.name().clone());
        }
    }

    /// The inverse of [`TopicTally::add`].
    pub(crate) fn remove(&mut self, topic: &Topic) {
        for partition in topic.partitions() {
            for (index, replica) in partition.replicas.iter().enumerate() {
                let load = self.loads.entry(*replica).or_default();
                load.replicas -= 1;
                load.leaders -= u64::from(index == 0);
            }
        }
        self.loads.retain(|_, load| load.replicas > 0);
        self.moving.remove(topic.name());
    }
}
