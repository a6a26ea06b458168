//! Groups whose members share partitions out among themselves: Kafka's first group protocol. The coordinator sees that all
//! join, names a leader, and hands on what that one assigns; it assigns nothing itself (but see `mixed`).
//!
//! ```text
//! Empty ──join──▶ Preparing ──all have joined, or time is over──▶ Completing ──the leader assigns──▶ Stable
//!                     ▲────────── a join, a leave, a death, another subscription ──────────┴─────────────┘
//! ```
//!
//! Source: Kafka's `ClassicGroup`. One thing differs: a rebalance under way is replicated as it goes, so it survives its
//! coordinator.

pub(super) mod embedded;
pub(super) mod join;
mod member;
mod progress;
pub(super) mod sync;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::MemberId;
use serde::{Deserialize, Serialize};

use super::group::GroupState;

pub use member::JoinProtocol;
pub(crate) use member::{ClassicMember, bytes_told};
pub use progress::Progress;

/// The members of such a group. Its generation is the group's epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClassicGroup {
    /// What the protocols are about: `consumer`, `connect`.
    pub(crate) protocol_type: String,
    /// How far it is.
    pub(crate) phase: Phase,
    /// The protocol that all members of this generation speak. In a group without members: the coordinator's assignor, where
    /// that has assigned last.
    pub(crate) protocol: Option<String>,
    /// Who shares the partitions out.
    pub(crate) leader: Option<MemberId>,
    /// By id.
    pub(crate) members: BTreeMap<MemberId, Arc<ClassicMember>>,
    /// Ids that were issued to clients which have yet to join under them (KIP-394), each with its session timeout in
    /// milliseconds: so long they are waited for.
    pub(crate) issued: BTreeMap<MemberId, u32>,
}

/// How far a classic group is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// Members join.
    #[default]
    Preparing,
    /// All have joined: the leader has yet to assign.
    Completing,
    /// All know what they have.
    Stable,
}

impl ClassicGroup {
    /// What it is up to, where it has members.
    pub(crate) fn state(&self) -> GroupState {
        match self.phase {
            Phase::Preparing => GroupState::PreparingRebalance,
            Phase::Completing => GroupState::CompletingRebalance,
            Phase::Stable => GroupState::Stable,
        }
    }

    /// The member that an instance is, whatever run of it.
    pub(crate) fn instance(&self, instance: &str) -> Option<&MemberId> {
        let mut members = self.members.iter();
        let found = members.find(|(_, one)| one.instance.as_deref() == Some(instance));
        found.map(|(id, _)| id)
    }

    /// Has everybody join anew.
    pub(crate) fn rebalance(&mut self) {
        if self.phase != Phase::Preparing {
            self.phase = Phase::Preparing;
            self.each_member(|member| member.has_joined = false);
        }
    }

    /// Whether nobody is missing.
    pub(crate) fn have_all_joined(&self) -> bool {
        self.issued.is_empty() && self.members.values().all(|member| member.has_joined)
    }

    /// Begins the next generation with those that have joined; static members are waited for as long as their sessions last.
    /// The caller counts the generation up.
    pub(crate) fn complete_join(&mut self) {
        self.members
            .retain(|_, one| one.has_joined || one.instance.is_some());
        self.each_member(|member| member.assignment = Bytes::new());
        if self.members.is_empty() {
            return self.end();
        }
        let stays = |id: &MemberId| self.members.get(id).is_some_and(|one| one.has_joined);
        if !self.leader.as_ref().is_some_and(stays) {
            let joined = self.members.iter().find(|(_, one)| one.has_joined);
            let any = joined.or_else(|| self.members.iter().next());
            self.leader = any.map(|(id, _)| id.clone());
        }
        self.protocol = self.elect_protocol();
        self.phase = Phase::Completing;
    }

    /// The protocol that most members like best, of those that all speak.
    fn elect_protocol(&self) -> Option<String> {
        let common = self.common_protocols(None)?;
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for member in self.members.values() {
            let mut names = member.protocols.iter().map(|one| one.name.as_str());
            if let Some(best) = names.find(|name| common.contains(name)) {
                *votes.entry(best).or_default() += 1;
            }
        }
        let best = votes.iter().max_by_key(|(_, votes)| **votes);
        best.map(|(name, _)| (*name).to_owned())
    }

    /// The protocols that all members speak, one of them left out; `None` where there are none.
    fn common_protocols(&self, but: Option<&MemberId>) -> Option<BTreeSet<&str>> {
        let members = self.members.iter().filter(|(id, _)| Some(*id) != but);
        let names = members.map(|(_, one)| -> BTreeSet<&str> {
            one.protocols.iter().map(|one| one.name.as_str()).collect()
        });
        names.reduce(|common, names| &common & &names)
    }

    /// Whether a member that speaks these protocols gets on with the others.
    pub(crate) fn agrees_with(
        &self,
        id: Option<&MemberId>,
        protocol_type: &str,
        protocols: &[JoinProtocol],
    ) -> bool {
        let Some(common) = self.common_protocols(id) else {
            return true;
        };
        let speaks = protocols
            .iter()
            .any(|one| common.contains(one.name.as_str()));
        self.protocol_type == protocol_type && speaks
    }

    /// Takes in what the leader assigns. Who is not named has nothing.
    pub(crate) fn assign(&mut self, mut assignments: BTreeMap<MemberId, Bytes>) {
        for (id, member) in &mut self.members {
            let assignment = assignments.remove(id).unwrap_or_default();
            Arc::make_mut(member).assignment = assignment;
        }
        self.phase = Phase::Stable;
    }

    /// Takes members out. The others join anew, where any was there.
    pub(crate) fn remove(&mut self, gone: &BTreeSet<MemberId>) {
        let before = self.members.len();
        self.members.retain(|id, _| !gone.contains(id));
        self.issued.retain(|id, _| !gone.contains(id));
        if self.members.is_empty() {
            self.end();
        } else if self.members.len() < before {
            self.rebalance();
        }
    }

    /// Nobody is left: the next member begins again.
    fn end(&mut self) {
        *self = Self {
            protocol_type: std::mem::take(&mut self.protocol_type),
            issued: std::mem::take(&mut self.issued),
            ..Self::default()
        };
    }

    /// The bytes of all that members have told and were told.
    pub(crate) fn bytes(&self) -> usize {
        self.members.values().map(|member| member.bytes()).sum()
    }

    /// The bytes of what the others tell the leader.
    pub(crate) fn bytes_told_by_others(&self, id: &MemberId) -> usize {
        let others = self.members.iter().filter(|(other, _)| *other != id);
        others.map(|(_, other)| bytes_told(&other.protocols)).sum()
    }

    /// All but its members.
    pub(crate) fn without_members(&self) -> Self {
        Self {
            protocol_type: self.protocol_type.clone(),
            phase: self.phase,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            members: BTreeMap::new(),
            issued: self.issued.clone(),
        }
    }

    fn each_member(&mut self, change: impl Fn(&mut ClassicMember)) {
        for member in self.members.values_mut() {
            change(Arc::make_mut(member));
        }
    }
}
