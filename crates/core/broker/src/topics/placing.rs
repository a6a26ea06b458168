//! Tracks replica placements that are proposed but not applied here yet. Planning counts them, so that concurrently
//! created topics do not all land on the same brokers.

use std::collections::BTreeMap;

use metadata::placement::PlacementHints;
use metadata::{ClusterState, Command, MetadataRefusal, ReplicaPlacement, TopicPlan};
use parking_lot::Mutex;

use crate::{Broker, ChangeError};

/// Pending placements, by a number per command.
#[derive(Debug, Default)]
pub(crate) struct PendingPlacements(Mutex<BTreeMap<u64, Vec<ReplicaPlacement>>>);

/// Keeps a command's placements pending until it is dropped.
pub(crate) struct PlacementGuard<'a> {
    placing: &'a PendingPlacements,
    number: u64,
}

impl Drop for PlacementGuard<'_> {
    fn drop(&mut self) {
        self.placing.0.lock().remove(&self.number);
    }
}

impl Broker {
    /// Plans a command that places partitions, using unreachable brokers only if there are too few others.
    pub(super) fn place(
        &self,
        plan: impl FnOnce(&ClusterState, &PlacementHints) -> Result<TopicPlan, MetadataRefusal>,
    ) -> Result<(TopicPlan, PlacementGuard<'_>), ChangeError> {
        let avoid = self.unreachable();
        let mut all = self.placing.0.lock();
        let known = PlacementHints {
            avoid,
            pending: all.values().flatten().cloned().collect(),
        };
        let plan = self.state(|state| plan(state, &known))?;
        let placed = match &plan.command {
            Command::CreateTopic(command) => command.partitions.clone(),
            Command::AddPartitions(command) => command.partitions.clone(),
            Command::EnableQueues(command) => command.logs.partitions.clone(),
            _ => Vec::new(),
        };
        self.check_capacity(&placed, &known.pending)?;
        let number = all.last_key_value().map_or(0, |(last, _)| last + 1);
        all.insert(number, placed);
        let placing = &self.placing;
        Ok((plan, PlacementGuard { placing, number }))
    }
}
