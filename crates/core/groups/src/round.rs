//! One round of decisions, made against the applied state plus the round's earlier decisions. Pure.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use metadata::ClusterState;
use model::{GroupName, MemberId, PartitionIndex, Timestamp, TopicName};
use tokio::time::Instant;

use super::PartitionId;
use super::group::GroupRecord;
use super::offset_budget::OffsetBudget;
use super::offsets::OffsetAndMetadata;
use super::pending_offsets::{GroupAndProducer, OffsetUpdates, PendingOffsets};
use super::state::{CoordinatorChange, CoordinatorState, StoredGroup, changes};
use super::transactions::RoundTransactions;
use crate::GroupError;

/// How many bytes are written in one round, about. A group that is touched last may add all of its own.
pub(crate) const ROUND_BYTES_MAX: usize = 1 << 20;

/// The limit on one coordinator's groups.
const GROUPS_MAX: usize = 100_000;
/// A larger member is refused earlier.
const SMALL_MEMBER_BYTES: usize = 2 << 10;

/// A round's inputs and accumulated changes.
pub(crate) struct CoordinatorRound<'a> {
    pub(crate) state: &'a CoordinatorState,
    pub(crate) cluster: &'a ClusterState,
    pub(crate) now: Instant,
    /// `now` as wall-clock time.
    pub(crate) time: Timestamp,
    pub(crate) offset_budget: OffsetBudget,
    /// The memory of members beyond which no more join. A new round has no limit.
    pub(crate) member_bytes_max: usize,
    pub(crate) transactions: RoundTransactions,
    /// The pending offsets that have changed; `None` deletes them.
    pub(crate) pending: BTreeMap<GroupAndProducer, Option<PendingOffsets>>,
    touched: BTreeMap<GroupName, TouchedGroup>,
    /// Changes other than those in `touched`, in order.
    changes: Vec<CoordinatorChange>,
    bytes: usize,
    has_computed_target: bool,
    /// Groups whose target assignment is stale.
    pending_targets: BTreeSet<GroupName>,
}

/// A group that may have changed.
#[derive(Default)]
struct TouchedGroup {
    before: GroupRecord,
    now: GroupRecord,
    /// [`ConsumerGroup::owned`](super::consumer::ConsumerGroup::owned), computed lazily.
    owned: Option<HashSet<PartitionId>>,
}

/// The outcome of a round.
#[derive(Debug, Default)]
pub(crate) struct RoundOutcome {
    /// The state version that the round read.
    pub(crate) version: u64,
    pub(crate) changes: Vec<CoordinatorChange>,
    /// The groups whose members or assignments changed.
    pub(crate) changed: BTreeSet<GroupName>,
    /// How many offsets did not fit the budget.
    pub(crate) refused_offsets: u64,
}

impl<'a> CoordinatorRound<'a> {
    pub(crate) fn new(
        state: &'a CoordinatorState,
        cluster: &'a ClusterState,
        (now, time): (Instant, Timestamp),
        offset_bytes_max: u64,
    ) -> Self {
        Self {
            state,
            cluster,
            now,
            time,
            offset_budget: OffsetBudget::of(state, offset_bytes_max),
            member_bytes_max: usize::MAX,
            transactions: RoundTransactions::default(),
            pending: BTreeMap::new(),
            touched: BTreeMap::new(),
            changes: Vec::new(),
            bytes: 0,
            has_computed_target: false,
            pending_targets: BTreeSet::new(),
        }
    }

    /// A group and its offsets as they were before this round.
    pub(crate) fn stored(&self, name: &GroupName) -> Option<&'a StoredGroup> {
        self.state.groups.get(name)
    }

    /// A group as it is now; `None` where there is none.
    pub(crate) fn group(&self, name: &GroupName) -> Option<&GroupRecord> {
        match self.touched.get(name) {
            Some(touched) => Some(&touched.now),
            None => self.stored(name).map(|kept| &*kept.group),
        }
    }

    /// A group to be changed; a new one where there is none.
    pub(crate) fn group_mut(&mut self, name: &GroupName) -> &mut GroupRecord {
        let touched = self.touch(name);
        touched.owned = None;
        &mut touched.now
    }

    fn touch(&mut self, name: &GroupName) -> &mut TouchedGroup {
        let (state, time, bytes) = (self.state, self.time, &mut self.bytes);
        self.touched.entry(name.clone()).or_insert_with(|| {
            let known = state.groups.get(name);
            let known = known.map(|kept| GroupRecord::clone(&kept.group));
            let new = || GroupRecord {
                empty_since: time,
                ..GroupRecord::default()
            };
            let before = known.unwrap_or_else(new);
            *bytes += name.as_str().len() + before.bytes();
            TouchedGroup {
                now: before.clone(),
                before,
                ..TouchedGroup::default()
            }
        })
    }

    /// Marks the target assignment stale. It is computed at the end of this round, or in a later one.
    pub(crate) fn invalidate_target(&mut self, name: &GroupName) {
        self.touch(name).now.consumer.is_target_stale = true;
        self.pending_targets.insert(name.clone());
    }

    /// Takes the groups marked stale since the last call.
    pub(crate) fn take_pending_targets(&mut self) -> BTreeSet<GroupName> {
        std::mem::take(&mut self.pending_targets)
    }

    /// Whether another target assignment fits in this round. The first always does.
    pub(crate) fn can_compute_target(&self) -> bool {
        !self.has_computed_target || self.bytes < 2 * ROUND_BYTES_MAX
    }

    /// Computes the target assignment.
    pub(crate) fn compute_target_assignment(&mut self, name: &GroupName) {
        let cluster = self.cluster;
        let group = &mut self.touch(name).now;
        group.consumer.compute_target_assignment(cluster);
        // Partitions are written twice: as target, then as assigned.
        let bytes = 2 * group.bytes();
        self.add_bytes(bytes);
        self.has_computed_target = true;
    }

    /// Reconciles a member that held `held` at `epoch`.
    pub(crate) fn reconcile_member(
        &mut self,
        name: &GroupName,
        member: &MemberId,
        held: &BTreeSet<PartitionId>,
        epoch: u32,
    ) {
        let touched = self.touch(name);
        let (consumer, group_epoch) = (&mut touched.now.consumer, &mut touched.now.epoch);
        let owned = touched.owned.get_or_insert_with(|| consumer.owned());
        if consumer.reconcile_member(member, (held, epoch), *group_epoch + 1, owned) {
            *group_epoch += 1;
        }
    }

    /// Checks that the coordinator has capacity for this group, if new, and for `bytes` more of member data.
    pub(crate) fn check_capacity(&self, name: &GroupName, bytes: usize) -> Result<(), GroupError> {
        let full = |limit, of| {
            Err(GroupError::CoordinatorFull {
                group: name.clone(),
                limit,
                of,
            })
        };
        if self.state.groups.len() >= GROUPS_MAX && self.group(name).is_none() {
            return full(GROUPS_MAX, "groups");
        }
        // Active groups can still rebalance when new ones are refused, and small members join for longest.
        let limit = match self.group(name).is_none_or(GroupRecord::is_empty) {
            _ if bytes <= SMALL_MEMBER_BYTES => self.member_bytes_max,
            true => self.member_bytes_max / 4,
            false => self.member_bytes_max / 2,
        };
        if bytes > 0 && self.state.member_bytes > limit {
            return full(limit, "bytes of members, its share of members_memory_max");
        }
        Ok(())
    }

    /// Adds to the estimated size of the round's entry.
    pub(crate) fn add_bytes(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    /// Whether the rest is to wait for the next round.
    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= ROUND_BYTES_MAX
    }

    /// Commits and deletes offsets.
    pub(crate) fn update_offsets(&mut self, name: &GroupName, updates: OffsetUpdates) {
        let deleted = updates.iter().filter(|(_, new)| new.is_none());
        self.forget(name, deleted.map(|(of, _)| *of).collect());
        let offsets: Vec<_> = updates
            .into_iter()
            .filter_map(|(of, new)| Some((of, new?)))
            .collect();
        if offsets.is_empty() {
            return;
        }
        let metadata = offsets.iter().map(|(_, one)| one.metadata.len());
        let fixed = offsets.len() * size_of::<(PartitionId, OffsetAndMetadata)>();
        self.add_bytes(name.as_str().len() + metadata.sum::<usize>() + fixed);
        self.changes.push(CoordinatorChange::Commit {
            name: name.clone(),
            offsets,
        });
    }

    /// Deletes committed offsets.
    pub(crate) fn forget(&mut self, name: &GroupName, partitions: BTreeSet<PartitionId>) {
        if !partitions.is_empty() {
            self.add_bytes(name.as_str().len() + partitions.len() * size_of::<PartitionId>());
            let name = name.clone();
            self.changes
                .push(CoordinatorChange::Forget { name, partitions });
        }
    }

    /// Deletes a group with all that it has committed.
    pub(crate) fn remove(&mut self, name: &GroupName) {
        self.supersede_pending(name, &|_, _| true);
        self.add_bytes(name.as_str().len());
        self.touched.insert(name.clone(), TouchedGroup::default());
        self.changes
            .push(CoordinatorChange::Remove { name: name.clone() });
    }

    /// Whether this round has deleted the group. [`CoordinatorRound::group`] then returns a blank one.
    pub(crate) fn has_removed(&self, group: &GroupName) -> bool {
        let mut changes = self.changes.iter();
        changes.any(|change| matches!(change, CoordinatorChange::Remove { name } if name == group))
    }

    /// Downgrades the group if only classic members remain.
    pub(crate) fn downgrade_to_classic(&mut self, name: &GroupName) {
        let cluster = self.cluster;
        super::mixed::downgrade_to_classic(self.group_mut(name), cluster);
    }

    /// Removes members that left or expired.
    pub(crate) fn remove_members(&mut self, name: &GroupName, gone: &BTreeSet<MemberId>) {
        let (time, cluster) = (self.time, self.cluster);
        let group = self.group_mut(name);
        let before = group.consumer.members.len();
        group.remove(gone, cluster);
        let are_fewer = group.consumer.members.len() < before;
        if group.is_empty() {
            group.empty_since = time;
        }
        if are_fewer {
            self.invalidate_target(name);
        }
    }

    /// Resolves a topic name to its id; `None` if the topic or partition does not exist.
    pub(crate) fn partition(&self, named: &NamedPartition) -> Option<PartitionId> {
        partition_in(self.cluster, named)
    }

    /// The ids of those partitions that exist.
    pub(crate) fn partitions(
        &self,
        named: &BTreeSet<NamedPartition>,
    ) -> impl Iterator<Item = PartitionId> {
        named.iter().filter_map(|one| self.partition(one))
    }

    /// The inverse of `partition`; `None` if the topic was deleted.
    pub(crate) fn named_partition(&self, partition: &PartitionId) -> Option<NamedPartition> {
        named_partition_in(self.cluster, partition)
    }

    /// Ends the round.
    pub(crate) fn decided(self) -> RoundOutcome {
        let mut decided = RoundOutcome {
            version: self.state.version,
            changes: self.changes,
            changed: BTreeSet::new(),
            refused_offsets: self.offset_budget.refused,
        };
        decided
            .changes
            .extend(self.transactions.changes(&self.state.transactions));
        let pending = self.pending.into_iter();
        decided
            .changes
            .extend(pending.map(|(key, offsets)| CoordinatorChange::Pending { key, offsets }));
        for (name, TouchedGroup { before, now, .. }) in self.touched {
            debug_assert_eq!(now.broken_invariant(), None, "{name}: {now:?}");
            if let Some(change) = changes(&name, &before, &now) {
                decided.changes.push(change);
                decided.changed.insert(name);
            }
        }
        decided
    }
}

/// A partition by topic name.
pub type NamedPartition = (TopicName, PartitionIndex);

/// See [`CoordinatorRound::partition`].
pub(crate) fn partition_in(cluster: &ClusterState, named: &NamedPartition) -> Option<PartitionId> {
    let (topic, partition) = (cluster.topic_named(&named.0)?, named.1);
    topic.partition(partition)?;
    let topic = topic.id();
    Some(PartitionId { topic, partition })
}

/// Resolves a partition's topic id to its name; `None` if the topic was deleted.
pub(crate) fn named_partition_in(
    cluster: &ClusterState,
    partition: &PartitionId,
) -> Option<NamedPartition> {
    let topic = cluster.topic(partition.topic)?;
    Some((topic.name().clone(), partition.partition))
}
