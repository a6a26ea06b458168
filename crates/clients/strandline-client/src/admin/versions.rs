//! The brokers' versions and the formats in force.

use model::BrokerId;
use rpc::v1;

use super::Admin;
use crate::call_error::CallError;
use crate::unary::Clusters;
use crate::wire::{self, Problem};

/// The versions and formats of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterVersions {
    /// The metadata format in force: a broker must read it to take part. It never decreases.
    pub metadata_format: u32,
    /// The newest peer format that all brokers read; `None` while one is unreachable.
    pub peer_format: Option<u32>,
    /// The brokers that are not decommissioned, by id.
    pub brokers: Vec<BrokerVersion>,
}

/// What one broker runs.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrokerVersion {
    /// The broker id.
    pub id: BrokerId,
    /// Its version, such as `0.2.0`; `None` if it did not respond.
    pub version: Option<String>,
    /// The newest metadata format that it reads; `None` if it is unreachable.
    pub metadata_format: Option<u32>,
    /// The newest peer format that it reads; `None` if it is unreachable.
    pub peer_format: Option<u32>,
}

impl Admin {
    /// Returns each broker's version and the formats in force.
    pub async fn describe_versions(&self) -> Result<ClusterVersions, CallError> {
        let request = v1::DescribeVersionsRequest {};
        let answer = self
            .idempotent(request, Clusters::describe_versions)
            .await?;
        let brokers: Result<_, _> = answer.brokers.into_iter().map(read_version).collect();
        Ok(ClusterVersions {
            metadata_format: answer.metadata_format,
            peer_format: answer.peer_format,
            brokers: self.client.checked(brokers)?,
        })
    }
}

fn read_version(info: v1::BrokerVersionInfo) -> Result<BrokerVersion, Problem> {
    Ok(BrokerVersion {
        id: wire::broker(info.id)?,
        version: info.version,
        metadata_format: info.metadata_format,
        peer_format: info.peer_format,
    })
}
