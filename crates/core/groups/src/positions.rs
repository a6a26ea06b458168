//! Reads the committed offsets and assignments of many groups at once.

use std::collections::BTreeMap;
use std::ops::Bound;

use metadata::ClusterState;
use model::{GroupName, MemberId, Offset, PartitionIndex, Timestamp, TopicId, TopicName};

use super::classic::embedded::{CONSUMER_TYPE, decode_assignment};
use super::describe::listing;
use super::round::partition_in;
use super::state::StoredGroup;
use super::{GroupOverview, GroupProtocol, GroupsMachine, PartitionId};

/// The groups and offsets read under one hold of the state locks. A single group is never split.
const ENTRIES_AT_ONCE: usize = 1_024;

/// Where a group reads.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupPositions {
    pub listing: GroupOverview,
    /// The group epoch. It rises when members join.
    pub epoch: u32,
    pub last_commit: Option<Timestamp>,
    /// The topics with an offset or an assignment, or those that a share group subscribes to; sorted.
    pub topics: Vec<TopicName>,
    /// The partitions with an offset or an assignment. `None` if offsets do not describe the group's progress: it is a
    /// share group, or its members are not consumers.
    pub partitions: Option<Vec<CommitPosition>>,
}

/// A group's position in one partition.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommitPosition {
    pub topic_id: TopicId,
    pub topic: TopicName,
    pub partition: PartitionIndex,
    pub committed: Option<Offset>,
    pub owner: Option<MemberId>,
    /// What the group's recent commits have found deleted. The broker adds it: it is not replicated.
    pub deleted: Option<DeletedOffsets>,
}

/// Offsets of a partition that were deleted before a group had committed past them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletedOffsets {
    /// The first of them.
    pub first: Offset,
    /// The offset after the last of them.
    pub end: Offset,
    /// How many there are. The group may have read others between `first` and `end`.
    pub count: u64,
}

impl GroupsMachine {
    /// A group's committed offset in a partition.
    pub fn committed_offset(&self, group: &GroupName, partition: &PartitionId) -> Option<Offset> {
        let kept = self.groups().groups.get(group)?;
        Some(kept.offsets.get(partition)?.offset)
    }

    /// Appends the groups from `from` on, up to a bounded number of entries. Returns the last name if more may follow.
    pub fn read_positions(
        &self,
        from: Bound<GroupName>,
        cluster: &ClusterState,
        groups: &mut Vec<GroupPositions>,
    ) -> Option<GroupName> {
        let rest = (self.groups().groups).range::<GroupName, _>((from, Bound::Unbounded));
        let mut entries = 0;
        for (name, kept) in rest.filter(|(name, _)| name.of_transform().is_none()) {
            let read = positions(name, kept, cluster);
            entries += 1 + read.partitions.as_ref().map_or(0, Vec::len);
            groups.push(read);
            if entries >= ENTRIES_AT_ONCE {
                return Some(name.clone());
            }
        }
        None
    }
}

fn positions(name: &GroupName, kept: &StoredGroup, cluster: &ClusterState) -> GroupPositions {
    let group = &kept.group;
    let mut by_partition: BTreeMap<PartitionId, (Option<Offset>, Option<&MemberId>)> =
        BTreeMap::new();
    let mut topics = Vec::new();
    for (key, commit) in kept.offsets.iter() {
        by_partition.insert(*key, (Some(commit.offset), None));
    }
    for (id, member) in &group.consumer.members {
        for key in member.owned() {
            by_partition.entry(*key).or_default().1 = Some(id);
        }
        if group.is_share() {
            topics.extend(member.settings.subscription.topics.iter().cloned());
        }
    }
    let is_classic = group.protocol() == Some(GroupProtocol::Classic);
    let is_opaque = is_classic && group.classic.protocol_type != CONSUMER_TYPE;
    if is_classic && !is_opaque {
        for (id, member) in &group.classic.members {
            let assigned = decode_assignment(&member.assignment).unwrap_or_default();
            for key in assigned.iter().filter_map(|of| partition_in(cluster, of)) {
                by_partition.entry(key).or_default().1 = Some(id);
            }
        }
    }
    let named = by_partition
        .into_iter()
        .filter_map(|(key, (committed, owner))| {
            Some(CommitPosition {
                topic_id: key.topic,
                topic: cluster.topic(key.topic)?.name().clone(),
                partition: key.partition,
                committed,
                owner: owner.cloned(),
                deleted: None,
            })
        });
    let partitions: Vec<_> = named.collect();
    let by_topic = partitions.chunk_by(|left, right| left.topic_id == right.topic_id);
    topics.extend(by_topic.filter_map(|run| Some(run.first()?.topic.clone())));
    topics.sort();
    topics.dedup();
    let has_no_lag = group.is_share() || (is_opaque && partitions.is_empty());
    GroupPositions {
        listing: listing(name, group),
        epoch: group.epoch,
        last_commit: kept.offsets.values().map(|commit| commit.at).max(),
        topics,
        partitions: (!has_no_lag).then_some(partitions),
    }
}
