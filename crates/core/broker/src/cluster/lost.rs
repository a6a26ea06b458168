//! Finds partitions that have no quorum, either permanently because disks were replaced, or until unreachable brokers
//! return.

use metadata::{Partition, Topic};
use model::{PartitionIndex, ReplicaId, TopicName};

use crate::{At, Broker, PartitionError};

impl Broker {
    /// Why a partition is leaderless, if it cannot recover by itself.
    pub fn why_leaderless(
        &self,
        topic: &TopicName,
        partition: PartitionIndex,
    ) -> Option<At<PartitionError>> {
        if self.leader_of(topic, partition).is_some()
            && !self.leads_without_quorum(topic, partition)
        {
            return None;
        }
        let found = self.state(|state| state.topic_named(topic).cloned())?;
        self.lost(&found, partition, found.partition(partition)?)
    }

    /// Whether the local replica believes that it leads but no quorum confirms it.
    fn leads_without_quorum(&self, topic: &TopicName, partition: PartitionIndex) -> bool {
        let local = self.partitions.find(topic, partition);
        local.is_ok_and(|found| {
            let group = &found.partition.group;
            group.leader().leader == Some(self.replica()) && !group.is_confirmed()
        })
    }

    /// The unreachable replicas of a partition, if its reachable replicas do not form a quorum. Replicas that a move
    /// adds do not count, since only a quorum can admit them. Empty for a lost partition, which no returning broker can
    /// help.
    pub(super) fn awaited_replicas(&self, partition: &Partition) -> Vec<ReplicaId> {
        let replicas = partition.settled_replicas();
        let quorum = replicas.len() / 2 + 1;
        let mut away = replicas.to_vec();
        away.retain(|replica| !self.is_replica_reachable(*replica));
        let reachable = replicas.len() - away.len();
        away.retain(|replica| self.broker_of(*replica).is_some());
        if reachable >= quorum || reachable + away.len() < quorum {
            away.clear();
        }
        away
    }

    /// The error if too many replicas that held the records were on replaced disks.
    pub(crate) fn lost(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        partition: &Partition,
    ) -> Option<At<PartitionError>> {
        // Replacing a disk starts a move, and only a leader can complete it. Without a leader, `moved_from` therefore
        // still lists the replicas that held the records.
        let holders = &partition.moved_from;
        let replaced = holders
            .iter()
            .filter(|replica| self.broker_of(**replica).is_none())
            .count();
        let quorum = holders.len() / 2 + 1;
        (replaced > 0 && holders.len() - replaced < quorum).then(|| {
            At::new(
                topic.name(),
                index,
                PartitionError::Lost {
                    replaced,
                    of: holders.len(),
                },
            )
        })
    }
}
