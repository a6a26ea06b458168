//! SyncGroup and Heartbeat of the classic protocol.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::super::group::{GroupProtocol, GroupRecord, check_group_bytes};
use super::super::membership::unknown_member;
use super::super::mixed;
use super::super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::super::sessions::MemberSessions;
use super::join::check_instance;
use super::{ClassicPhase, RequestProgress};
use crate::GroupError;

/// Requests a member's assignment. The response waits for the leader, whose request supplies all assignments.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct SyncClassicGroup {
    pub group: GroupName,
    pub member: MemberId,
    /// The static instance id.
    pub instance: Option<String>,
    pub generation: u32,
    /// Empty unless the leader sends the request.
    pub assignments: BTreeMap<MemberId, Bytes>,
    pub progress: RequestProgress,
}

/// Renews a classic member's session.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct ClassicHeartbeat {
    pub group: GroupName,
    pub member: MemberId,
    /// The static instance id.
    pub instance: Option<String>,
    pub generation: u32,
}

/// Checks the member id, instance id and generation, and returns the group.
fn check_member<'r>(
    context: &'r DecisionContext<'_, '_>,
    (name, id, instance): (&GroupName, &MemberId, Option<&str>),
    generation: u32,
) -> Result<&'r GroupRecord, GroupError> {
    let group = context.round.group(name);
    let group = group.ok_or_else(|| unknown_member(name, id))?;
    check_instance(name, group, instance, id)?;
    if !group.classic.members.contains_key(id) {
        return Err(unknown_member(name, id));
    }
    if !group.is_generation_of(id, generation) {
        return Err(GroupError::StaleGeneration {
            group: name.clone(),
            member: id.clone(),
            generation,
            current: group.generation_of(id),
            protocol: GroupProtocol::Classic,
        });
    }
    Ok(group)
}

impl CoordinatorRequest for SyncClassicGroup {
    type Answer = Bytes;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (name, id) = (&self.group, &self.member);
        let member = (name, id, self.instance.as_deref());
        let group = check_member(context, member, self.generation)?;
        let is_mixed = !group.consumer.members.is_empty();
        let (phase, leads) = (
            group.classic.phase,
            group.classic.leader.as_ref() == Some(id),
        );
        self.progress.renew_session(context, name, id);
        if is_mixed {
            return Ok(Some(mixed::assignment(context.round, name, id)));
        }
        let bytes = self.assignments.values().map(Bytes::len).sum();
        context.round.check_capacity(name, bytes)?;
        if phase == ClassicPhase::Completing && leads {
            check_group_bytes(name, bytes)?;
            let classic = &mut context.round.group_mut(name).classic;
            classic.assign(std::mem::take(&mut self.assignments));
            context.round.add_bytes(bytes);
        }
        let classic = &check_member(context, member, self.generation)?.classic;
        match classic.phase {
            ClassicPhase::Preparing => Err(GroupError::RebalanceInProgress {
                group: name.clone(),
            }),
            ClassicPhase::Completing => Ok(None),
            ClassicPhase::Stable => Ok(classic.members.get(id).map(|one| one.assignment.clone())),
        }
    }

    fn ask_again_at(&self) -> Option<Instant> {
        self.progress.ask_again_at()
    }

    fn on_disconnect(&self, sessions: &mut MemberSessions, now: Instant) {
        self.progress.on_disconnect(sessions, &self.group, now);
    }
}

impl CoordinatorRequest for ClassicHeartbeat {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (name, id) = (&self.group, &self.member);
        let member = (name, id, self.instance.as_deref());
        let group = check_member(context, member, self.generation)?;
        let must_join = match group.consumer.members.is_empty() {
            true => group.classic.phase == ClassicPhase::Preparing,
            false => mixed::must_join_again(context.round, name, id),
        };
        context.renew_session(name, id);
        match must_join {
            true => Err(GroupError::RebalanceInProgress {
                group: name.clone(),
            }),
            false => Ok(Some(())),
        }
    }
}
