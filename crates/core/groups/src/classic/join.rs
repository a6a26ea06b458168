//! A member joins the next generation of a classic group.

use std::sync::Arc;

use bytes::Bytes;
use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::super::group::{
    GROUP_BYTES_MAX, GroupProtocol, GroupRecord, check_group_growth, check_member_count,
};
use super::super::membership::{JoinGroup, unknown_member};
use super::super::mixed;
use super::super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::super::sessions::MemberSessions;
use super::super::share::check_not_share;
use super::embedded::{CONSUMER_TYPE, ClassicSubscription};
use super::{ClassicGroup, ClassicMember, ClassicPhase, JoinProtocol, RequestProgress};
use crate::GroupError;

/// The leader id reported when the coordinator assigns. It cannot clash: member ids end in a UUID.
const NO_LEADER: &str = "coordinator";

/// Joins or rejoins a classic group. The response waits until the join phase completes.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct JoinClassicGroup {
    /// Created if missing.
    pub group: GroupName,
    /// `None` on the first join.
    pub member: Option<MemberId>,
    /// The id to issue if `member` is `None`.
    pub new_member: MemberId,
    /// Whether a new member must first receive its id and rejoin with it (KIP-394).
    pub must_know_id: bool,
    /// The static instance id (KIP-345).
    pub instance: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub session_timeout_ms: u32,
    pub rebalance_timeout_ms: u32,
    /// For example `consumer` or `connect`.
    pub protocol_type: String,
    /// In order of preference; at least one.
    pub protocols: Vec<JoinProtocol>,
    pub progress: RequestProgress,
}

/// The generation that a member has joined.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedGeneration {
    pub member: MemberId,
    pub generation: u32,
    pub protocol_type: String,
    /// The selected protocol.
    pub protocol: String,
    /// The member that computes the assignment.
    pub leader: MemberId,
    /// For the leader: each member's id, instance id and metadata. Empty for other members.
    pub members: Vec<(MemberId, Option<String>, Bytes)>,
}

impl CoordinatorRequest for JoinClassicGroup {
    type Answer = JoinedGeneration;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let is_first_decision = self.progress.member().is_none();
        let id = match self.progress.member() {
            Some(id) => id.clone(),
            None => self.enter(context)?,
        };
        self.progress.renew_session(context, &self.group, &id);
        let known = context.round.group(&self.group);
        let group = known.ok_or_else(|| unknown_member(&self.group, &id))?;
        check_instance(&self.group, group, self.instance.as_deref(), &id)?;
        let member = group.classic.members.get(&id);
        let member = member.ok_or_else(|| unknown_member(&self.group, &id))?;
        if !group.consumer.members.is_empty() {
            // The target assignment is computed after all joins of this round.
            if is_first_decision && group.consumer.is_target_stale {
                return Ok(None);
            }
            let owned = member.subscription().unwrap_or_default().owned;
            mixed::reconcile_member(context.round, &self.group, &id, &owned);
            let group = context.round.group(&self.group);
            return group.map(|group| self.joined_mixed(group, id)).transpose();
        }
        // Another rebalance began before the response was sent: join that one too.
        if group.classic.phase == ClassicPhase::Preparing && !member.has_joined {
            let members = &mut context.round.group_mut(&self.group).classic.members;
            if let Some(member) = members.get_mut(&id) {
                Arc::make_mut(member).has_joined = true;
            }
        }
        context
            .sessions
            .advance_rebalance(&self.group, context.round);
        let group = context.round.group(&self.group);
        let group = group.filter(|group| group.classic.phase != ClassicPhase::Preparing);
        Ok(group.map(|group| joined(&group.classic, group.epoch, id)))
    }

    fn ask_again_at(&self) -> Option<Instant> {
        self.progress.ask_again_at()
    }

    fn on_disconnect(&self, sessions: &mut MemberSessions, now: Instant) {
        self.progress.on_disconnect(sessions, &self.group, now);
    }
}

/// Fences a member whose instance id now belongs to another member.
pub(crate) fn check_instance(
    name: &GroupName,
    group: &GroupRecord,
    instance: Option<&str>,
    member: &MemberId,
) -> Result<(), GroupError> {
    let Some(instance) = instance else {
        return Ok(());
    };
    let classic = group.classic.instance(instance);
    match classic.or_else(|| group.consumer.instance(instance)) {
        Some(current) if current != member => Err(GroupError::FencedInstance {
            group: name.clone(),
            instance: instance.to_owned(),
        }),
        _ => Ok(()),
    }
}

impl JoinClassicGroup {
    /// Adds the member and returns its id. Starts a rebalance if the change affects other members.
    fn enter(&self, context: &mut DecisionContext<'_, '_>) -> Result<MemberId, GroupError> {
        let round = &mut *context.round;
        check_not_share(round, &self.group)?;
        let group = round.group(&self.group);
        let id = self.member.as_ref().unwrap_or(&self.new_member).clone();
        let own_bytes = self.as_member(None).joined_bytes(&id) + self.protocol_type.len();
        // A member that rejoins unchanged takes no more memory, so its group can still rebalance.
        let known = group.and_then(|it| it.classic.members.get(&id));
        let held = known.map_or(0, |it| it.joined_bytes(&id) + self.protocol_type.len());
        round.check_capacity(&self.group, own_bytes.saturating_sub(held))?;
        let subscription = self.mixed_subscription(group, own_bytes)?;
        let no_group = ClassicGroup::default();
        let classic = group.map_or(&no_group, |group| &group.classic);
        let instance = self.instance.as_deref();
        if let Some((group, member)) = group.zip(self.member.as_ref()) {
            check_instance(&self.group, group, instance, member)?;
        }
        let replaced = instance.and_then(|name| classic.instance(name)).cloned();
        let is_known = classic.members.contains_key(&id) || classic.issued.contains_key(&id);
        if self.member.is_some() && !is_known {
            return Err(unknown_member(&self.group, &id));
        }
        self.check_admission(classic, &id, replaced.as_ref(), is_known, own_bytes)?;
        round.add_bytes(own_bytes);
        if !is_known && self.must_know_id && self.instance.is_none() {
            let classic = &mut round.group_mut(&self.group).classic;
            classic.issued.insert(id.clone(), self.session_timeout_ms);
            context.renew_session(&self.group, &id);
            return Err(GroupError::MemberIdRequired {
                group: self.group.clone(),
                member: id,
            });
        }
        let Some(subscription) = subscription else {
            self.add_member(&mut round.group_mut(&self.group).classic, &id, replaced);
            return Ok(id);
        };
        let member = self.as_member(None);
        let settings = member.settings(subscription.topics);
        JoinGroup::new(self.group.clone(), id.clone(), settings, None).enter(round)?;
        let group = round.group_mut(&self.group);
        group.classic.issued.remove(&id);
        group.classic.protocol_type.clone_from(&self.protocol_type);
        group.classic.members.insert(id.clone(), Arc::new(member));
        // It may have replaced its instance's previous member, which may have been the last of the consumer protocol.
        round.downgrade_to_classic(&self.group);
        Ok(id)
    }

    /// The member's subscription, if the group has members of the consumer protocol.
    fn mixed_subscription(
        &self,
        group: Option<&GroupRecord>,
        own_bytes: usize,
    ) -> Result<Option<ClassicSubscription>, GroupError> {
        let is_mixed = group.is_some_and(|group| !group.consumer.members.is_empty());
        // Oversized metadata is not decoded: `check_admission` refuses it.
        let fits = own_bytes <= GROUP_BYTES_MAX;
        let subscription = (is_mixed && fits)
            .then(|| self.as_member(None).subscription())
            .flatten();
        let subscription = subscription.filter(|_| self.protocol_type == CONSUMER_TYPE);
        if is_mixed && fits && subscription.is_none() {
            return Err(GroupError::OtherProtocol {
                group: self.group.clone(),
                spoken: GroupProtocol::Consumer,
            });
        }
        Ok(subscription)
    }

    /// Checks the member's protocols against the group's, and the limits on members and metadata bytes.
    fn check_admission(
        &self,
        classic: &ClassicGroup,
        id: &MemberId,
        replaced: Option<&MemberId>,
        is_known: bool,
        own_bytes: usize,
    ) -> Result<(), GroupError> {
        let others = replaced.or(Some(id));
        if self.protocols.is_empty()
            || !classic.supports_protocols(others, &self.protocol_type, &self.protocols)
        {
            return Err(GroupError::InconsistentProtocol {
                group: self.group.clone(),
            });
        }
        if !is_known && replaced.is_none() {
            check_member_count(&self.group, classic.members.len() + classic.issued.len())?;
        }
        let bytes = own_bytes + classic.joined_bytes(others);
        let before = || classic.joined_bytes(None) + classic.protocol_type.len();
        check_group_growth(&self.group, before, bytes)
    }

    /// Builds the member, keeping its previous assignment.
    fn as_member(&self, before: Option<&ClassicMember>) -> ClassicMember {
        ClassicMember {
            instance: self.instance.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            session_timeout_ms: self.session_timeout_ms,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            protocols: self.protocols.clone(),
            assignment: before
                .map(|known| known.assignment.clone())
                .unwrap_or_default(),
            has_joined: true,
        }
    }

    /// Where the coordinator assigns, no member leads.
    fn joined_mixed(
        &self,
        group: &GroupRecord,
        member: MemberId,
    ) -> Result<JoinedGeneration, GroupError> {
        Ok(JoinedGeneration {
            generation: group.generation_of(&member),
            protocol_type: self.protocol_type.clone(),
            protocol: self
                .protocols
                .first()
                .map(|one| one.name.clone())
                .unwrap_or_default(),
            leader: MemberId::new(NO_LEADER).map_err(|_| unknown_member(&self.group, &member))?,
            members: Vec::new(),
            member,
        })
    }

    fn add_member(&self, classic: &mut ClassicGroup, id: &MemberId, replaced: Option<MemberId>) {
        classic.issued.remove(id);
        classic.protocol_type.clone_from(&self.protocol_type);
        let replaced = replaced.filter(|old| old != id);
        let old = replaced
            .as_ref()
            .and_then(|old| classic.members.remove(old));
        if classic.leader.is_some() && classic.leader == replaced {
            classic.leader = Some(id.clone());
        }
        let known = old.or_else(|| classic.members.get(id).cloned());
        let is_leader = classic.leader.as_ref() == Some(id);
        // A restarted static member keeps its assignment, as does a member whose response was lost.
        let is_news = known
            .as_ref()
            .is_none_or(|it| it.protocols != self.protocols)
            || match classic.phase {
                ClassicPhase::Preparing => false,
                // The leader assigns to the old id.
                ClassicPhase::Completing => replaced.is_some(),
                ClassicPhase::Stable => is_leader && replaced.is_none(),
            };
        if is_news {
            classic.rebalance();
        }
        let member = self.as_member(known.as_deref());
        classic.members.insert(id.clone(), Arc::new(member));
    }
}

fn joined(classic: &ClassicGroup, generation: u32, member: MemberId) -> JoinedGeneration {
    let protocol = classic.protocol.clone().unwrap_or_default();
    let leader = classic.leader.clone().unwrap_or_else(|| member.clone());
    let members = classic
        .members
        .iter()
        .map(|(id, one)| (id.clone(), one.instance.clone(), one.metadata(&protocol)));
    JoinedGeneration {
        members: if leader == member {
            members.collect()
        } else {
            Vec::new()
        },
        member,
        generation,
        protocol_type: classic.protocol_type.clone(),
        protocol,
        leader,
    }
}
