//! Creates a topic.

use model::{TopicId, TopicName};

use crate::command::CreateTopicCommand;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::replication_factor::ReplicationFactor;
use crate::state::{ClusterState, FormedCluster};
use crate::topic::{Partition, Topic};

impl ClusterState {
    pub(super) fn create_topic(
        &mut self,
        command: &CreateTopicCommand,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        let formed = self.formed()?;
        if let Some(topic) = self.topics.get(&command.id) {
            if topic.name() == &command.name {
                return Ok(CommandOutcome::unchanged(created(topic)));
            }
            return Err(MetadataRefusal::TopicIdTaken {
                id: command.id,
                name: topic.name().clone(),
            });
        }
        if self.deleted_topics.contains(&command.id) {
            return Err(MetadataRefusal::TopicDeletedSince { id: command.id });
        }
        self.check_new_topic(formed, &command.name, command.partitions.len() as u64)?;
        self.check_replication_factor(command.replication_factor)?;
        self.check_placement(0, &command.partitions, command.replication_factor)?;
        let neighbours =
            self.estimate_replicas_per_broker(command.partitions.len(), command.replication_factor);
        let partitions = command.partitions.iter();
        let topic = Topic::new(
            command.id,
            command.name.clone(),
            command.replication_factor,
            partitions
                .map(|placement| Partition::new(placement, neighbours))
                .collect(),
            command.configs.clone(),
        )?;
        let answer = created(&topic);
        self.insert_topic(topic);
        Ok(CommandOutcome::changed(
            answer,
            Effect::TopicCreated { topic: command.id },
        ))
    }

    /// Estimates the replicas per broker after adding `added` partitions, assuming all have this replication factor.
    pub(super) fn estimate_replicas_per_broker(
        &self,
        added: usize,
        replication_factor: ReplicationFactor,
    ) -> u64 {
        let partitions = self.partitions_total.saturating_add(added as u64);
        let replicas = partitions.saturating_mul(u64::from(replication_factor.get()));
        replicas.div_ceil(self.brokers.len().max(1) as u64)
    }

    /// Checks that the name is free and the topic is within the limits.
    pub(crate) fn check_new_topic(
        &self,
        formed: FormedCluster,
        name: &TopicName,
        partitions: u64,
    ) -> Result<(), MetadataRefusal> {
        if let Some(id) = self.topics_by_name.get(name) {
            return Err(MetadataRefusal::TopicExists {
                name: name.clone(),
                id: *id,
            });
        }
        let limit = formed.limits.topics;
        if self.topics.len() as u64 >= u64::from(limit) {
            return Err(MetadataRefusal::TooManyTopics { limit });
        }
        self.check_partition_count(formed, 0, partitions)
    }

    pub(super) fn require_topic_id(&self, id: TopicId) -> Result<&Topic, MetadataRefusal> {
        let topic = self.topics.get(&id);
        topic
            .map(|topic| topic.as_ref())
            .ok_or(MetadataRefusal::UnknownTopicId { id })
    }
}

pub(super) fn created(topic: &Topic) -> CommandReply {
    CommandReply::TopicCreated {
        topic: topic.id(),
        partitions: topic.partition_count(),
    }
}
