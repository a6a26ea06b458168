//! The members of share groups (KIP-932). Records are leased one by one, so no partition has an owner and nothing is
//! reconciled: a member is only its subscription and its session.
//!
//! A share group is stored as a group of the consumer protocol whose assignor is [`ServerAssignor::Simple`]. Brokers
//! that predate queues cannot read that variant, so a request that may create a group needs queues to be enabled.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{GroupName, MemberId, TopicName};

use super::assign::ServerAssignor;
use super::consumer::{ConsumerMember, MemberSettings, TopicSubscription};
use super::group::{GroupProtocol, GroupRecord};
use super::membership::{JoinGroup, unknown_member};
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::CoordinatorRound;
use super::{LeaveGroup, SESSION_TIMEOUT};
use crate::GroupError;

/// Joins a share group, or renews a member's session.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct ShareHeartbeat {
    /// Created by the first join.
    pub group: GroupName,
    pub member: MemberId,
    /// The last member epoch that it received; `None` joins.
    pub epoch: Option<u32>,
    /// Its subscription; `None` means unchanged.
    pub topics: Option<BTreeSet<TopicName>>,
    pub client_id: String,
    pub client_host: String,
}

/// A member's epoch and subscription.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareMembership {
    /// The member epoch for the next heartbeat.
    pub epoch: u32,
    /// The topics that it subscribes to.
    pub topics: BTreeSet<TopicName>,
}

/// Leaves a share group.
#[derive(Clone, Debug)]
pub struct LeaveShareGroup(pub LeaveGroup);

/// Checks that a share group has no members, before its progress is changed.
#[derive(Clone, Debug)]
pub struct RequireEmptyShareGroup {
    /// Its name.
    pub group: GroupName,
    /// Whether to create a missing group.
    pub creates: bool,
}

impl CoordinatorRequest for ShareHeartbeat {
    type Answer = ShareMembership;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let membership = self.update(context.round)?;
        context.renew_session(&self.group, &self.member);
        Ok(Some(membership))
    }
}

impl ShareHeartbeat {
    fn update(&self, round: &mut CoordinatorRound<'_>) -> Result<ShareMembership, GroupError> {
        let group = share_group(round, &self.group)?;
        let member = group.and_then(|group| group.consumer.members.get(&self.member));
        let known = member.map(|member| membership(member));
        match (self.epoch, &known) {
            (Some(_), None) => return Err(unknown_member(&self.group, &self.member)),
            // An older epoch only means that a response was lost.
            (Some(generation), Some(known)) if generation > known.epoch => {
                return Err(GroupError::StaleGeneration {
                    group: self.group.clone(),
                    member: self.member.clone(),
                    generation,
                    current: known.epoch,
                    protocol: GroupProtocol::Share,
                });
            }
            _ => {}
        }
        let is_current = |known: &ShareMembership| {
            (self.topics.as_ref()).is_none_or(|topics| *topics == known.topics)
        };
        match known.filter(is_current) {
            Some(known) => Ok(known),
            None => self.subscribe(round),
        }
    }

    /// Adds the member or replaces its subscription, at a new epoch.
    fn subscribe(&self, round: &mut CoordinatorRound<'_>) -> Result<ShareMembership, GroupError> {
        let settings = MemberSettings {
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscription: TopicSubscription {
                topics: self.topics.clone().unwrap_or_default(),
                pattern: None,
            },
            session_timeout_ms: u32::try_from(SESSION_TIMEOUT.as_millis()).unwrap_or(u32::MAX),
            ..MemberSettings::default()
        };
        round.check_capacity(&self.group, settings.bytes(&self.member))?;
        let epoch = round.group(&self.group).map_or(0, |group| group.epoch) + 1;
        let (name, id) = (self.group.clone(), self.member.clone());
        JoinGroup::new(name, id.clone(), settings, Some(ServerAssignor::Simple)).enter(round)?;
        let group = round.group_mut(&self.group);
        group.epoch = epoch;
        let member = Arc::make_mut(group.consumer.members.entry(id).or_default());
        member.epoch = epoch;
        Ok(membership(member))
    }
}

fn membership(member: &ConsumerMember) -> ShareMembership {
    ShareMembership {
        epoch: member.epoch,
        topics: member.settings.subscription.topics.clone(),
    }
}

impl CoordinatorRequest for LeaveShareGroup {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.0.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        share_group(context.round, &self.0.group)?;
        self.0.leave(context).map(Some)
    }
}

impl CoordinatorRequest for RequireEmptyShareGroup {
    type Answer = ();
    const IS_READ: bool = true;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (round, group) = (&mut *context.round, self.group.clone());
        match share_group(round, &group)?.map(GroupRecord::is_empty) {
            Some(true) => Ok(Some(())),
            Some(false) => Err(GroupError::HasMembers { group }),
            None if self.creates => {
                round.check_capacity(&group, 0)?;
                round.group_mut(&group).consumer.assignor = ServerAssignor::Simple;
                Ok(Some(()))
            }
            None => Err(GroupError::UnknownGroup { group }),
        }
    }
}

/// The share group of this name; `None` if the name is free.
fn share_group<'r>(
    round: &'r CoordinatorRound<'_>,
    name: &GroupName,
) -> Result<Option<&'r GroupRecord>, GroupError> {
    match round.group(name) {
        Some(group) if group.is_share() => Ok(Some(group)),
        Some(group) if !group.is_empty() || !round.has_removed(name) => {
            Err(GroupError::OtherKind {
                group: name.clone(),
                kind: group.kind(),
            })
        }
        _ => Ok(None),
    }
}

/// Refuses a consumer group's request that names a share group.
pub(crate) fn check_not_share(
    round: &CoordinatorRound<'_>,
    name: &GroupName,
) -> Result<(), GroupError> {
    match round.group(name).is_some_and(GroupRecord::is_share) {
        true => Err(GroupError::OtherKind {
            group: name.clone(),
            kind: GroupProtocol::Share,
        }),
        false => Ok(()),
    }
}
