//! Applies commands, one per file. Each validates before it mutates, so a refused command changes nothing.

mod add_partitions;
mod allocate_producer_ids;
mod broker_state;
mod change_access;
mod check_placement;
mod complete_moves;
mod confirm_removed;
mod create_topic;
mod delete_topic;
mod doubts;
mod enable_queues;
mod form_cluster;
mod reassign_partitions;
mod register_broker;
mod replace_replica;
mod update_broker_configs;
mod update_topic_configs;

use crate::command::Command;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::{ClusterState, FormedCluster};

impl ClusterState {
    /// Applies a command. The result depends only on the state and the command. A [`MetadataRefusal`] leaves the state
    /// unchanged, except for its format.
    pub fn apply(&mut self, command: &Command) -> Result<CommandOutcome, MetadataRefusal> {
        let result = match command {
            Command::FormCluster(command) => self.form_cluster(command),
            Command::SetLimits(limits) => self.set_limits(*limits),
            Command::RegisterBroker(command) => self.register_broker(command),
            Command::CreateTopic(command) => self.create_topic(command),
            Command::DeleteTopic(topic) => self.delete_topic(*topic),
            Command::UpdateTopicConfigs(command) => self.update_topic_configs(command),
            Command::EditTopicConfigs(command) => self.edit_topic_configs(command),
            Command::AddPartitions(command) => self.add_partitions(command),
            Command::AllocateProducerIds(command) => self.allocate_producer_ids(*command),
            Command::ReassignPartitions(command) => self.reassign_partitions(command),
            Command::CompleteMoves(command) => self.complete_moves(command),
            Command::ConfirmRemoved(command) => self.confirm_removed(command),
            Command::DrainBroker(command) => self.drain_broker(*command),
            Command::UndrainBroker(broker) => self.undrain_broker(*broker),
            Command::DecommissionBroker(broker) => self.decommission_broker(*broker),
            Command::NoteDoubts(command) => self.record_doubts(command),
            Command::AcceptLoss(command) => self.accept_loss(command),
            Command::UpdateBrokerConfigs(command) => self.update_broker_configs(command),
            Command::FormClosedCluster(command) => self.form_closed_cluster(command),
            Command::ChangeAccess(change) => self.change_access(change),
            Command::EnableQueues(command) => self.enable_queues(command),
            Command::PaceQueues => self.pace_queues(),
            Command::RaiseFormat(_) => {
                self.formed()?;
                Ok(CommandOutcome::unchanged(CommandReply::FormatRaised))
            }
        };
        // Also after a refusal: the log holds the command, which older brokers cannot read.
        if self.formed.is_some() && command.least_version() >= crate::format::TRANSACTIONS_SINCE {
            self.raised_format = self.raised_format.max(Some(command.least_version()));
        }
        debug_assert_eq!(self.broken_after_command(), None, "after {command:?}");
        result
    }

    /// The cluster's identity and limits, which every command but the first needs.
    pub(crate) fn formed(&self) -> Result<FormedCluster, MetadataRefusal> {
        self.formed.ok_or(MetadataRefusal::NotFormed)
    }
}

impl CommandOutcome {
    /// An outcome without effects.
    fn unchanged(answer: CommandReply) -> Self {
        Self {
            answer,
            effects: Vec::new(),
        }
    }

    fn changed(answer: CommandReply, effect: Effect) -> Self {
        Self {
            answer,
            effects: vec![effect],
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
