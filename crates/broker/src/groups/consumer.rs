//! Groups whose partitions the coordinator assigns, as in KIP-848: nobody pauses who keeps what it has.
//!
//! Each member has a *target*, what it shall have, and what it *owns*: partitions assigned to it, and those that it is to
//! give up and has not yet said to have given up. A partition is assigned to its next owner only then. A member learns all
//! of that by its heartbeats, which say what it holds.
//!
//! ```text
//! target changes ──▶ assigned ──▶ revoking ──(the member holds it no more)──▶ free ──▶ assigned to another, at a new epoch
//! ```
//!
//! Every assignment counts the group's epoch up. So a partition's owner is named by (partition, epoch), and a heartbeat or
//! commit from before, however late it comes, is told by its epoch.

mod member;
mod subscription;

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use metadata::ClusterState;
use model::{MemberId, TopicId};
use serde::{Deserialize, Serialize};

use super::PartitionId;
use super::assign::{Assignor, Wish, Wishes};

pub(crate) use member::Member;
pub use member::MemberSettings;
use subscription::Subscribed;
pub use subscription::{PatternError, Subscription};

/// The members of such a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConsumerGroup {
    /// How partitions are shared out: as the member wants it that joined last.
    pub(crate) assignor: Assignor,
    /// How many partitions each topic has that anybody subscribes to, as far as the targets know.
    pub(crate) topics: BTreeMap<TopicId, u32>,
    /// Whether it has yet to be worked out who shall have what: members have come or gone since, or topics.
    pub(crate) is_to_aim: bool,
    /// By id. Shared, so that a change of one costs no copy of the others.
    pub(crate) members: BTreeMap<MemberId, Arc<Member>>,
}

impl ConsumerGroup {
    /// Whether everybody has what it shall have.
    pub(crate) fn is_settled(&self) -> bool {
        !self.is_to_aim && self.members.values().all(|member| member.is_settled())
    }

    /// The member that an instance is, whatever run of it.
    pub(crate) fn instance(&self, instance: &str) -> Option<&MemberId> {
        let mut members = self.members.iter();
        let found = members.find(|(_, one)| one.settings.instance.as_deref() == Some(instance));
        found.map(|(id, _)| id)
    }

    /// Whether the targets were set by the topics as they are.
    pub(crate) fn knows_topics(&self, cluster: &ClusterState) -> bool {
        Subscribed::resolve(&self.members, cluster).topics(cluster) == self.topics
    }

    /// Sets the targets anew.
    pub(crate) fn aim(&mut self, cluster: &ClusterState) {
        let subscribed = Subscribed::resolve(&self.members, cluster);
        self.topics = subscribed.topics(cluster);
        self.is_to_aim = false;
        let wish = |(member, topics)| {
            let before = self.members.get(member);
            before.map(|known| Wish {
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
        let targets = self.assignor.assign(&Wishes {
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

    /// All that any member owns.
    pub(crate) fn owned(&self) -> HashSet<PartitionId> {
        let members = self.members.values();
        members.flat_map(|member| member.owned().copied()).collect()
    }

    /// Has a member begin to give up what it shall not have, and gives it nothing. Whether it has anything to give up, or could get
    /// anything now.
    pub(super) fn has_news_for(&mut self, id: &MemberId) -> bool {
        let owned = self.owned();
        let Some(member) = self.members.get_mut(id).map(Arc::make_mut) else {
            return false;
        };
        let held = member.owned().copied().collect();
        member.give_up(&held, member.epoch);
        !member.revoking.is_empty() || member.missing().any(|of| !owned.contains(of))
    }

    /// Brings a member as far as it can come now, given what it held when it was at `epoch`. What is free by now and shall be
    /// its own is assigned at `next_epoch`; whether anything was. `owned` is kept as [`ConsumerGroup::owned`] has it.
    pub(super) fn advance(
        &mut self,
        id: &MemberId,
        (held, epoch): (&BTreeSet<PartitionId>, u32),
        next_epoch: u32,
        owned: &mut HashSet<PartitionId>,
    ) -> bool {
        let Some(known) = self.members.get(id).filter(|known| !known.is_settled()) else {
            return false;
        };
        let mut member = Member::clone(known);
        member.give_up(held, epoch);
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
