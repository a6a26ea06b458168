//! Determines a data directory's cluster and replica id before its Raft groups open.

use model::{ClusterId, ReplicaId};
use thiserror::Error;

use crate::data_directory::{Bond, DataDirectory, DirectoryError};
use crate::settings::Settings;

/// Number of initial brokers of a standalone broker's cluster.
const ALONE: u32 = 1;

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
    /// The directory may hold an unrecorded single-broker cluster.
    #[error(
        "the data directory was written by a standalone broker of a version that did not record its cluster; start it once \
         without cluster_peers, then with them"
    )]
    Unnoted,
}

/// Rejects a directory that may already hold an unrecorded cluster.
pub(crate) fn among_others(directory: &DataDirectory) -> Result<(), MembershipError> {
    match directory.bond() {
        Bond::Unnoted => Err(MembershipError::Unnoted),
        Bond::None | Bond::Promised { .. } | Bond::Member { .. } => Ok(()),
    }
}

/// The replica id of a standalone broker. It matches the id that its cluster issues later: broker 0 is the initial
/// broker and gets 0, any other is the first to join and gets 1.
pub(crate) fn alone(
    settings: &Settings,
    directory: &DataDirectory,
) -> Result<ReplicaId, MembershipError> {
    match directory.bond() {
        Bond::Member {
            cluster,
            initial_brokers,
            ..
        } if initial_brokers != Some(ALONE) => Err(MembershipError::NeedsPeers { cluster }),
        Bond::Promised {
            cluster,
            initial_brokers,
        } if initial_brokers != ALONE => Err(MembershipError::NeedsPeers { cluster }),
        Bond::Member { replica, .. } => Ok(replica),
        Bond::None | Bond::Unnoted | Bond::Promised { .. } => {
            Ok(ReplicaId::new(u64::from(settings.id.min(ALONE))))
        }
    }
}

/// Records the cluster that a standalone broker has formed.
pub(crate) fn note_alone(
    directory: &DataDirectory,
    cluster: Option<ClusterId>,
    replica: ReplicaId,
) -> Result<(), DirectoryError> {
    let Some(cluster) = cluster else {
        return Ok(());
    };
    directory.join(Bond::Member {
        cluster,
        replica,
        initial_brokers: Some(ALONE),
    })
}
