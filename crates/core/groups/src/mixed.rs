//! Groups with members of both protocols: KIP-848's online upgrade and downgrade.
//!
//! While any member uses the consumer protocol, the coordinator assigns, and classic members appear in both member
//! maps. A classic member's heartbeat makes it rejoin whenever it has partitions to release or receive. Its join
//! reports the partitions that it holds, and its generation is its member epoch.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use metadata::ClusterState;
use model::{GroupName, MemberId};

use super::classic::embedded::{
    CONSUMER_TYPE, ClassicSubscription, decode_assignment, encode_assignment,
};
use super::classic::{ClassicMember, ClassicPhase};
use super::consumer::{ConsumerMember, MemberSettings, TopicSubscription};
use super::group::{GroupProtocol, GroupRecord};
use super::round::{CoordinatorRound, NamedPartition, named_partition_in};
use crate::GroupError;

/// Upgrades a classic group to server-side assignment. Each member keeps the partitions that it may be reading.
///
/// # Errors
/// [`GroupError::OtherProtocol`] if the members are not consumers, e.g. Kafka Connect workers.
pub(crate) fn upgrade_to_consumer(
    round: &mut CoordinatorRound<'_>,
    name: &GroupName,
) -> Result<(), GroupError> {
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
    (group.classic.phase, group.classic.leader) = (ClassicPhase::Stable, None);
    round.invalidate_target(name);
    Ok(())
}

fn as_consumers(
    group: &GroupRecord,
    round: &CoordinatorRound<'_>,
) -> Option<BTreeMap<MemberId, Arc<ConsumerMember>>> {
    let classic = Some(&group.classic).filter(|classic| classic.protocol_type == CONSUMER_TYPE)?;
    let epoch = group.epoch.max(1);
    let (mut members, mut claims, mut later_claims) = (BTreeMap::new(), Vec::new(), Vec::new());
    for (id, one) in &classic.members {
        let subscription = one.subscription()?;
        let assigned = decode_assignment(&one.assignment)?;
        let member = ConsumerMember {
            settings: one.settings(subscription.topics),
            epoch,
            ..ConsumerMember::default()
        };
        members.insert(id.clone(), member);
        claims.push((id, assigned));
        // With a cooperative assignor it reads these until it rejoins; the leader does not reassign them earlier.
        later_claims.push((id, subscription.owned));
    }
    let mut taken = HashSet::new();
    for (id, claimed) in claims.into_iter().chain(later_claims) {
        let member = members.get_mut(id)?;
        let free = round.partitions(&claimed).filter(|of| taken.insert(*of));
        member.assigned.extend(free.map(|of| (of, epoch)));
        member.target = member.assigned.keys().copied().collect();
    }
    let members = members.into_iter();
    Some(members.map(|(id, one)| (id, Arc::new(one))).collect())
}

/// Downgrades the group and starts a rebalance if only classic members remain.
pub(crate) fn downgrade_to_classic(group: &mut GroupRecord, cluster: &ClusterState) {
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
    // Members keep reading until they rejoin. The group may be upgraded again before that.
    for (member, held) in classic.members.values_mut().zip(consumer.members.values()) {
        let owned = held
            .owned()
            .filter_map(|of| named_partition_in(cluster, of));
        Arc::make_mut(member).assignment = encode_assignment(owned);
    }
    *consumer = Default::default();
    (classic.phase, classic.leader) = (ClassicPhase::Stable, None);
    classic.rebalance();
}

/// Starts revocation for a classic member; returns whether it must rejoin to release or receive partitions.
pub(crate) fn must_join_again(
    round: &mut CoordinatorRound<'_>,
    name: &GroupName,
    id: &MemberId,
) -> bool {
    let member = round
        .group(name)
        .and_then(|group| group.consumer.members.get(id));
    if member.is_none_or(|member| member.is_reconciled()) {
        return false;
    }
    round.group_mut(name).consumer.needs_rejoin(id)
}

/// A classic member's assignment, in the embedded format.
pub(crate) fn assignment(round: &CoordinatorRound<'_>, name: &GroupName, id: &MemberId) -> Bytes {
    let member = round
        .group(name)
        .and_then(|group| group.consumer.members.get(id));
    let assigned = member.into_iter().flat_map(|member| member.assigned.keys());
    encode_assignment(assigned.filter_map(|of| round.named_partition(of)))
}

/// Reconciles a classic member that has joined and reported `owned`.
pub(crate) fn reconcile_member(
    round: &mut CoordinatorRound<'_>,
    name: &GroupName,
    id: &MemberId,
    owned: &BTreeSet<NamedPartition>,
) {
    let held = round.partitions(owned).collect();
    // It receives partitions only after a join, so it knows of every earlier assignment.
    round.reconcile_member(name, id, &held, u32::MAX);
}

impl ClassicMember {
    /// The subscription in its preferred protocol; `None` unless it is a plain consumer.
    pub(crate) fn subscription(&self) -> Option<ClassicSubscription> {
        // Kafka Streams finds its tasks in what its own leader adds to an assignment.
        let best = self
            .protocols
            .first()
            .filter(|best| best.name != "stream")?;
        ClassicSubscription::decode(&best.metadata)
    }

    /// Its settings as a subscriber of `topics`.
    pub(crate) fn settings(&self, topics: BTreeSet<model::TopicName>) -> MemberSettings {
        MemberSettings {
            instance: self.instance.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscription: TopicSubscription {
                topics,
                pattern: None,
            },
            session_timeout_ms: self.session_timeout_ms,
            rebalance_timeout_ms: self.rebalance_timeout_ms,
        }
    }
}
