//! A consumer group, whichever protocol its members speak.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use metadata::ClusterState;
use model::{MemberId, Timestamp};
use serde::{Deserialize, Serialize};

use super::classic::ClassicGroup;
use super::classic::embedded::CONSUMER_TYPE;
use super::consumer::ConsumerGroup;
use super::mixed::hand_back;

/// Most members of a group.
pub(crate) const MEMBERS_MAX: usize = 10_000;

/// Most bytes of what the members of a group want, or tell each other: a group is replicated in one message where all of it
/// changes.
pub(crate) const GROUP_BYTES_MAX: usize = 4 << 20;

/// What an assigned partition takes, about, in bytes.
const PARTITION_BYTES: usize = 24;

/// A consumer group but for its offsets. Where it has members of both protocols, the classic ones stand among both.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Group {
    /// Counts up whenever anybody is given partitions: no partition has two owners at one epoch. A classic group's
    /// generation. It does not go back as long as the group exists, whichever protocol is spoken.
    pub(crate) epoch: u32,
    /// Since when it has no members.
    pub(crate) empty_since: Timestamp,
    /// The members that are told their partitions by the coordinator (KIP-848).
    pub(crate) consumer: ConsumerGroup,
    /// The members that share them out among themselves (Kafka's first protocol).
    pub(crate) classic: ClassicGroup,
}

/// How a group's members come by their partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupProtocol {
    /// The coordinator assigns (KIP-848).
    Consumer,
    /// One of the members does.
    Classic,
}

impl GroupProtocol {
    /// The name in the API, as Kafka has it.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Consumer => "consumer",
            Self::Classic => "classic",
        }
    }
}

/// How long a group waits for one of its members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Patience {
    /// How long it may be silent.
    pub(crate) silence: Duration,
    /// It has a name that outlives its runs: its next one is waited for though its connection has broken.
    pub(crate) is_instance: bool,
}

/// What a group is up to, in Kafka's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupState {
    /// It has no members.
    Empty,
    /// Its members have what they shall have.
    Stable,
    /// Partitions are on their way from one member to another.
    Reconciling,
    /// Its members join anew.
    PreparingRebalance,
    /// It waits for the member that shares out the partitions.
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

impl Group {
    /// The protocol by which partitions are assigned; `None` where it has no members.
    pub(crate) fn protocol(&self) -> Option<GroupProtocol> {
        if !self.consumer.members.is_empty() {
            Some(GroupProtocol::Consumer)
        } else if !self.classic.members.is_empty() {
            Some(GroupProtocol::Classic)
        } else {
            None
        }
    }

    /// The same, or the one by which they were assigned last.
    pub(crate) fn kind(&self) -> GroupProtocol {
        self.protocol().unwrap_or(match self.classic.protocol {
            Some(_) => GroupProtocol::Consumer,
            None => GroupProtocol::Classic,
        })
    }

    /// Takes members out. An empty group stays of its kind.
    pub(crate) fn remove(&mut self, gone: &BTreeSet<MemberId>, cluster: &ClusterState) {
        let kind = self.kind();
        self.consumer.members.retain(|id, _| !gone.contains(id));
        self.classic.remove(gone);
        hand_back(self, cluster);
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

    /// Whether a classic member may speak of this generation. Until the first join after the coordinator has assigned, each has
    /// one of its own, also where the coordinator has taken over again since.
    pub(crate) fn is_generation_of(&self, member: &MemberId, generation: u32) -> bool {
        let is_handed_back = self.consumer.members.is_empty() && self.classic.leader.is_none();
        let current = self.generation_of(member);
        let is_taken_over = !self.consumer.members.is_empty()
            && (self.classic.members.get(member)).is_some_and(|known| !known.has_joined);
        generation == current || ((is_handed_back || is_taken_over) && generation < current)
    }

    /// Whether nobody is a member.
    pub(crate) fn is_empty(&self) -> bool {
        self.protocol().is_none()
    }

    /// What it is up to.
    pub(crate) fn state(&self) -> GroupState {
        match self.protocol() {
            None => GroupState::Empty,
            Some(GroupProtocol::Classic) => self.classic.state(),
            Some(GroupProtocol::Consumer) if self.consumer.is_settled() => GroupState::Stable,
            Some(GroupProtocol::Consumer) => GroupState::Reconciling,
        }
    }

    /// How long a member is waited for; `None` where it is none, and is not about to be one.
    pub(crate) fn patience(&self, member: &MemberId) -> Option<Patience> {
        let consumer = self.consumer.members.get(member).map(|one| &one.settings);
        let consumer = consumer.map(|one| (one.session_timeout_ms, one.instance.is_some()));
        let classic = self.classic.members.get(member);
        let classic = classic.map(|one| (one.session_timeout_ms, one.instance.is_some()));
        let issued = self.classic.issued.get(member);
        let (timeout_ms, is_instance) = consumer
            .or(classic)
            .or_else(|| issued.map(|timeout_ms| (*timeout_ms, false)))?;
        Some(Patience {
            silence: Duration::from_millis(timeout_ms.into()),
            is_instance,
        })
    }

    /// Its members.
    pub(crate) fn members(&self) -> impl Iterator<Item = &MemberId> {
        let classic = self.classic.members.keys();
        let classic = classic.filter(|_| self.consumer.members.is_empty());
        self.consumer.members.keys().chain(classic)
    }

    /// What it takes to write the whole group, about, in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let consumer = self.consumer.members.values().map(|member| {
            let partitions = member.owned().count() + member.target.len();
            member.settings.subscription.bytes() + partitions * PARTITION_BYTES
        });
        consumer.sum::<usize>() + self.classic.bytes()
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
