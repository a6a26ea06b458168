//! Describes topics and their partitions.

use std::sync::Arc;

use metadata::{Partition, Topic};
use model::name::QUEUE_LOGS_TOPIC;
use model::{GroupId, Offset, PartitionIndex, ReplicaId, Term, TopicName};

use super::{DoubtDetails, PartitionDetails, TopicDetails, TopicListing, TopicLookup};
use crate::leader_epochs::hears_leader;
use crate::partitions::{LocalPartition, LocalReplicaState, OpenTopic};
use crate::{At, Broker, ChangeError, PartitionError, TopicConfigDescription};

/// What a new topic gets unless its creator chooses otherwise.
#[derive(Clone, Debug)]
pub struct TopicDefaults {
    /// The number of replicas of each partition.
    pub replication_factor: u16,
    /// Every config with its default value.
    pub configs: Vec<TopicConfigDescription>,
}

impl Broker {
    /// Whether only services may read, write and trim this topic. Takes no lock for users' topics.
    pub(crate) fn is_internal(&self, topic: &Topic) -> bool {
        model::ServiceTopic::of(topic.id()).is_some()
            || (topic.name().as_str() == QUEUE_LOGS_TOPIC
                && self.state(|state| state.is_queue_logs(topic.id())))
    }

    /// The default replication factor and configs.
    pub fn topic_defaults(&self) -> TopicDefaults {
        let factor = self.state(|state| state.resolve_replication_factor(None));
        let factor = factor.unwrap_or(metadata::ReplicationFactor::ONE);
        TopicDefaults {
            replication_factor: factor.get(),
            configs: metadata::config::describe(&Default::default(), factor),
        }
    }

    /// One topic with its configs.
    ///
    /// # Errors
    /// [`metadata::MetadataRefusal::UnknownTopic`].
    pub fn topic(&self, name: &TopicName) -> Result<TopicDetails, ChangeError> {
        let topic = self.state(|state| state.require_topic(name).cloned())?;
        Ok(TopicDetails {
            configs: topic.describe_configs(),
            ..self.describe(&topic)
        })
    }

    /// How many partitions a topic has; `None` where there is no such topic.
    pub fn partition_count(&self, topic: &TopicName) -> Option<u32> {
        self.state(|state| Some(state.topic_named(topic)?.partition_count()))
    }

    /// Lists at most `limit` topics whose names begin with `prefix` and sort after `after`. A `limit` of 0 counts as 1.
    /// An internal topic is listed only if `prefix` is its whole name.
    pub fn topics(&self, after: Option<&TopicName>, prefix: &str, limit: usize) -> TopicListing {
        let limit = limit.max(1);
        let (page, more) = self.state(|state| {
            let mut following = state
                .topics()
                .filter(|topic| topic.name().as_str().starts_with(prefix))
                .filter(|topic| !state.is_internal(topic.id()) || topic.name().as_str() == prefix)
                .filter(|topic| after.is_none_or(|after| topic.name() > after));
            let page: Vec<Arc<Topic>> = following.by_ref().take(limit).cloned().collect();
            (page, following.next().is_some())
        });
        let last = page.last().map(|topic| topic.name().clone());
        TopicListing {
            topics: page.iter().map(|topic| self.describe(topic)).collect(),
            next_after: last.filter(|_| more),
        }
    }

    /// Describes the topics with these names, or all topics for `None`.
    pub fn describe_topics(&self, names: Option<&[TopicName]>) -> TopicLookup {
        let Some(names) = names else {
            let all = self.all_topics();
            return TopicLookup {
                topics: all.iter().map(|topic| self.describe(topic)).collect(),
                unknown: Vec::new(),
            };
        };
        let mut found = TopicLookup::default();
        for name in names {
            match self.state(|state| state.topic_named(name).cloned()) {
                Some(topic) => found.topics.push(self.describe(&topic)),
                None => found.unknown.push(name.clone()),
            }
        }
        found
    }

    /// A topic without its configs.
    fn describe(&self, topic: &Topic) -> TopicDetails {
        let open = self.partitions.topics().get(topic.name()).cloned();
        let open = open.filter(|open| open.topic.id() == topic.id());
        let placed = (0..).zip(topic.partitions());
        TopicDetails {
            name: topic.name().clone(),
            id: Some(topic.id()),
            is_internal: self.is_internal(topic),
            replication_factor: topic.replication_factor().get(),
            partitions: placed
                .map(|(index, partition)| {
                    let planned = self.describe_planned(index, partition);
                    let known = self.describe_led(topic, planned);
                    let mut shown = self.describe_open(topic.name(), known, open.as_deref());
                    if shown.leader.is_none() && shown.problem.is_none() {
                        shown.problem = self.lost(topic, shown.partition, partition);
                    }
                    shown
                })
                .collect(),
            configs: Vec::new(),
        }
    }

    /// Describes a partition from its placement alone.
    pub(super) fn describe_planned(&self, index: u32, partition: &Partition) -> PartitionDetails {
        let replicas = self.brokers_of(&partition.replicas);
        let mut removing = self.brokers_of(&partition.removing);
        // If only a broker's disk was replaced, its old replica is removed but the broker stays.
        removing.retain(|broker| !replicas.contains(broker));
        let adding: Vec<ReplicaId> = partition.adding().collect();
        PartitionDetails {
            partition: PartitionIndex::new(index),
            leader: None,
            hears_leader: true,
            adding: self.brokers_of(&adding),
            removing,
            epoch: partition.epoch,
            replicas,
            in_sync: Vec::new(),
            log_start: Offset::ZERO,
            high_watermark: Offset::ZERO,
            term: Term::ZERO,
            bytes: 0,
            has_current_offsets: false,
            problem: None,
            doubts: self.doubts_of(partition),
        }
    }

    /// Adds the leader, its term and the in-sync set, from the local replica or from gossip.
    fn describe_led(&self, topic: &Topic, planned: PartitionDetails) -> PartitionDetails {
        let group = GroupId::Log {
            topic: topic.id(),
            partition: planned.partition,
        };
        match self.leader_view(topic.name(), group) {
            Some(view) => PartitionDetails {
                leader: self.broker_of(view.leader),
                in_sync: self.brokers_of(&view.in_sync),
                term: view.term,
                ..planned
            },
            None => planned,
        }
    }

    /// Adds what this broker knows of its own replica.
    fn describe_open(
        &self,
        topic: &TopicName,
        planned: PartitionDetails,
        open: Option<&OpenTopic>,
    ) -> PartitionDetails {
        let slot = open.and_then(|open| open.slot(planned.partition));
        let problem = match slot.map(|slot| slot.local()) {
            Some(Some(LocalReplicaState::Open(partition))) => {
                return self.describe_local(planned, &partition);
            }
            Some(Some(LocalReplicaState::Failed { error, .. })) => Some(error),
            Some(Some(LocalReplicaState::Opening)) | None => Some(PartitionError::Opening),
            Some(None) => None,
        };
        let problem = problem.map(|error| At::new(topic, planned.partition, error));
        PartitionDetails { problem, ..planned }
    }

    fn describe_local(
        &self,
        planned: PartitionDetails,
        partition: &LocalPartition,
    ) -> PartitionDetails {
        let status = partition.group.status();
        let hears_leader = hears_leader(partition, planned.term);
        let here = self.settings.identity.broker;
        let follows = status.leader.is_some_and(|leader| leader != self.replica())
            && hears_leader
            && planned.in_sync.contains(&here);
        PartitionDetails {
            hears_leader,
            has_current_offsets: status.stopped.is_none() && (status.serves || follows),
            log_start: status.log_start,
            high_watermark: status.high_watermark,
            // During an election, the local term is newer than the last leader's.
            term: status.term.max(planned.term),
            bytes: partition.bytes(),
            problem: status
                .stopped
                .map(|reason| partition.at(partition.stopped(&reason))),
            ..planned
        }
    }

    fn doubts_of(&self, partition: &Partition) -> Vec<DoubtDetails> {
        let doubts = partition.doubts.iter().filter_map(|doubt| {
            Some(DoubtDetails {
                broker: self.broker_of(doubt.replica)?,
                since: doubt.since,
                state: doubt.state,
            })
        });
        doubts.collect()
    }
}
