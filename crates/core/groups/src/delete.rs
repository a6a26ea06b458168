//! Deletes groups on request and expires unused ones.

use std::collections::BTreeSet;
use std::time::Duration;

use model::GroupName;

use super::PartitionId;
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::CoordinatorRound;
use super::state::StoredGroup;
use crate::GroupError;

/// How long a group without members and offsets stays listed. Kafka deletes one within ten minutes.
const BLANK_GROUP_RETENTION: Duration = Duration::from_secs(2 * 60);

/// Deletes a group that has no members, with all that it has committed.
#[derive(Clone, Debug)]
pub struct DeleteGroup {
    /// Its name.
    pub group: GroupName,
}

impl CoordinatorRequest for DeleteGroup {
    type Answer = ();

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let group = self.group.clone();
        match context.round.group(&self.group) {
            None => Err(GroupError::UnknownGroup { group }),
            Some(known) if !known.is_empty() => Err(GroupError::HasMembers { group }),
            Some(_) => {
                context.round.remove(&self.group);
                Ok(Some(()))
            }
        }
    }
}

/// Deletes expired offsets and those of deleted topics. An offset does not expire while members subscribe to its topic;
/// otherwise it expires `retention` after its commit, or after the group became empty if that is later. An empty
/// group is deleted with its last offset. Share groups and groups with pending offsets do not expire, as in Kafka.
/// Nor do the offsets of transforms.
pub(crate) fn expire_offsets(round: &mut CoordinatorRound<'_>, retention: Duration) {
    round.expire_ended_offsets();
    for (name, kept) in &round.state.groups {
        if round.is_full() {
            // The rest can wait for the next pass.
            return;
        }
        if round.state.unstable(name).next().is_some() {
            continue;
        }
        let of_offsets = name.of_transform().is_none().then_some(retention);
        let old = old_offsets(round, kept, of_offsets);
        let group = &kept.group;
        let unused_from = group.empty_since.plus(retention.min(BLANK_GROUP_RETENTION));
        // A member that was issued its id is about to join.
        let is_idle =
            group.is_empty() && group.classic.issued.is_empty() && unused_from <= round.time;
        if is_idle && !group.is_share() && old.len() == kept.offsets.len() {
            tracing::info!(group = %name, "deleted an expired group");
            round.remove(name);
        } else {
            round.forget(name, old);
        }
    }
}

fn old_offsets(
    round: &CoordinatorRound<'_>,
    kept: &StoredGroup,
    retention: Option<Duration>,
) -> BTreeSet<PartitionId> {
    let group = &kept.group;
    let is_wanted = |of: &PartitionId| {
        // Classic subscriptions are treated as opaque.
        !group.classic.members.is_empty() || group.consumer.topics.contains_key(&of.topic)
    };
    let is_old = |(of, one): &(&PartitionId, &super::offsets::OffsetAndMetadata)| {
        let used = if group.is_empty() {
            one.at.max(group.empty_since)
        } else {
            one.at
        };
        let is_used = !group.is_empty() && is_wanted(of);
        // A coordinator's metadata is at least as new as that of every commit.
        round.cluster.topic(of.topic).is_none()
            || (!is_used && retention.is_some_and(|time| used.plus(time) <= round.time))
    };
    kept.offsets
        .iter()
        .filter(is_old)
        .map(|(of, _)| *of)
        .collect()
}
