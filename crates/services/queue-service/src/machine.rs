//! Adapts the queue engine and the topology to the state machine traits of Raft groups.

use std::ops::Range;

use bytes::Bytes;
use model::batch::BatchHeader;
use model::{Offset, SpaceDebt};
use queues::{QueueCommand, QueueEngine};
use replication::{AttachedMachine, StateMachine, unmap_free_heap};
use topology::{Topology, TopologyChange, encode_topology_answer};

/// The log bytes needed to deliver and acknowledge one message by itself: two entries, and their share of the
/// checkpoints.
const CONSUMING_BYTES: u64 = 256;

/// The further log bytes that a message needs as a dead letter: its history in headers, and the entries that store and
/// remove it.
const FORWARDING_BYTES: u64 = 512;

/// The engine of one partition. A command's result is an encoded `ActionOutcome`.
#[derive(Debug, Default)]
pub(crate) struct QueueMachine(pub(crate) QueueEngine);

impl AttachedMachine for QueueMachine {
    fn batch(&mut self, header: &BatchHeader, stable: Range<Offset>) {
        self.0.batch(header.crc(), stable);
    }

    fn command(&mut self, command: &[u8], last_stable: Offset) -> Result<Bytes, String> {
        let command = QueueCommand::decode(command).map_err(|error| error.to_string())?;
        Ok(self.0.apply(&command, last_stable).encode())
    }

    fn log_start(&mut self, wanted: Offset) -> Offset {
        self.0.advance_log_start(wanted)
    }

    fn debt(&self) -> SpaceDebt {
        SpaceDebt {
            consuming: self.0.list_messages().saturating_mul(CONSUMING_BYTES),
            forwarding: self
                .0
                .forwardable_messages()
                .saturating_mul(FORWARDING_BYTES),
        }
    }

    fn freeze(&self) -> Box<dyn FnOnce() -> Bytes + Send> {
        let engine = self.0.clone();
        Box::new(move || engine.encode())
    }

    fn restore(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.0 = QueueEngine::decode(bytes).map_err(|error| error.to_string())?;
        Ok(())
    }
}

/// The state of the topology group. A command's result is an encoded `TopologyAnswer`.
#[derive(Default)]
pub(crate) struct TopologyMachine(pub(crate) Topology);

impl TopologyMachine {
    /// Whether a change can free space, and so must be written even on a full disk. A policy counts, because it may set
    /// a time to live or a length limit.
    pub(crate) fn frees_space(command: &[u8]) -> bool {
        use TopologyChange::{
            DeleteExchange, DeletePolicy, DeleteQueues, DeleteVhost, SetPolicy, Unbind,
        };
        matches!(
            TopologyChange::decode(command),
            Ok(DeleteVhost(_)
                | DeleteQueues(_)
                | DeleteExchange { .. }
                | Unbind(_)
                | SetPolicy(_)
                | DeletePolicy { .. })
        )
    }
}

impl StateMachine for TopologyMachine {
    fn apply(&mut self, command: &[u8]) -> Result<Bytes, String> {
        let change = TopologyChange::decode(command)?;
        Ok(encode_topology_answer(&self.0.apply(&change)))
    }

    fn snapshot(&self) -> Bytes {
        self.0.encode()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), String> {
        // Drop the old topology first, because two at their limits do not fit into a small broker's memory. Other
        // threads allocated the old one, so this thread would not reuse its pages unless they are unmapped.
        if std::mem::take(&mut self.0).version() > 0 {
            unmap_free_heap();
        }
        self.0 = Topology::decode(snapshot)?;
        Ok(())
    }

    fn check(snapshot: &[u8]) -> Result<(), String> {
        Topology::check(snapshot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_a_vhost() -> TopologyMachine {
        let mut machine = TopologyMachine::default();
        let change = TopologyChange::CreateVhost("sales".into());
        machine.apply(&change.encode()).unwrap();
        machine
    }

    #[test]
    fn a_snapshot_replaces_the_topology() {
        let empty = TopologyMachine::default().snapshot();
        let mut machine = with_a_vhost();
        let full = machine.snapshot();
        assert_ne!(full, empty);
        for snapshot in [empty, full] {
            TopologyMachine::check(&snapshot).unwrap();
            machine.restore(&snapshot).unwrap();
            assert_eq!(machine.snapshot(), snapshot);
        }
    }

    #[test]
    fn the_old_topology_is_dropped_before_a_snapshot_is_decoded() {
        let mut machine = with_a_vhost();
        let snapshot = machine.snapshot();
        let truncated = &snapshot[..snapshot.len() - 1];
        assert!(TopologyMachine::check(truncated).is_err());
        assert!(machine.restore(truncated).is_err());
        assert_eq!(machine.0, Topology::default());
    }
}
