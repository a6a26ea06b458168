//! The groups of one coordinator, as they are replicated. Changed by [`CoordinatorState::apply`] alone.

mod change;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::GroupName;
use serde::{Deserialize, Serialize};

use super::PartitionId;
use super::group::GroupRecord;
use super::offsets::OffsetAndMetadata;

pub(crate) use change::{CoordinatorChange, CoordinatorEntry, changes};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CoordinatorState {
    /// The number of applied entries. An entry decided against another version is ignored.
    pub(crate) version: u64,
    /// The newest metadata log index that any decision used.
    pub(crate) metadata: u64,
    pub(crate) groups: BTreeMap<GroupName, StoredGroup>,
}

/// A group and its committed offsets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredGroup {
    pub(crate) group: Arc<GroupRecord>,
    pub(crate) offsets: BTreeMap<PartitionId, OffsetAndMetadata>,
}

impl CoordinatorState {
    /// Applies an entry if it was decided against this version; returns whether it was.
    pub(crate) fn apply(&mut self, entry: CoordinatorEntry) -> bool {
        if entry.version != self.version {
            return false;
        }
        self.version += 1;
        self.metadata = self.metadata.max(entry.metadata);
        for change in entry.changes {
            self.change(change);
        }
        true
    }

    fn change(&mut self, change: CoordinatorChange) {
        match change {
            CoordinatorChange::Group { name, group } => {
                let kept = self.groups.entry(name).or_default();
                group.apply(Arc::make_mut(&mut kept.group));
            }
            CoordinatorChange::Commit { name, offsets } => {
                self.groups.entry(name).or_default().offsets.extend(offsets);
            }
            CoordinatorChange::Forget { name, partitions } => {
                if let Some(kept) = self.groups.get_mut(&name) {
                    kept.offsets.retain(|of, _| !partitions.contains(of));
                }
            }
            CoordinatorChange::Remove { name } => drop(self.groups.remove(&name)),
        }
    }
}
