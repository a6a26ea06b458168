//! Opens the local metadata replica, which says which partitions belong here.

use std::sync::Arc;

use replication::{Replication, StateGroup};

use super::state_group::{self, StateGroupId};
use crate::cluster_gossip::ClusterGossip;
use crate::partitions::stored_groups;
use crate::state::ClusterMachine;
use crate::{Formation, StartError};

/// The group that replicates the cluster's state.
const METADATA: StateGroupId = StateGroupId {
    number: 0,
    name: "metadata",
};

/// Opens the metadata group.
///
/// # Errors
/// [`StartError::Metadata`] if the group cannot be opened. For damage on a standalone broker, it names the file and
/// byte.
pub(super) async fn open(
    replication: &Arc<Replication>,
    gossip: &Arc<dyn ClusterGossip>,
    formation: Formation,
) -> Result<StateGroup<ClusterMachine>, StartError> {
    check_not_lost(replication).await?;
    let opened = state_group::open(replication, gossip, formation, METADATA, None).await;
    opened.map_err(|error| StartError::Metadata {
        reason: error.to_string(),
    })
}

/// Refuses to start if the directory has partitions but no metadata. The partitions would be deleted as leftovers, and
/// a newly bootstrapped metadata group would vote without its lost state.
async fn check_not_lost(replication: &Arc<Replication>) -> Result<(), StartError> {
    let partitions = stored_groups(replication).await?.len();
    let shared = replication.clone();
    let looked = replication::process::blocking(move || shared.has_state_group(METADATA.name));
    let failed = |reason: String| StartError::Directory { reason };
    let is_there = looked
        .await
        .map_err(|error| failed(error.to_string()))?
        .map_err(|error| failed(error.to_string()))?;
    if partitions > 0 && !is_there {
        return Err(StartError::MetadataLost { partitions });
    }
    Ok(())
}
