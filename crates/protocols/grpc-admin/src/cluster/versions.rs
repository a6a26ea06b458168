//! Collects the brokers' versions. Every release names its own in `DescribeCluster`, and its formats in the handshake.

use std::time::Duration;

use broker::ClusterMember;
use futures_util::FutureExt;
use futures_util::future::join_all;
use grpc_api::access::GrpcCaller;
use grpc_api::numbers::broker_id;
use model::BrokerId;
use rpc::v1;
use tokio::time::timeout;

use super::ClusterService;

/// How long another broker may take to name its version.
const VERSION_WAIT_MAX: Duration = Duration::from_secs(2);

impl ClusterService {
    pub(super) async fn versions(
        &self,
        _: &GrpcCaller,
        _: v1::DescribeVersionsRequest,
    ) -> Result<v1::DescribeVersionsResponse, v1::Error> {
        let members = self.broker.cluster_members().into_iter();
        let brokers = join_all(members.map(|member| self.version_info(member))).await;
        Ok(v1::DescribeVersionsResponse {
            metadata_format: self.broker.metadata_version().into(),
            // `None` is the least, so one unknown format makes the result unknown.
            peer_format: brokers.iter().map(|one| one.peer_format).min().flatten(),
            brokers,
        })
    }

    async fn version_info(&self, member: ClusterMember) -> v1::BrokerVersionInfo {
        let formats = self.broker.formats_of(member.id);
        let version = match formats {
            Some(_) => self.version_of(member.id).await,
            None => None,
        };
        v1::BrokerVersionInfo {
            id: broker_id(member.id),
            version,
            metadata_format: formats.map(|formats| formats.metadata.into()),
            peer_format: formats.map(|formats| formats.peer),
        }
    }

    async fn version_of(&self, broker: BrokerId) -> Option<String> {
        if broker == self.broker.settings().identity.broker {
            return Some(self.version.clone());
        }
        let forward = self.forward.for_broker();
        let mut client = forward.cluster(&forward.broker(broker)?).ok()?;
        let request = forward.request(v1::DescribeClusterRequest {}, None);
        let answer = timeout(VERSION_WAIT_MAX, client.describe_cluster(request).boxed()).await;
        Some(answer.ok()?.ok()?.into_inner().version)
    }
}
