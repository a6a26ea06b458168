//! Log entries of a coordinator. They carry resulting state, not requests, so replicas stay equal even if broker
//! versions decide differently.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{GroupName, MemberId, Timestamp, TopicId, TransactionalId};
use serde::{Deserialize, Serialize};

use super::super::PartitionId;
use super::super::assign::ServerAssignor;
use super::super::classic::{ClassicGroup, ClassicMember};
use super::super::consumer::ConsumerMember;
use super::super::group::GroupRecord;
use super::super::offsets::OffsetAndMetadata;
use super::super::pending_offsets::{GroupAndProducer, PendingOffsets};
use super::super::transactions::TransactionRecord;

/// The changes of one round.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CoordinatorEntry {
    /// The state version that the round read.
    pub(crate) version: u64,
    /// The applied metadata log index at that time.
    pub(crate) metadata: u64,
    /// In this order.
    pub(crate) changes: Vec<CoordinatorChange>,
}

/// A change of one group or transactional id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CoordinatorChange {
    /// Updates the group's epoch, members or assignments.
    Group { name: GroupName, group: GroupChange },
    /// These offsets are committed.
    Commit {
        name: GroupName,
        offsets: Vec<(PartitionId, OffsetAndMetadata)>,
    },
    /// Deletes committed offsets.
    Forget {
        name: GroupName,
        partitions: BTreeSet<PartitionId>,
    },
    /// Deletes the group and its offsets.
    Remove { name: GroupName },
    /// Stores or deletes an id's record. Within one transaction it lists only the new participants.
    Transaction {
        id: TransactionalId,
        record: Option<TransactionRecord>,
    },
    /// Replaces or deletes a producer's pending offsets.
    Pending {
        key: GroupAndProducer,
        offsets: Option<PendingOffsets>,
    },
}

/// The difference between two states of a group, usually one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupChange {
    epoch: u32,
    empty_since: Timestamp,
    consumer: Option<ConsumerChange>,
    classic: Option<ClassicChange>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ConsumerChange {
    assignor: ServerAssignor,
    is_target_stale: bool,
    topics: Option<BTreeMap<TopicId, u32>>,
    members: MembersChange<ConsumerMember>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ClassicChange {
    /// All but its members.
    group: ClassicGroup,
    members: MembersChange<ClassicMember>,
}

/// New or changed members; `None` removes one.
type MembersChange<M> = BTreeMap<MemberId, Option<Arc<M>>>;

impl GroupChange {
    pub(super) fn apply(self, group: &mut GroupRecord) {
        group.epoch = self.epoch;
        group.empty_since = self.empty_since;
        if let Some(change) = self.consumer {
            group.consumer.assignor = change.assignor;
            group.consumer.is_target_stale = change.is_target_stale;
            if let Some(topics) = change.topics {
                group.consumer.topics = topics;
            }
            apply_members(change.members, &mut group.consumer.members);
        }
        if let Some(mut change) = self.classic {
            change.group.members = std::mem::take(&mut group.classic.members);
            apply_members(change.members, &mut change.group.members);
            group.classic = change.group;
        }
    }
}

fn apply_members<M>(change: MembersChange<M>, members: &mut BTreeMap<MemberId, Arc<M>>) {
    for (id, member) in change {
        match member {
            Some(member) => drop(members.insert(id, member)),
            None => drop(members.remove(&id)),
        }
    }
}

/// The change from `before` to `after`; `None` if they are equal.
pub(crate) fn changes(
    name: &GroupName,
    before: &GroupRecord,
    after: &GroupRecord,
) -> Option<CoordinatorChange> {
    if before == after {
        return None;
    }
    let (old, new) = (&before.consumer, &after.consumer);
    let consumer = || ConsumerChange {
        assignor: new.assignor,
        is_target_stale: new.is_target_stale,
        topics: (old.topics != new.topics).then(|| new.topics.clone()),
        members: changed_members(&old.members, &new.members),
    };
    let classic = || ClassicChange {
        group: after.classic.without_members(),
        members: changed_members(&before.classic.members, &after.classic.members),
    };
    let group = GroupChange {
        epoch: after.epoch,
        empty_since: after.empty_since,
        consumer: (old != new).then(consumer),
        classic: (before.classic != after.classic).then(classic),
    };
    let name = name.clone();
    Some(CoordinatorChange::Group { name, group })
}

fn changed_members<M: Eq>(
    old: &BTreeMap<MemberId, Arc<M>>,
    new: &BTreeMap<MemberId, Arc<M>>,
) -> MembersChange<M> {
    let is_other = |(id, member): &(&MemberId, &Arc<M>)| old.get(*id) != Some(*member);
    let put = new.iter().filter(is_other);
    let put = put.map(|(id, member)| (id.clone(), Some(member.clone())));
    let gone = old.keys().filter(|id| !new.contains_key(*id));
    put.chain(gone.map(|id| (id.clone(), None))).collect()
}
