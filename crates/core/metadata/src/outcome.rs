//! Results of applied commands.

use model::{BrokerId, ClusterId, PartitionIndex, ProducerId, ReplicaId, TopicId, TopicName};

use crate::broker::BrokerAdminState;
use crate::command::TopicIdPartition;

/// An applied command's answer for its proposer, and what it has changed.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandOutcome {
    pub answer: CommandReply,
    /// In order. Empty if the command had already been applied.
    pub effects: Vec<Effect>,
}

/// The result that a command's proposer receives.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CommandReply {
    ClusterFormed {
        cluster: ClusterId,
    },
    LimitsSet,
    QueuesPaced,
    /// The cluster has that format version or a later one.
    FormatRaised,
    BrokerRegistered {
        replica: ReplicaId,
        /// The replica id of the disk that this one replaces.
        replaced: Option<ReplicaId>,
    },
    TopicCreated {
        topic: TopicId,
        partitions: u32,
    },
    TopicDeleted {
        topic: TopicId,
        /// Whether this command deleted it.
        existed: bool,
    },
    ConfigsUpdated {
        topic: TopicId,
    },
    /// The topic's configs are not those that the command expects, so it has changed nothing.
    ConfigsDiffer,
    PartitionsAdded {
        topic: TopicId,
        total: u32,
    },
    /// The ids `first..first + count` belong exclusively to the proposer.
    ProducerIds {
        first: ProducerId,
        count: u64,
    },
    PartitionsReassigned {
        changed: u64,
    },
    MovesCompleted {
        completed: u64,
    },
    RemovalConfirmed {
        /// The requested partitions that the replica does not belong to.
        partitions: Vec<TopicIdPartition>,
    },
    BrokerStateSet {
        state: BrokerAdminState,
    },
    DoubtsNoted {
        changed: u64,
    },
    LossAccepted {
        accepted: u64,
    },
    BrokerConfigsUpdated,
    /// See [`crate::AccessChange`] for what is counted.
    AccessChanged {
        added: u64,
        removed: u64,
    },
}

/// What a command has changed. Brokers follow the state itself, and ask only whether a retry would have any effect.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    AccessChanged,
    BrokerConfigsChanged,
    ClusterFormed,
    /// A broker registered, restarted, or changed its addresses or state.
    BrokerChanged {
        broker: BrokerId,
    },
    /// A disk was replaced: its replicas are lost and its replica id is never reused.
    ReplicaRetired {
        broker: BrokerId,
        replica: ReplicaId,
    },
    TopicCreated {
        topic: TopicId,
    },
    PartitionsAdded {
        topic: TopicId,
        first: PartitionIndex,
        /// Exclusive: the new partition count.
        end: PartitionIndex,
    },
    TopicDeleted {
        topic: TopicId,
        name: TopicName,
        partitions: u32,
    },
    /// Moves started or completed.
    PartitionsMoved {
        topic: TopicId,
    },
    DoubtsChanged {
        topic: TopicId,
    },
    TopicConfigsChanged {
        topic: TopicId,
    },
}
