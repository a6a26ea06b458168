//! A group of any protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use metadata::ClusterState;
use model::{GroupName, MemberId, Timestamp};
use serde::{Deserialize, Serialize};

use super::assign::ServerAssignor;
use super::classic::ClassicGroup;
use super::classic::embedded::CONSUMER_TYPE;
use super::consumer::ConsumerGroup;
use super::mixed::downgrade_to_classic;
use crate::GroupError;

pub(crate) const MEMBERS_MAX: usize = 10_000;

/// Limits what a group's members join with, and their assignments: a change of the whole group is replicated in one message.
pub(crate) const GROUP_BYTES_MAX: usize = 4 << 20;

/// The approximate size of an assigned partition.
const PARTITION_BYTES: usize = 24;

/// The approximate memory of a member and its session, beyond its encoded size.
pub(crate) const MEMBER_BYTES: usize = 512;

/// The same of a topic's name in a subscription, which has an allocation of its own.
const SUBSCRIBED_TOPIC_BYTES: usize = 64;

/// A group without its offsets. In a mixed group, classic members appear in both `consumer` and `classic`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupRecord {
    /// The group epoch, or a classic group's generation. Every assignment increments it, so no partition has two owners
    /// in one epoch. It never decreases while the group exists, even across protocols.
    pub(crate) epoch: u32,
    /// Since when it has no members.
    pub(crate) empty_since: Timestamp,
    /// Members that the coordinator assigns to (KIP-848), or those of a share group.
    pub(crate) consumer: ConsumerGroup,
    /// Members of the classic protocol.
    pub(crate) classic: ClassicGroup,
}

/// Which side assigns partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupProtocol {
    /// The coordinator assigns (KIP-848).
    Consumer,
    /// One of the members does.
    Classic,
    /// Neither: members lease single records (KIP-932).
    Share,
}

impl GroupProtocol {
    /// The name in the API, as Kafka has it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Consumer => "consumer",
            Self::Classic => "classic",
            Self::Share => "share",
        }
    }
}

/// A member's session timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SessionPolicy {
    pub(crate) timeout: Duration,
    /// A static member keeps its whole session timeout when its connection breaks.
    pub(crate) is_static: bool,
}

/// Kafka's group states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupState {
    /// It has no members.
    Empty,
    /// Every member has its target assignment.
    Stable,
    /// Members are reconciling to the target assignment.
    Reconciling,
    /// Members are rejoining.
    PreparingRebalance,
    /// The group waits for the leader's assignment.
    CompletingRebalance,
}

impl GroupState {
    /// The name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::Stable => "stable",
            Self::Reconciling => "reconciling",
            Self::PreparingRebalance => "preparing-rebalance",
            Self::CompletingRebalance => "completing-rebalance",
        }
    }
}

impl GroupRecord {
    /// The protocol by which partitions are assigned; `None` where it has no members.
    pub(crate) fn protocol(&self) -> Option<GroupProtocol> {
        if !self.consumer.members.is_empty() {
            Some(match self.is_share() {
                true => GroupProtocol::Share,
                false => GroupProtocol::Consumer,
            })
        } else if !self.classic.members.is_empty() {
            Some(GroupProtocol::Classic)
        } else {
            None
        }
    }

    /// The same, or the one by which they were assigned last.
    pub(crate) fn kind(&self) -> GroupProtocol {
        self.protocol().unwrap_or(match self.classic.protocol {
            _ if self.is_share() => GroupProtocol::Share,
            Some(_) => GroupProtocol::Consumer,
            None => GroupProtocol::Classic,
        })
    }

    /// A share group stays one until it is deleted.
    pub(crate) fn is_share(&self) -> bool {
        self.consumer.assignor == ServerAssignor::Simple
    }

    /// Removes members. An empty group keeps its kind.
    pub(crate) fn remove(&mut self, gone: &BTreeSet<MemberId>, cluster: &ClusterState) {
        let kind = self.kind();
        self.consumer.members.retain(|id, _| !gone.contains(id));
        self.classic.remove(gone);
        downgrade_to_classic(self, cluster);
        if self.is_empty() && kind == GroupProtocol::Consumer {
            self.classic.protocol_type = CONSUMER_TYPE.to_owned();
            self.classic.protocol = Some(self.consumer.assignor.as_str().to_owned());
        }
    }

    /// The generation of a classic member: the group's, or its own epoch where the coordinator assigns.
    pub(crate) fn generation_of(&self, member: &MemberId) -> u32 {
        let assigned = self.consumer.members.get(member);
        assigned.map_or(self.epoch, |member| member.epoch)
    }

    /// Whether a classic member may use this generation. After a downgrade each member has its own until it rejoins,
    /// even if the group has been upgraded again since.
    pub(crate) fn is_generation_of(&self, member: &MemberId, generation: u32) -> bool {
        let is_handed_back = self.consumer.members.is_empty() && self.classic.leader.is_none();
        let current = self.generation_of(member);
        let is_taken_over = !self.consumer.members.is_empty()
            && (self.classic.members.get(member)).is_some_and(|known| !known.has_joined);
        generation == current || ((is_handed_back || is_taken_over) && generation < current)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.protocol().is_none()
    }

    pub(crate) fn state(&self) -> GroupState {
        match self.protocol() {
            None => GroupState::Empty,
            Some(GroupProtocol::Classic) => self.classic.state(),
            Some(GroupProtocol::Share) => GroupState::Stable,
            Some(GroupProtocol::Consumer) if self.consumer.is_reconciled() => GroupState::Stable,
            Some(GroupProtocol::Consumer) => GroupState::Reconciling,
        }
    }

    /// `None` if the id is neither a member nor pending.
    pub(crate) fn session_policy(&self, member: &MemberId) -> Option<SessionPolicy> {
        let consumer = self.consumer.members.get(member).map(|one| &one.settings);
        let consumer = consumer.map(|one| (one.session_timeout_ms, one.instance.is_some()));
        let classic = self.classic.members.get(member);
        let classic = classic.map(|one| (one.session_timeout_ms, one.instance.is_some()));
        let issued = self.classic.issued.get(member);
        let (timeout_ms, is_static) = consumer
            .or(classic)
            .or_else(|| issued.map(|timeout_ms| (*timeout_ms, false)))?;
        Some(SessionPolicy {
            timeout: Duration::from_millis(timeout_ms.into()),
            is_static,
        })
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &MemberId> {
        let classic = self.classic.members.keys();
        let classic = classic.filter(|_| self.consumer.members.is_empty());
        self.consumer.members.keys().chain(classic)
    }

    /// The approximate encoded size.
    pub(crate) fn bytes(&self) -> usize {
        let consumer = self.consumer.members.iter().map(|(id, member)| {
            let partitions = member.owned().count() + member.target.len();
            member.settings.bytes(id) + partitions * PARTITION_BYTES
        });
        consumer.sum::<usize>() + self.classic.bytes()
    }

    /// The approximate memory of its members and pending ids.
    pub(crate) fn memory(&self) -> usize {
        let members = self.members().count() + self.classic.issued.len();
        let consumers = self.consumer.members.values();
        let topics: usize = consumers
            .map(|it| it.settings.subscription.topics.len())
            .sum();
        self.bytes() + members * MEMBER_BYTES + topics * SUBSCRIBED_TOPIC_BYTES
    }

    /// The first invariant that does not hold, named. Checked after every change in debug builds.
    pub(crate) fn broken_invariant(&self) -> Option<&'static str> {
        let (consumer, classic) = (&self.consumer.members, &self.classic.members);
        let are_among =
            classic.len() < consumer.len() && classic.keys().all(|id| consumer.contains_key(id));
        if !consumer.is_empty() && !are_among {
            return Some(
                "the coordinator assigns to all members or to none, and not to classic ones alone",
            );
        }
        let mut owners = BTreeMap::new();
        for (id, member) in &self.consumer.members {
            if member.epoch > self.epoch {
                return Some("no member is ahead of its group");
            }
            for (partition, since) in member.assigned.iter().chain(&member.revoking) {
                if owners.insert(partition, id).is_some() {
                    return Some("each partition has one owner");
                }
                if *since > member.epoch {
                    return Some("a member is as far as what it was given last");
                }
            }
        }
        None
    }
}

/// Checks that a group with this many `others` may take a member.
pub(crate) fn check_member_count(group: &GroupName, others: usize) -> Result<(), GroupError> {
    if others >= MEMBERS_MAX {
        let (group, limit) = (group.clone(), MEMBERS_MAX);
        return Err(GroupError::TooManyMembers { group, limit });
    }
    Ok(())
}

/// Version 0.1.0 counts less of each member, so a group may be stored above the limit. It then only cannot grow.
pub(crate) fn check_group_growth(
    group: &GroupName,
    before: impl FnOnce() -> usize,
    bytes: usize,
) -> Result<(), GroupError> {
    match check_group_bytes(group, bytes) {
        Err(_) if bytes <= before() => Ok(()),
        checked => checked,
    }
}

pub(crate) fn check_group_bytes(group: &GroupName, bytes: usize) -> Result<(), GroupError> {
    if bytes > GROUP_BYTES_MAX {
        return Err(GroupError::TooLarge {
            group: group.clone(),
            bytes,
            limit: GROUP_BYTES_MAX,
        });
    }
    Ok(())
}
