//! Remembers which topics have changed, so that the reconciler need not compare all of them after each command.

use std::collections::BTreeSet;

use metadata::{ClusterState, Effect};
use model::TopicName;

/// With more names than this, all topics count as changed.
const NAMES_MAX: usize = 10_000;

/// The names of the topics that were created, changed or deleted; `None` if any may have been.
#[derive(Debug, Default)]
pub(super) struct ChangedTopics(Option<BTreeSet<TopicName>>);

impl ChangedTopics {
    /// Notes an effect of the command that led to `state`.
    pub(super) fn note(&mut self, effect: &Effect, state: &ClusterState) {
        let name = match effect {
            Effect::AccessChanged | Effect::BrokerConfigsChanged => return,
            Effect::ClusterFormed
            | Effect::BrokerChanged { .. }
            | Effect::ReplicaRetired { .. } => None,
            Effect::TopicDeleted { name, .. } => Some(name),
            Effect::TopicCreated { topic }
            | Effect::PartitionsAdded { topic, .. }
            | Effect::PartitionsMoved { topic }
            | Effect::DoubtsChanged { topic }
            | Effect::TopicConfigsChanged { topic } => state.topic(*topic).map(|it| it.name()),
        };
        match (&mut self.0, name) {
            (Some(names), Some(name)) if names.len() < NAMES_MAX => {
                names.insert(name.clone());
            }
            _ => self.0 = None,
        }
    }

    /// The changes since the last call.
    pub(super) fn take(&mut self) -> Option<BTreeSet<TopicName>> {
        self.0.replace(BTreeSet::new())
    }
}
