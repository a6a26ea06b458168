//! The coordinators of consumer groups and transactions. A group's name hashes to one of a fixed number of
//! coordinators. Each coordinator is a state group, and the broker that leads it decides requests by the rules in
//! [`groups`].

mod api;
mod coordinator;
mod machine;
mod missed;
mod positions;
mod transactions;

use std::num::NonZeroU32;
use std::sync::Arc;

use groups::CoordinatorWork;
use model::partitioner::partition_for_key;
use model::{GroupId, GroupName};
use parking_lot::Mutex;
use replication::StateGroup;
use tokio::sync::mpsc;

use crate::{Broker, StartingBroker, StateGroupFounding, StateGroupId, StateGroupSlot};
use machine::CoordinatorMachine;

pub(crate) use missed::NoticedDeletions;
pub use positions::CoordinatedGroups;
pub use transactions::NextTransactions;

/// The coordinators' state groups. Group names hash into this list, so its length must never change.
const COORDINATORS: [StateGroupId; 3] = [
    StateGroupId {
        number: 1,
        name: "groups-0",
    },
    StateGroupId {
        number: 2,
        name: "groups-1",
    },
    StateGroupId {
        number: 3,
        name: "groups-2",
    },
];

/// Capacity of a coordinator's request queue; further callers wait to enqueue.
const WAITING_MAX: usize = 4_096;

/// This broker's replica of one coordinator.
pub(crate) struct CoordinatorShard {
    id: StateGroupId,
    slot: Arc<StateGroupSlot<CoordinatorMachine>>,
    queue: mpsc::Sender<Box<dyn CoordinatorWork>>,
    asked: Mutex<Option<mpsc::Receiver<Box<dyn CoordinatorWork>>>>,
}

pub(crate) struct CoordinatorShards([CoordinatorShard; COORDINATORS.len()]);

impl Default for CoordinatorShards {
    fn default() -> Self {
        Self(COORDINATORS.map(|id| {
            let (queue, asked) = mpsc::channel(WAITING_MAX);
            CoordinatorShard {
                id,
                slot: Arc::new(StateGroupSlot::new(
                    id,
                    "the state of consumer groups",
                    StateGroupFounding::WithCluster,
                )),
                queue,
                asked: Mutex::new(Some(asked)),
            }
        }))
    }
}

impl CoordinatorShards {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &CoordinatorShard> {
        self.0.iter()
    }

    /// The coordinator that a group's name hashes to.
    fn of(&self, group: &GroupName) -> &CoordinatorShard {
        let number = coordinator_number(group);
        let [first, ..] = &self.0;
        self.0.get(number).unwrap_or(first)
    }
}

impl CoordinatorShard {
    /// The coordinator's state group, once it is open.
    pub(crate) fn group(&self) -> Option<&StateGroup<CoordinatorMachine>> {
        self.slot.get()
    }

    /// Why the state group could not be opened.
    pub(crate) fn problem(&self) -> Option<String> {
        self.slot.problem()
    }

    /// The coordinator's name in the data directory and in log messages.
    pub(crate) fn name(&self) -> &'static str {
        self.id.name
    }

    pub(crate) fn group_id(&self) -> GroupId {
        GroupId::State(self.id.number)
    }
}

fn coordinator_number(group: &GroupName) -> usize {
    let count = NonZeroU32::new(COORDINATORS.len() as u32).unwrap_or(NonZeroU32::MIN);
    partition_for_key(group.as_str().as_bytes(), count).get() as usize
}

/// Registers the coordinators' state groups and peer calls.
pub(crate) fn register(starting: &mut StartingBroker) {
    missed::register(starting);
    let broker = starting.broker().clone();
    for (number, coordinator) in broker.coordinators.iter().enumerate() {
        starting.add_state_group(&coordinator.slot, Box::pin(run(broker.clone(), number)));
    }
}

/// Opens a coordinator's state group, and acts as the coordinator whenever this broker leads it, until shutdown.
async fn run(broker: Arc<Broker>, number: usize) {
    let Some(coordinator) = broker.coordinators.0.get(number) else {
        return;
    };
    let Some(asked) = coordinator.asked.lock().take() else {
        return;
    };
    let opening = broker.open_state_group(coordinator.id, None);
    let Some(opened) = broker.until_shutdown(opening).await else {
        return;
    };
    match opened {
        Ok(group) => {
            group.set_freeing_commands(
                groups::GroupsMachine::only_deletes,
                groups::GroupsMachine::deletes,
            );
            group.set_busy();
            coordinator.slot.set(group.clone());
            coordinator::run(broker.clone(), group, asked).await;
        }
        Err(reason) => {
            tracing::error!(group = coordinator.id.name, %reason, "consumer groups are not coordinated here");
            coordinator.slot.set_problem(&reason.to_string());
        }
    }
}
