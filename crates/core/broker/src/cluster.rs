//! Cluster administration and description.

mod change;
mod contact;
mod describe;
mod faults;
pub(crate) mod leaders;
mod lost;
mod moves;
mod needed;
mod nodes;
mod previews;
mod replicate;
mod topic_health;
mod transfer;
mod unevenness;

pub use change::{ReassignmentRequest, RebalanceSummary};
pub(crate) use describe::expected_in_sync;
pub use describe::{BrokerOverview, ClusterOverview};
pub use faults::FaultyPartition;
pub use moves::{LeadershipMove, ReplicaMove, ReplicaMoveState};
pub use nodes::{ClusterMember, KafkaNode, NewestFormats};
pub use previews::DrainPreview;
pub use topic_health::{TopicHealth, TopicOutline};
