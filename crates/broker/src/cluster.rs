//! Cluster administration and description.

mod change;
mod describe;
pub(crate) mod leaders;
mod lost;
mod moves;
mod needed;
mod nodes;
mod transfer;

pub use change::{ReassignmentRequest, RebalanceSummary};
pub(crate) use describe::expected_in_sync;
pub use describe::{BrokerOverview, ClusterOverview};
pub use moves::{LeadershipMove, ReplicaMove, ReplicaMoveState};
pub use nodes::KafkaNode;
