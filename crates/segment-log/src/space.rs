//! Disk space is reserved before a proposal enters Raft, because every storage error inside Raft is final.
//!
//! Each data directory has one budget: the free space last reported by the filesystem, less what was reserved,
//! zero-filled or staged since. The filesystem is queried again after an eighth of that space, or 1 MiB, is claimed,
//! because other processes also fill the disk.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use thiserror::Error;

use crate::disk::Disk;

mod ballast;

pub(crate) use ballast::Ballast;

/// Kept free for Raft's own entries, journals, indexes and term tables, in bytes: this, and more per open log.
const SLACK_BYTES: u64 = 1 << 20;
/// One block for an entry and one for a small file.
const SLACK_BYTES_PER_LOG: u64 = 8 << 10;
/// The most bytes claimed between two queries of the filesystem.
const REFRESH_BYTES_MAX: u64 = 1 << 20;

/// There is not enough space.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{} needs {needed} bytes, {free} are free and {kept_back} of them are kept back; delete data or enlarge the disk", path.display())]
pub struct NoSpace {
    /// The requested bytes.
    pub needed: u64,
    /// Free bytes, less other reservations.
    pub free: u64,
    /// Bytes kept free for the logs' own small writes.
    pub kept_back: u64,
    /// The log, relative to the data directory.
    pub path: PathBuf,
}

/// Space reserved for one append. Drop it once the append is made or abandoned.
#[derive(Debug)]
pub struct SpaceReservation {
    budget: Arc<SpaceBudget>,
    bytes: u64,
}

impl SpaceReservation {
    /// The reserved bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

impl Drop for SpaceReservation {
    fn drop(&mut self) {
        let mut state = self.budget.state.lock();
        state.reserved = state.reserved.saturating_sub(self.bytes);
    }
}

/// Guard that counts bytes staged in a log but not yet written.
#[derive(Debug)]
pub(crate) struct Unwritten {
    budget: Arc<SpaceBudget>,
    bytes: u64,
}

impl Drop for Unwritten {
    fn drop(&mut self) {
        self.budget
            .unwritten
            .fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[derive(Debug, Default)]
pub(crate) struct SpaceBudget {
    state: Mutex<BudgetState>,
    unwritten: AtomicU64,
    logs: AtomicU64,
    /// Whether `refused` is non-empty; read by every write.
    has_refused: AtomicBool,
}

#[derive(Debug, Default)]
struct BudgetState {
    /// Logs whose last write failed for lack of space; `statvfs` ignores user and group quotas. Tracked per log,
    /// because the metadata log must still be able to delete a topic.
    refused: BTreeSet<PathBuf>,
    /// Free bytes at the last query.
    free: u64,
    /// Bytes claimed since that query, used or not.
    claimed: u64,
    /// Bytes in outstanding reservations.
    reserved: u64,
}

impl SpaceBudget {
    /// Creates a budget from the current free space.
    pub(crate) fn of(disk: &dyn Disk) -> Self {
        let free = free_bytes(disk).unwrap_or(0);
        let state = BudgetState {
            free,
            ..BudgetState::default()
        };
        Self {
            state: Mutex::new(state),
            ..Self::default()
        }
    }

    pub(crate) fn reserve(
        self: &Arc<Self>,
        disk: &dyn Disk,
        log: &Path,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        self.reserve_above(self.slack(), disk, log, bytes)
    }

    /// May take half of the slack. The other half and the ballast remain for the writes that delete segments.
    pub(crate) fn reserve_from_slack(
        self: &Arc<Self>,
        disk: &dyn Disk,
        log: &Path,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        self.reserve_above(self.slack() / 2, disk, log, bytes)
    }

    fn reserve_above(
        self: &Arc<Self>,
        kept_back: u64,
        disk: &dyn Disk,
        log: &Path,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        let mut state = self.state.lock();
        self.refresh_if_due(&mut state, disk, bytes);
        if !state.has(bytes, kept_back) {
            // Space may have been freed since the last query.
            self.refresh(&mut state, disk);
        }
        // The retry of a pending write detects when space is back. Without one, the next batch must probe.
        let is_refused = state.refused.contains(log) && self.unwritten.load(Ordering::Relaxed) > 0;
        if is_refused || !state.has(bytes, kept_back) {
            let free = state.free.saturating_sub(state.claimed);
            return Err(NoSpace {
                needed: bytes,
                free: if is_refused { 0 } else { free },
                kept_back,
                path: log.to_owned(),
            });
        }
        state.claimed += bytes;
        state.reserved += bytes;
        Ok(SpaceReservation {
            budget: self.clone(),
            bytes,
        })
    }

    /// Records whether a write failed for lack of space.
    pub(crate) fn record_write(&self, log: &Path, written: &io::Result<()>) {
        let is_refused = written.as_ref().is_err_and(is_full);
        if !is_refused && !self.has_refused.load(Ordering::Relaxed) {
            return;
        }
        let refused = &mut self.state.lock().refused;
        match is_refused {
            true => refused.insert(log.to_owned()),
            false => refused.remove(log),
        };
        self.has_refused
            .store(!refused.is_empty(), Ordering::Relaxed);
    }

    /// Claims space for preallocation. Returns false if too little is unreserved.
    pub(crate) fn take_ahead(&self, disk: &dyn Disk, bytes: u64) -> bool {
        let mut state = self.state.lock();
        self.refresh_if_due(&mut state, disk, bytes);
        let fits = state.has(bytes, self.slack());
        if fits {
            state.claimed += bytes;
        }
        fits
    }

    /// Counts bytes that will be written soon.
    pub(crate) fn unwritten(self: &Arc<Self>, bytes: u64) -> Unwritten {
        self.unwritten.fetch_add(bytes, Ordering::Relaxed);
        Unwritten {
            budget: self.clone(),
            bytes,
        }
    }

    /// The largest preallocation that does not endanger reservations, in bytes.
    pub(crate) fn step_bytes_max(&self) -> u64 {
        self.state.lock().free / 64
    }

    pub(crate) fn log_opened(&self) {
        self.logs.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn log_closed(&self) {
        self.logs.fetch_sub(1, Ordering::Relaxed);
    }

    pub(crate) fn open_logs(&self) -> u64 {
        self.logs.load(Ordering::Relaxed)
    }

    fn slack(&self) -> u64 {
        SLACK_BYTES + SLACK_BYTES_PER_LOG * self.open_logs()
    }

    /// Queries the filesystem again if enough was claimed since the last query.
    fn refresh_if_due(&self, state: &mut BudgetState, disk: &dyn Disk, bytes: u64) {
        let most = (state.free / 8).min(REFRESH_BYTES_MAX);
        if state.claimed.saturating_add(bytes) > most {
            self.refresh(state, disk);
        }
    }

    fn refresh(&self, state: &mut BudgetState, disk: &dyn Disk) {
        // Treat a failed query as a full disk, so that nothing is admitted that could then fail.
        state.free = free_bytes(disk).unwrap_or(0);
        state.claimed = state.reserved + self.unwritten.load(Ordering::Relaxed);
    }
}

impl BudgetState {
    fn has(&self, bytes: u64, kept_back: u64) -> bool {
        let needed = self.claimed.saturating_add(bytes);
        needed.saturating_add(kept_back) <= self.free
    }
}

/// Whether an error means that space or quota is exhausted.
pub(crate) fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded)
}

fn free_bytes(disk: &dyn Disk) -> io::Result<u64> {
    disk.free_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimulatedDisk;

    #[test]
    fn beyond_a_quota_a_log_takes_nothing_until_its_write_succeeds() {
        let disk = SimulatedDisk::new(1).mount();
        let budget = Arc::new(SpaceBudget::of(&*disk));
        let reserve = || budget.reserve(&*disk, "log".as_ref(), 100).map(drop);
        let waiting = budget.unwritten(100);
        budget.record_write("log".as_ref(), &Err(io::ErrorKind::QuotaExceeded.into()));
        assert_eq!(reserve().unwrap_err().free, 0);
        assert!(budget.reserve(&*disk, "metadata".as_ref(), 100).is_ok());
        budget.record_write("log".as_ref(), &Ok(()));
        assert_eq!(reserve(), Ok(()));
        budget.record_write("log".as_ref(), &Err(io::ErrorKind::QuotaExceeded.into()));
        drop(waiting);
        assert_eq!(reserve(), Ok(()), "its log was deleted");
    }
}
