//! Commands that change the cluster state. Any command may be proposed again after an unknown outcome, so each
//! documents what a retry does.

use std::collections::{BTreeMap, BTreeSet};

use model::{
    BrokerId, ClusterId, DiskEpoch, DiskId, PartitionIndex, ReplicaId, TopicId, TopicName,
};

use crate::access::AccessChange;
use crate::limits::ClusterLimits;
use crate::replication_factor::ReplicationFactor;
use crate::topic::ReplicaPlacement;

/// A change to the cluster state.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Sets the cluster's identity. Must be the first command.
    FormCluster(FormCluster),
    /// Replaces the limits. Idempotent.
    SetLimits(ClusterLimits),
    RegisterBroker(RegisterBroker),
    CreateTopic(CreateTopicCommand),
    /// Deletes one incarnation of a topic. Idempotent.
    DeleteTopic(TopicId),
    UpdateTopicConfigs(UpdateTopicConfigs),
    AddPartitions(AddPartitions),
    AllocateProducerIds(AllocateProducerIds),
    /// Sets target replicas atomically: one refused partition refuses the whole command.
    ReassignPartitions(ReassignPartitions),
    /// Records that Raft groups have reached their target membership.
    CompleteMoves(CompleteMoves),
    /// Asks which partitions a replica no longer belongs to. Read-only.
    ConfirmRemoved(ConfirmRemoved),
    /// Moves leaderships off a broker until it restarts.
    DrainBroker(DrainBroker),
    /// Ends a drain. Idempotent.
    UndrainBroker(BrokerId),
    /// Removes a broker permanently. Idempotent.
    DecommissionBroker(BrokerId),
    /// Records the partitions for which a replica is, or is no longer, in doubt.
    NoteDoubts(NoteDoubts),
    /// Lets replicas in doubt start although records may be lost.
    AcceptLoss(AcceptLoss),
    UpdateBrokerConfigs(UpdateBrokerConfigs),
    /// As [`Command::FormCluster`], but the cluster is closed from this entry on. It does not close a formed cluster.
    FormClosedCluster(FormCluster),
    /// Changes users, tokens, rules or quotas, or closes or opens the cluster.
    ChangeAccess(AccessChange),
    /// Enables queues permanently, and creates the topic of their logs.
    EnableQueues(EnableQueues),
    /// Allows paced commands in the logs of queues, permanently.
    PaceQueues,
    /// Keeps out, for good, the brokers that do not read this version, which is 12 or later.
    RaiseFormat(RaisedFormat),
    /// As [`Command::UpdateTopicConfigs`], unless the topic's configs have changed since the proposer read them.
    EditTopicConfigs(EditTopicConfigs),
}

/// A version of the metadata's format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RaisedFormat(pub u8);

/// See [`Command::EnableQueues`]. Once queues are enabled it changes nothing, whatever it holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnableQueues {
    /// The topic, named [`model::name::QUEUE_LOGS_TOPIC`].
    pub logs: CreateTopicCommand,
    /// The first voters of the topology's state group.
    pub topology_founders: Vec<ReplicaId>,
}

/// See [`Command::UpdateBrokerConfigs`]. Idempotent. The proposer validates names and values, so a new config needs no
/// new format version.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateBrokerConfigs {
    /// `None` for the cluster-wide defaults.
    pub broker: Option<BrokerId>,
    pub set: BTreeMap<String, String>,
    pub remove: BTreeSet<String>,
}

/// See [`Command::FormCluster`]. Idempotent for the same cluster id.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FormCluster {
    pub cluster: ClusterId,
    /// N: the first disks of brokers 0..N-1 get the replica ids 0..N-1.
    pub initial_brokers: u32,
    pub limits: ClusterLimits,
}

/// See [`Command::RegisterBroker`]. A retry returns the same replica id.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RegisterBroker {
    pub broker: BrokerId,
    pub disk: DiskId,
    /// Number of starts on this data directory, which stores the counter.
    pub start_counter: u64,
    /// The disk's epoch, also stored in the data directory.
    pub epoch: DiskEpoch,
    /// The replica id that the directory already has, from cluster formation or an earlier registration. `None` if the
    /// directory is empty and needs one.
    pub existing_replica: Option<ReplicaId>,
    pub grpc_address: String,
    pub peer_address: String,
    pub kafka_address: Option<String>,
    pub rack: Option<String>,
}

/// See [`Command::CreateTopic`]. Idempotent for the same id and name.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopicCommand {
    /// Generated randomly by the proposer.
    pub id: TopicId,
    pub name: TopicName,
    pub replication_factor: ReplicationFactor,
    /// The partitions, placed by the proposer ([`crate::placement`]).
    pub partitions: Vec<ReplicaPlacement>,
    pub configs: BTreeMap<String, String>,
}

/// See [`Command::UpdateTopicConfigs`]. Idempotent.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateTopicConfigs {
    pub topic: TopicId,
    pub set: BTreeMap<String, String>,
    /// Configs to return to their defaults.
    pub remove: BTreeSet<String>,
}

/// See [`Command::EditTopicConfigs`]. A retry finds the configs changed, and changes nothing.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EditTopicConfigs {
    /// The topic's overrides, from which the proposer has computed `update`.
    pub expected: BTreeMap<String, String>,
    pub update: UpdateTopicConfigs,
}

/// See [`Command::AddPartitions`]. Idempotent unless the topic changed in between.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitions {
    pub topic: TopicId,
    /// The first new partition: the partition count when the command was built.
    pub first: PartitionIndex,
    pub partitions: Vec<ReplicaPlacement>,
}

/// See [`Command::AllocateProducerIds`]. A retry allocates another block; gaps are harmless.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AllocateProducerIds {
    pub broker: BrokerId,
    pub count: u64,
}

/// See [`Command::ReassignPartitions`]. Idempotent unless the partitions changed in between.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReassignPartitions {
    /// At most one per partition.
    pub moves: Vec<PartitionReassignment>,
}

/// One partition's target replicas. Their count must equal the replication factor, unless the command gives every
/// partition of the topic the same count, which becomes the new factor.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionReassignment {
    pub topic: TopicId,
    pub partition: PartitionIndex,
    /// The partition epoch that the command expects.
    pub epoch: u64,
    /// The first is the preferred leader.
    pub replicas: Vec<ReplicaId>,
}

/// See [`Command::CompleteMoves`]. Completed or superseded moves are skipped.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompleteMoves {
    pub moves: Vec<CompletedMove>,
}

/// A finished move. The group's leader proposes it after the last membership change.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedMove {
    pub topic: TopicId,
    pub partition: PartitionIndex,
    /// The epoch whose replicas are the group's members.
    pub epoch: u64,
}

/// See [`Command::ConfirmRemoved`]. Proposed after the groups stop and before their files are deleted. The answer omits
/// partitions that were assigned back in between.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmRemoved {
    pub replica: ReplicaId,
    /// Partitions that the replica believes it was removed from.
    pub partitions: Vec<TopicIdPartition>,
}

/// A partition of one incarnation of a topic.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicIdPartition {
    pub topic: TopicId,
    pub partition: PartitionIndex,
}

/// See [`Command::DrainBroker`]. Idempotent.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DrainBroker {
    pub broker: BrokerId,
    /// The broker's start counter when the drain was requested. A later start ends the drain, even if it registers
    /// before this command is applied.
    pub start_counter: u64,
}

/// See [`Command::NoteDoubts`]. Idempotent.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoteDoubts {
    pub replica: ReplicaId,
    pub arisen: Vec<ReportedDoubt>,
    pub ended: Vec<EndedDoubt>,
}

/// A partition for which a replica is no longer in doubt.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EndedDoubt {
    pub topic: TopicId,
    pub partition: PartitionIndex,
    /// Whether the replica started after an accepted loss, without a leader restoring its records.
    pub is_lost: bool,
}

/// A partition for which a replica may have lost acknowledged records.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReportedDoubt {
    pub topic: TopicId,
    pub partition: PartitionIndex,
    /// The run of the replica's data directory in which the doubt arose.
    pub since: u64,
}

/// See [`Command::AcceptLoss`]. Idempotent: it names the doubts, so a retry never accepts a later one.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcceptLoss {
    pub topic: TopicId,
    pub doubts: Vec<AcceptedDoubt>,
}

/// A doubt whose loss is accepted.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcceptedDoubt {
    pub partition: PartitionIndex,
    pub replica: ReplicaId,
    /// The run of the replica's data directory in which the doubt arose.
    pub since: u64,
}
