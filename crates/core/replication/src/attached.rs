//! A state machine that is attached to a partition and replicated in the partition's own log.

use std::any::Any;
use std::ops::Range;

use bytes::Bytes;
use model::batch::BatchHeader;
use model::{Offset, SpaceDebt};

/// A pure state machine beside a partition's records. A partition gets one at its first command, and from then on the
/// machine sees every committed batch, command and log start, in log order, on every replica.
pub trait AttachedMachine: Any + Send + Sync {
    /// Applies a committed record batch or transaction marker. `stable` is the batch's offset range or, while a
    /// transaction is open, an empty range at the last stable offset.
    fn batch(&mut self, header: &BatchHeader, stable: Range<Offset>);

    /// Applies a command, which is never empty, and returns its result. Must not panic on any input.
    ///
    /// # Errors
    /// The bytes cannot be decoded, regardless of the state. Such a command is not written. If a newer version wrote
    /// it, the replica stops before it.
    fn command(&mut self, command: &[u8], last_stable: Offset) -> Result<Bytes, String>;

    /// Returns how far the log start may advance towards `wanted`. `wanted` is the same on every replica, at most the
    /// high watermark, and may be below an earlier one.
    fn log_start(&mut self, wanted: Offset) -> Offset;

    /// The disk space that the machine's messages still need. Called after each pass over newly committed entries, so
    /// it must be cheap.
    fn debt(&self) -> SpaceDebt {
        SpaceDebt::default()
    }

    /// Captures the state while applying is paused, so it must be cheap. The returned closure encodes the state, and
    /// runs on a blocking thread.
    fn freeze(&self) -> Box<dyn FnOnce() -> Bytes + Send>;

    /// Replaces the whole state. Fails on malformed bytes.
    fn restore(&mut self, bytes: &[u8]) -> Result<(), String>;
}

/// Makes an attached machine in its initial state.
pub(crate) type AttachedFactory = fn() -> Result<Box<dyn AttachedMachine>, String>;

pub(crate) fn make<M: AttachedMachine + Default>() -> Result<Box<dyn AttachedMachine>, String> {
    Ok(Box::new(M::default()))
}

/// The factory for a process that has no attached machine. It always fails, because a replica that skipped a command
/// would diverge from the others.
pub(crate) fn refuse() -> Result<Box<dyn AttachedMachine>, String> {
    Err("this process has no state machine for the commands of a partition".to_owned())
}
