//! Adds partitions to a topic.

use model::PartitionIndex;

use crate::command::AddPartitions;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;
use crate::topic::Topic;

impl ClusterState {
    pub(super) fn add_partitions(
        &mut self,
        command: &AddPartitions,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        let formed = self.formed()?;
        let topic = self.require_topic_id(command.topic)?;
        let have = topic.partition_count();
        let first = command.first.get();
        let added = command.partitions.len() as u64;
        if added == 0 {
            return Err(MetadataRefusal::PartitionsMayOnlyGrow { have, wanted: have });
        }
        if was_applied(topic, command) {
            return Ok(CommandOutcome::unchanged(CommandReply::PartitionsAdded {
                topic: command.topic,
                total: have,
            }));
        }
        if first != have {
            return Err(MetadataRefusal::PartitionsChanged {
                expected: first,
                have,
            });
        }
        self.check_partition_count(formed, u64::from(have), added)?;
        self.check_replication_factor(topic.replication_factor())?;
        self.check_placement(first, &command.partitions, topic.replication_factor())?;
        let mut grown = topic.clone();
        let neighbours =
            self.estimate_replicas_per_broker(command.partitions.len(), topic.replication_factor());
        grown.add_partitions(&command.partitions, neighbours);
        let total = grown.partition_count();
        self.remove_topic(command.topic);
        self.insert_topic(grown);
        Ok(CommandOutcome::changed(
            CommandReply::PartitionsAdded {
                topic: command.topic,
                total,
            },
            Effect::PartitionsAdded {
                topic: command.topic,
                first: command.first,
                end: PartitionIndex::new(total),
            },
        ))
    }
}

/// Whether the topic's last partitions are those of the command, where the command has them.
fn was_applied(topic: &Topic, command: &AddPartitions) -> bool {
    let have = topic.partitions().iter().skip(command.first.get() as usize);
    let wanted = command.partitions.iter().map(|placed| &placed.replicas);
    have.map(|partition| &partition.replicas).eq(wanted)
}
