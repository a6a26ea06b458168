//! The cluster's topics and the health of their partitions, from the metadata and gossip.

use std::collections::BTreeMap;

use metadata::Topic;
use model::{BrokerId, PartitionIndex, TopicId, TopicName};

use super::faults::{is_out_of_sync, replicas_in_doubt};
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
    pub leaderless: usize,
    /// Partitions with a replica that may have lost acknowledged records in a power cut.
    pub in_doubt: usize,
    /// Partitions with a leader, but fewer replicas in sync than they should have.
    pub out_of_sync: usize,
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

    /// The names of all topics, including internal ones.
    pub fn all_topic_names(&self) -> Vec<TopicName> {
        self.state(|state| state.topics().map(|topic| topic.name().clone()).collect())
    }

    /// The outline and health of one topic, which may be internal.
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
        let topics = self.all_topics().into_iter();
        topics.map(move |topic| self.health_of(&topic))
    }

    fn health_of(&self, topic: &Topic) -> TopicHealth {
        let mut health = TopicHealth {
            id: topic.id(),
            topic: topic.name().clone(),
            leaders: BTreeMap::new(),
            leaderless: 0,
            in_doubt: 0,
            out_of_sync: 0,
        };
        for (index, partition) in (0..).zip(topic.partitions()) {
            let index = PartitionIndex::new(index);
            health.in_doubt += usize::from(replicas_in_doubt(partition).next().is_some());
            let view = self.live_leader_view(topic, index);
            let led = view.and_then(|view| Some((self.broker_of(view.leader)?, view.in_sync)));
            let Some((leader, in_sync)) = led else {
                health.leaderless += 1;
                continue;
            };
            *health.leaders.entry(leader).or_default() += 1;
            health.out_of_sync += usize::from(is_out_of_sync(partition, &in_sync));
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
