//! Reports which partitions a replica no longer belongs to.

use crate::command::{ConfirmRemoved, TopicIdPartition};
use crate::outcome::{CommandOutcome, CommandReply};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    /// A read that goes through the log to be linearizable: the caller deletes files and must not act on stale state.
    pub(super) fn confirm_removed(
        &self,
        command: &ConfirmRemoved,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let is_gone = |id: &&TopicIdPartition| {
            let partition = self
                .topic(id.topic)
                .and_then(|topic| topic.partition(id.partition));
            partition.is_none_or(|partition| !partition.holds(command.replica))
        };
        let gone = command.partitions.iter().filter(is_gone).copied();
        Ok(CommandOutcome::unchanged(CommandReply::RemovalConfirmed {
            partitions: gone.collect(),
        }))
    }
}
