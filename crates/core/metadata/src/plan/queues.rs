//! Builds the command that enables queues.

use model::name::QUEUE_LOGS_TOPIC;
use model::{TopicId, TopicName};

use super::{TopicPlan, TopicSpec};
use crate::command::{Command, EnableQueues};
use crate::placement::PlacementHints;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

/// The initial number of queue logs is two per broker, within these bounds.
const QUEUE_LOGS_MIN: u32 = 4;
const QUEUE_LOGS_MAX: u32 = 32;

const QUEUE_LOGS_CONFIGS: [(&str, i64); 3] = [
    // A message or transaction of 16 MiB, with its properties and the batch's overhead.
    ("max.message.bytes", 18 << 20),
    ("retention.ms", -1),
    ("segment.bytes", 64 << 20),
];

impl ClusterState {
    /// Places the queue logs' topic, which gets the id `id`, and chooses the founders of the topology group.
    pub fn plan_queues(
        &self,
        known: &PlacementHints,
        id: TopicId,
    ) -> Result<TopicPlan, MetadataRefusal> {
        self.check_queue_logs_name()?;
        let brokers = self.staying_brokers().count() + self.absent_brokers().count();
        let partitions = u32::try_from(2 * brokers).unwrap_or(u32::MAX);
        let configs = QUEUE_LOGS_CONFIGS.map(|(name, value)| (name.to_owned(), value.to_string()));
        let wanted = TopicSpec {
            name: TopicName::new(QUEUE_LOGS_TOPIC)
                .map_err(|_| MetadataRefusal::QueuesMisplanned)?,
            partitions: (partitions.clamp(QUEUE_LOGS_MIN, QUEUE_LOGS_MAX))
                .min(self.limits().partitions_per_topic),
            replication_factor: None,
            placement: None,
            configs: configs.into(),
        };
        let logs = self.plan_creation(known, id, &wanted)?;
        let away = known.avoid.iter().filter_map(|away| self.broker(*away));
        let members = self.metadata_members(&away.map(|away| away.replica).collect());
        let registered = |voter: &_| self.broker_of_replica(*voter).is_some();
        let command = EnableQueues {
            logs,
            topology_founders: members.voters.into_iter().filter(registered).collect(),
        };
        Ok(TopicPlan {
            command: Command::EnableQueues(command),
            warning: None,
        })
    }
}
