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
pub use describe::TopicDefaults;
pub(crate) use placing::PendingPlacements;
pub use update::ConfigListEdit;

/// A request to create a topic.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateTopic {
    pub name: TopicName,
    /// The number of partitions; `None` for the broker's default.
    pub partitions: Option<u32>,
    /// `None` means 3, or the number of brokers if that is smaller. Initial brokers count even if they have not
    /// registered yet.
    pub replication_factor: Option<u16>,
    /// Each partition's brokers, preferred leader first; this also sets the partition and replica counts. `None`
    /// spreads them evenly.
    pub placement: Option<Vec<Vec<BrokerId>>>,
    /// The configs that differ from the defaults.
    pub configs: BTreeMap<String, String>,
    /// Only check; create nothing.
    pub validate_only: bool,
}

/// A topic that was created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicCreation {
    /// The new topic or, with `validate_only`, the topic as it would be.
    pub topic: TopicDetails,
    /// A warning about something that the user may not expect.
    pub warning: Option<TopicWarning>,
}

/// A topic.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDetails {
    pub name: TopicName,
    /// The topic's id; `None` if its creation was only validated.
    pub id: Option<TopicId>,
    /// Whether the topic belongs to the queues or to another service. Clients cannot write, trim or delete such a
    /// topic.
    pub is_internal: bool,
    /// How many replicas each partition was placed on.
    pub replication_factor: u16,
    /// The partitions, in order.
    pub partitions: Vec<PartitionDetails>,
    /// Every config, whether set or not. Empty if configs were not requested.
    pub configs: Vec<TopicConfigDescription>,
}

/// A partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDetails {
    pub partition: PartitionIndex,
    pub leader: Option<BrokerId>,
    /// Whether this broker had recent contact with the leader. Without a quorum, the last leader stays listed.
    pub hears_leader: bool,
    /// The brokers with a replica. The first is the preferred leader.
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
    /// Whether the offsets come from a local replica that leads or is in sync. Otherwise they are zero or may be stale.
    pub has_current_offsets: bool,
    /// Why the partition cannot serve requests on this broker, if there is a fault.
    pub problem: Option<At<PartitionError>>,
    /// The replicas that may have lost, or are known to have lost, acknowledged records in a power cut.
    pub doubts: Vec<DoubtDetails>,
}

/// A replica that may have lost acknowledged records in a power cut, for example under the durability `page-cache`.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DoubtDetails {
    pub broker: BrokerId,
    /// The run (opening) of the broker's data directory in which the doubt arose.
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
    /// The topics that exist, without their configs.
    pub topics: Vec<TopicDetails>,
    /// The names that no topic has.
    pub unknown: Vec<TopicName>,
}
