//! Validates a proposed placement: counts against the limits, replicas against the brokers.

use model::ReplicaId;

use crate::refusal::MetadataRefusal;
use crate::replication_factor::ReplicationFactor;
use crate::state::{ClusterState, FormedCluster};
use crate::topic::ReplicaPlacement;

impl ClusterState {
    /// Checks that a topic of `have` partitions may have `added` more.
    pub(crate) fn check_partition_count(
        &self,
        formed: FormedCluster,
        have: u64,
        added: u64,
    ) -> Result<(), MetadataRefusal> {
        let limits = formed.limits;
        let wanted = have.saturating_add(added);
        if !(1..=u64::from(limits.partitions_per_topic)).contains(&wanted) {
            return Err(MetadataRefusal::BadPartitionCount {
                wanted,
                limit: limits.partitions_per_topic,
            });
        }
        if self.partitions_total.saturating_add(added) > u64::from(limits.partitions) {
            return Err(MetadataRefusal::TooManyPartitions {
                wanted: added,
                have: self.partitions_total,
                limit: limits.partitions,
            });
        }
        Ok(())
    }

    pub(crate) fn check_replication_factor(
        &self,
        wanted: ReplicationFactor,
    ) -> Result<(), MetadataRefusal> {
        let brokers = self.staying_brokers().count() as u64;
        let wanted = u64::from(wanted.get());
        if wanted > brokers {
            return Err(MetadataRefusal::ReplicationFactorTooLarge { wanted, brokers });
        }
        Ok(())
    }

    /// Checks that each partition, numbered from `first`, has `wanted` distinct replicas on registered brokers.
    pub(crate) fn check_placement(
        &self,
        first: u32,
        partitions: &[ReplicaPlacement],
        wanted: ReplicationFactor,
    ) -> Result<(), MetadataRefusal> {
        for (partition, placed) in (first..).zip(partitions) {
            self.check_replicas(partition, &placed.replicas, wanted, &[])?;
        }
        Ok(())
    }

    /// Checks one partition's replicas. Those in `current` may remain on a decommissioning broker.
    pub(super) fn check_replicas(
        &self,
        partition: u32,
        replicas: &[ReplicaId],
        wanted: ReplicationFactor,
        current: &[ReplicaId],
    ) -> Result<(), MetadataRefusal> {
        if replicas.len() != usize::from(wanted.get()) {
            return Err(MetadataRefusal::WrongReplicaCount {
                partition,
                replicas: replicas.len() as u64,
                wanted: u64::from(wanted.get()),
            });
        }
        for (index, replica) in replicas.iter().copied().enumerate() {
            let Some(bearer) = self.broker_of_replica(replica) else {
                return Err(MetadataRefusal::UnknownReplica { partition, replica });
            };
            if replicas.iter().take(index).any(|other| *other == replica) {
                return Err(MetadataRefusal::ReplicaTwice { partition, replica });
            }
            if bearer.state.is_leaving() && !current.contains(&replica) {
                return Err(MetadataRefusal::BrokerLeaves {
                    partition,
                    broker: bearer.id,
                    state: bearer.state,
                });
            }
        }
        Ok(())
    }
}
