//! The `Cluster` service: cluster description, leadership transfers and replica moves.

pub(crate) mod move_sizes;
pub(crate) mod movements;
mod versions;

use std::collections::HashSet;
use std::sync::Arc;

use broker::Broker;
use grpc_api::access::GrpcCaller;
use grpc_api::forward::{Forwarder, LeaderHints};
use grpc_api::{GrpcApiSettings, numbers, served};
use model::TopicName;
use model::access::{Operation, QuotaKey, Resource};
use rpc::v1;
use rpc::v1::cluster_server::Cluster;

use crate::topic::describe;

pub(crate) struct ClusterService {
    hints: LeaderHints,
    forward: Forwarder,
    broker: Arc<Broker>,
    message_bytes_max: i64,
    version: String,
}

impl ClusterService {
    pub(crate) fn new(broker: Arc<Broker>, forward: Forwarder, settings: &GrpcApiSettings) -> Self {
        Self::register_meters();
        Self {
            hints: LeaderHints::new(Arc::clone(&broker)),
            forward,
            broker,
            message_bytes_max: i64::try_from(settings.message_bytes_max).unwrap_or(i64::MAX),
            version: settings.version.clone(),
        }
    }

    fn describe(&self) -> v1::DescribeClusterResponse {
        let cluster = self.broker.describe_cluster();
        v1::DescribeClusterResponse {
            cluster_id: cluster.cluster.map(|id| id.to_string()).unwrap_or_default(),
            broker: numbers::broker_id(cluster.broker),
            brokers: cluster.brokers.iter().map(describe::broker).collect(),
            topics: numbers::count(cluster.topics),
            partitions: numbers::count(cluster.partitions),
            message_bytes_max: self.message_bytes_max,
            version: self.version.clone(),
            under_replicated: numbers::count(cluster.under_replicated),
            leaderless: numbers::count(cluster.leaderless),
            in_doubt: numbers::count(cluster.in_doubt),
            lossy: numbers::count(cluster.lossy),
        }
    }

    async fn partitions(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribePartitionsRequest,
    ) -> Result<v1::DescribePartitionsResponse, v1::Error> {
        // A repeated name would repeat all its partitions in the response.
        let mut seen = HashSet::new();
        let distinct = request.topics.iter().filter(|name| seen.insert(*name));
        let names: Result<Vec<_>, _> = distinct.map(|name| TopicName::new(name)).collect();
        let names = names?;
        if names.is_empty() {
            caller.check_admitted()?;
        }
        for name in &names {
            caller
                .check(Operation::Describe, Resource::topic(name.as_str()))
                .await?;
        }
        if request.create_missing {
            for name in &names {
                if self.broker.partition_count(name).is_none() {
                    caller.throttle(Some(QuotaKey::TopicChanges)).await?;
                    caller.partitions_or_create(name).await?;
                }
            }
        }
        let mut found = self
            .broker
            .describe_topics((!names.is_empty()).then_some(&names[..]));
        if names.is_empty() {
            found
                .topics
                .retain(|topic| caller.may_describe(topic.name.as_str()));
            caller.check_still_admitted()?;
        }
        Ok(v1::DescribePartitionsResponse {
            topics: found.topics.into_iter().map(describe::topic).collect(),
            unknown: found.unknown.iter().map(ToString::to_string).collect(),
        })
    }

    async fn overview(
        &self,
        _: &GrpcCaller,
        _: v1::DescribeClusterRequest,
    ) -> Result<v1::DescribeClusterResponse, v1::Error> {
        Ok(self.describe())
    }

    async fn brokers(
        &self,
        _: &GrpcCaller,
        _: v1::ListBrokersRequest,
    ) -> Result<v1::ListBrokersResponse, v1::Error> {
        let brokers = self.describe().brokers;
        Ok(v1::ListBrokersResponse { brokers })
    }
}

served! {
    impl Cluster for ClusterService by call_refreshed {}
    "DescribeCluster" describe_cluster(DescribeClusterRequest) -> DescribeClusterResponse => overview;
    "DescribeVersions" describe_versions(DescribeVersionsRequest) -> DescribeVersionsResponse => versions;
    "ListBrokers" list_brokers(ListBrokersRequest) -> ListBrokersResponse => brokers;
    "DescribePartitions" describe_partitions(DescribePartitionsRequest) -> DescribePartitionsResponse => partitions;
    "TransferLeadership" transfer_leadership(TransferLeadershipRequest) -> TransferLeadershipResponse => transfer(deadline);
    "ReassignPartitions" reassign_partitions(ReassignPartitionsRequest) -> ReassignPartitionsResponse => reassign;
    "Rebalance" rebalance(RebalanceRequest) -> RebalanceResponse => even_out;
    "Drain" drain(DrainRequest) -> DrainResponse => drain_broker;
    "Undrain" undrain(UndrainRequest) -> UndrainResponse => undrain_broker;
    "Decommission" decommission(DecommissionRequest) -> DecommissionResponse => decommission_broker;
    "ListMoves" list_moves(ListMovesRequest) -> ListMovesResponse => moves(deadline);
}
