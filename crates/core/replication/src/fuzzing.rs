//! Entry points for the fuzz targets. They expose this crate's decoders, which are otherwise private.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use model::batch::{Batch, BatchHeader};
use model::{LogIndex, Offset};
use parking_lot::RwLock;

use crate::answer::{self, ProduceOutcome};
use crate::attached::{self, AttachedMachine};
use crate::producers::{Producers, Verdict};
use crate::pulse::wire::Pulse;
use crate::raft::apply::Applied;
use crate::raft::checkpoint::AppliedPosition;
use crate::raft::machine::Machine;
use crate::raft::proposal::LogStartChange;
use crate::raft::{check, entry, membership, votes, wire};
use crate::state_group::StateMachine;

/// Runs every decoder on the bytes and returns how many succeeded.
///
/// # Panics
/// If a decoded value does not round-trip.
pub fn decoders(bytes: &[u8]) -> usize {
    let mut sound = usize::from(votes::round_trips(bytes)) + wire::count_round_trips(bytes);
    sound += crate::modes::recovery::repair::wire::count_round_trips(bytes);
    if let Some(pulse) = Pulse::decode(bytes) {
        assert_eq!(pulse.encode(), bytes);
        sound += 1;
    }
    if let Some(start) = LogStartChange::decode(bytes) {
        assert_eq!(LogStartChange::decode(&start.encode()), Some(start));
        sound += 1;
    }
    if let Some(outcome) = answer::decode(bytes) {
        let verdict = match outcome.clone() {
            ProduceOutcome::Duplicate { base_offset } => Some(Verdict::Duplicate { base_offset }),
            ProduceOutcome::Refused(refusal) => Some(Verdict::Refuse(refusal)),
            _ => None,
        };
        let again = verdict.and_then(|verdict| answer::decode(&answer::encode(&verdict)));
        assert_eq!(again, Some(outcome));
        sound += 1;
    }
    if let Some(members) = membership::decode(&mut &bytes[..]) {
        let again = membership::decode(&mut &membership::encode(&members)[..]);
        assert_eq!(again, Some(members));
        sound += 1;
    }
    if let Some(producers) = Producers::decode(&mut &bytes[..]) {
        let mut again = BytesMut::new();
        producers.encode(&mut again);
        assert_eq!(Producers::decode(&mut &again[..]), Some(producers));
        sound += 1;
    }
    if let Some(position) = AppliedPosition::decode(&mut &bytes[..]) {
        let mut again = BytesMut::new();
        position.encode(&mut again);
        assert_eq!(AppliedPosition::decode(&mut &again[..]), Some(position));
        sound += 1;
    }
    sound
}

/// Decodes and validates the bytes as an append: the head, then length-prefixed record blocks. Returns the number of
/// entries that would reach Raft.
pub fn append(bytes: &[u8], head_bytes: usize) -> usize {
    let mut rest = Bytes::copy_from_slice(bytes);
    let head = rest.split_to(head_bytes.min(bytes.len()));
    let mut blocks = Vec::new();
    while let Some(length) = rest.first() {
        let length = usize::from(*length).min(rest.len() - 1);
        blocks.push(rest.slice(1..1 + length));
        rest = rest.slice(1 + length..);
    }
    let Some(append) = wire::Append::decode(head, blocks) else {
        return 0;
    };
    let from = append.vote.leader_id.voted_for;
    check::entries(&append, from).map_or(0, |entries| entries.len())
}

/// Restores a partition from a checkpoint or snapshot. Returns whether that succeeded.
///
/// # Panics
/// If the restored state does not round-trip.
pub fn partition_snapshot(bytes: &[u8]) -> bool {
    snapshot(bytes, partition)
}

/// Like [`partition_snapshot`], for a state group.
pub fn state_snapshot<M: StateMachine>(bytes: &[u8], machine: impl Fn() -> M) -> bool {
    snapshot(bytes, || commands(machine()))
}

fn partition() -> Machine {
    Machine::partition_with(attached::make::<LastCommand>)
}

/// An attached machine whose state is its last command.
#[derive(Default)]
struct LastCommand(Bytes);

impl AttachedMachine for LastCommand {
    fn batch(&mut self, _header: &BatchHeader, _stable: std::ops::Range<Offset>) {}

    fn command(&mut self, command: &[u8], _high_watermark: Offset) -> Result<Bytes, String> {
        self.restore(command).map(|()| Bytes::new())
    }

    fn log_start(&mut self, wanted: Offset) -> Offset {
        wanted
    }

    fn freeze(&self) -> Box<dyn FnOnce() -> Bytes + Send> {
        let state = self.0.clone();
        Box::new(move || state)
    }

    fn restore(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.0 = Bytes::copy_from_slice(bytes);
        Ok(())
    }
}

fn commands(machine: impl StateMachine) -> Machine {
    Machine::commands(Arc::new(RwLock::new(machine)))
}

fn snapshot(bytes: &[u8], machine: impl Fn() -> Machine) -> bool {
    let mut restored = Applied::new(machine());
    if restored.restore(bytes).is_err() {
        assert_eq!(restored.position, AppliedPosition::default(), "as it was");
        return false;
    }
    let stored = restored.encode();
    let mut again = Applied::new(machine());
    assert_eq!(again.restore(&stored), Ok(()));
    assert_eq!(again.position, restored.position);
    assert_eq!(again.encode(), stored);
    true
}

/// Applies concatenated batches to a partition and a state group. Returns how many both accepted.
pub fn entries<M: StateMachine>(bytes: &[u8], machine: M) -> usize {
    let mut rest = Bytes::copy_from_slice(bytes);
    let mut partition = Applied::new(partition());
    let mut state = Applied::new(commands(machine));
    let mut index = LogIndex::ZERO;
    let mut sound = 0;
    while let Ok(batch) = Batch::split_off(&mut rest) {
        if let Ok(entry) = entry::from_batch(index, batch) {
            let applied = [partition.apply(&entry), state.apply(&entry)];
            sound += usize::from(applied.iter().all(Result::is_ok));
        }
        index = index.next();
    }
    partition_snapshot(&partition.encode());
    sound
}
