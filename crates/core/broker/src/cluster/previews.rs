//! Previews a drain or a decommission by applying the real command to a copy of the metadata.

use std::collections::HashMap;

use metadata::{Command, MetadataRefusal};
use model::{BrokerId, PartitionIndex, ReplicaId, TopicName};

use super::change::drain_command;
use super::describe::draining_replicas;
use super::{LeadershipMove, ReplicaMove};
use crate::{Broker, ChangeError};

/// What draining a broker would do now. Each list is sorted by topic and partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DrainPreview {
    /// The leaderships that would move, each to its likely successor.
    pub moving: Vec<LeadershipMove>,
    /// The leaderships that no other replica can take.
    pub staying: Vec<(TopicName, PartitionIndex)>,
    /// The partitions that would lose their quorum if the broker stopped, including those with one or two replicas.
    pub needed_by: Vec<(TopicName, PartitionIndex)>,
    /// Whether a state group would lose its quorum.
    pub is_needed_by_metadata: bool,
}

impl Broker {
    /// What [`Broker::drain`] would do.
    ///
    /// # Errors
    /// [`ChangeError::Refused`] where the drain would be refused.
    pub fn preview_drain(&self, broker: BrokerId) -> Result<DrainPreview, ChangeError> {
        let mut after = self.state(Clone::clone);
        let command = drain_command(&after, broker)?;
        after.apply(&command)?;
        let replica = after.broker(broker).map(|known| known.replica);
        let replica = replica.ok_or(MetadataRefusal::UnknownBroker { broker })?;
        let draining = draining_replicas(&after);
        let mut given: HashMap<ReplicaId, u64> = HashMap::new();
        let mut preview = DrainPreview {
            is_needed_by_metadata: self.is_needed_by_metadata(replica, &draining),
            ..DrainPreview::default()
        };
        for (topic, index, partition) in after.partitions_on(replica) {
            let view = self.live_leader_view(topic, index);
            if let Some(view) = view.as_ref().filter(|view| view.leader == replica) {
                let next = self.likely_successor(partition, view, &given);
                match next.and_then(|next| after.broker_of_replica(next)) {
                    Some(to) => {
                        *given.entry(to.replica).or_default() += 1;
                        preview.moving.push(LeadershipMove {
                            topic: topic.name().clone(),
                            partition: index,
                            from: Some(broker),
                            to: to.id,
                            epoch: partition.epoch,
                        });
                    }
                    None => preview.staying.push((topic.name().clone(), index)),
                }
            }
            let in_sync = view.map_or_else(Vec::new, |view| view.in_sync);
            let needed = self.needed_by_partition(topic, index, partition, in_sync, &draining);
            if needed.contains(&replica) || self.needs_every_replica(topic, index, partition) {
                preview.needed_by.push((topic.name().clone(), index));
            }
        }
        Ok(preview)
    }

    /// The moves that [`Broker::decommission`] would return.
    ///
    /// # Errors
    /// As [`Broker::decommission`].
    pub fn preview_decommission(&self, broker: BrokerId) -> Result<Vec<ReplicaMove>, ChangeError> {
        self.check_replicas_fit_without(broker)?;
        let mut after = self.state(Clone::clone);
        after.apply(&Command::DecommissionBroker(broker))?;
        self.decommission_moves(&after, broker)
    }
}
