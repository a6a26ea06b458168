//! Determines a data directory's cluster and replica id before its Raft groups open.

use std::time::Duration;

use broker::Broker;
use model::{ClusterId, ReplicaId};
use thiserror::Error;
use tokio::time::{Instant, sleep};

use crate::data_directory::{ClusterBinding, DataDirectory, DirectoryError};
use crate::settings::Settings;

/// Number of initial brokers of a standalone broker's cluster.
const STANDALONE_BROKERS: u32 = 1;

/// A Raft group reports its stored voters a moment after it is open, unless it has none or has stopped.
const VOTERS_WAIT_MAX: Duration = Duration::from_secs(5);
const VOTERS_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The settings conflict with the data directory's membership.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum MembershipError {
    /// The cluster has other brokers, but `cluster_peers` is not set.
    #[error(
        "the data directory belongs to cluster {cluster}, which has other brokers, but cluster_peers is not set; list \
         them with --cluster-peers, or choose an empty directory with --data"
    )]
    NeedsPeers { cluster: ClusterId },
    /// With these settings, broker 0 would found another cluster on an empty disk.
    #[error(
        "the cluster has several brokers, but broker 0 is the only initial broker in its settings, so it would found a \
         second cluster after its disk was replaced; list all brokers in --cluster-peers, or set --initial-brokers to \
         their number"
    )]
    SoleFounder,
}

/// Rejects the settings with which broker 0 founds a cluster by itself, once other brokers vote on its metadata.
pub(crate) async fn check_founder(
    settings: &Settings,
    broker: &Broker,
) -> Result<(), MembershipError> {
    if settings.id != 0 || settings.initial_brokers != STANDALONE_BROKERS {
        return Ok(());
    }
    let deadline = Instant::now() + VOTERS_WAIT_MAX;
    while broker.metadata_voter_count() == 0 && Instant::now() < deadline {
        sleep(VOTERS_POLL_INTERVAL).await;
    }
    match broker.metadata_voter_count() > 1 {
        true => Err(MembershipError::SoleFounder),
        false => Ok(()),
    }
}

/// Rejects the absence of peers for a cluster of several brokers.
pub(crate) fn check_settings(
    settings: &Settings,
    directory: &DataDirectory,
) -> Result<(), MembershipError> {
    let bond = directory.bond();
    let began_alone = bond.initial_brokers() == Some(STANDALONE_BROKERS);
    match (settings.is_standalone(), bond.cluster()) {
        (true, Some(cluster)) if !began_alone => Err(MembershipError::NeedsPeers { cluster }),
        _ => Ok(()),
    }
}

/// The replica id of a standalone broker. It matches the id that its cluster issues later: broker 0 is the initial
/// broker and gets 0, any other is the first to join and gets 1.
pub(crate) fn standalone_replica_id(settings: &Settings, directory: &DataDirectory) -> ReplicaId {
    let issued_later = ReplicaId::new(u64::from(settings.id.min(STANDALONE_BROKERS)));
    directory.bond().replica().unwrap_or(issued_later)
}

/// Records the cluster that a standalone broker has formed.
pub(crate) fn record_standalone_cluster(
    directory: &DataDirectory,
    cluster: Option<ClusterId>,
    replica: ReplicaId,
) -> Result<(), DirectoryError> {
    let Some(cluster) = cluster else {
        return Ok(());
    };
    directory.join(ClusterBinding::Member {
        cluster,
        replica,
        initial_brokers: Some(STANDALONE_BROKERS),
    })
}
