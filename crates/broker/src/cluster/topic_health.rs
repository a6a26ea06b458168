//! The cluster's topics and the health of their partitions, from the metadata and gossip.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::{DoubtStatus, Topic};
use model::{BrokerId, PartitionIndex, TopicId, TopicName};

use super::expected_in_sync;
use crate::{Broker, ChangeError};

/// A topic without its partitions and configs.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicOutline {
    pub id: TopicId,
    pub name: TopicName,
    pub partitions: u32,
    pub replication_factor: u16,
}

/// The state of a topic's partitions, as far as this broker knows.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicHealth {
    pub id: TopicId,
    pub topic: TopicName,
    /// How many of its partitions each broker leads.
    pub leaders: BTreeMap<BrokerId, u32>,
    /// Partitions without a reachable leader.
    pub leaderless: Vec<PartitionIndex>,
    /// Partitions with a replica that may have lost acknowledged records in a power cut.
    pub in_doubt: Vec<PartitionIndex>,
    /// Partitions with a leader, but fewer replicas in sync than they should have.
    pub out_of_sync: Vec<PartitionIndex>,
}

impl Broker {
    /// The topics that are not internal, sorted by name: all, or those with a replica on one broker.
    pub fn topic_outlines(&self, on: Option<BrokerId>) -> Vec<TopicOutline> {
        self.state(|state| {
            let holder = on.map(|broker| state.broker(broker).map(|known| known.replica));
            let is_wanted = |topic: &Topic| match holder {
                Some(Some(replica)) => topic.partitions().iter().any(|one| one.holds(replica)),
                Some(None) => false,
                None => true,
            };
            let topics = state.topics();
            let topics = topics.filter(|topic| !state.is_internal(topic.id()) && is_wanted(topic));
            topics.map(|topic| outline(topic)).collect()
        })
    }

    /// One topic, even an internal one.
    ///
    /// # Errors
    /// [`metadata::MetadataRefusal::UnknownTopic`].
    pub fn topic_with_health(
        &self,
        name: &TopicName,
    ) -> Result<(TopicOutline, TopicHealth), ChangeError> {
        let topic = self.state(|state| state.require_topic(name).cloned())?;
        Ok((outline(&topic), self.health_of(&topic)))
    }

    /// Every topic, including internal ones, sorted by name. Visits every partition.
    pub fn all_topic_health(&self) -> impl Iterator<Item = TopicHealth> {
        let topics: Vec<Arc<Topic>> = self.state(|state| state.topics().cloned().collect());
        topics.into_iter().map(move |topic| self.health_of(&topic))
    }

    fn health_of(&self, topic: &Topic) -> TopicHealth {
        let mut health = TopicHealth {
            id: topic.id(),
            topic: topic.name().clone(),
            leaders: BTreeMap::new(),
            leaderless: Vec::new(),
            in_doubt: Vec::new(),
            out_of_sync: Vec::new(),
        };
        for (index, partition) in (0..).zip(topic.partitions()) {
            let index = PartitionIndex::new(index);
            let mut doubts = partition.doubts.iter();
            if doubts.any(|doubt| doubt.state != DoubtStatus::Lost) {
                health.in_doubt.push(index);
            }
            let view = self.live_leader_view(topic, index);
            let led = view.and_then(|view| Some((self.broker_of(view.leader)?, view.in_sync)));
            let Some((leader, in_sync)) = led else {
                health.leaderless.push(index);
                continue;
            };
            *health.leaders.entry(leader).or_default() += 1;
            // The set is empty until the leader has reported it.
            if (1..expected_in_sync(partition)).contains(&in_sync.len()) {
                health.out_of_sync.push(index);
            }
        }
        health
    }
}

fn outline(topic: &Topic) -> TopicOutline {
    TopicOutline {
        id: topic.id(),
        name: topic.name().clone(),
        partitions: topic.partition_count(),
        replication_factor: topic.replication_factor().get(),
    }
}
