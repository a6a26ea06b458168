//! Admin API for topics, consumer groups, queues, exchanges, the cluster and its security.

mod access;
mod amqp_users;
mod catalog;
mod cluster;
mod compaction;
mod description;
mod exchanges;
mod group_summaries;
mod groups;
mod health;
mod moves;
mod offsets;
mod queue_description;
mod queue_summaries;
mod queues;
mod summaries;
mod topic_summaries;
mod topics;
mod transactions;
mod users;
mod versions;
mod vhosts;

pub use access::{AccessReport, AccessVerdict, ClosedChanged, RulesChanged, SecurityStatus};
pub use amqp_users::{AmqpPassword, AmqpUserUpdate, VhostPermission};
pub use cluster::{BrokerDescription, BrokerState, ClusterDescription};
pub use compaction::{
    CompactedReplica, CompactionOrder, CompactionStatistics, ErasureOrders, ErasureProgress,
    FormerReplica, KeyErasure,
};
pub use description::{
    ConfigDescription, DoubtState, PartitionDescription, ReplicaDoubt, TopicDescription,
};
pub use exchanges::{
    BindingDescription, BindingDestination, ExchangeDescription, ExchangeMessage, RouteHop,
    RoutedMessage,
};
pub use group_summaries::{
    ConsumerProgress, GroupLagHistory, GroupLagPoint, GroupLagSpan, GroupLagSummary, GroupSearch,
    GroupSearchOrder, GroupSearchState,
};
pub use groups::{
    GroupDescription, GroupListing, GroupListings, GroupMember, GroupPartition, ResetOffset,
    ResetTo,
};
pub use health::{BrokerUsage, ClusterFinding, ClusterFindings};
pub use moves::{
    LeaderMove, Move, MoveState, PlannedDecommission, PlannedDrain, Reassigned, Reassignment,
    Rebalance,
};
pub use offsets::{OffsetPosition, OffsetsError};
pub use queue_description::{
    DeadLetterAction, MessageCounts, OverflowAction, QueueDescription, QueueOptions,
    QueuePartitionDescription,
};
pub use queue_summaries::{
    ConsumerDescription, MessageRates, QueueActivity, QueueHistoryPoint, QueueSearch,
    QueueSearchOrder, QueueSearchState, QueueUsage,
};
pub use queues::{CreatedQueue, NewQueue, QueueStart};
pub use summaries::{SummaryCoverage, SummaryList, SummaryRates};
pub use topic_summaries::{TopicSearch, TopicSearchOrder, TopicSearchState, TopicUsage};
pub use topics::{AcceptedLoss, CreatedTopic, LogStart, NewTopic, TopicChange};
pub use transactions::{TransactionDescription, TransactionListing, TransactionListings};
pub use users::{TokenDescription, UserDescription, UserUpdate};
pub use versions::{BrokerVersion, ClusterVersions};
pub use vhosts::{ConnectionDescription, PolicyDescription, VhostOptions};

use tonic::{Request, Response, Status};

use crate::call_error::CallError;
use crate::client::Client;
use crate::unary::{RetryPolicy, ServiceClient};

/// Manages topics, consumer groups, queues, exchanges and the cluster. If a broker is unavailable, a call tries others
/// until the request timeout. A non-idempotent change that may already have been applied is not retried.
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
    /// Of queues, exchanges and policies. Empty is `/`.
    vhost: String,
    /// See [`Admin::pending_brokers`].
    pending: access::PendingBrokers,
}

impl Admin {
    pub(crate) fn new(client: Client) -> Self {
        let vhost = String::new();
        let pending = access::PendingBrokers::default();
        Self {
            client,
            vhost,
            pending,
        }
    }

    /// Selects the vhost for queues, exchanges and policies. The default is `/`.
    #[must_use]
    pub fn in_vhost(self, vhost: &str) -> Self {
        let vhost = vhost.to_owned();
        Self { vhost, ..self }
    }

    /// Makes a call with [`RetryPolicy::Always`].
    async fn idempotent<A: ServiceClient, M: Clone, R>(
        &self,
        message: M,
        send: impl AsyncFn(&mut A, Request<M>) -> Result<Response<R>, Status>,
    ) -> Result<R, CallError> {
        self.client.call(RetryPolicy::Always, message, send).await
    }

    /// Makes a call with [`RetryPolicy::IfNotDone`].
    async fn at_most_once<A: ServiceClient, M: Clone, R>(
        &self,
        message: M,
        send: impl AsyncFn(&mut A, Request<M>) -> Result<Response<R>, Status>,
    ) -> Result<R, CallError> {
        self.client
            .call(RetryPolicy::IfNotDone, message, send)
            .await
    }

    /// Reports an invalid part of a response as malformed.
    fn checked<T>(&self, read: Result<T, impl ToString>) -> Result<T, CallError> {
        read.map_err(|problem| self.client.malformed(problem.to_string()))
    }
}
