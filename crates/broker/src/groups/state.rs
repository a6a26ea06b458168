//! The groups of one coordinator, as they are replicated. Changed by [`Groups::apply`] alone.

mod change;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::GroupName;
use serde::{Deserialize, Serialize};

use super::PartitionId;
use super::group::Group;
use super::offsets::Committed;

pub(crate) use change::{Change, Entry, changes};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Groups {
    /// The number of applied entries. An entry decided against another version is ignored.
    pub(crate) version: u64,
    /// The newest metadata log index that any decision used.
    pub(crate) metadata: u64,
    pub(crate) groups: BTreeMap<GroupName, Kept>,
}

/// A group and its committed offsets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Kept {
    pub(crate) group: Arc<Group>,
    pub(crate) offsets: BTreeMap<PartitionId, Committed>,
}

impl Groups {
    /// Applies an entry if it was decided against this version; returns whether it was.
    pub(crate) fn apply(&mut self, entry: Entry) -> bool {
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

    fn change(&mut self, change: Change) {
        match change {
            Change::Group { name, group } => {
                let kept = self.groups.entry(name).or_default();
                group.apply(Arc::make_mut(&mut kept.group));
            }
            Change::Commit { name, offsets } => {
                self.groups.entry(name).or_default().offsets.extend(offsets);
            }
            Change::Forget { name, partitions } => {
                if let Some(kept) = self.groups.get_mut(&name) {
                    kept.offsets.retain(|of, _| !partitions.contains(of));
                }
            }
            Change::Remove { name } => drop(self.groups.remove(&name)),
        }
    }
}
