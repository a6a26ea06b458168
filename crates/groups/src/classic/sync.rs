//! SyncGroup and Heartbeat of the classic protocol.

use std::collections::BTreeMap;

use bytes::Bytes;
use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::super::group::{GROUP_BYTES_MAX, GroupProtocol};
use super::super::membership::unknown_member;
use super::super::mixed;
use super::super::request::{CoordinatorRequest, DecisionContext};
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

/// Checks the member id, instance id and generation.
fn check_member(
    context: &DecisionContext<'_, '_>,
    (name, id, instance): (&GroupName, &MemberId, Option<&str>),
    generation: u32,
) -> Result<(), GroupError> {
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
    Ok(())
}

/// Whether the coordinator assigns.
fn is_mixed(context: &DecisionContext<'_, '_>, name: &GroupName) -> bool {
    let group = context.round.group(name);
    group.is_some_and(|group| !group.consumer.members.is_empty())
}

impl CoordinatorRequest for SyncClassicGroup {
    type Answer = Bytes;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(
        &mut self,
        context: &mut DecisionContext<'_, '_>,
    ) -> Option<Result<Bytes, GroupError>> {
        self.sync(context).transpose()
    }

    fn ask_again_at(&self) -> Option<Instant> {
        self.progress.ask_again_at()
    }

    fn is_lost(&self, sessions: &mut MemberSessions, now: Instant) {
        self.progress.on_disconnect(sessions, &self.group, now);
    }
}

impl SyncClassicGroup {
    fn sync(&mut self, context: &mut DecisionContext<'_, '_>) -> Result<Option<Bytes>, GroupError> {
        let member = (&self.group, &self.member, self.instance.as_deref());
        check_member(context, member, self.generation)?;
        self.progress
            .renew_session(context, &self.group, &self.member);
        if is_mixed(context, &self.group) {
            return Ok(Some(mixed::assignment(
                context.round,
                &self.group,
                &self.member,
            )));
        }
        let bytes = self.assignments.values().map(Bytes::len).sum();
        context.round.check_capacity(&self.group, bytes)?;
        let classic = &mut context.round.group_mut(&self.group).classic;
        let leads = classic.leader.as_ref() == Some(&self.member);
        if classic.phase == ClassicPhase::Completing && leads {
            if bytes > GROUP_BYTES_MAX {
                let (group, limit) = (self.group.clone(), GROUP_BYTES_MAX);
                return Err(GroupError::TooLarge {
                    group,
                    bytes,
                    limit,
                });
            }
            classic.assign(std::mem::take(&mut self.assignments));
            context.round.add_bytes(bytes);
        }
        let classic = &context.round.group_mut(&self.group).classic;
        match classic.phase {
            ClassicPhase::Preparing => Err(GroupError::RebalanceInProgress {
                group: self.group.clone(),
            }),
            ClassicPhase::Completing => Ok(None),
            ClassicPhase::Stable => {
                let member = classic.members.get(&self.member);
                Ok(Some(
                    member.map(|one| one.assignment.clone()).unwrap_or_default(),
                ))
            }
        }
    }
}

impl CoordinatorRequest for ClassicHeartbeat {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> Option<Result<(), GroupError>> {
        let member = (&self.group, &self.member, self.instance.as_deref());
        let checked = check_member(context, member, self.generation);
        if checked.is_ok() {
            context.renew_session(&self.group, &self.member);
        }
        let mut is_joining = || {
            if is_mixed(context, &self.group) {
                return mixed::must_join_again(context.round, &self.group, &self.member);
            }
            let group = context.round.group(&self.group);
            group.is_some_and(|group| group.classic.phase == ClassicPhase::Preparing)
        };
        let is_joining = checked.is_ok() && is_joining();
        Some(match checked {
            Ok(()) if is_joining => Err(GroupError::RebalanceInProgress {
                group: self.group.clone(),
            }),
            checked => checked,
        })
    }
}
