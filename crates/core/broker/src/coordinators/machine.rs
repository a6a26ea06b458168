//! Adapts `GroupsMachine`, the state of one coordinator, to the `StateMachine` trait of a Raft group.

use bytes::Bytes;
use groups::GroupsMachine;
use replication::StateMachine;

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
        self.groups.restore(snapshot)
    }
}
