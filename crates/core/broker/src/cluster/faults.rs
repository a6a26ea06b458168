//! Lists faulty partitions and unreachable brokers, from the metadata and gossip alone.

use metadata::{DoubtStatus, Partition, Topic};
use model::{BrokerId, PartitionIndex, ReplicaId, TopicName};

use super::expected_in_sync;
use crate::Broker;

/// A partition without a leader, or with replicas that are out of sync or in doubt.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FaultyPartition {
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub has_leader: bool,
    /// Whether so many of the partition's disks were replaced that it can never elect a leader again.
    pub is_lost: bool,
    /// Whether its topic is internal, and so cannot be deleted.
    pub is_internal: bool,
    /// The brokers with a replica, including those that a move adds or removes.
    pub replicas: Vec<BrokerId>,
    /// The unreachable brokers with a replica, if the reachable replicas do not form a quorum.
    pub must_return: Vec<BrokerId>,
    /// The brokers whose replicas are out of sync. Empty without a leader, or until the leader has reported.
    pub out_of_sync: Vec<BrokerId>,
    /// The replicas that may have lost acknowledged records in a power cut.
    pub in_doubt: Vec<BrokerId>,
}

impl Broker {
    /// The faulty partitions as far as this broker knows, sorted by topic and partition. Wakes no hibernating group.
    pub fn faulty_partitions(&self) -> Vec<FaultyPartition> {
        let mut faulty = Vec::new();
        for topic in &self.all_topics() {
            for (index, partition) in (0..).zip(topic.partitions()) {
                faulty.extend(self.fault_of(topic, PartitionIndex::new(index), partition));
            }
        }
        faulty
    }

    /// The brokers that this one has no contact with, except decommissioned ones; sorted.
    pub fn brokers_out_of_contact(&self) -> Vec<BrokerId> {
        let members = self.cluster_members().into_iter();
        members
            .filter(|one| !one.is_reachable)
            .map(|one| one.id)
            .collect()
    }

    fn fault_of(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        partition: &Partition,
    ) -> Option<FaultyPartition> {
        let view = self.live_leader_view(topic, index);
        let has_leader = view.is_some();
        let in_sync = view.map(|view| view.in_sync).unwrap_or_default();
        let lacks_replicas = is_out_of_sync(partition, &in_sync);
        let in_doubt = self.brokers_of(replicas_in_doubt(partition));
        let must_return = self.brokers_of(&self.awaited_replicas(partition));
        if has_leader && !lacks_replicas && in_doubt.is_empty() && must_return.is_empty() {
            return None;
        }
        let replicas = &partition.replicas;
        let lagging = replicas
            .iter()
            .filter(|replica| lacks_replicas && !in_sync.contains(replica));
        Some(FaultyPartition {
            topic: topic.name().clone(),
            partition: index,
            has_leader,
            is_lost: self.lost(topic, index, partition).is_some(),
            is_internal: self.is_internal(topic),
            replicas: self.brokers_of(replicas.iter().chain(&partition.removing)),
            must_return,
            out_of_sync: self.brokers_of(lagging),
            in_doubt,
        })
    }
}

/// Whether fewer replicas are in sync than should be. False while `in_sync` is empty: the leader has not reported yet.
pub(super) fn is_out_of_sync(partition: &Partition, in_sync: &[ReplicaId]) -> bool {
    (1..expected_in_sync(partition)).contains(&in_sync.len())
}

/// The replicas that may have lost acknowledged records in a power cut.
pub(super) fn replicas_in_doubt(partition: &Partition) -> impl Iterator<Item = &ReplicaId> {
    let doubts = partition.doubts.iter();
    let open = doubts.filter(|doubt| doubt.state != DoubtStatus::Lost);
    open.map(|doubt| &doubt.replica)
}
