//! Join, heartbeat and leave of the consumer protocol.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{GroupName, MemberId};
use tokio::time::Instant;

use super::assign::Assignor;
use super::consumer::{ConsumerGroup, Member, MemberSettings};
use super::group::{GROUP_BYTES_MAX, Group, GroupProtocol, MEMBERS_MAX};
use super::mixed::take_over;
use super::request::{Desk, Request};
use super::round::{Place, Round};
use super::sessions::Sessions;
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
    pub assignor: Option<Assignor>,
    is_in: bool,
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
    pub held: Option<BTreeSet<Place>>,
    /// The deadline of the long poll for a new assignment.
    pub answer_by: Instant,
    /// The session's renewal count after this heartbeat.
    pub(super) heard: Option<u64>,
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
pub struct Assigned {
    /// The member epoch for heartbeats and commits.
    pub epoch: u32,
    /// The partitions that it may process. It must release all others.
    pub partitions: BTreeSet<Place>,
}

impl JoinGroup {
    /// A member's request to join.
    pub fn new(
        group: GroupName,
        member: MemberId,
        settings: MemberSettings,
        assignor: Option<Assignor>,
    ) -> Self {
        Self {
            group,
            member,
            settings,
            assignor,
            is_in: false,
        }
    }
}

impl GroupHeartbeat {
    /// A heartbeat that is answered by then.
    pub fn new(
        group: GroupName,
        member: MemberId,
        epoch: u32,
        held: impl Into<Option<BTreeSet<Place>>>,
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

impl Request for JoinGroup {
    type Answer = Assigned;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, desk: &mut Desk<'_, '_>) -> Option<Result<Assigned, GroupError>> {
        // An earlier decision may not have been committed.
        if !self.is_in || member(desk.round, &self.group, &self.member).is_err() {
            match self.enter_any_group(desk) {
                Err(error) => return Some(Err(error)),
                Ok(has_news) => {
                    self.is_in = true;
                    desk.hear(&self.group, &self.member);
                    // The target assignment is computed after all joins of this round.
                    if has_news {
                        return None;
                    }
                }
            }
        }
        desk.round
            .advance(&self.group, &self.member, &BTreeSet::new(), 0);
        Some(told(desk.round, &self.group, &self.member))
    }
}

impl JoinGroup {
    fn enter_any_group(&self, desk: &mut Desk<'_, '_>) -> Result<bool, GroupError> {
        let (round, name) = (&mut *desk.round, &self.group);
        round.check_room(name, self.settings.subscription.bytes())?;
        super::mixed::check_may_mix(round, name, GroupProtocol::Consumer)?;
        take_over(round, name)?;
        let entered = self.enter(round);
        let group = round.group_mut(name);
        if entered.is_ok() {
            group.classic.members.remove(&self.member);
        }
        // It may have replaced a classic member of the same instance, or have been refused.
        round.hand_back(name);
        desk.sessions.watch_rebalance(name, desk.round);
        entered
    }

    /// Adds the member; returns whether the target assignment is now stale.
    pub(super) fn enter(&self, round: &mut Round<'_>) -> Result<bool, GroupError> {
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
            let next = Member {
                epoch: group.epoch,
                assigned,
                target: last_run.target.clone(),
                settings: last_run.settings.clone(),
                ..Member::default()
            };
            consumer.members.insert(self.member.clone(), Arc::new(next));
        } else {
            has_news |= !was_known;
        }
        let member = Arc::make_mut(consumer.members.entry(self.member.clone()).or_default());
        member.epoch = member.epoch.max(1);
        has_news |= member.settings.subscription != self.settings.subscription;
        member.settings = self.settings.clone();
        round.weigh(self.settings.subscription.bytes());
        if has_news {
            round.aim_later(name);
        }
        Ok(has_news)
    }

    /// The other member that has this instance id.
    fn replaces<'g>(&self, consumer: &'g ConsumerGroup) -> Option<&'g MemberId> {
        let instance = self.settings.instance.as_deref()?;
        let member = consumer.instance(instance)?;
        (*member != self.member).then_some(member)
    }

    fn check_limits(&self, group: Option<&Group>) -> Result<(), GroupError> {
        let Some(consumer) = group.map(|group| &group.consumer) else {
            return Ok(());
        };
        let replaced = self.replaces(consumer);
        let is_other = |id: &MemberId| *id != self.member && Some(id) != replaced;
        let others = consumer.members.iter().filter(|(id, _)| is_other(id));
        let (mut count, mut bytes) = (0, self.settings.subscription.bytes());
        for (_, other) in others {
            count += 1;
            bytes += other.settings.subscription.bytes();
        }
        let group = self.group.clone();
        if count >= MEMBERS_MAX {
            let limit = MEMBERS_MAX;
            return Err(GroupError::TooManyMembers { group, limit });
        }
        if bytes > GROUP_BYTES_MAX {
            let limit = GROUP_BYTES_MAX;
            return Err(GroupError::TooLarge {
                group,
                bytes,
                limit,
            });
        }
        Ok(())
    }
}

impl Request for GroupHeartbeat {
    type Answer = Assigned;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, desk: &mut Desk<'_, '_>) -> Option<Result<Assigned, GroupError>> {
        let (name, id) = (&self.group, &self.member);
        let member = match member(desk.round, name, id) {
            Ok(member) => member,
            Err(error) => return Some(Err(error)),
        };
        if self.epoch > member.epoch {
            let (generation, current) = (self.epoch, member.epoch);
            return Some(Err(GroupError::StaleGeneration {
                group: name.clone(),
                member: id.clone(),
                generation,
                current,
                protocol: GroupProtocol::Consumer,
            }));
        }
        // The held partitions matter only during reconciliation.
        let held = (!member.is_settled()).then(|| match &self.held {
            Some(places) => {
                let known = places.iter();
                known
                    .filter_map(|place| desk.round.partition(place))
                    .collect()
            }
            None => member.owned().copied().collect::<BTreeSet<_>>(),
        });
        if self.heard.is_none() {
            self.heard = desk.hear(name, id);
            // The session must not expire during the long poll.
            let longest = desk.hear_again_at(name, id);
            self.answer_by = longest.map_or(self.answer_by, |by| by.min(self.answer_by));
        }
        if let Some(held) = held {
            desk.round.advance(name, id, &held, self.epoch);
        }
        let told = told(desk.round, name, id);
        let is_news = |told: &Assigned| {
            let holds_other = |held: &BTreeSet<Place>| told.partitions != *held;
            told.epoch != self.epoch || self.held.as_ref().is_some_and(holds_other)
        };
        let waits =
            told.as_ref().is_ok_and(|told| !is_news(told)) && desk.round.now < self.answer_by;
        (!waits).then_some(told)
    }

    fn ask_again_at(&self) -> Option<Instant> {
        Some(self.answer_by)
    }

    fn is_lost(&self, sessions: &mut Sessions, now: Instant) {
        if let Some(heard) = self.heard {
            sessions.lose(&self.group, &self.member, heard, now);
        }
    }
}

impl Request for LeaveGroup {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, desk: &mut Desk<'_, '_>) -> Option<Result<(), GroupError>> {
        let known = desk.round.group(&self.group);
        if known
            .and_then(|group| group.patience(&self.member))
            .is_none()
        {
            return Some(Err(unknown_member(&self.group, &self.member)));
        }
        let gone = BTreeSet::from([self.member.clone()]);
        desk.round.remove_members(&self.group, &gone);
        desk.sessions.watch_rebalance(&self.group, desk.round);
        Some(Ok(()))
    }
}

pub(super) fn unknown_member(group: &GroupName, member: &MemberId) -> GroupError {
    GroupError::UnknownMember {
        group: group.clone(),
        member: member.clone(),
    }
}

fn member<'r>(
    round: &'r Round<'_>,
    name: &GroupName,
    id: &MemberId,
) -> Result<&'r Member, GroupError> {
    let group = round.group(name);
    let group = group.filter(|group| !group.classic.members.contains_key(id));
    let found = group.and_then(|group| group.consumer.members.get(id));
    found
        .map(|member| &**member)
        .ok_or_else(|| unknown_member(name, id))
}

fn told(round: &Round<'_>, name: &GroupName, id: &MemberId) -> Result<Assigned, GroupError> {
    let member = member(round, name, id)?;
    let partitions = member.assigned.keys().filter_map(|of| round.place(of));
    Ok(Assigned {
        epoch: member.epoch,
        partitions: partitions.collect(),
    })
}
