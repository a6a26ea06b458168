//! Adapts `GroupsMachine`, the state of one coordinator, to the `StateMachine` trait of a Raft group.

use bytes::Bytes;
use groups::GroupsMachine;
use replication::StateMachine;

#[derive(Debug, Default)]
pub(crate) struct CoordinatorMachine(pub(super) GroupsMachine);

impl StateMachine for CoordinatorMachine {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        self.0.apply(command)
    }

    fn snapshot(&self) -> Bytes {
        self.0.snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        self.0.restore(snapshot)
    }
}
