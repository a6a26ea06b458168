//! Kafka's classic group protocol. The coordinator waits for all members to
//! join, picks a leader and distributes the leader's assignment; it assigns nothing itself (but see `mixed`).
//!
//! ```text
//! Empty ──join──▶ Preparing ──all have joined, or timeout ──────▶ Completing ──the leader assigns──▶ Stable
//!                     ▲────────── join, leave, session expiry, new subscription  ──────────┴─────────────┘
//! ```
//!
//! Source: Kafka's `ClassicGroup`. One thing differs: each step of a rebalance is replicated, so it survives a change
//! of coordinator.

pub(crate) mod embedded;
pub(crate) mod join;
mod member;
mod progress;
pub(crate) mod sync;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use model::MemberId;
use serde::{Deserialize, Serialize};

use super::group::GroupState;

pub(crate) use member::ClassicMember;
pub use member::JoinProtocol;
pub use progress::RequestProgress;

/// The state of a classic group. Its generation is the group epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClassicGroup {
    /// For example `consumer` or `connect`.
    pub(crate) protocol_type: String,
    pub(crate) phase: ClassicPhase,
    /// The protocol selected for this generation. In an empty group: the server-side assignor, if that assigned last.
    pub(crate) protocol: Option<String>,
    /// The member that computes the assignment.
    pub(crate) leader: Option<MemberId>,
    pub(crate) members: BTreeMap<MemberId, Arc<ClassicMember>>,
    /// Pending member ids (KIP-394), each with the session timeout in milliseconds after which it expires.
    pub(crate) issued: BTreeMap<MemberId, u32>,
}

/// The rebalance phase of a classic group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ClassicPhase {
    /// Members join.
    #[default]
    Preparing,
    /// All have joined: the leader has yet to assign.
    Completing,
    /// The leader has assigned.
    Stable,
}

impl ClassicGroup {
    /// The state of a non-empty group.
    pub(crate) fn state(&self) -> GroupState {
        match self.phase {
            ClassicPhase::Preparing => GroupState::PreparingRebalance,
            ClassicPhase::Completing => GroupState::CompletingRebalance,
            ClassicPhase::Stable => GroupState::Stable,
        }
    }

    /// The current member id of a static instance.
    pub(crate) fn instance(&self, instance: &str) -> Option<&MemberId> {
        let mut members = self.members.iter();
        let found = members.find(|(_, one)| one.instance.as_deref() == Some(instance));
        found.map(|(id, _)| id)
    }

    /// Starts a rebalance: every member must rejoin.
    pub(crate) fn rebalance(&mut self) {
        if self.phase != ClassicPhase::Preparing {
            self.phase = ClassicPhase::Preparing;
            self.each_member(|member| member.has_joined = false);
        }
    }

    pub(crate) fn have_all_joined(&self) -> bool {
        self.issued.is_empty() && self.members.values().all(|member| member.has_joined)
    }

    /// Starts the next generation with the members that joined; static members stay until their sessions expire. The
    /// caller increments the generation.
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
        self.phase = ClassicPhase::Completing;
    }

    /// The protocol that most members prefer among those that all support.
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

    /// The protocols that all members except `but` support; `None` if there are no such members.
    fn common_protocols(&self, but: Option<&MemberId>) -> Option<BTreeSet<&str>> {
        let members = self.members.iter().filter(|(id, _)| Some(*id) != but);
        let names = members.map(|(_, one)| -> BTreeSet<&str> {
            one.protocols.iter().map(|one| one.name.as_str()).collect()
        });
        names.reduce(|common, names| &common & &names)
    }

    /// Whether these protocols are compatible with the other members'.
    pub(crate) fn supports_protocols(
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

    /// Stores the leader's assignment. Omitted members get an empty one.
    pub(crate) fn assign(&mut self, mut assignments: BTreeMap<MemberId, Bytes>) {
        for (id, member) in &mut self.members {
            let assignment = assignments.remove(id).unwrap_or_default();
            Arc::make_mut(member).assignment = assignment;
        }
        self.phase = ClassicPhase::Stable;
    }

    /// Removes members and pending ids. Removing a member starts a rebalance.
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

    /// Resets the group after its last member has left.
    fn end(&mut self) {
        *self = Self {
            protocol_type: std::mem::take(&mut self.protocol_type),
            issued: std::mem::take(&mut self.issued),
            ..Self::default()
        };
    }

    /// The approximate encoded size.
    pub(crate) fn bytes(&self) -> usize {
        let assignments = self.members.values().map(|one| one.assignment.len());
        self.protocol_type.len() + self.joined_bytes(None) + assignments.sum::<usize>()
    }

    /// The size of the pending ids and of what the members have joined with, except for `but`.
    pub(crate) fn joined_bytes(&self, but: Option<&MemberId>) -> usize {
        let members = self
            .members
            .iter()
            .map(|(id, one)| (id, one.joined_bytes(id)));
        let all = members.chain(self.issued.keys().map(|id| (id, id.as_str().len())));
        all.filter(|(id, _)| Some(*id) != but)
            .map(|(_, bytes)| bytes)
            .sum()
    }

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
