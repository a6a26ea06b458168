//! Adapts `GroupsMachine`, the state of one coordinator, to the `StateMachine` trait of a Raft group.

use bytes::Bytes;
use groups::GroupsMachine;
use replication::{StateMachine, unmap_free_heap};

/// Before a larger snapshot is decoded, the old state's memory is returned to the operating system.
const LARGE_SNAPSHOT_BYTES: usize = 1 << 20;

#[derive(Debug, Default)]
pub(crate) struct CoordinatorMachine {
    pub(super) groups: GroupsMachine,
}

impl StateMachine for CoordinatorMachine {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        self.groups.apply(command)
    }

    fn snapshot(&self) -> Bytes {
        self.groups.snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        // Other threads have allocated the old state, so this thread would not reuse its pages.
        self.groups = GroupsMachine::default();
        if snapshot.len() > LARGE_SNAPSHOT_BYTES {
            unmap_free_heap();
        }
        self.groups.restore(snapshot)
    }

    fn check(snapshot: &[u8]) -> Result<(), String> {
        GroupsMachine::check(snapshot)
    }
}
