//! Describes the cluster and its brokers.

use std::num::NonZeroU32;

use model::{BrokerId, TopicName};
use rpc::v1;

use super::Admin;
use super::description::TopicDescription;
use crate::call_error::CallError;
use crate::unary::Clusters;
use crate::wire::{self, Problem};

/// The cluster as one broker sees it.
#[derive(Clone, Debug)]
pub struct ClusterDescription {
    /// The cluster id.
    pub cluster_id: String,
    /// The broker that answered.
    pub broker: BrokerId,
    /// Every broker.
    pub brokers: Vec<BrokerDescription>,
    /// Number of topics.
    pub topics: u64,
    /// Number of partitions.
    pub partitions: u64,
    /// The largest message that the responding broker accepts or sends, in bytes.
    pub message_bytes_max: u64,
    /// The responding broker's version.
    pub version: String,
    /// Number of partitions with fewer in-sync replicas than they should have.
    pub under_replicated: u64,
    /// Number of partitions without a leader.
    pub leaderless: u64,
    /// Number of partitions with a replica in doubt: it may have lost acknowledged records in a power cut.
    pub in_doubt: u64,
    /// Number of partitions with a replica that restarted after an operator accepted such a loss.
    pub lossy: u64,
}

/// A broker.
#[derive(Clone, Debug)]
pub struct BrokerDescription {
    /// The broker id.
    pub id: BrokerId,
    /// The address for clients.
    pub grpc_address: String,
    /// The address for other brokers.
    pub peer_address: String,
    /// The failure domain; empty if unset.
    pub rack: String,
    /// The broker's state.
    pub state: BrokerState,
    /// Number of partitions it leads.
    pub leaders: u64,
    /// Number of those leaderships that cannot be transferred: there is no other replica, or all brokers are stopping.
    pub leads_alone: u64,
    /// Number of replicas it hosts, including those that are moving to it or away from it.
    pub replicas: u64,
    /// Size of its data directory in bytes; `None` if not reported.
    pub disk_bytes: Option<u64>,
    /// Number of partitions that have no quorum of in-sync replicas without this broker. Zero if all brokers are
    /// stopping.
    pub needed_by: u64,
    /// The same for the cluster's metadata.
    pub is_needed_by_metadata: bool,
    /// If it is unreachable: the number of partitions with a replica on it that have no quorum on the other brokers.
    pub must_return_for: u64,
}

/// A broker's state. If several apply, the last one in this list is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerState {
    /// Serves normally.
    Active,
    /// Receives no leaderships until it restarts.
    Drained,
    /// Its replicas are moving to other brokers.
    Decommissioning,
    /// The responding broker has no contact with it.
    Unreachable,
    /// Hosts no replicas and receives no new ones.
    Decommissioned,
}

impl BrokerState {
    /// The state as one machine-readable word.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Drained => "drained",
            Self::Decommissioning => "decommissioning",
            Self::Unreachable => "unreachable",
            Self::Decommissioned => "decommissioned",
        }
    }

    /// Maps unknown states to `Active`.
    fn read(number: i32) -> Self {
        match v1::BrokerState::try_from(number).unwrap_or_default() {
            v1::BrokerState::Unspecified | v1::BrokerState::Active => Self::Active,
            v1::BrokerState::Drained => Self::Drained,
            v1::BrokerState::Decommissioning => Self::Decommissioning,
            v1::BrokerState::Unreachable => Self::Unreachable,
            v1::BrokerState::Decommissioned => Self::Decommissioned,
        }
    }
}

impl Admin {
    /// Returns the cluster's id, brokers and limits.
    pub async fn describe_cluster(&self) -> Result<ClusterDescription, CallError> {
        let request = v1::DescribeClusterRequest {};
        let answer = self.idempotent(request, Clusters::describe_cluster).await?;
        self.client.checked(read_cluster(answer))
    }

    /// Lists all brokers.
    pub async fn list_brokers(&self) -> Result<Vec<BrokerDescription>, CallError> {
        let request = v1::ListBrokersRequest {};
        let answer = self.idempotent(request, Clusters::list_brokers).await?;
        self.client.checked(read_brokers(answer.brokers))
    }

    /// Returns a topic with its partitions, without configs; `None` if it does not exist.
    pub async fn find_topic(&self, name: &str) -> Result<Option<TopicDescription>, CallError> {
        let found = self.find_topics(vec![name.to_owned()]).await?;
        Ok(found.into_iter().find(|topic| topic.name == name))
    }

    /// Returns the named topics that exist, with their partitions, without configs. An empty list returns no topics.
    pub async fn find_topics(
        &self,
        names: Vec<String>,
    ) -> Result<Vec<TopicDescription>, CallError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let found = self.describe_partitions(names, false).await?.into_iter();
        found.map(|info| self.topic(Some(info))).collect()
    }

    /// Returns a topic's partition count. Creates a missing topic if the broker allows that.
    pub(crate) async fn partitions_to_produce_to(
        &self,
        name: &TopicName,
    ) -> Result<NonZeroU32, CallError> {
        let names = vec![name.to_string()];
        let topics = self.describe_partitions(names, true).await?;
        let mut topics = topics.into_iter();
        let topic = topics.find(|topic| topic.name == name.as_str());
        let partitions = topic.and_then(|topic| u32::try_from(topic.partitions.len()).ok());
        let partitions = partitions.and_then(NonZeroU32::new);
        partitions.ok_or_else(|| {
            self.client
                .malformed(format!("no partitions listed for topic {name}"))
        })
    }

    async fn describe_partitions(
        &self,
        topics: Vec<String>,
        create_missing: bool,
    ) -> Result<Vec<v1::TopicInfo>, CallError> {
        let request = v1::DescribePartitionsRequest {
            topics,
            create_missing,
        };
        let answer = self
            .idempotent(request, Clusters::describe_partitions)
            .await?;
        Ok(answer.topics)
    }
}

fn read_cluster(answer: v1::DescribeClusterResponse) -> Result<ClusterDescription, Problem> {
    Ok(ClusterDescription {
        cluster_id: answer.cluster_id,
        broker: wire::broker(answer.broker)?,
        brokers: read_brokers(answer.brokers)?,
        topics: wire::count("topics", answer.topics)?,
        partitions: wire::count("partitions", answer.partitions)?,
        message_bytes_max: wire::count("message_bytes_max", answer.message_bytes_max)?,
        version: answer.version,
        under_replicated: wire::count("under_replicated", answer.under_replicated)?,
        leaderless: wire::count("leaderless", answer.leaderless)?,
        in_doubt: wire::count("in_doubt", answer.in_doubt)?,
        lossy: wire::count("lossy", answer.lossy)?,
    })
}

fn read_brokers(brokers: Vec<v1::BrokerInfo>) -> Result<Vec<BrokerDescription>, Problem> {
    brokers.into_iter().map(read_broker).collect()
}

pub(super) fn read_broker(info: v1::BrokerInfo) -> Result<BrokerDescription, Problem> {
    Ok(BrokerDescription {
        id: wire::broker(info.id)?,
        grpc_address: info.grpc_address,
        peer_address: info.peer_address,
        rack: info.rack,
        state: BrokerState::read(info.state),
        leaders: wire::count("leaders", info.leaders)?,
        leads_alone: wire::count("leads_alone", info.leads_alone)?,
        replicas: wire::count("replicas", info.replicas)?,
        disk_bytes: wire::known_count("disk_bytes", info.disk_bytes)?,
        needed_by: wire::count("needed_by", info.needed_by)?,
        is_needed_by_metadata: info.is_needed_by_metadata,
        must_return_for: wire::count("must_return_for", info.must_return_for)?,
    })
}
