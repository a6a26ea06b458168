//! Finds an open partition by topic and number.

use std::sync::Arc;
use std::time::Duration;

use boxed::boxed;
use model::{PartitionIndex, TopicId, TopicName};
use tokio::time::timeout;

use super::slot::LocalReplicaState;
use super::{LocalPartition, OpenTopic, PartitionTable};
use crate::{Broker, PartitionError};

/// How long a request waits for a topic that was just created to be open.
const OPENING_WAIT_MAX: Duration = Duration::from_secs(10);

/// An open partition and its topic.
#[derive(Clone, Debug)]
pub struct Located {
    pub(crate) topic: Arc<OpenTopic>,
    /// The local replica.
    pub partition: Arc<LocalPartition>,
}

impl Located {
    /// The id of the partition's topic.
    pub fn topic_id(&self) -> TopicId {
        self.topic.topic.id()
    }

    /// Checks the topic id, if given: the topic may have been deleted and recreated.
    pub fn check_id(&self, meant: Option<TopicId>) -> Result<(), PartitionError> {
        match meant {
            Some(id) if id != self.topic.topic.id() => Err(PartitionError::UnknownTopic),
            _ => Ok(()),
        }
    }
}

impl PartitionTable {
    /// Looks up a partition in the current table, without waiting.
    pub(crate) fn find(
        &self,
        name: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Located, PartitionError> {
        let found = self.topics.read().get(name).cloned();
        let Some(topic) = found else {
            return Err(PartitionError::UnknownTopic);
        };
        let Some(slot) = topic.slot(partition) else {
            return Err(PartitionError::UnknownPartition {
                partitions: topic.topic.partition_count(),
            });
        };
        match slot.local() {
            Some(LocalReplicaState::Open(partition)) => Ok(Located { topic, partition }),
            Some(LocalReplicaState::Failed { error, .. }) => Err(error),
            Some(LocalReplicaState::Opening) => Err(PartitionError::Opening),
            None => Err(PartitionError::NotLeader { leader: None }),
        }
    }
}

impl Broker {
    /// Looks up a partition that is open here. If the table lacks it, first waits for the table to catch up with the
    /// metadata.
    pub async fn locate(
        &self,
        name: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Located, PartitionError> {
        self.locate_here(name, partition)
            .await
            .map_err(|mut error| {
                if let PartitionError::NotLeader { leader, .. }
                | PartitionError::BeingRepaired { leader, .. } = &mut error
                {
                    *leader = leader.or_else(|| self.leader_of(name, partition));
                }
                // The local replica is in doubt, but another replica may lead. If so, send the client there.
                if matches!(error, PartitionError::InDoubt { .. })
                    && let Some(leader) = self.leader_of(name, partition)
                    && leader != self.settings.identity.broker
                {
                    return PartitionError::NotLeader {
                        leader: Some(leader),
                    };
                }
                error
            })
    }

    async fn locate_here(
        &self,
        name: &TopicName,
        partition: PartitionIndex,
    ) -> Result<Located, PartitionError> {
        if self.is_stopping() {
            return Err(PartitionError::ShuttingDown);
        }
        let found = self.partitions.find(name, partition);
        let may_come = matches!(
            found,
            Err(PartitionError::UnknownTopic
                | PartitionError::UnknownPartition { .. }
                | PartitionError::Opening)
        );
        if !may_come {
            let found = found?;
            // A sole voter has no peer to reveal that the topic was deleted or this disk replaced.
            if !self.is_registered() && found.partition.group.members().voters.len() <= 1 {
                self.joined()?;
            }
            return Ok(found);
        }
        self.joined()?;
        self.caught_up().await;
        self.partitions.find(name, partition)
    }

    /// Waits up to `OPENING_WAIT_MAX` until the table reflects all metadata commands that are applied now.
    #[boxed]
    pub(crate) async fn caught_up(&self) {
        let applied = *self.metadata.applied().borrow();
        let mut reconciled = self.partitions.reconciled.subscribe();
        let wait = self.until_shutdown(reconciled.wait_for(|it| *it >= applied));
        // After a timeout the caller's lookup reports that the partition is opening.
        let _ = timeout(OPENING_WAIT_MAX, wait).await;
    }
}
