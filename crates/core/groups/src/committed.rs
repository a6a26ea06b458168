//! Fetches committed offsets.

use model::GroupName;

use super::offsets::OffsetAndMetadata;
use super::request::{CoordinatorRequest, DecisionContext, GroupDecision};
use super::round::NamedPartition;

/// Requests a group's committed offsets. An unknown group has none.
#[derive(Clone, Debug)]
pub struct FetchOffsets {
    /// The group.
    pub group: GroupName,
    /// `None`: all partitions with a committed offset.
    pub partitions: Option<Vec<NamedPartition>>,
}

/// A partition and its committed offset, if any.
pub type CommittedOffset = (NamedPartition, Option<OffsetAndMetadata>);

impl CoordinatorRequest for FetchOffsets {
    type Answer = Vec<CommittedOffset>;
    const IS_READ: bool = true;

    fn group(&self) -> &GroupName {
        &self.group
    }

    fn decide(&mut self, context: &mut DecisionContext<'_, '_>) -> GroupDecision<Self::Answer> {
        let round = &context.round;
        let kept = round.stored(&self.group);
        let find =
            |partition: &NamedPartition| kept?.offsets.get(&round.partition(partition)?).cloned();
        let all = || {
            let offsets = kept.into_iter().flat_map(|kept| kept.offsets.iter());
            let offsets = offsets
                .filter_map(|(of, one)| Some((round.named_partition(of)?, Some(one.clone()))));
            let mut offsets: Vec<_> = offsets.collect();
            offsets.sort_by(|(left, _), (right, _)| left.cmp(right));
            offsets
        };
        Ok(Some(match &self.partitions {
            Some(partitions) => partitions
                .iter()
                .map(|partition| (partition.clone(), find(partition)))
                .collect(),
            None => all(),
        }))
    }
}
