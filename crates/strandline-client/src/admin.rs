//! Admin API for topics, consumer groups, the cluster and its security.

mod access;
mod cluster;
mod description;
mod groups;
mod moves;
mod offsets;
mod topics;
mod users;

pub use access::{AccessReport, AccessVerdict, ClosedChanged, RulesChanged, SecurityStatus};
pub use cluster::{BrokerDescription, BrokerState, ClusterDescription};
pub use description::{
    ConfigDescription, DoubtState, PartitionDescription, ReplicaDoubt, TopicDescription,
};
pub use groups::{
    GroupDescription, GroupListing, GroupListings, GroupMember, GroupPartition, ResetOffset,
    ResetTo,
};
pub use moves::{LeaderMove, Move, MoveState, Reassigned, Reassignment, Rebalance};
pub use offsets::{OffsetPosition, OffsetsError};
pub use topics::{AcceptedLoss, CreatedTopic, LogStart, NewTopic, TopicChange};
pub use users::{TokenDescription, UserDescription, UserUpdate};

use crate::client::Client;

/// Manages topics, consumer groups and the cluster. If a broker is unavailable, a call tries others until the request
/// timeout. A non-idempotent change that may already have been applied is not retried.
///
/// ```no_run
/// use strandline_client::{Client, NewTopic};
///
/// # async fn create() -> Result<(), Box<dyn std::error::Error>> {
/// let client = Client::connect("127.0.0.1:7700")?;
/// let orders = NewTopic {
///     name: "orders".to_owned(),
///     partitions: Some(12),
///     ..NewTopic::default()
/// };
/// client.admin().create_topic(orders).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Admin {
    client: Client,
}

impl Admin {
    pub(crate) fn new(client: Client) -> Self {
        Self { client }
    }
}
