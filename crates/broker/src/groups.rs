//! Consumer groups: who reads which partitions, and how far each group has come.
//!
//! A group belongs to one of a few coordinators, by its name. Each coordinator's groups are a replicated state, and the broker
//! that leads it decides:
//!
//! ```text
//! Broker::ask ──request──▶ coordinator ── a round: decide all that is asked ──▶ one entry ──▶ state, on every broker
//!                              ├─ sessions    who was heard of when: not replicated
//!                              ├─ consumer    members that are told their partitions (KIP-848); assign: which
//!                              ├─ classic     members that share them out themselves
//!                              ├─ mixed       both kinds in one group
//!                              └─ commit, committed, describe, delete, delete_offsets
//! ```
//! But for `coordinator` and this file all is pure: the state, the request and the moment go in, changes and answers come out.

mod ask;
mod assign;
mod classic;
mod commit;
mod committed;
mod consumer;
mod coordinator;
mod delete;
mod delete_offsets;
mod describe;
mod group;
mod machine;
mod membership;
mod mixed;
mod offsets;
mod partition_id;
mod request;
mod round;
mod sessions;
mod state;
mod work;

use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};

use model::partitioner::partition_for_key;
use model::{GroupId, GroupName};
use parking_lot::Mutex;
use replication::StateGroup;
use tokio::sync::mpsc;

use crate::Broker;
use crate::start::{StateGroupId, open_state_group};
use machine::GroupsMachine;
use partition_id::PartitionId;
use work::Work;

pub use ask::{HEARTBEAT_INTERVAL, SESSION_TIMEOUT};
pub use assign::Assignor;
pub use classic::join::{JoinClassicGroup, Joined};
pub use classic::sync::{ClassicHeartbeat, SyncClassicGroup};
pub use classic::{JoinProtocol, Progress};
pub use commit::{CommitOffsets, Committer, NewOffset};
pub use committed::{CommittedOffset, FetchOffsets};
pub use consumer::{MemberSettings, PatternError, Subscription};
pub use delete_offsets::DeleteOffsets;
pub use describe::{GroupDescription, GroupListing, MemberDescription};
pub use group::{GroupProtocol, GroupState};
pub use membership::{Assigned, GroupHeartbeat, JoinGroup, LeaveGroup};
pub use offsets::{COMMIT_METADATA_BYTES_MAX, Committed};
pub use round::Place;

/// The coordinators' state groups. A group's name tells which one is its own: there are as many as when the cluster formed, for
/// good.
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

/// How many requests may wait for a coordinator; more callers wait themselves.
const WAITING_MAX: usize = 4_096;

/// One coordinator, as this broker has it.
pub(crate) struct Coordinator {
    id: StateGroupId,
    /// Once it is open.
    group: OnceLock<StateGroup<GroupsMachine>>,
    /// Why it will not be opened.
    problem: OnceLock<String>,
    queue: mpsc::Sender<Box<dyn Work>>,
    asked: Mutex<Option<mpsc::Receiver<Box<dyn Work>>>>,
}

/// All coordinators.
pub(crate) struct Coordinators([Coordinator; COORDINATORS.len()]);

impl Default for Coordinators {
    fn default() -> Self {
        Self(COORDINATORS.map(|id| {
            let (queue, asked) = mpsc::channel(WAITING_MAX);
            Coordinator {
                id,
                group: OnceLock::new(),
                problem: OnceLock::new(),
                queue,
                asked: Mutex::new(Some(asked)),
            }
        }))
    }
}

impl Coordinators {
    /// How many there are.
    pub(crate) const COUNT: usize = COORDINATORS.len();

    /// All of them.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Coordinator> {
        self.0.iter()
    }

    /// The one that a group belongs to.
    fn of(&self, group: &GroupName) -> &Coordinator {
        let count = NonZeroU32::new(COORDINATORS.len() as u32).unwrap_or(NonZeroU32::MIN);
        let number = partition_for_key(group.as_str().as_bytes(), count).get();
        let [first, ..] = &self.0;
        self.0.get(number as usize).unwrap_or(first)
    }
}

impl Coordinator {
    /// Its replicated state, once that is open.
    pub(crate) fn group(&self) -> Option<&StateGroup<GroupsMachine>> {
        self.group.get()
    }

    /// Why it will not be opened.
    pub(crate) fn problem(&self) -> Option<&str> {
        self.problem.get().map(String::as_str)
    }

    /// Its name on the disk and in the log.
    pub(crate) fn name(&self) -> &'static str {
        self.id.name
    }

    /// What brokers call it among themselves.
    pub(crate) fn group_id(&self) -> GroupId {
        GroupId::State(self.id.number)
    }
}

/// Opens a coordinator's state and coordinates whenever this broker leads it, until it stops.
pub(crate) async fn run(broker: Arc<Broker>, number: usize) {
    let Some(coordinator) = broker.coordinators.0.get(number) else {
        return;
    };
    let Some(asked) = coordinator.asked.lock().take() else {
        return;
    };
    let formation = broker.settings.formation;
    let opening = open_state_group(
        &broker.replication,
        &broker.neighbours,
        formation,
        coordinator.id,
    );
    let opened = tokio::select! {
        opened = opening => opened,
        () = broker.stops() => return,
    };
    match opened {
        Ok(group) => {
            let _ = coordinator.group.set(group.clone());
            coordinator::run(broker.clone(), group, asked).await;
        }
        Err(reason) => {
            tracing::error!(group = coordinator.id.name, %reason, "consumer groups are not coordinated here");
            let _ = coordinator.problem.set(reason);
        }
    }
}

#[cfg(test)]
mod tests;
