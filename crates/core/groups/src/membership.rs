//! Join, heartbeat and leave of the consumer protocol.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::assign::ServerAssignor;
use super::consumer::{ConsumerGroup, ConsumerMember, MemberSettings};
use super::group::{GroupProtocol, GroupRecord, check_group_growth, check_member_count};
use super::mixed::upgrade_to_consumer;
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::{CoordinatorRound, NamedPartition};
use super::sessions::MemberSessions;
use super::share::check_not_share;
use crate::GroupError;

/// Joins a group or updates a member's settings.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct JoinGroup {
    /// Created if missing.
    pub group: GroupName,
    /// Chosen at random each time a consumer starts.
    pub member: MemberId,
    pub settings: MemberSettings,
    /// `None` keeps the group's assignor, initially `uniform`.
    pub assignor: Option<ServerAssignor>,
    has_joined: bool,
}

/// Renews a member's session and reports the partitions that it holds.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct GroupHeartbeat {
    pub group: GroupName,
    pub member: MemberId,
    /// The last member epoch that it received.
    pub epoch: u32,
    /// The partitions that it is processing; `None` means unchanged and releases none.
    pub held: Option<BTreeSet<NamedPartition>>,
    /// The deadline of the long poll for a new assignment.
    pub answer_by: Instant,
    /// The session's renewal count after this heartbeat.
    pub(crate) heard: Option<u64>,
}

/// Leaves a group.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct LeaveGroup {
    pub group: GroupName,
    pub member: MemberId,
}

/// A member's current assignment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberAssignment {
    /// The member epoch for heartbeats and commits.
    pub epoch: u32,
    /// The partitions that it may process. It must release all others.
    pub partitions: BTreeSet<NamedPartition>,
}

impl JoinGroup {
    /// A member's request to join.
    pub fn new(
        group: GroupName,
        member: MemberId,
        settings: MemberSettings,
        assignor: Option<ServerAssignor>,
    ) -> Self {
        Self {
            group,
            member,
            settings,
            assignor,
            has_joined: false,
        }
    }
}

impl GroupHeartbeat {
    /// A heartbeat that is answered by then.
    pub fn new(
        group: GroupName,
        member: MemberId,
        epoch: u32,
        held: impl Into<Option<BTreeSet<NamedPartition>>>,
        answer_by: Instant,
    ) -> Self {
        Self {
            group,
            member,
            epoch,
            held: held.into(),
            answer_by,
            heard: None,
        }
    }
}

impl CoordinatorRequest for JoinGroup {
    type Answer = MemberAssignment;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        // The member may have been removed while the request was parked.
        if !self.has_joined || member(context.round, &self.group, &self.member).is_err() {
            let has_news = self.enter_any_group(context)?;
            self.has_joined = true;
            context.renew_session(&self.group, &self.member);
            // The target assignment is computed after all joins of this round.
            if has_news {
                return Ok(None);
            }
        }
        context
            .round
            .reconcile_member(&self.group, &self.member, &BTreeSet::new(), 0);
        current_assignment(context.round, &self.group, &self.member).map(Some)
    }
}

impl JoinGroup {
    fn enter_any_group(&self, context: &mut DecisionContext<'_, '_>) -> Result<bool, GroupError> {
        let (round, name) = (&mut *context.round, &self.group);
        round.check_capacity(name, self.settings.bytes(&self.member))?;
        check_not_share(round, name)?;
        upgrade_to_consumer(round, name)?;
        let entered = self.enter(round);
        let group = round.group_mut(name);
        if entered.is_ok() {
            group.classic.members.remove(&self.member);
        }
        // It may have replaced a classic member of the same instance, or have been refused.
        round.downgrade_to_classic(name);
        context.sessions.advance_rebalance(name, context.round);
        entered
    }

    /// Adds the member; returns whether the target assignment is now stale.
    pub(crate) fn enter(&self, round: &mut CoordinatorRound<'_>) -> Result<bool, GroupError> {
        let name = &self.group;
        self.check_limits(round.group(name))?;
        let group = round.group_mut(name);
        // Kafka clients use epoch 0 to mean "not joined".
        group.epoch = group.epoch.max(1);
        let consumer = &mut group.consumer;
        let assignor = self.assignor.unwrap_or(consumer.assignor);
        let mut has_news = assignor != consumer.assignor;
        consumer.assignor = assignor;
        let was_known = consumer.members.contains_key(&self.member);
        let replaced = self.replaces(consumer).cloned();
        if let Some(last_run) = replaced.and_then(|id| consumer.members.remove(&id)) {
            // Inherit the replaced member's partitions at a new epoch, and free any that this id owned before.
            group.epoch += 1;
            let owned = last_run.owned().filter(|of| last_run.target.contains(of));
            let assigned = owned.map(|of| (*of, group.epoch)).collect();
            has_news |= was_known;
            let next = ConsumerMember {
                epoch: group.epoch,
                assigned,
                target: last_run.target.clone(),
                settings: last_run.settings.clone(),
                ..ConsumerMember::default()
            };
            consumer.members.insert(self.member.clone(), Arc::new(next));
        } else {
            has_news |= !was_known;
        }
        let member = Arc::make_mut(consumer.members.entry(self.member.clone()).or_default());
        member.epoch = member.epoch.max(1);
        has_news |= member.settings.subscription != self.settings.subscription;
        member.settings = self.settings.clone();
        round.add_bytes(self.settings.bytes(&self.member));
        if has_news {
            round.invalidate_target(name);
        }
        Ok(has_news)
    }

    /// The other member that has this instance id.
    fn replaces<'g>(&self, consumer: &'g ConsumerGroup) -> Option<&'g MemberId> {
        let instance = self.settings.instance.as_deref()?;
        let member = consumer.instance(instance)?;
        (*member != self.member).then_some(member)
    }

    fn check_limits(&self, group: Option<&GroupRecord>) -> Result<(), GroupError> {
        let no_group = ConsumerGroup::default();
        let consumer = group.map_or(&no_group, |group| &group.consumer);
        let replaced = self.replaces(consumer);
        let is_other = |id: &MemberId| *id != self.member && Some(id) != replaced;
        let (mut count, mut bytes) = (0, self.settings.bytes(&self.member));
        for (id, other) in consumer.members.iter().filter(|(id, _)| is_other(id)) {
            count += 1;
            bytes += other.settings.bytes(id);
        }
        check_member_count(&self.group, count)?;
        let sizes = consumer.members.iter();
        let before = || sizes.map(|(id, one)| one.settings.bytes(id)).sum();
        check_group_growth(&self.group, before, bytes)
    }
}

impl CoordinatorRequest for GroupHeartbeat {
    type Answer = MemberAssignment;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let (name, id) = (&self.group, &self.member);
        let member = member(context.round, name, id)?;
        if self.epoch > member.epoch {
            return Err(GroupError::StaleGeneration {
                group: name.clone(),
                member: id.clone(),
                generation: self.epoch,
                current: member.epoch,
                protocol: GroupProtocol::Consumer,
            });
        }
        // The held partitions matter only during reconciliation.
        let held = (!member.is_reconciled()).then(|| match &self.held {
            Some(named) => context.round.partitions(named).collect(),
            None => member.owned().copied().collect::<BTreeSet<_>>(),
        });
        if self.heard.is_none() {
            self.heard = context.renew_session(name, id);
            // The session must not expire during the long poll.
            let longest = context.next_renewal(name, id);
            self.answer_by = longest.map_or(self.answer_by, |by| by.min(self.answer_by));
        }
        if let Some(held) = held {
            context.round.reconcile_member(name, id, &held, self.epoch);
        }
        let assignment = current_assignment(context.round, name, id)?;
        let holds_other = (self.held.as_ref()).is_some_and(|held| *held != assignment.partitions);
        let is_news = assignment.epoch != self.epoch || holds_other;
        Ok((is_news || context.round.now >= self.answer_by).then_some(assignment))
    }

    fn ask_again_at(&self) -> Option<Instant> {
        Some(self.answer_by)
    }

    fn on_disconnect(&self, sessions: &mut MemberSessions, now: Instant) {
        if let Some(heard) = self.heard {
            sessions.on_disconnect(&self.group, &self.member, heard, now);
        }
    }
}

impl CoordinatorRequest for LeaveGroup {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        check_not_share(context.round, &self.group)?;
        self.leave(context).map(Some)
    }
}

impl LeaveGroup {
    pub(crate) fn leave(&self, context: &mut DecisionContext<'_, '_>) -> Result<(), GroupError> {
        let known = context.round.group(&self.group);
        let policy = known.and_then(|group| group.session_policy(&self.member));
        policy.ok_or_else(|| unknown_member(&self.group, &self.member))?;
        let gone = BTreeSet::from([self.member.clone()]);
        context.round.remove_members(&self.group, &gone);
        context
            .sessions
            .advance_rebalance(&self.group, context.round);
        Ok(())
    }
}

pub(crate) fn unknown_member(group: &GroupName, member: &MemberId) -> GroupError {
    GroupError::UnknownMember {
        group: group.clone(),
        member: member.clone(),
    }
}

fn member<'r>(
    round: &'r CoordinatorRound<'_>,
    name: &GroupName,
    id: &MemberId,
) -> Result<&'r ConsumerMember, GroupError> {
    check_not_share(round, name)?;
    let group = round.group(name);
    let group = group.filter(|group| !group.classic.members.contains_key(id));
    let found = group.and_then(|group| group.consumer.members.get(id));
    found
        .map(|member| &**member)
        .ok_or_else(|| unknown_member(name, id))
}

fn current_assignment(
    round: &CoordinatorRound<'_>,
    name: &GroupName,
    id: &MemberId,
) -> Result<MemberAssignment, GroupError> {
    let member = member(round, name, id)?;
    let partitions = member
        .assigned
        .keys()
        .filter_map(|of| round.named_partition(of));
    Ok(MemberAssignment {
        epoch: member.epoch,
        partitions: partitions.collect(),
    })
}
