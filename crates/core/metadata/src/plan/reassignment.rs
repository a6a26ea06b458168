//! Plans explicit reassignments and the moves that decommission a broker.

use std::collections::{BTreeMap, BTreeSet};

use model::{BrokerId, PartitionIndex, ReplicaId, TopicName};

use crate::command::PartitionReassignment;
use crate::placement::Candidate;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;
use crate::topic::Partition;

impl ClusterState {
    /// Plans a move to `brokers`, preferred leader first. Checks only that the topic, partition and brokers exist;
    /// `apply` checks the rest.
    pub fn plan_reassignment(
        &self,
        name: &TopicName,
        index: PartitionIndex,
        brokers: &[BrokerId],
    ) -> Result<PartitionReassignment, MetadataRefusal> {
        self.formed()?;
        let topic = self.require_topic(name)?;
        let partition = topic.require_partition(index)?;
        let replica = |broker: &BrokerId| Ok(self.require_broker(*broker)?.replica);
        let replicas: Result<Vec<ReplicaId>, MetadataRefusal> =
            brokers.iter().map(replica).collect();
        Ok(PartitionReassignment {
            topic: topic.id(),
            partition: index,
            epoch: partition.epoch,
            replicas: replicas?,
        })
    }

    /// Plans up to `at_most` moves off a broker, each to the best candidate not in `avoid` and below its
    /// `replicas_max`. Omits replicas that no broker can take.
    pub fn plan_decommission(
        &self,
        broker: BrokerId,
        avoid: &BTreeSet<BrokerId>,
        replicas_max: &BTreeMap<ReplicaId, u64>,
        at_most: usize,
    ) -> Vec<PartitionReassignment> {
        let Some(leaving) = self.broker(broker).map(|known| known.replica) else {
            return Vec::new();
        };
        let is_there = |candidate: &Candidate| {
            let bearer = self.broker_of_replica(candidate.replica);
            bearer.is_some_and(|bearer| bearer.id != broker && !avoid.contains(&bearer.id))
        };
        let mut candidates = self.placement_candidates(&BTreeSet::new());
        candidates.retain(is_there);
        let mut moves = Vec::new();
        for (topic, index, partition) in self.partitions_on(leaving) {
            if moves.len() >= at_most {
                break;
            }
            candidates.retain(|one| {
                replicas_max
                    .get(&one.replica)
                    .is_none_or(|limit| one.replicas < *limit)
            });
            if let Some(replicas) = self.without(partition, leaving, &mut candidates) {
                moves.push(PartitionReassignment {
                    topic: topic.id(),
                    partition: index,
                    epoch: partition.epoch,
                    replicas,
                });
            }
        }
        moves
    }

    /// The partition's replicas with `leaving` replaced by the best candidate. `None` if `leaving` is already being
    /// removed or no candidate fits.
    fn without(
        &self,
        partition: &Partition,
        leaving: ReplicaId,
        candidates: &mut [Candidate],
    ) -> Option<Vec<ReplicaId>> {
        let index = partition.replicas.iter().position(|r| *r == leaving)?;
        let stays = |replica: &&ReplicaId| **replica != leaving;
        let racks: Vec<&str> = partition
            .replicas
            .iter()
            .filter(stays)
            .filter_map(|replica| self.broker_of_replica(*replica)?.rack.as_deref())
            .collect();
        let best = candidates
            .iter_mut()
            .filter(|candidate| !partition.replicas.contains(&candidate.replica))
            .min_by_key(|candidate| {
                let rack = candidate.rack.as_deref();
                let taken = racks.iter().filter(|taken| rack == Some(**taken)).count();
                let leaders = if index == 0 { candidate.leaders } else { 0 };
                let avoided = candidate.is_avoided;
                (
                    avoided,
                    taken,
                    leaders,
                    candidate.replicas,
                    candidate.replica,
                )
            })?;
        best.replicas += 1;
        best.leaders += u64::from(index == 0);
        let replaced = |replica: &ReplicaId| match *replica == leaving {
            true => best.replica,
            false => *replica,
        };
        Some(partition.replicas.iter().map(replaced).collect())
    }
}
