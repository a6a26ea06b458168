//! What the two kinds of groups do with a committed entry: a partition, and a state machine fed with commands. No I/O.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::Offset;
use model::batch::BatchHeader;
use parking_lot::RwLock;

use super::proposal::LogStartChange;
use crate::producers::Producers;
use crate::state_group::StateMachine;

/// The part of a group's state that differs between the kinds.
pub(crate) enum Machine {
    Partition {
        state: PartitionMachine,
        /// Producers evicted since the last [`Machine::take_forgotten`]. A `u32` here shares a word with the enum's
        /// tag, so the tag costs a partition no memory.
        forgotten: u32,
    },
    Commands(Arc<dyn SharedMachine>),
}

impl Machine {
    /// An empty partition.
    pub(crate) fn partition() -> Self {
        Self::Partition {
            state: PartitionMachine::default(),
            forgotten: 0,
        }
    }

    /// A state group's machine. The caller may keep a typed handle for reads.
    pub(crate) fn commands(machine: Arc<RwLock<impl StateMachine>>) -> Self {
        Self::Commands(machine)
    }

    /// A batch of records was committed.
    pub(crate) fn batch(&mut self, header: &BatchHeader) {
        if let Self::Partition { state, forgotten } = self {
            let evicted = u32::try_from(state.producers.record(header)).unwrap_or(u32::MAX);
            *forgotten = forgotten.saturating_add(evicted);
        }
    }

    /// Returns how many producers were evicted since the last call.
    pub(crate) fn take_forgotten(&mut self) -> usize {
        match self {
            Self::Partition { forgotten, .. } => std::mem::take(forgotten) as usize,
            Self::Commands(_) => 0,
        }
    }

    /// A log start was committed, with the high watermark there; returns the log start now in force.
    pub(crate) fn log_start(&mut self, start: LogStartChange, high_watermark: Offset) -> Offset {
        if let Self::Partition { state, .. } = self {
            state.producers.expire(start.producers_below);
            state.log_start = state.log_start.max(start.to.min(high_watermark));
        }
        self.first_offset()
    }

    /// Applies a committed command and returns its result. Fails if it cannot be decoded.
    pub(crate) fn command(&mut self, command: &[u8]) -> Result<Bytes, String> {
        match self {
            Self::Partition { .. } => Ok(Bytes::new()),
            Self::Commands(machine) => machine.apply(command),
        }
    }

    /// The producers as of the last committed entry.
    pub(crate) fn producers(&self) -> Producers {
        match self {
            Self::Partition { state, .. } => state.producers.clone(),
            Self::Commands(_) => Producers::default(),
        }
    }

    /// Whether there is a producer whose last batch is below this offset.
    pub(crate) fn producers_below(&self, offset: Offset) -> bool {
        matches!(self, Self::Partition { state, .. } if state.producers.any_below(offset))
    }

    /// The first offset that clients may read.
    pub(crate) fn first_offset(&self) -> Offset {
        self.keeps_log_from().unwrap_or(Offset::ZERO)
    }

    /// Raises the log start to the purged offset.
    pub(crate) fn purged_below(&mut self, offset: Offset) {
        if let Self::Partition { state, .. } = self {
            state.log_start = state.log_start.max(offset);
        }
    }

    /// The offset from which the log must be retained; `None` if only entries after the newest checkpoint are needed.
    pub(crate) fn keeps_log_from(&self) -> Option<Offset> {
        match self {
            Self::Partition { state, .. } => Some(state.log_start),
            Self::Commands(_) => None,
        }
    }

    pub(crate) fn encode(&self, bytes: &mut BytesMut) {
        match self {
            Self::Partition { state, .. } => state.encode(bytes),
            Self::Commands(machine) => bytes.put(machine.snapshot()),
        }
    }

    /// Replaces the state by an encoded one.
    pub(crate) fn restore(&mut self, bytes: &[u8]) -> Result<(), String> {
        match self {
            Self::Partition { state, .. } => state.restore(bytes),
            Self::Commands(machine) => machine.restore(bytes),
        }
    }

    /// An empty machine of the same kind, for validating input from peers.
    pub(crate) fn blank(&self) -> Self {
        match self {
            Self::Partition { .. } => Self::partition(),
            Self::Commands(machine) => machine.blank(),
        }
    }
}

/// A partition: `u64 log start`, then the producers, then the manifest of settled segments: `u32 count`, 0 until there
/// are any. What was written before there was a manifest ends where it would begin.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PartitionMachine {
    log_start: Offset,
    producers: Producers,
}

impl PartitionMachine {
    fn encode(&self, bytes: &mut BytesMut) {
        bytes.put_u64(self.log_start.get());
        self.producers.encode(bytes);
        bytes.put_u32(0);
    }

    fn restore(&mut self, mut bytes: &[u8]) -> Result<(), String> {
        let decode = |bytes: &mut &[u8]| {
            Some(Self {
                log_start: Offset::new(bytes.try_get_u64().ok()?),
                producers: Producers::decode(bytes)?,
            })
        };
        let restored = decode(&mut bytes).ok_or("malformed producer state")?;
        match bytes {
            [] | [0, 0, 0, 0] => *self = restored,
            _ => return Err("it has settled segments, which this version cannot read".to_owned()),
        }
        Ok(())
    }
}

/// A type-erased state machine, so that the large group code is compiled only once.
pub(crate) trait SharedMachine: Send + Sync {
    fn apply(&self, command: &[u8]) -> Result<Bytes, String>;
    fn snapshot(&self) -> Bytes;
    fn restore(&self, bytes: &[u8]) -> Result<(), String>;
    fn blank(&self) -> Machine;
}

impl<M: StateMachine> SharedMachine for RwLock<M> {
    fn apply(&self, command: &[u8]) -> Result<Bytes, String> {
        self.write().apply(command)
    }

    fn snapshot(&self) -> Bytes {
        self.read().snapshot()
    }

    fn restore(&self, bytes: &[u8]) -> Result<(), String> {
        self.write().restore(bytes)
    }

    fn blank(&self) -> Machine {
        Machine::commands(Arc::new(Self::new(M::default())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tag_shares_a_word_with_the_count_of_forgotten_producers() {
        assert!(size_of::<Machine>() <= size_of::<PartitionMachine>() + size_of::<u64>());
    }

    #[test]
    fn a_partition_reads_back_with_and_without_a_manifest_and_no_cut_of_it_panics() {
        let partition = PartitionMachine {
            log_start: Offset::new(7),
            producers: Producers::default(),
        };
        let mut bytes = BytesMut::new();
        partition.encode(&mut bytes);
        assert_eq!(bytes[..], [0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0]);
        for (kept, reads) in [(16, true), (12, true), (15, false), (11, false), (0, false)] {
            let mut found = PartitionMachine::default();
            assert_eq!(found.restore(&bytes[..kept]).is_ok(), reads, "{kept}");
            assert_eq!(found == partition, reads, "{kept}");
        }
        bytes[15] = 1;
        let settled = PartitionMachine::default().restore(&bytes).unwrap_err();
        assert!(settled.contains("settled segments"), "{settled}");
    }
}
