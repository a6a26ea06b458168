//! The consumer protocol (KIP-848): the coordinator assigns, and members keep reading the partitions that do not move.
//!
//! Each member has a *target* assignment and *owns* its assigned partitions plus those whose revocation it has not
//! acknowledged. Reconciliation gives a partition to its next owner only after that acknowledgement. Heartbeats report
//! what a member holds and return its assignment.
//!
//! ```text
//! target changes ──▶ assigned ──▶ revoking ──(the member releases it)──▶ free ──▶ assigned to another, at a new epoch
//! ```
//!
//! Every assignment increments the group epoch, so (partition, epoch) identifies an owner, and the epoch exposes a
//! stale heartbeat or commit however late it arrives.

mod member;
mod subscription;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use metadata::ClusterState;
use model::{MemberId, TopicId};
use serde::{Deserialize, Serialize};

use super::PartitionId;
use super::assign::{AssignmentSpec, MemberSpec, ServerAssignor};

pub(crate) use member::ConsumerMember;
pub use member::MemberSettings;
use subscription::ResolvedSubscriptions;
pub use subscription::{PatternError, TopicSubscription};

/// The state of a group that uses the consumer protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConsumerGroup {
    /// Chosen by the last member that joined and named one.
    pub(crate) assignor: ServerAssignor,
    /// The partition count of each subscribed topic when the target assignment was computed.
    pub(crate) topics: BTreeMap<TopicId, u32>,
    /// Whether the target assignment is stale because members or topics changed.
    pub(crate) is_target_stale: bool,
    /// In `Arc`s, so that changing one member does not copy the others.
    pub(crate) members: BTreeMap<MemberId, Arc<ConsumerMember>>,
}

impl ConsumerGroup {
    /// Whether the target assignment is current and every member has reconciled to it.
    pub(crate) fn is_reconciled(&self) -> bool {
        !self.is_target_stale && self.members.values().all(|member| member.is_reconciled())
    }

    /// The current member id of a static instance.
    pub(crate) fn instance(&self, instance: &str) -> Option<&MemberId> {
        let mut members = self.members.iter();
        let found = members.find(|(_, one)| one.settings.instance.as_deref() == Some(instance));
        found.map(|(id, _)| id)
    }

    /// Whether the target assignment reflects the current topics.
    pub(crate) fn knows_topics(&self, cluster: &ClusterState) -> bool {
        ResolvedSubscriptions::resolve(&self.members, cluster).topics(cluster) == self.topics
    }

    /// Computes the target assignment.
    pub(crate) fn compute_target_assignment(&mut self, cluster: &ClusterState) {
        let subscribed = ResolvedSubscriptions::resolve(&self.members, cluster);
        self.topics = subscribed.topics(cluster);
        self.is_target_stale = false;
        let wish = |(member, topics)| {
            let before = self.members.get(member);
            before.map(|known| MemberSpec {
                member,
                topics,
                before: &known.target,
            })
        };
        let mut members: Vec<_> = subscribed.by_member.into_iter().filter_map(wish).collect();
        // An instance that comes back under another id gets the same ranges.
        members.sort_by_cached_key(|wish| {
            self.members
                .get(wish.member)
                .map(|known| known.rank(wish.member))
        });
        let targets = self.assignor.assign(&AssignmentSpec {
            topics: &self.topics,
            members,
        });
        for (id, target) in targets {
            if let Some(member) = self.members.get_mut(&id)
                && member.target != target
            {
                Arc::make_mut(member).target = target;
            }
        }
    }

    /// The partitions that any member owns.
    pub(crate) fn owned(&self) -> HashSet<PartitionId> {
        let members = self.members.values();
        members.flat_map(|member| member.owned().copied()).collect()
    }

    /// Starts revoking a member's partitions outside its target, and assigns none. Returns whether it has partitions to
    /// release or free ones to receive.
    pub(crate) fn needs_rejoin(&mut self, id: &MemberId) -> bool {
        let owned = self.owned();
        let Some(member) = self.members.get_mut(id).map(Arc::make_mut) else {
            return false;
        };
        let held = member.owned().copied().collect();
        member.revoke(&held, member.epoch);
        !member.revoking.is_empty() || member.missing().any(|of| !owned.contains(of))
    }

    /// Reconciles a member that held `held` at `epoch`. Assigns the free partitions of its target at `next_epoch` and
    /// returns whether there were any. Keeps `owned` equal to [`ConsumerGroup::owned`].
    pub(crate) fn reconcile_member(
        &mut self,
        id: &MemberId,
        (held, epoch): (&BTreeSet<PartitionId>, u32),
        next_epoch: u32,
        owned: &mut HashSet<PartitionId>,
    ) -> bool {
        let Some(known) = self.members.get(id).filter(|known| !known.is_reconciled()) else {
            return false;
        };
        let mut member = ConsumerMember::clone(known);
        member.revoke(held, epoch);
        for partition in known.owned() {
            if member.owned_since(partition).is_none() {
                owned.remove(partition);
            }
        }
        let free = member
            .missing()
            .filter(|partition| !owned.contains(partition));
        let given: Vec<_> = free.copied().collect();
        let is_given = !given.is_empty();
        if is_given {
            member.epoch = next_epoch;
            owned.extend(&given);
            let given = given.into_iter().map(|partition| (partition, next_epoch));
            member.assigned.extend(given);
        }
        if member != **known {
            self.members.insert(id.clone(), Arc::new(member));
        }
        is_given
    }
}
