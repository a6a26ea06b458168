//! Enables queues.

use model::name::QUEUE_LOGS_TOPIC;

use super::create_topic::created;
use crate::command::EnableQueues;
use crate::format::PACED_QUEUES_SINCE;
use crate::outcome::{CommandOutcome, CommandReply};
use crate::refusal::MetadataRefusal;
use crate::state::{ClusterState, EnabledQueues};

impl ClusterState {
    pub(super) fn enable_queues(
        &mut self,
        command: &EnableQueues,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        if let Some(logs) = self.queue_logs() {
            return Ok(CommandOutcome::unchanged(created(logs)));
        }
        self.check_queue_logs_name()?;
        let founders = &command.topology_founders;
        if command.logs.name.as_str() != QUEUE_LOGS_TOPIC || !self.can_found_group(founders) {
            return Err(MetadataRefusal::QueuesMisplanned);
        }
        let outcome = self.create_topic(&command.logs)?;
        self.queues = Some(EnabledQueues {
            logs: command.logs.id,
            topology_founders: founders.clone(),
        });
        Ok(outcome)
    }

    pub(super) fn pace_queues(&mut self) -> Result<CommandOutcome, MetadataRefusal> {
        self.queues
            .as_ref()
            .ok_or(MetadataRefusal::QueuesMisplanned)?;
        self.raised_format = self.raised_format.max(Some(PACED_QUEUES_SINCE));
        Ok(CommandOutcome::unchanged(CommandReply::QueuesPaced))
    }

    /// Checks that no topic has the name of the queue logs. A user's topic is never taken over.
    pub(crate) fn check_queue_logs_name(&self) -> Result<(), MetadataRefusal> {
        match self.topics_by_name.get_key_value(QUEUE_LOGS_TOPIC) {
            Some((name, _)) => Err(MetadataRefusal::QueueLogsNameTaken { name: name.clone() }),
            None => Ok(()),
        }
    }
}
