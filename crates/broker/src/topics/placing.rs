//! Placements that are proposed but not applied here yet. Planning counts them, so that concurrently created topics do
//! not all land on the same brokers.

use std::collections::BTreeMap;

use metadata::placement::Circumstances;
use metadata::{ClusterState, Command, Placement, Refusal, TopicPlan};
use parking_lot::Mutex;

use crate::{Broker, ChangeError};

/// Pending placements, by a number per command.
#[derive(Debug, Default)]
pub(crate) struct Placing(Mutex<BTreeMap<u64, Vec<Placement>>>);

/// A command's placements, which count until this is dropped.
pub(super) struct Coming<'a> {
    placing: &'a Placing,
    number: u64,
}

impl Drop for Coming<'_> {
    fn drop(&mut self) {
        self.placing.0.lock().remove(&self.number);
    }
}

impl Broker {
    /// Plans a command that places partitions, using unreachable brokers only if there are too few others.
    pub(super) fn place(
        &self,
        plan: impl FnOnce(&ClusterState, &Circumstances) -> Result<TopicPlan, Refusal>,
    ) -> Result<(TopicPlan, Coming<'_>), ChangeError> {
        let avoid = self.unreachable();
        let mut all = self.placing.0.lock();
        let known = Circumstances {
            avoid,
            coming: all.values().flatten().cloned().collect(),
        };
        let plan = self.state(|state| plan(state, &known))?;
        let placed = match &plan.command {
            Command::CreateTopic(command) => command.partitions.clone(),
            Command::AddPartitions(command) => command.partitions.clone(),
            _ => Vec::new(),
        };
        self.check_capacity(&placed, &known.coming)?;
        let number = all.last_key_value().map_or(0, |(last, _)| last + 1);
        all.insert(number, placed);
        let placing = &self.placing;
        Ok((plan, Coming { placing, number }))
    }
}
