//! Deletes committed offsets on request.

use std::collections::BTreeSet;

use model::GroupName;

use super::classic::embedded::CONSUMER_TYPE;
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::NamedPartition;
use super::share::check_not_share;
use crate::{DeleteOffsetError, GroupError};

/// Deletes committed offsets; each partition succeeds or fails independently.
#[allow(missing_docs)]
#[derive(Clone, Debug)]
pub struct DeleteOffsets {
    pub group: GroupName,
    pub partitions: Vec<NamedPartition>,
}

impl CoordinatorRequest for DeleteOffsets {
    /// In the order of the partitions.
    type Answer = Vec<Result<(), DeleteOffsetError>>;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let round = &mut *context.round;
        check_not_share(round, &self.group)?;
        let Some(group) = round.group(&self.group) else {
            let group = self.group.clone();
            return Err(GroupError::UnknownGroup { group });
        };
        // The subscriptions of other protocol types are opaque.
        let is_of_consumers = group.classic.protocol_type == CONSUMER_TYPE;
        let subscriptions = group
            .classic
            .members
            .values()
            .map(|one| one.subscription().filter(|_| is_of_consumers));
        let subscriptions: Option<Vec<_>> = subscriptions.collect();
        let is_wanted = |topic| {
            subscriptions
                .as_ref()
                .is_none_or(|all| all.iter().any(|one| one.topics.contains(&topic)))
        };
        let mut gone = BTreeSet::new();
        let decide = |named: &NamedPartition| {
            let (topic, partition) = named.clone();
            let Some(id) = round.partition(named) else {
                return Err(DeleteOffsetError::UnknownPartition { topic, partition });
            };
            if is_wanted(topic.clone()) || group.consumer.topics.contains_key(&id.topic) {
                return Err(DeleteOffsetError::Subscribed { topic });
            }
            gone.insert(id);
            Ok(())
        };
        let decided = self.partitions.iter().map(decide).collect();
        round.supersede_pending(&self.group, &|of, _| gone.contains(of));
        round.forget(&self.group, gone);
        Ok(Some(decided))
    }
}
