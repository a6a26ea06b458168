//! Reads a broker's last registration from its data directory, before any log is opened.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::BrokerRecord;
use model::{BrokerId, ReplicaId};
use replication::offline::StoredGroupName;
use segment_log::disk::Disk;
use segment_log::salvage::SalvageDirectory;

use crate::plan::METADATA;
use crate::state_group::StateHistory;
use crate::{OfflineRepairError, cluster_state};

/// What the directory's copy of the metadata holds of this broker. Changes nothing, and blocks.
///
/// # Errors
/// The metadata is unreadable, or lacks entries.
pub fn last_registration(
    disk: Arc<dyn Disk>,
    broker: BrokerId,
) -> Result<Option<BrokerRecord>, OfflineRepairError> {
    let path = StoredGroupName::State(METADATA.to_owned()).path();
    let directory = SalvageDirectory::open_logs(disk, &|log| log == path)?;
    // The replica id only goes into replacement entries, which are never written.
    let history = StateHistory::read(&directory, METADATA, ReplicaId::new(0))?;
    let state = cluster_state::replay(&history, None, &BTreeSet::new())?;
    Ok(state.broker(broker).cloned())
}
