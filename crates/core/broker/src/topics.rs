//! Creates, describes, changes and deletes topics.

mod accept_loss;
mod capacity;
mod create;
mod create_partitions;
mod delete;
mod delete_records;
mod describe;
mod placing;
mod update;

use std::collections::BTreeMap;

use metadata::plan::TopicWarning;
use metadata::{DoubtStatus, TopicConfigDescription};
use model::{BrokerId, Offset, PartitionIndex, Term, TopicId, TopicName};

use crate::{At, PartitionError};

pub use accept_loss::LossAcceptance;
pub use create::{BROKERS_WAIT_MAX, TopicPlanner};
pub(crate) use placing::PendingPlacements;
pub use update::ConfigListEdit;

/// A request to create a topic.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopic {
    pub name: TopicName,
    /// How many partitions it has; `None`: the broker's default.
    pub partitions: Option<u32>,
    /// `None`: 3, or the number of brokers if smaller, counting initial brokers that have not registered yet.
    pub replication_factor: Option<u16>,
    /// Each partition's brokers, preferred leader first; this also sets the partition and replica counts. `None`
    /// spreads them evenly.
    pub placement: Option<Vec<Vec<BrokerId>>>,
    /// The configs it overrides.
    pub configs: BTreeMap<String, String>,
    /// Only check; create nothing.
    pub validate_only: bool,
}

/// A topic that was created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicCreation {
    /// The topic; where nothing was to be created, as it would be.
    pub topic: TopicDetails,
    /// What the user may not expect.
    pub warning: Option<TopicWarning>,
}

/// A topic.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDetails {
    pub name: TopicName,
    /// This incarnation; `None` for a topic that was only checked.
    pub id: Option<TopicId>,
    /// Whether it belongs to the queues or to another service: clients cannot write, trim or delete it.
    pub is_internal: bool,
    /// How many replicas each partition was placed on.
    pub replication_factor: u16,
    /// The partitions, in order.
    pub partitions: Vec<PartitionDetails>,
    /// Every config, set or not; empty where configs were not asked for.
    pub configs: Vec<TopicConfigDescription>,
}

/// A partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDetails {
    pub partition: PartitionIndex,
    pub leader: Option<BrokerId>,
    /// Whether the leader had recent contact. Without a quorum the last leader stays listed.
    pub hears_leader: bool,
    /// The first is the preferred leader.
    pub replicas: Vec<BrokerId>,
    pub in_sync: Vec<BrokerId>,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// The leader's term.
    pub term: Term,
    /// Brokers that a move is adding; included in `replicas`.
    pub adding: Vec<BrokerId>,
    /// Brokers that a move is removing; not in `replicas`.
    pub removing: Vec<BrokerId>,
    /// The number of reassignments.
    pub epoch: u64,
    /// Bytes on this broker's disk.
    pub bytes: u64,
    /// Whether the offsets are those of a replica here that leads or is in sync. Otherwise they are zero or may be behind.
    pub has_current_offsets: bool,
    /// Why it does not serve here, where it does not.
    pub problem: Option<At<PartitionError>>,
    /// The replicas that may have forgotten, or have lost, what they acknowledged before a power cut.
    pub doubts: Vec<DoubtDetails>,
}

/// A replica that was on `page-cache` in a power cut.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DoubtDetails {
    pub broker: BrokerId,
    /// The run of its data directory at which that arose.
    pub since: u64,
    pub state: DoubtStatus,
}

/// A page of topics, sorted by name, without their configs.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicListing {
    pub topics: Vec<TopicDetails>,
    /// The `after` argument for the next page; `None` on the last page.
    pub next_after: Option<TopicName>,
}

/// Topics asked for by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicLookup {
    /// Those that exist, without their configs.
    pub topics: Vec<TopicDetails>,
    /// The names that no topic has.
    pub unknown: Vec<TopicName>,
}
