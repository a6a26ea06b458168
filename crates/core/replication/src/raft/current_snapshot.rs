//! The in-memory record of a group's snapshot, and access to its bytes for sending them to another replica.

use std::io;

use bytes::Bytes;

use super::checkpoint::AppliedPosition;
use super::machine::Machine;
use super::shared::{GroupShared, StoredSnapshot};

/// A state group's snapshot above this size stays on disk only, because in memory it would be a second copy of the
/// state.
const CACHED_BYTES_MAX: usize = 1 << 20;

/// A group's durable snapshot.
#[derive(Clone)]
pub(crate) struct CurrentSnapshot {
    pub(crate) position: AppliedPosition,
    /// The snapshot's size in bytes.
    pub(crate) length: usize,
    /// The snapshot's bytes, unless they are only on disk.
    pub(crate) cached: Option<Bytes>,
}

impl CurrentSnapshot {
    /// Keeps the bytes in memory if they are small or belong to a partition. A partition always needs them, because it
    /// could not replace a damaged snapshot file without purging records.
    pub(crate) fn of(stored: StoredSnapshot, machine: &Machine) -> Self {
        let length = stored.bytes.len();
        let is_cached = length <= CACHED_BYTES_MAX || machine.keeps_log_from().is_some();
        Self {
            position: stored.position,
            length,
            cached: is_cached.then_some(stored.bytes),
        }
    }
}

impl GroupShared {
    /// The snapshot's bytes, if there is one. A damaged file is replaced by the applied state. Blocks.
    pub(crate) fn snapshot_bytes(&self) -> io::Result<Option<Bytes>> {
        match self.snapshot.lock().as_ref().map(|it| it.cached.clone()) {
            None => return Ok(None),
            Some(Some(cached)) => return Ok(Some(cached)),
            Some(None) => {}
        }
        let lost = match self.log.read_snapshot() {
            Ok(Some(bytes)) => return Ok(Some(bytes)),
            Ok(None) => "the file is missing".to_owned(),
            Err(error) if error.is_loss() => error.to_string(),
            Err(error) => return Err(io::Error::other(error)),
        };
        tracing::error!(log = %self.log.path().display(), error = %lost, "snapshot unreadable, replacing it by the applied state");
        self.snapshot_applied()?;
        self.keeper.notify_one();
        self.log.read_snapshot().map_err(io::Error::other)
    }

    /// Like [`GroupShared::snapshot_bytes`], for a replica that asks for them in parts. They stay in memory until the
    /// next snapshot.
    pub(crate) fn cache_snapshot_bytes(&self) -> io::Result<Option<Bytes>> {
        let Some(stored) = self.snapshot_bytes()?.and_then(StoredSnapshot::read) else {
            return Ok(None);
        };
        let mut current = self.snapshot.lock();
        if let Some(current) = current.as_mut().filter(|it| it.position == stored.position) {
            current.cached = Some(stored.bytes.clone());
        }
        Ok(Some(stored.bytes))
    }
}
