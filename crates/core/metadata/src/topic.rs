//! A topic: its identity, partition assignments and configs.

use std::collections::BTreeMap;

use model::{PartitionIndex, ReplicaId, TopicId, TopicName};

use crate::config::{ConfigError, TopicConfig, TopicConfigDescription, describe};
use crate::doubt::Doubt;
use crate::refusal::MetadataRefusal;
use crate::replication_factor::ReplicationFactor;

/// The proposed replicas of a partition. The first is the preferred leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaPlacement {
    /// The partition's replicas, each once.
    pub replicas: Vec<ReplicaId>,
}

/// A partition's replica assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Partition {
    /// The distinct target replicas. The first is the preferred leader.
    pub replicas: Vec<ReplicaId>,
    /// Replicas that remain members only until the move to `replicas` completes.
    pub removing: Vec<ReplicaId>,
    /// Counts the changes of `replicas` since the topic was created.
    pub epoch: u64,
    /// The epoch of the last completed move.
    pub settled_epoch: u64,
    /// The replicas at the settled epoch; empty unless a move is in progress.
    pub moved_from: Vec<ReplicaId>,
    /// Approximate replicas per broker when the partition was created. It determines the heartbeat interval, so that
    /// all replicas agree on the election timeout.
    pub replicas_per_broker: u64,
    /// The replicas that may have lost acknowledged records, sorted by replica id.
    pub doubts: Vec<Doubt>,
}

impl Partition {
    /// A partition that was just placed.
    pub fn new(placement: &ReplicaPlacement, neighbours: u64) -> Self {
        Self {
            replicas: placement.replicas.clone(),
            replicas_per_broker: neighbours,
            ..Self::default()
        }
    }

    /// Whether a move is in progress.
    pub fn is_moving(&self) -> bool {
        self.settled_epoch < self.epoch
    }

    /// Whether `replica` is a target or still being removed. Any other replica deletes its files.
    pub fn holds(&self, replica: ReplicaId) -> bool {
        self.replicas.contains(&replica) || self.removing.contains(&replica)
    }

    /// The replicas that are known to have the records: during a move, those from before it.
    pub fn settled_replicas(&self) -> &[ReplicaId] {
        match self.is_moving() {
            true => &self.moved_from,
            false => &self.replicas,
        }
    }

    /// The replicas that the current move adds.
    pub fn adding(&self) -> impl Iterator<Item = ReplicaId> {
        let new = |replica: &ReplicaId| self.is_moving() && !self.moved_from.contains(replica);
        self.replicas.iter().copied().filter(new)
    }

    /// The group's initial members; empty once a move has completed. A listed replica without files never had any and
    /// founds the group with the others. Any other replica waits for the leader to contact it.
    pub fn founders(&self) -> &[ReplicaId] {
        match (self.epoch, self.settled_epoch) {
            (0, _) => &self.replicas,
            (_, 0) => &self.moved_from,
            _ => &[],
        }
    }

    /// Begins a move.
    pub(crate) fn reassign(&mut self, replicas: Vec<ReplicaId>) {
        if !self.is_moving() {
            self.moved_from = self.replicas.clone();
        }
        let before = std::mem::replace(&mut self.replicas, replicas);
        for replica in before {
            if !self.holds(replica) {
                self.removing.push(replica);
            }
        }
        self.removing
            .retain(|replica| !self.replicas.contains(replica));
        self.epoch += 1;
        self.forget_doubts_of_others();
    }

    /// Completes the move once the group has its target membership.
    pub(crate) fn settle(&mut self) {
        self.removing.clear();
        self.moved_from.clear();
        self.settled_epoch = self.epoch;
        self.forget_doubts_of_others();
    }

    /// The doubt of a replica about this partition.
    pub fn doubt_of(&self, replica: ReplicaId) -> Option<&Doubt> {
        self.doubts.iter().find(|doubt| doubt.replica == replica)
    }

    fn forget_doubts_of_others(&mut self) {
        let mut doubts = std::mem::take(&mut self.doubts);
        doubts.retain(|doubt| self.holds(doubt.replica));
        self.doubts = doubts;
    }
}

/// One incarnation of a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Topic {
    id: TopicId,
    name: TopicName,
    replication_factor: ReplicationFactor,
    partitions: Vec<Partition>,
    overrides: BTreeMap<String, String>,
    /// Parsed from `overrides`; never stored.
    config: TopicConfig,
}

impl Topic {
    /// Creates a topic, validating its overrides against its quorum.
    pub(crate) fn new(
        id: TopicId,
        name: TopicName,
        replication_factor: ReplicationFactor,
        partitions: Vec<Partition>,
        overrides: BTreeMap<String, String>,
    ) -> Result<Self, ConfigError> {
        let config = TopicConfig::from_overrides(&overrides)?;
        config.check_quorum(replication_factor)?;
        Ok(Self {
            id,
            name,
            replication_factor,
            partitions,
            overrides,
            config,
        })
    }

    /// The same topic with other overrides.
    pub(crate) fn with_overrides(
        &self,
        overrides: BTreeMap<String, String>,
    ) -> Result<Self, ConfigError> {
        let topic = self.clone();
        Self::new(
            topic.id,
            topic.name,
            topic.replication_factor,
            topic.partitions,
            overrides,
        )
    }

    pub(crate) fn add_partitions(&mut self, added: &[ReplicaPlacement], neighbours: u64) {
        let added = added.iter();
        self.partitions
            .extend(added.map(|placement| Partition::new(placement, neighbours)));
    }

    pub(crate) fn partitions_mut(&mut self) -> impl Iterator<Item = &mut Partition> {
        self.partitions.iter_mut()
    }

    pub(crate) fn partition_mut(&mut self, index: PartitionIndex) -> Option<&mut Partition> {
        self.partitions.get_mut(usize::try_from(index.get()).ok()?)
    }

    /// The same topic with another number of replicas.
    pub(crate) fn with_replication_factor(
        &self,
        replication_factor: ReplicationFactor,
    ) -> Result<Self, ConfigError> {
        self.config.check_quorum(replication_factor)?;
        Ok(Self {
            replication_factor,
            ..self.clone()
        })
    }

    /// The incarnation's id.
    pub fn id(&self) -> TopicId {
        self.id
    }

    /// The topic's name.
    pub fn name(&self) -> &TopicName {
        &self.name
    }

    /// How many replicas each partition was placed on.
    pub fn replication_factor(&self) -> ReplicationFactor {
        self.replication_factor
    }

    /// The partitions, in order: the first is partition 0.
    pub fn partitions(&self) -> &[Partition] {
        &self.partitions
    }

    /// How many partitions there are.
    pub fn partition_count(&self) -> u32 {
        u32::try_from(self.partitions.len()).unwrap_or(u32::MAX)
    }

    /// One partition; `None` if the topic has no such one.
    pub fn partition(&self, index: PartitionIndex) -> Option<&Partition> {
        self.partitions.get(usize::try_from(index.get()).ok()?)
    }

    pub(crate) fn require_partition(
        &self,
        index: PartitionIndex,
    ) -> Result<&Partition, MetadataRefusal> {
        self.partition(index)
            .ok_or_else(|| MetadataRefusal::UnknownPartition {
                topic: self.name.clone(),
                partition: index.get(),
                partitions: self.partition_count(),
            })
    }

    /// The configs as they were set, by name.
    pub fn overrides(&self) -> &BTreeMap<String, String> {
        &self.overrides
    }

    /// The parsed configs.
    pub fn config(&self) -> &TopicConfig {
        &self.config
    }

    /// Every config of the topic, set or not, for users.
    pub fn describe_configs(&self) -> Vec<TopicConfigDescription> {
        describe(&self.overrides, self.replication_factor)
    }
}
