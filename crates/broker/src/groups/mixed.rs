//! Groups with members of both protocols: KIP-848's migration, one member after the other and in both directions.
//!
//! As long as one member speaks the consumer protocol, the coordinator assigns. A classic member then stands among the members of
//! both kinds. Its heartbeats tell it to join again whenever it has something to give up or to get; what it says it owns when it
//! joins is what it holds; its generation is its own epoch.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use metadata::{BrokerState, ClusterState};
use model::{GroupName, MemberId};

use super::classic::embedded::{
    CONSUMER_TYPE, ClassicSubscription, decode_assignment, encode_assignment,
};
use super::classic::{ClassicMember, Phase};
use super::consumer::{Member, MemberSettings, Subscription};
use super::group::{Group, GroupProtocol};
use super::round::{Place, Round, place_in};
use crate::GroupError;

/// Has the coordinator assign from now on, where the group's members are classic ones. Each keeps what it may be reading.
///
/// # Errors
/// [`GroupError::OtherProtocol`]: they are no consumers, but Kafka Connect's workers, say.
pub(super) fn take_over(round: &mut Round<'_>, name: &GroupName) -> Result<(), GroupError> {
    let Some(group) = round
        .group(name)
        .filter(|group| group.protocol() == Some(GroupProtocol::Classic))
    else {
        return Ok(());
    };
    let members = as_consumers(group, round).ok_or_else(|| GroupError::OtherProtocol {
        group: name.clone(),
        spoken: GroupProtocol::Classic,
    })?;
    let group = round.group_mut(name);
    group.epoch = group.epoch.max(1);
    group.consumer.members = members;
    (group.classic.phase, group.classic.leader) = (Phase::Stable, None);
    round.aim_later(name);
    Ok(())
}

/// Refuses a new member whose protocol differs from the group's while any broker runs the first release.
pub(super) fn check_may_mix(
    round: &Round<'_>,
    name: &GroupName,
    wanted: GroupProtocol,
) -> Result<(), GroupError> {
    let is_old = |broker: &metadata::Broker| {
        broker.state != BrokerState::Decommissioned && (round.is_first_release)(broker.id)
    };
    match round.group(name).and_then(Group::protocol) {
        Some(spoken) if spoken != wanted && round.cluster.brokers().any(is_old) => {
            Err(GroupError::OtherProtocol {
                group: name.clone(),
                spoken,
            })
        }
        _ => Ok(()),
    }
}

fn as_consumers(group: &Group, round: &Round<'_>) -> Option<BTreeMap<MemberId, Arc<Member>>> {
    let classic = Some(&group.classic).filter(|classic| classic.protocol_type == CONSUMER_TYPE)?;
    let epoch = group.epoch.max(1);
    let (mut members, mut claims, mut later_claims) = (BTreeMap::new(), Vec::new(), Vec::new());
    for (id, one) in &classic.members {
        let subscription = one.subscription()?;
        let assigned = decode_assignment(&one.assignment)?;
        let member = Member {
            settings: one.settings(subscription.topics),
            epoch,
            ..Member::default()
        };
        members.insert(id.clone(), member);
        claims.push((id, assigned));
        // With a cooperative assignor it reads these until it has joined again; the leader gives them to nobody before.
        later_claims.push((id, subscription.owned));
    }
    let mut taken = HashSet::new();
    for (id, places) in claims.into_iter().chain(later_claims) {
        let member = members.get_mut(id)?;
        let partitions = places.iter().filter_map(|place| round.partition(place));
        member.assigned.extend(
            partitions
                .filter(|of| taken.insert(*of))
                .map(|of| (of, epoch)),
        );
        member.target = member.assigned.keys().copied().collect();
    }
    Some(
        members
            .into_iter()
            .map(|(id, member)| (id, Arc::new(member)))
            .collect(),
    )
}

/// Lets the members assign again, where only classic ones are left: all join the next generation.
pub(super) fn hand_back(group: &mut Group, cluster: &ClusterState) {
    let (consumer, classic) = (&mut group.consumer, &mut group.classic);
    if consumer.members.is_empty() {
        return;
    }
    classic
        .members
        .retain(|id, _| consumer.members.contains_key(id));
    if classic.members.len() < consumer.members.len() {
        return;
    }
    // Each reads on until it has joined. The coordinator may take over again before that.
    for (member, held) in classic.members.values_mut().zip(consumer.members.values()) {
        let owned = held.owned().filter_map(|of| place_in(cluster, of));
        Arc::make_mut(member).assignment = encode_assignment(owned);
    }
    *consumer = Default::default();
    (classic.phase, classic.leader) = (Phase::Stable, None);
    classic.rebalance();
}

/// Takes from a classic member what it shall not have, and says whether it has to join again: to give that up, or to get what is
/// free.
pub(super) fn must_join_again(round: &mut Round<'_>, name: &GroupName, id: &MemberId) -> bool {
    let member = round
        .group(name)
        .and_then(|group| group.consumer.members.get(id));
    if member.is_none_or(|member| member.is_settled()) {
        return false;
    }
    round.group_mut(name).consumer.has_news_for(id)
}

/// What a classic member may read, in its own words.
pub(super) fn assignment(round: &Round<'_>, name: &GroupName, id: &MemberId) -> Bytes {
    let member = round
        .group(name)
        .and_then(|group| group.consumer.members.get(id));
    let assigned = member.into_iter().flat_map(|member| member.assigned.keys());
    encode_assignment(assigned.filter_map(|of| round.place(of)))
}

/// Brings a classic member that has joined as far as it can come, given what it owns.
pub(super) fn advance(
    round: &mut Round<'_>,
    name: &GroupName,
    id: &MemberId,
    owned: &BTreeSet<Place>,
) {
    let held = owned
        .iter()
        .filter_map(|place| round.partition(place))
        .collect();
    // It learns of partitions only after it has joined, so it knows of all that it was ever given.
    round.advance(name, id, &held, u32::MAX);
}

impl ClassicMember {
    /// What it says in the protocol that it likes best; `None` where that is no plain consumer's subscription.
    pub(super) fn subscription(&self) -> Option<ClassicSubscription> {
        // Kafka Streams finds its tasks in what its own leader adds to an assignment.
        let best = self
            .protocols
            .first()
            .filter(|best| best.name != "stream")?;
        ClassicSubscription::decode(&best.metadata)
    }

    /// What it says of itself, as a member with these topics.
    pub(super) fn settings(&self, topics: BTreeSet<model::TopicName>) -> MemberSettings {
        MemberSettings {
            instance: self.instance.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscription: Subscription {
                topics,
                pattern: None,
            },
            session_timeout_ms: self.session_timeout_ms,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
        }
    }
}
