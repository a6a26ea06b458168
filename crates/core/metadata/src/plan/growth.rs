//! Plans the moves that give a topic the default number of replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{BrokerId, PartitionIndex, ReplicaId, ServiceTopic};

use super::REPLICATION_FACTOR_DEFAULT;
use crate::command::PartitionReassignment;
use crate::placement::Candidate;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;
use crate::topic::Topic;

const REPLICAS_WANTED: usize = REPLICATION_FACTOR_DEFAULT as usize;

impl Topic {
    /// Whether it has too few replicas to survive the loss of one.
    pub fn has_few_replicas(&self) -> bool {
        self.replication_factor().get() < REPLICATION_FACTOR_DEFAULT
    }
}

impl ClusterState {
    /// The queue logs, the catalog and the intakes, as far as they exist.
    pub fn internal_topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        let intakes = ServiceTopic::Intake(0).id()..=ServiceTopic::Intake(u64::MAX).id();
        let intakes = self.topics.range(intakes).map(|(_, topic)| topic);
        let catalog = self.topic(ServiceTopic::Catalog.id());
        self.queue_logs().into_iter().chain(catalog).chain(intakes)
    }

    /// The number of brokers that are not being decommissioned.
    pub fn staying_broker_count(&self) -> usize {
        self.staying_brokers().count()
    }

    /// Plans the replicas that these topics lack, on other racks and then on the least loaded brokers; those in `avoid`
    /// come last. Returns one list for each topic with few replicas, and one command must hold all of a list. Present
    /// replicas and preferred leaders stay.
    ///
    /// # Errors
    /// [`MetadataRefusal::ReplicationFactorTooLarge`] with fewer than three brokers.
    pub fn plan_growth(
        &self,
        topics: &[Arc<Topic>],
        avoid: &BTreeSet<BrokerId>,
    ) -> Result<Vec<Vec<PartitionReassignment>>, MetadataRefusal> {
        self.resolve_replication_factor(Some(REPLICATION_FACTOR_DEFAULT))?;
        let mut candidates = self.placement_candidates(avoid);
        let mut plans = Vec::new();
        for topic in topics.iter().filter(|topic| topic.has_few_replicas()) {
            let mut moves = Vec::new();
            for (index, partition) in (0..).zip(topic.partitions()) {
                moves.push(PartitionReassignment {
                    topic: topic.id(),
                    partition: PartitionIndex::new(index),
                    epoch: partition.epoch,
                    replicas: self.filled_up(&partition.replicas, &mut candidates),
                });
            }
            plans.push(moves);
        }
        Ok(plans)
    }

    fn filled_up(&self, present: &[ReplicaId], candidates: &mut [Candidate]) -> Vec<ReplicaId> {
        let mut replicas = present.to_vec();
        while replicas.len() < REPLICAS_WANTED {
            let racks: Vec<&str> = replicas
                .iter()
                .filter_map(|replica| self.broker_of_replica(*replica)?.rack.as_deref())
                .collect();
            let best = candidates
                .iter_mut()
                .filter(|candidate| !replicas.contains(&candidate.replica))
                .min_by_key(|candidate| {
                    let rack = candidate.rack.as_deref();
                    let is_rack_taken = rack.is_some_and(|rack| racks.contains(&rack));
                    (candidate.is_avoided, is_rack_taken, candidate.replicas)
                });
            let Some(best) = best else { break };
            best.replicas += 1;
            replicas.push(best.replica);
        }
        replicas
    }
}
