//! Reads the committed offsets and assignments of all local groups in bulk, without the coordinators' queues.

use std::ops::Bound;

use boxed::boxed;
use groups::GroupPositions;
use model::GroupName;
use tokio::task::yield_now;

use super::coordinator::confirm;
use crate::Broker;

/// The groups that this broker coordinates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoordinatedGroups {
    /// Sorted by name.
    pub groups: Vec<GroupPositions>,
    /// False if groups are missing, because a coordinator here is still starting or has no quorum.
    pub is_complete: bool,
}

impl Broker {
    /// The positions of the groups that this broker coordinates. Each group is consistent in itself, but different
    /// groups are read at slightly different times. Offsets that a group has missed through deletion are returned by
    /// one call only.
    #[boxed]
    pub async fn group_positions(&self) -> CoordinatedGroups {
        let here = Some(self.settings.identity.broker);
        let mut groups = Vec::<GroupPositions>::new();
        let mut is_complete = true;
        for (coordinator, leader) in self.coordinators.iter().zip(self.coordinators()) {
            let Some(state) = coordinator.group().filter(|state| state.serves()) else {
                is_complete &= leader != here;
                continue;
            };
            if !state.is_confirmed() && confirm(self, state).await.is_err() {
                is_complete = false;
                continue;
            }
            let mut after: Bound<GroupName> = Bound::Unbounded;
            loop {
                let next = state.read(|machine| {
                    self.state(|cluster| machine.groups.read_positions(after, cluster, &mut groups))
                });
                let Some(last) = next else { break };
                after = Bound::Excluded(last);
                yield_now().await;
            }
        }
        groups.sort_by(|left, right| left.listing.group.cmp(&right.listing.group));
        let mut found = CoordinatedGroups {
            groups,
            is_complete,
        };
        self.hand_over_missed(&mut found);
        found
    }
}
