//! The cluster state and its invariants.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::name::QUEUE_LOGS_TOPIC;
use model::{BrokerId, ClusterId, DiskId, ReplicaId, TopicId, TopicName};

use crate::access::AccessState;
use crate::broker::{BrokerAdminState, BrokerRecord};
use crate::limits::ClusterLimits;
use crate::tally::TopicTally;
use crate::topic::Topic;

/// Debug builds check a larger access state only in snapshots: filling it would take quadratic time.
const ACCESS_ENTRIES_CHECKED_MAX: usize = 200;

/// The identity and limits of a formed cluster.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormedCluster {
    pub cluster: ClusterId,
    /// N: brokers 0..N-1 formed the cluster; their first disks have the replica ids 0..N-1.
    pub initial_brokers: u32,
    pub limits: ClusterLimits,
}

/// What [`Command::EnableQueues`](crate::Command::EnableQueues) has fixed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EnabledQueues {
    pub(crate) logs: TopicId,
    pub(crate) topology_founders: Vec<ReplicaId>,
}

/// The replicated cluster metadata. Only [`ClusterState::apply`] changes it. Clones share their topics and their
/// access state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterState {
    pub(crate) formed: Option<FormedCluster>,
    pub(crate) brokers: BTreeMap<BrokerId, BrokerRecord>,
    /// Replaced disks and the brokers they belonged to.
    pub(crate) replaced_disks: BTreeMap<DiskId, BrokerId>,
    /// The next replica id that is neither issued nor reserved for an initial broker's first disk.
    pub(crate) next_replica: u64,
    pub(crate) topics: BTreeMap<TopicId, Arc<Topic>>,
    /// Derived from `topics`.
    pub(crate) topics_by_name: BTreeMap<TopicName, TopicId>,
    /// Derived from `topics`: the partitions of all topics.
    pub(crate) partitions_total: u64,
    /// Derived from `topics`.
    pub(crate) tally: TopicTally,
    /// The topics deleted last, oldest first.
    pub(crate) deleted_topics: VecDeque<TopicId>,
    pub(crate) next_producer: u64,
    /// Configs by broker, with the cluster-wide defaults under `None`. Absent until the first update.
    pub(crate) broker_configs: Option<BTreeMap<Option<BrokerId>, BTreeMap<String, String>>>,
    /// Absent until security is first used.
    pub(crate) access: Option<AccessState>,
    /// Absent until queues are first used.
    pub(crate) queues: Option<EnabledQueues>,
    /// The version that a feature outside the metadata needs. Stored as the format's version.
    pub(crate) raised_format: Option<u8>,
}

impl ClusterState {
    /// The state before the first command.
    pub fn new() -> Self {
        Self::default()
    }

    pub(crate) fn insert_topic(&mut self, topic: Topic) {
        self.partitions_total += topic.partitions().len() as u64;
        self.tally.add(&topic);
        self.topics_by_name.insert(topic.name().clone(), topic.id());
        self.topics.insert(topic.id(), Arc::new(topic));
    }

    pub(crate) fn remove_topic(&mut self, id: TopicId) -> Option<Arc<Topic>> {
        let topic = self.topics.remove(&id)?;
        self.topics_by_name.remove(topic.name());
        self.partitions_total -= topic.partitions().len() as u64;
        self.tally.remove(&topic);
        Some(topic)
    }

    /// Describes the first violated invariant, if any. Runs on every decoded snapshot.
    pub fn broken_invariant(&self) -> Option<&'static str> {
        self.broken_outside_access()
            .or_else(|| self.access()?.broken_invariant())
    }

    /// The check that runs after every command in debug builds.
    pub(crate) fn broken_after_command(&self) -> Option<&'static str> {
        match self.access().map_or(0, AccessState::entries) <= ACCESS_ENTRIES_CHECKED_MAX {
            true => self.broken_invariant(),
            false => self.broken_outside_access(),
        }
    }

    fn broken_outside_access(&self) -> Option<&'static str> {
        let Some(formed) = self.formed else {
            let untouched = *self == Self::default();
            return (!untouched).then_some("the state is empty before the cluster is formed");
        };
        let checks = [
            (
                self.replicas_issued_once(formed),
                "each broker has a unique, issued replica id",
            ),
            (
                self.disks_belong_to_one_broker(),
                "each disk belongs to one broker and is not a replaced one",
            ),
            (
                self.names_match_topics(),
                "names and topics match one to one",
            ),
            (
                self.tally == TopicTally::of(&self.topics),
                "the tally matches the topics",
            ),
            (
                self.placements_are_issued(),
                "each partition has its replicas, all different, all issued",
            ),
            (
                self.moves_are_consistent(),
                "a replica to be removed is not one that stays, and only a move removes any",
            ),
            (
                self.doubts_are_consistent(),
                "only replicas of a partition are in doubt about it, each once",
            ),
            (
                self.decommissioned_brokers_are_empty(),
                "a decommissioned broker hosts no replicas",
            ),
            (
                !self
                    .deleted_topics
                    .iter()
                    .any(|id| self.topics.contains_key(id)),
                "a deleted topic does not exist",
            ),
            (
                self.queues.as_ref().is_none_or(|queues| {
                    self.topics_by_name.get(QUEUE_LOGS_TOPIC) == Some(&queues.logs)
                        && self.can_found_group(&queues.topology_founders)
                }),
                "enabled queues have their topic and their topology's founders",
            ),
        ];
        let broken = checks.into_iter().find(|(holds, _)| !holds);
        broken.map(|(_, invariant)| invariant)
    }

    fn replicas_issued_once(&self, formed: FormedCluster) -> bool {
        let mut replicas: Vec<ReplicaId> = self.brokers.values().map(|b| b.replica).collect();
        replicas.sort_unstable();
        replicas.is_sorted_by(|left, right| left < right)
            && replicas
                .iter()
                .all(|replica| replica.get() < self.next_replica)
            && self.next_replica >= u64::from(formed.initial_brokers)
            && self.brokers.iter().all(|(id, broker)| *id == broker.id)
    }

    fn disks_belong_to_one_broker(&self) -> bool {
        let mut disks: Vec<DiskId> = self.brokers.values().map(|b| b.disk).collect();
        disks.sort_unstable();
        disks.is_sorted_by(|left, right| left < right)
            && !disks
                .iter()
                .any(|disk| self.replaced_disks.contains_key(disk))
    }

    fn names_match_topics(&self) -> bool {
        let partitions: u64 = self
            .topics
            .values()
            .map(|t| t.partitions().len() as u64)
            .sum();
        let named = |(id, topic): (&TopicId, &Arc<Topic>)| {
            *id == topic.id() && self.topics_by_name.get(topic.name()) == Some(id)
        };
        self.topics_by_name.len() == self.topics.len()
            && self.topics.iter().all(named)
            && self.partitions_total == partitions
    }

    fn placements_are_issued(&self) -> bool {
        self.topics.values().all(|topic| {
            let wanted = usize::from(topic.replication_factor().get());
            let partitions = topic.partitions();
            !partitions.is_empty()
                && partitions.iter().all(|partition| {
                    partition.replicas.len() == wanted
                        && self.all_differ_and_are_issued(&partition.replicas)
                })
        })
    }

    fn moves_are_consistent(&self) -> bool {
        let mut partitions = self.topics.values().flat_map(|topic| topic.partitions());
        partitions.all(|partition| {
            let mut removing = partition.removing.iter();
            let settled = partition.settled_epoch;
            settled <= partition.epoch
                && (partition.is_moving() || partition.removing.is_empty())
                && removing.all(|replica| !partition.replicas.contains(replica))
                && self.all_differ_and_are_issued(&partition.removing)
                && partition.is_moving() != partition.moved_from.is_empty()
                && self.all_differ_and_are_issued(&partition.moved_from)
        })
    }

    fn doubts_are_consistent(&self) -> bool {
        let mut partitions = self.topics.values().flat_map(|topic| topic.partitions());
        partitions.all(|partition| {
            let doubts = &partition.doubts;
            doubts.is_sorted_by(|left, right| left.replica < right.replica)
                && doubts.iter().all(|doubt| partition.holds(doubt.replica))
        })
    }

    fn decommissioned_brokers_are_empty(&self) -> bool {
        let gone = |broker: &&BrokerRecord| broker.state == BrokerAdminState::Decommissioned;
        self.brokers()
            .filter(gone)
            .all(|broker| self.partitions_on(broker.replica).next().is_none())
    }

    pub(crate) fn can_found_group(&self, founders: &[ReplicaId]) -> bool {
        !founders.is_empty() && self.all_differ_and_are_issued(founders)
    }

    fn all_differ_and_are_issued(&self, replicas: &[ReplicaId]) -> bool {
        let mut sorted = replicas.to_vec();
        sorted.sort_unstable();
        sorted.is_sorted_by(|left, right| left < right)
            && sorted
                .iter()
                .all(|replica| replica.get() < self.next_replica)
    }
}
