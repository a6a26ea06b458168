//! Plans which partitions to open, close and configure to get from one topic table to the next. Pure.

use std::sync::Arc;

use metadata::{Partition, Topic};
use model::{PartitionIndex, ReplicaId, TopicId};

use super::{OpenTopic, PartitionSlot, TopicMap};

/// The next topic table, and the actions that it requires.
#[derive(Debug, Default)]
pub(crate) struct ReconcilePlan {
    pub(crate) topics: TopicMap,
    /// Local partitions that were deleted or moved away.
    pub(crate) close: Vec<(TopicId, PartitionIndex)>,
    /// Deleted topics.
    pub(crate) deleted: Vec<Arc<OpenTopic>>,
    /// Topics whose configs differ from those in force.
    pub(crate) configure: Vec<Arc<OpenTopic>>,
}

/// Plans the change from `current` to `wanted`. A remaining topic keeps its slots; a recreated one gets new ones.
pub(crate) fn plan(current: &TopicMap, wanted: Vec<Arc<Topic>>, here: ReplicaId) -> ReconcilePlan {
    let mut plan = ReconcilePlan::default();
    for topic in wanted {
        let known = current.get(topic.name());
        let known = known.filter(|known| known.topic.id() == topic.id());
        let open = match known {
            Some(known) if known.topic == topic => known.clone(),
            Some(known) => {
                let grown = Arc::new(OpenTopic {
                    slots: slots(&topic, &known.slots, here),
                    topic: topic.clone(),
                });
                plan.close.extend(moved_away(&grown, known));
                if grown.topic.config() != known.topic.config() {
                    plan.configure.push(grown.clone());
                }
                grown
            }
            None => Arc::new(OpenTopic {
                slots: slots(&topic, &[], here),
                topic: topic.clone(),
            }),
        };
        plan.topics.insert(topic.name().clone(), open);
    }
    for (name, known) in current {
        let id = known.topic.id();
        let stays = plan
            .topics
            .get(name)
            .is_some_and(|open| open.topic.id() == id);
        if !stays {
            plan.close.extend(local_partitions(&known.topic, here));
            plan.deleted.push(known.clone());
        }
    }
    plan.close.sort_unstable();
    plan
}

/// The partitions of a topic that have a replica on this broker.
pub(crate) fn local_partitions(
    topic: &Topic,
    here: ReplicaId,
) -> impl Iterator<Item = (TopicId, PartitionIndex)> {
    (0..)
        .map(PartitionIndex::new)
        .zip(topic.partitions())
        .filter(move |(_, partition)| partition.holds(here))
        .map(|(index, _)| (topic.id(), index))
}

/// Reuses each partition's slot unless it moved to or from this broker.
fn slots(topic: &Topic, known: &[Arc<PartitionSlot>], here: ReplicaId) -> Vec<Arc<PartitionSlot>> {
    let partitions = topic.partitions().iter().enumerate();
    let slot = |(at, partition): (usize, &Partition)| {
        let is_local = partition.holds(here);
        let kept = known.get(at).filter(|slot| slot.is_local() == is_local);
        kept.cloned()
            .unwrap_or_else(|| Arc::new(PartitionSlot::new(is_local)))
    };
    partitions.map(slot).collect()
}

/// The partitions that were here and are not any more.
fn moved_away(now: &OpenTopic, before: &OpenTopic) -> Vec<(TopicId, PartitionIndex)> {
    let both = now.slots.iter().zip(&before.slots);
    (0..)
        .zip(both)
        .filter(|(_, (now, before))| before.is_local() && !now.is_local())
        .map(|(index, _)| (now.topic.id(), PartitionIndex::new(index)))
        .collect()
}

#[cfg(test)]
mod tests;
