//! The groups of one coordinator, as they are replicated. Changed by [`CoordinatorState::apply`] alone.

mod change;
mod offset_table;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::GroupName;
use serde::{Deserialize, Serialize};

use super::group::GroupRecord;
use super::offsets::{GROUP_WITH_OFFSETS_BYTES, OffsetAndMetadata};
use super::pending_offsets::{GroupAndProducer, PendingOffsets};
use super::transactions::TransactionTable;

pub(crate) use change::{CoordinatorChange, CoordinatorEntry, changes};
use offset_table::OffsetTable;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "CoordinatorSnapshot")]
pub(crate) struct CoordinatorState {
    /// The number of applied entries. An entry decided against another version is ignored.
    pub(crate) version: u64,
    /// The newest metadata log index that any decision used.
    pub(crate) metadata: u64,
    pub(crate) groups: BTreeMap<GroupName, StoredGroup>,
    /// The sum of [`StoredGroup::offset_bytes`].
    #[serde(skip)]
    pub(crate) offset_bytes: u64,
    /// The sum of [`GroupRecord::memory`].
    #[serde(skip)]
    pub(crate) member_bytes: usize,
    /// This and `pending` follow the other fields in a snapshot of version 2.
    #[serde(skip)]
    pub(crate) transactions: TransactionTable,
    #[serde(skip)]
    pub(crate) pending: BTreeMap<GroupAndProducer, PendingOffsets>,
    #[serde(skip)]
    pub(crate) pending_bytes: u64,
}

/// The stored fields of [`CoordinatorState`], in the same order.
#[derive(Deserialize)]
struct CoordinatorSnapshot {
    version: u64,
    metadata: u64,
    groups: BTreeMap<GroupName, StoredGroup>,
}

impl From<CoordinatorSnapshot> for CoordinatorState {
    fn from(stored: CoordinatorSnapshot) -> Self {
        Self {
            version: stored.version,
            metadata: stored.metadata,
            offset_bytes: stored.groups.values().map(StoredGroup::offset_bytes).sum(),
            member_bytes: stored.groups.values().map(|it| it.group.memory()).sum(),
            groups: stored.groups,
            ..Self::default()
        }
    }
}

/// A group and its committed offsets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredGroup {
    pub(crate) group: Arc<GroupRecord>,
    pub(crate) offsets: OffsetTable,
}

impl StoredGroup {
    /// The approximate memory of its offsets.
    fn offset_bytes(&self) -> u64 {
        let each = self.offsets.values().map(OffsetAndMetadata::bytes);
        self.base_bytes() + each.sum::<u64>()
    }

    fn base_bytes(&self) -> u64 {
        u64::from(!self.offsets.is_empty()) * GROUP_WITH_OFFSETS_BYTES
    }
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
                self.member_bytes -= kept.group.memory();
                group.apply(Arc::make_mut(&mut kept.group));
                self.member_bytes += kept.group.memory();
            }
            CoordinatorChange::Commit { name, offsets } => {
                let kept = self.groups.entry(name).or_default();
                self.offset_bytes -= kept.base_bytes();
                for (partition, offset) in offsets {
                    self.offset_bytes += offset.bytes();
                    let old = kept.offsets.insert(partition, offset);
                    self.offset_bytes -= old.map_or(0, |old| old.bytes());
                }
                self.offset_bytes += kept.base_bytes();
            }
            CoordinatorChange::Forget { name, partitions } => {
                if let Some(kept) = self.groups.get_mut(&name) {
                    self.offset_bytes -= kept.base_bytes();
                    let gone = partitions.iter().filter_map(|of| kept.offsets.remove(of));
                    self.offset_bytes -= gone.map(|old| old.bytes()).sum::<u64>();
                    self.offset_bytes += kept.base_bytes();
                }
            }
            CoordinatorChange::Transaction { id, record } => self.transactions.put(id, record),
            CoordinatorChange::Pending { key, offsets } => self.put_pending(key, offsets),
            CoordinatorChange::Remove { name } => {
                let gone = self.groups.remove(&name).unwrap_or_default();
                self.offset_bytes -= gone.offset_bytes();
                self.member_bytes -= gone.group.memory();
            }
        }
    }
}
