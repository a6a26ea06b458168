//! Sets the target replicas of partitions.

use std::collections::{BTreeMap, BTreeSet};

use model::TopicId;

use crate::command::{PartitionReassignment, ReassignPartitions};
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::replication_factor::ReplicationFactor;
use crate::state::ClusterState;
use crate::topic::{Partition, Topic};

impl ClusterState {
    pub(super) fn reassign_partitions(
        &mut self,
        command: &ReassignPartitions,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let mut by_topic: BTreeMap<TopicId, Vec<&PartitionReassignment>> = BTreeMap::new();
        for wanted in &command.moves {
            by_topic.entry(wanted.topic).or_default().push(wanted);
        }
        let mut changed = Vec::new();
        let mut count = 0;
        for (id, moves) in by_topic {
            let topic = self.require_topic_id(id)?;
            let (moved, partitions) = self.reassigned(topic, &moves)?;
            if partitions > 0 {
                changed.push(moved);
                count += partitions;
            }
        }
        let effects = changed
            .iter()
            .map(|topic| Effect::PartitionsMoved { topic: topic.id() });
        let outcome = CommandOutcome {
            answer: CommandReply::PartitionsReassigned { changed: count },
            effects: effects.collect(),
        };
        for topic in changed {
            self.replace_topic(topic);
        }
        if count > 0 {
            self.release_empty_brokers();
        }
        Ok(outcome)
    }

    /// Returns the reassigned topic and the number of partitions that changed.
    fn reassigned(
        &self,
        topic: &Topic,
        moves: &[&PartitionReassignment],
    ) -> Result<(Topic, u64), MetadataRefusal> {
        let factor = factor_after(topic, moves);
        self.check_replication_factor(factor)?;
        let mut changed = topic.with_replication_factor(factor)?;
        let mut seen = BTreeSet::new();
        let mut count = 0;
        for wanted in moves {
            let number = wanted.partition.get();
            if !seen.insert(wanted.partition) {
                return Err(MetadataRefusal::ReassignedTwice {
                    topic: topic.name().clone(),
                    partition: number,
                });
            }
            let current = topic.require_partition(wanted.partition)?;
            if was_applied(current, wanted) {
                continue;
            }
            if current.epoch != wanted.epoch {
                return Err(MetadataRefusal::MoveSuperseded {
                    topic: topic.name().clone(),
                    partition: number,
                    expected: wanted.epoch,
                    have: current.epoch,
                });
            }
            self.check_replicas(number, &wanted.replicas, factor, &current.replicas)?;
            if current.replicas != wanted.replicas
                && let Some(partition) = changed.partition_mut(wanted.partition)
            {
                partition.reassign(wanted.replicas.clone());
                count += 1;
            }
        }
        Ok((changed, count))
    }

    pub(crate) fn replace_topic(&mut self, topic: Topic) {
        self.remove_topic(topic.id());
        self.insert_topic(topic);
    }
}

/// Whether the partition has the command's replicas, at the epoch after the command's.
fn was_applied(current: &Partition, wanted: &PartitionReassignment) -> bool {
    current.replicas == wanted.replicas && wanted.epoch.checked_add(1) == Some(current.epoch)
}

/// The replication factor changes only if the moves give every partition the same replica count.
fn factor_after(topic: &Topic, moves: &[&PartitionReassignment]) -> ReplicationFactor {
    let counts: BTreeSet<usize> = moves.iter().map(|wanted| wanted.replicas.len()).collect();
    let only = match counts.first() {
        Some(count) if counts.len() == 1 && moves.len() == topic.partitions().len() => *count,
        _ => return topic.replication_factor(),
    };
    let factor = u16::try_from(only).ok().and_then(ReplicationFactor::new);
    factor.unwrap_or(topic.replication_factor())
}
