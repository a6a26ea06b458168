//! Describes the cluster and its brokers.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::Ordering;

use metadata::{
    BrokerAdminState, ClusterState, Doubt, DoubtStatus, MetadataRefusal, Partition, Topic,
};
use model::{BrokerId, ClusterId, DiskEpoch, DiskId, GroupId, PartitionIndex, ReplicaId};

use super::needed::needed;
use crate::Broker;
use crate::cluster_gossip::{BrokerLoad, LeaderView};
use crate::leader_epochs::hears_leader;
use crate::partitions::LocalPartition;

/// The cluster as this broker knows it.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterOverview {
    /// The cluster's id; `None` before it has formed.
    pub cluster: Option<ClusterId>,
    /// The broker that produced this description.
    pub broker: BrokerId,
    /// Every broker, sorted by id.
    pub brokers: Vec<BrokerOverview>,
    pub topics: u64,
    pub partitions: u64,
    /// How many partitions have fewer replicas in sync than they should have, as far as this broker knows.
    pub under_replicated: u64,
    /// Partitions without a known leader.
    pub leaderless: u64,
    /// Partitions with a replica that may have lost acknowledged records in a power cut.
    pub in_doubt: u64,
    /// Partitions with a replica that was restarted after an operator accepted the loss of acknowledged records.
    pub lossy: u64,
}

/// A broker as this broker knows it.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerOverview {
    pub id: BrokerId,
    /// The address of the broker's gRPC API: `host:port`.
    pub grpc_address: String,
    /// The address that other brokers connect to: `host:port`.
    pub peer_address: String,
    /// The broker's failure domain, if the operator has set one.
    pub rack: Option<String>,
    /// The administrative state. `Decommissioned` means that it may be stopped.
    pub state: BrokerAdminState,
    /// Whether the responding broker can reach this broker. If not, the numbers below are stale or unknown.
    pub is_reachable: bool,
    /// How many partitions the broker leads.
    pub leaders: u64,
    /// Leaderships that cannot be transferred: there is no other replica, or all brokers are stopping.
    pub leads_alone: u64,
    /// Partitions with a replica on the broker, including replicas that a move adds or removes.
    pub replicas: u64,
    /// The last reported size of the broker's logs.
    pub disk_bytes: Option<u64>,
    /// Partitions that would lose their quorum without this broker, assuming that the draining brokers ahead of it have
    /// stopped. Excludes lost partitions, and partitions with one or two replicas, which can never spare a replica.
    /// Zero if all brokers are stopping.
    pub needed_by: u64,
    /// Whether a state group would lose its quorum without this broker, by the same rules as `needed_by`.
    pub is_needed_by_metadata: bool,
    /// For an unreachable broker: how many of its partitions have no quorum among the reachable brokers.
    pub must_return_for: u64,
    /// The broker's partitions that have only one or two replicas, and therefore stop whenever it stops. Excludes lost
    /// partitions.
    pub always_needed_by: u64,
}

/// Counts over all partitions of the cluster, most of them per replica id.
#[derive(Debug, Default)]
struct PartitionCounts {
    leaders: HashMap<ReplicaId, u64>,
    lead_alone: HashMap<ReplicaId, u64>,
    replicas: HashMap<ReplicaId, u64>,
    needed_by: HashMap<ReplicaId, u64>,
    needed_by_metadata: Vec<ReplicaId>,
    must_return_for: HashMap<ReplicaId, u64>,
    always_needed_by: HashMap<ReplicaId, u64>,
    under_replicated: u64,
    leaderless: u64,
    in_doubt: u64,
    lossy: u64,
}

/// The expected number of in-sync replicas: the target count, but during a move at most the previous count. As in
/// Kafka, replicas that a reassignment adds do not make a partition under-replicated; a replacement counts as the
/// replica that it replaces.
pub(crate) fn expected_in_sync(partition: &Partition) -> usize {
    let wanted = partition.replicas.len();
    match partition.is_moving() {
        true => wanted.min(partition.moved_from.len()),
        false => wanted,
    }
}

impl Broker {
    /// Checks a peer's replica id, disk and start against the local metadata.
    ///
    /// # Errors
    /// [`MetadataRefusal`]: the disk was replaced, is another broker's, is an older copy of itself, or its broker has
    /// left.
    pub fn judge_peer(
        &self,
        broker: BrokerId,
        disk: DiskId,
        start_counter: u64,
        epoch: DiskEpoch,
        replica: ReplicaId,
    ) -> Result<(), MetadataRefusal> {
        self.state(|state| state.validate_peer(broker, disk, start_counter, epoch, replica))
    }

    /// The cluster as this broker knows it.
    pub fn describe_cluster(&self) -> ClusterOverview {
        let counts = self.count_partitions();
        let own = self.load();
        self.state(|state| ClusterOverview {
            cluster: state.cluster(),
            broker: self.settings.identity.broker,
            brokers: state
                .brokers()
                .map(|broker| self.describe_broker(broker, &counts, own))
                .collect(),
            topics: state.topic_count() as u64,
            partitions: state.partition_count(),
            under_replicated: counts.under_replicated,
            leaderless: counts.leaderless,
            in_doubt: counts.in_doubt,
            lossy: counts.lossy,
        })
    }

    /// The number of voters in the metadata group. It comes from the local log, so it is known before any leader is.
    pub fn metadata_voter_count(&self) -> usize {
        self.metadata.members().voters.len()
    }

    /// Where clients reach a broker's gRPC API.
    pub fn grpc_address_of(&self, broker: BrokerId) -> Option<String> {
        self.state(|state| Some(state.broker(broker)?.grpc_address.clone()))
    }

    /// This broker's load.
    pub(crate) fn load(&self) -> BrokerLoad {
        let open = self.partitions.open();
        let leads =
            |partition: &LocalPartition| partition.group.status().leader == Some(self.replica());
        BrokerLoad {
            disk_bytes: open.iter().map(|it| it.partition.bytes()).sum(),
            replicas: open.len() as u64,
            replicas_max: Some(self.settings.replicas_max),
            free_bytes: self.replication.free_bytes(),
            headroom: self.replication.measure_headroom(),
            is_queue_memory_full: self.queue_memory_full_at()
                == Some(self.settings.identity.broker),
            leaders: open.iter().filter(|it| leads(&it.partition)).count() as u64,
            is_leaving: self.leaving.load(Ordering::Acquire) || !self.may_lead(self.replica()),
        }
    }

    fn describe_broker(
        &self,
        broker: &metadata::BrokerRecord,
        counts: &PartitionCounts,
        own: BrokerLoad,
    ) -> BrokerOverview {
        let is_this = broker.id == self.settings.identity.broker;
        let load = if is_this {
            Some(own)
        } else {
            self.gossip.load(broker.id)
        };
        let count = |of: &HashMap<ReplicaId, u64>| of.get(&broker.replica).copied().unwrap_or(0);
        BrokerOverview {
            id: broker.id,
            grpc_address: broker.grpc_address.clone(),
            peer_address: broker.peer_address.clone(),
            rack: broker.rack.clone(),
            state: self.shown_state(broker),
            // A broker that has not reported its load has not reported its leaderships either.
            is_reachable: load.is_some() && (is_this || self.gossip.is_reachable(broker.id)),
            leaders: count(&counts.leaders),
            leads_alone: count(&counts.lead_alone),
            replicas: count(&counts.replicas),
            disk_bytes: load.map(|load| load.disk_bytes),
            needed_by: count(&counts.needed_by),
            is_needed_by_metadata: counts.needed_by_metadata.contains(&broker.replica),
            must_return_for: count(&counts.must_return_for),
            always_needed_by: count(&counts.always_needed_by),
        }
    }

    /// The administrative state to report. A decommissioned broker counts as still decommissioning while it votes in a
    /// state group, because stopping it could cost that group its quorum.
    pub(super) fn shown_state(&self, broker: &metadata::BrokerRecord) -> BrokerAdminState {
        let votes = || {
            let mut all = self.state_voters().into_iter();
            all.any(|voters| voters.contains(&broker.replica))
        };
        match broker.state {
            BrokerAdminState::Decommissioned if votes() => BrokerAdminState::Decommissioning,
            state => state,
        }
    }

    fn count_partitions(&self) -> PartitionCounts {
        let (topics, does_any_stay, draining) = self.state(|state| {
            let does_any_stay = state.brokers().any(|b| b.state == BrokerAdminState::Active);
            let topics: Vec<_> = state.topics().cloned().collect();
            (topics, does_any_stay, draining_replicas(state))
        });
        let mut counts = PartitionCounts {
            needed_by_metadata: self.needed_by_state_groups(&draining),
            ..PartitionCounts::default()
        };
        for topic in topics {
            for (index, partition) in (0..).zip(topic.partitions()) {
                let index = PartitionIndex::new(index);
                for replica in partition.replicas.iter().chain(&partition.removing) {
                    *counts.replicas.entry(*replica).or_default() += 1;
                }
                for replica in self.awaited_replicas(partition) {
                    *counts.must_return_for.entry(replica).or_default() += 1;
                }
                if self.needs_every_replica(&topic, index, partition) {
                    for replica in partition.replicas.iter().chain(&partition.removing) {
                        *counts.always_needed_by.entry(*replica).or_default() += 1;
                    }
                }
                let is_lost = |doubt: &Doubt| doubt.state == DoubtStatus::Lost;
                let doubts = &partition.doubts;
                counts.in_doubt += u64::from(doubts.iter().any(|doubt| !is_lost(doubt)));
                counts.lossy += u64::from(doubts.iter().any(is_lost));
                let view = self.live_leader_view(&topic, index);
                match &view {
                    Some(view) => {
                        let is_alone = partition.replicas == [view.leader];
                        *counts.leaders.entry(view.leader).or_default() += 1;
                        *counts.lead_alone.entry(view.leader).or_default() += u64::from(is_alone);
                    }
                    None => counts.leaderless += 1,
                }
                let in_sync = view.map_or_else(Vec::new, |view| view.in_sync);
                let size = expected_in_sync(partition);
                counts.under_replicated += u64::from(in_sync.len() < size);
                counts
                    .needed(self.needed_by_partition(&topic, index, partition, in_sync, &draining));
            }
        }
        if !does_any_stay {
            counts.lead_alone = counts.leaders.clone();
            counts.needed_by.clear();
            counts.needed_by_metadata.clear();
        }
        counts
    }

    /// A partition's leader and in-sync set, if the leader is reachable and the local replica, if any, hears it.
    pub(crate) fn live_leader_view(
        &self,
        topic: &Topic,
        index: PartitionIndex,
    ) -> Option<LeaderView> {
        let group = GroupId::Log {
            topic: topic.id(),
            partition: index,
        };
        let view = self.leader_view(topic.name(), group);
        let local = self.partitions.find(topic.name(), index).ok();
        let is_heard = |term| local.is_none_or(|local| hears_leader(&local.partition, term));
        view.filter(|view| self.is_replica_reachable(view.leader) && is_heard(view.term))
    }

    /// The replicas without which a partition has no quorum.
    pub(super) fn needed_by_partition(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        partition: &Partition,
        mut in_sync: Vec<ReplicaId>,
        draining: &[ReplicaId],
    ) -> Vec<ReplicaId> {
        if self.lost(topic, index, partition).is_some() {
            return Vec::new();
        }
        // A replica stays in sync for a while after its broker dies.
        in_sync.retain(|replica| self.is_replica_reachable(*replica));
        let holders = partition.replicas.iter().chain(&partition.removing);
        needed(holders, expected_in_sync(partition), &in_sync, draining)
    }

    /// Whether a partition has at most two replicas, and so needs all of them for a quorum. False for a lost partition.
    pub(super) fn needs_every_replica(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        partition: &Partition,
    ) -> bool {
        expected_in_sync(partition) <= 2 && self.lost(topic, index, partition).is_none()
    }

    /// Whether some state group would lose its quorum without `replica`. Includes groups with one or two voters.
    pub(super) fn is_needed_by_metadata(&self, replica: ReplicaId, draining: &[ReplicaId]) -> bool {
        let mut all = self.state_voters().into_iter();
        all.any(|voters| voters.len() <= 2 && voters.contains(&replica))
            || self.needed_by_state_groups(draining).contains(&replica)
    }

    /// The replicas without which a state group has no quorum.
    fn needed_by_state_groups(&self, draining: &[ReplicaId]) -> Vec<ReplicaId> {
        let mut all = BTreeSet::new();
        for voters in self.state_voters() {
            let there = voters
                .iter()
                .copied()
                .filter(|voter| self.is_replica_reachable(*voter));
            let there: Vec<_> = there.collect();
            all.extend(needed(&voters, voters.len(), &there, draining));
        }
        all.into_iter().collect()
    }

    /// The voters of each state group.
    fn state_voters(&self) -> Vec<BTreeSet<ReplicaId>> {
        let groups = self.state_groups().into_iter();
        groups.map(|open| open.group.members().voters).collect()
    }
}

pub(super) fn draining_replicas(state: &ClusterState) -> Vec<ReplicaId> {
    let drains = |b: &&metadata::BrokerRecord| matches!(b.state, BrokerAdminState::Draining { .. });
    state.brokers().filter(drains).map(|b| b.replica).collect()
}

impl PartitionCounts {
    fn needed(&mut self, replicas: Vec<ReplicaId>) {
        for replica in replicas {
            *self.needed_by.entry(replica).or_default() += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[u64]) -> Vec<ReplicaId> {
        ids.iter().copied().map(ReplicaId::new).collect()
    }

    #[test]
    fn a_move_asks_for_no_more_replicas_in_sync_than_there_were_and_are_to_be() {
        let moving = |from: &[u64], to: &[u64]| Partition {
            replicas: ids(to),
            moved_from: ids(from),
            epoch: 1,
            ..Partition::default()
        };
        assert_eq!(expected_in_sync(&moving(&[0, 1, 2], &[3, 1, 2])), 3);
        assert_eq!(expected_in_sync(&moving(&[0], &[0, 1, 2])), 1);
        assert_eq!(expected_in_sync(&moving(&[0, 1, 2], &[0])), 1);
        let settled = Partition {
            settled_epoch: 1,
            moved_from: Vec::new(),
            ..moving(&[0], &[0, 1, 2])
        };
        assert_eq!(expected_in_sync(&settled), 3);
    }
}
