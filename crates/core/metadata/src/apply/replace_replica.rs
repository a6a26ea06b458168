//! Replaces a lost disk's replica with the new disk's in every partition.

use std::sync::Arc;

use model::ReplicaId;

use crate::outcome::Effect;
use crate::state::ClusterState;
use crate::tally::TopicTally;

impl ClusterState {
    /// Substitutes `new` for `old` in each partition's target replicas; an ordinary move then removes `old`. Partitions
    /// that are already removing `old` do not change.
    pub(super) fn replace_replica(&mut self, old: ReplicaId, new: ReplicaId) -> Vec<Effect> {
        let replaced = |replica: &ReplicaId| if *replica == old { new } else { *replica };
        let mut effects = Vec::new();
        for topic in self.topics.values_mut() {
            let mut partitions = topic.partitions().iter();
            if !partitions.any(|partition| partition.replicas.contains(&old)) {
                continue;
            }
            for partition in Arc::make_mut(topic).partitions_mut() {
                if partition.replicas.contains(&old) {
                    partition.reassign(partition.replicas.iter().map(replaced).collect());
                }
            }
            effects.push(Effect::PartitionsMoved { topic: topic.id() });
        }
        self.tally = TopicTally::of(&self.topics);
        effects
    }
}
