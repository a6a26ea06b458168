//! The `Cluster` service: cluster description, leadership transfers and replica moves.

pub(crate) mod movements;
mod versions;

use std::sync::Arc;

use broker::Broker;
use model::TopicName;
use model::access::{Operation, QuotaKey, Resource};
use rpc::v1;
use rpc::v1::cluster_server::Cluster;
use tonic::{Request, Response, Status};

use crate::topic::describe;
use grpc_api::GrpcApiSettings;
use grpc_api::access::GrpcCaller;
use grpc_api::deadline::Deadline;
use grpc_api::forward::Forwarder;
use grpc_api::meters::Meter;
use grpc_api::numbers;
use movements::Movements;

pub(crate) struct ClusterService {
    movements: Movements,
    forward: Forwarder,
    broker: Arc<Broker>,
    message_bytes_max: i64,
    version: String,
    meters: ClusterRpcMeters,
}

struct ClusterRpcMeters {
    describe: Meter,
    versions: Meter,
    brokers: Meter,
    partitions: Meter,
    transfer_leadership: Meter,
    reassign: Meter,
    rebalance: Meter,
    drain: Meter,
    undrain: Meter,
    decommission: Meter,
    list_moves: Meter,
}

impl ClusterService {
    pub(crate) fn new(broker: Arc<Broker>, forward: Forwarder, settings: &GrpcApiSettings) -> Self {
        Self {
            movements: Movements::new(Arc::clone(&broker)),
            forward,
            broker,
            message_bytes_max: i64::try_from(settings.message_bytes_max).unwrap_or(i64::MAX),
            version: settings.version.clone(),
            meters: ClusterRpcMeters {
                describe: Meter::of("DescribeCluster"),
                versions: Meter::of("DescribeVersions"),
                brokers: Meter::of("ListBrokers"),
                partitions: Meter::of("DescribePartitions"),
                transfer_leadership: Meter::of("TransferLeadership"),
                reassign: Meter::of("ReassignPartitions"),
                rebalance: Meter::of("Rebalance"),
                drain: Meter::of("Drain"),
                undrain: Meter::of("Undrain"),
                decommission: Meter::of("Decommission"),
                list_moves: Meter::of("ListMoves"),
            },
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

    async fn describe_partitions(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribePartitionsRequest,
    ) -> Result<v1::DescribePartitionsResponse, v1::Error> {
        let names: Result<Vec<_>, _> = request
            .topics
            .iter()
            .map(|name| TopicName::new(name))
            .collect();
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
}

#[boxed::boxed]
impl Cluster for ClusterService {
    async fn describe_cluster(
        &self,
        _request: Request<v1::DescribeClusterRequest>,
    ) -> Result<Response<v1::DescribeClusterResponse>, Status> {
        let answer = async { Ok(self.describe()) };
        self.meters
            .describe
            .call_refreshed(&self.broker, answer)
            .await
    }

    async fn describe_versions(
        &self,
        _request: Request<v1::DescribeVersionsRequest>,
    ) -> Result<Response<v1::DescribeVersionsResponse>, Status> {
        let answer = async { Ok(self.versions().await) };
        self.meters
            .versions
            .call_refreshed(&self.broker, answer)
            .await
    }

    async fn list_brokers(
        &self,
        _request: Request<v1::ListBrokersRequest>,
    ) -> Result<Response<v1::ListBrokersResponse>, Status> {
        let answer = async {
            Ok(v1::ListBrokersResponse {
                brokers: self.describe().brokers,
            })
        };
        self.meters
            .brokers
            .call_refreshed(&self.broker, answer)
            .await
    }

    async fn describe_partitions(
        &self,
        request: Request<v1::DescribePartitionsRequest>,
    ) -> Result<Response<v1::DescribePartitionsResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let answer = self.describe_partitions(&caller, request.into_inner());
        self.meters
            .partitions
            .call_refreshed(&self.broker, deadline.or_fail(answer))
            .await
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Result<Response<v1::TransferLeadershipResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let forward = self.forward.for_caller(&caller);
        let work = self
            .movements
            .transfer(&caller, request.into_inner(), forward, deadline);
        let meter = &self.meters.transfer_leadership;
        meter
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }

    async fn reassign_partitions(
        &self,
        request: Request<v1::ReassignPartitionsRequest>,
    ) -> Result<Response<v1::ReassignPartitionsResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.movements.reassign(&caller, request.into_inner());
        let meter = &self.meters.reassign;
        meter
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }

    async fn rebalance(
        &self,
        request: Request<v1::RebalanceRequest>,
    ) -> Result<Response<v1::RebalanceResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.movements.rebalance(&caller, request.into_inner());
        let meter = &self.meters.rebalance;
        meter
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }

    async fn drain(
        &self,
        request: Request<v1::DrainRequest>,
    ) -> Result<Response<v1::DrainResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.movements.drain(&caller, request.into_inner());
        let meter = &self.meters.drain;
        meter
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }

    async fn undrain(
        &self,
        request: Request<v1::UndrainRequest>,
    ) -> Result<Response<v1::UndrainResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.movements.undrain(&caller, request.into_inner());
        let meter = &self.meters.undrain;
        meter
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }

    async fn decommission(
        &self,
        request: Request<v1::DecommissionRequest>,
    ) -> Result<Response<v1::DecommissionResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let caller = GrpcCaller::of(&request)?;
        let work = self.movements.decommission(&caller, request.into_inner());
        let meter = &self.meters.decommission;
        meter
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }

    async fn list_moves(
        &self,
        request: Request<v1::ListMovesRequest>,
    ) -> Result<Response<v1::ListMovesResponse>, Status> {
        let deadline = Deadline::of(request.metadata());
        let forward = self.forward.permitted(&request);
        let work = self.movements.list(request.into_inner(), forward, deadline);
        self.meters
            .list_moves
            .call_refreshed(&self.broker, deadline.or_fail(work))
            .await
    }
}
