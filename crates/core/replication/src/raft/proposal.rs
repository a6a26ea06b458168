//! Proposals, their stored forms and their results.

use std::fmt;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::Offset;
use model::batch::control::ControlKind;
use model::batch::{Batch, BatchHeader, TransactionMarker};
use peers::wakes::SMALL_BYTES_MAX;
use segment_log::SpaceReservation;

use crate::answer::ProduceOutcome;
use crate::{CleaningOrder, TransactionTerms};

/// An entry's data, on its way into the log or read back from it.
#[derive(Debug)]
pub(crate) enum Proposal {
    /// A produced batch. The log store checks it for duplicates, then stamps it.
    Batch {
        /// The batch, which is already validated.
        batch: Batch,
        conditions: AppendConditions,
        /// The batch's disk space, held until it is written.
        space: SpaceReservation,
    },
    /// A transaction marker. The log store fills in its first offset, or finds that it is a duplicate.
    Marker {
        marker: TransactionMarker,
        space: SpaceReservation,
    },
    /// A new log start.
    LogStart(LogStartChange),
    /// An order to compact.
    Clean(CleaningOrder),
    /// A command to a state group, or to a partition's attached machine.
    Command {
        /// The bytes that the state machine applies.
        command: Bytes,
        /// The command's disk space, held until it is written.
        space: SpaceReservation,
    },
    /// Read back from a log without its body.
    Stored(Stored),
}

/// The conditions that a batch must meet at its position in the log. They are not stored.
#[derive(Clone, Copy, Debug, Default)]
pub struct AppendConditions {
    /// The batch is refused if its first record would get another offset.
    pub offset: Option<Offset>,
    /// The batch's transaction. A batch outside transactions uses the default.
    pub transaction: TransactionTerms,
}

/// A change of the log start, as its entry holds it: `u64 offset, u64 offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LogStartChange {
    /// The first offset that is kept.
    pub to: Offset,
    /// Producers whose last batch is below this offset expire.
    pub producers_below: Offset,
}

/// The part of a stored entry that is read back in order to apply it.
#[derive(Clone, Debug)]
pub(crate) enum Stored {
    /// A record batch's header.
    Header(BatchHeader),
    /// A transaction marker's batch.
    Marker(Batch),
    /// An internal entry's kind and payload.
    Internal(ControlKind, Bytes),
}

/// The result of an applied entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ApplyResult {
    /// Raft's own entries have no result.
    Nothing,
    /// The outcome of a produced batch.
    Produced(ProduceOutcome),
    /// The log start after a change of it.
    LogStart(Offset),
    /// The number of a cleaning order.
    Cleaning(u64),
    /// The state machine's answer to a command.
    Command(Bytes),
}

impl Proposal {
    /// Whether this is a batch so small that writing it costs less than passing it to another core.
    pub(crate) fn is_small_batch(&self) -> bool {
        matches!(self, Self::Batch { batch, .. } if batch.total_bytes() <= SMALL_BYTES_MAX)
    }
}

impl LogStartChange {
    pub(crate) fn encode(self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(16);
        bytes.put_u64(self.to.get());
        bytes.put_u64(self.producers_below.get());
        bytes.freeze()
    }

    pub(crate) fn decode(mut payload: &[u8]) -> Option<Self> {
        Some(Self {
            to: Offset::new(payload.try_get_u64().ok()?),
            producers_below: Offset::new(payload.try_get_u64().ok()?),
        })
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Batch { batch, .. } => write!(f, "batch of {} bytes", batch.total_bytes()),
            Self::Marker { marker, .. } => write!(f, "marker of producer {}", marker.producer.id),
            Self::Stored(Stored::Marker(_)) => f.write_str("stored marker"),
            Self::Clean(order) => write!(f, "cleaning up to {}", order.target),
            Self::LogStart(start) => write!(f, "log start {}", start.to),
            Self::Command { command, .. } => write!(f, "command of {} bytes", command.len()),
            Self::Stored(Stored::Header(header)) => write!(f, "stored at {}", header.base_offset()),
            Self::Stored(Stored::Internal(kind, ..)) => write!(f, "stored {kind:?}"),
        }
    }
}

impl fmt::Display for ApplyResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_start_reads_back_and_no_cut_of_it_panics() {
        let start = LogStartChange {
            to: Offset::new(12),
            producers_below: Offset::new(u64::MAX),
        };
        let bytes = start.encode();
        assert_eq!(LogStartChange::decode(&bytes), Some(start));
        assert!((0..bytes.len()).all(|cut| LogStartChange::decode(&bytes[..cut]).is_none()));
    }
}
