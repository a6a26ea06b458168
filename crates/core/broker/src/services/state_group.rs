//! The slot that holds the local replica of a service's state group. The slot exists before the group is open.

use metadata::ClusterState;
use parking_lot::Mutex;
use replication::{GroupHandle, StateGroup, StateMachine};
use tokio::sync::SetOnce;

use crate::StateGroupId;

/// When a state group is founded.
#[derive(Clone, Copy, Debug)]
pub enum StateGroupFounding {
    /// When the cluster forms.
    WithCluster,
    /// Once the metadata satisfies this condition. Until then the group costs nothing and readiness ignores it.
    OnFirstUse(fn(&ClusterState) -> bool),
}

/// Holds this broker's replica of a state group once it is open, and until then the reason why it is not.
pub struct StateGroupSlot<M: StateMachine> {
    id: StateGroupId,
    description: &'static str,
    founding: StateGroupFounding,
    group: SetOnce<StateGroup<M>>,
    problem: Mutex<Option<String>>,
}

impl<M: StateMachine> StateGroupSlot<M> {
    /// An empty slot. `description` names the group in readiness reports, for example "the topology of queues".
    pub fn new(id: StateGroupId, description: &'static str, founding: StateGroupFounding) -> Self {
        Self {
            id,
            description,
            founding,
            group: SetOnce::new(),
            problem: Mutex::default(),
        }
    }

    /// The group, once it is open.
    pub fn get(&self) -> Option<&StateGroup<M>> {
        self.group.get()
    }

    /// Waits until the group is open, without a timeout.
    pub async fn wait(&self) -> &StateGroup<M> {
        self.group.wait().await
    }

    /// Fills the slot. Only the first call has an effect.
    pub fn set(&self, group: StateGroup<M>) {
        *self.problem.lock() = None;
        let _ = self.group.set(group);
    }

    /// Why the last attempt to open the group failed.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Records why an attempt to open the group failed. Returns whether that reason is new.
    pub fn set_problem(&self, reason: &str) -> bool {
        self.problem.lock().replace(reason.to_owned()).as_deref() != Some(reason)
    }
}

/// A [`StateGroupSlot`] without the type of its machine.
pub(crate) trait AnyStateGroup: Send + Sync {
    fn id(&self) -> StateGroupId;
    fn description(&self) -> &'static str;
    fn founding(&self) -> StateGroupFounding;
    fn handle(&self) -> Option<&GroupHandle>;
    fn problem(&self) -> Option<String>;
}

impl<M: StateMachine> AnyStateGroup for StateGroupSlot<M> {
    fn id(&self) -> StateGroupId {
        self.id
    }

    fn description(&self) -> &'static str {
        self.description
    }

    fn founding(&self) -> StateGroupFounding {
        self.founding
    }

    fn handle(&self) -> Option<&GroupHandle> {
        self.get().map(|group| &**group)
    }

    fn problem(&self) -> Option<String> {
        Self::problem(self)
    }
}
