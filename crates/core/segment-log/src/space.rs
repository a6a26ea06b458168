//! Disk space is reserved before a proposal enters Raft, because every storage error inside Raft is final.
//!
//! Each data directory has one budget: the free space last reported by the filesystem, less what was reserved,
//! zero-filled or staged since. The filesystem is queried again after an eighth of that space, or 1 MiB, is claimed,
//! because other processes also fill the disk. Each [`SpacePriority`] leaves space for the higher ones: see [`floors`].

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use model::{DiskHeadroom, LogIndex, SpaceDebt, SpacePriority};
use parking_lot::Mutex;
use thiserror::Error;

use crate::disk::Disk;

mod ballast;
mod floors;
mod overdrafts;

pub(crate) use ballast::Ballast;
pub use ballast::with_start_ballast;
use floors::{LogDemand, SpaceFloors};
use overdrafts::Overdrafts;

/// Checkpoints and files to be cleaned get space kept free for them from this size on. The slack in [`floors`] covers
/// smaller ones.
const LARGE_STATE_BYTES: u64 = 64 << 10;
/// Preallocation must leave this much to producers, because the append journal frees its space only once a file is
/// full.
const AHEAD_MARGIN_BYTES: u64 = 16 << 20;
/// The most bytes claimed between two queries of the filesystem.
const REFRESH_BYTES_MAX: u64 = 1 << 20;

/// A reservation failed because the disk has too little free space.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{} needs {needed} bytes, {free} are free and {kept_back} of them are kept back; delete data or enlarge the disk", path.display())]
pub struct NoSpace {
    /// The requested bytes.
    pub needed: u64,
    /// Free bytes, less other reservations.
    pub free: u64,
    /// Bytes kept free for writes of a higher priority.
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
    ballast: Arc<Ballast>,
    /// Whether `BudgetState::refused` is non-empty. Every write reads this flag, to avoid the lock.
    has_refused: AtomicBool,
}

#[derive(Debug, Default)]
struct BudgetState {
    /// Logs whose last write failed for lack of space. `free` may not show this, because `statvfs` ignores user and
    /// group quotas. It is tracked per log, because the metadata log must still be able to delete a topic.
    refused: BTreeSet<PathBuf>,
    /// Free bytes at the last query.
    free: u64,
    /// Bytes claimed since that query, used or not.
    claimed: u64,
    /// Bytes in outstanding reservations.
    reserved: u64,
    /// Bytes of all reservations so far.
    reserved_total: u64,
    /// The space that each log needs kept free. A log gets an account only when it first needs one.
    accounts: BTreeMap<PathBuf, LogAccount>,
    /// The number of open instances of each log: readers may keep a retired instance alive after the log is reopened.
    open: BTreeMap<PathBuf, u32>,
    floors: SpaceFloors,
    overdrafts: Overdrafts,
}

#[derive(Debug, Default)]
struct LogAccount {
    demand: LogDemand,
    /// The log's sealed segments when its largest segment was last computed.
    sealed: Option<SealedExtent>,
    /// The size of the log's largest file of each [`CleanedFile`] kind.
    cleaned_bytes: [u64; 2],
    /// Whether the log's segments may grow as large as its checkpoint.
    grows_with_state: bool,
}

/// Identifies a log's sealed segments, so that a seal or a purge can be detected without listing them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SealedExtent {
    pub(crate) first_index: LogIndex,
    pub(crate) segments: usize,
}

/// The kind of file that the cleaner copies records out of.
#[derive(Clone, Copy)]
pub(crate) enum CleanedFile {
    Segment,
    Settled,
}

impl SpaceBudget {
    /// Creates a budget from the current free space.
    pub(crate) fn of(disk: &dyn Disk, ballast: Arc<Ballast>) -> Self {
        let free = disk.free_bytes().unwrap_or(0);
        let state = BudgetState {
            free,
            ..BudgetState::default()
        };
        Self {
            state: Mutex::new(state),
            ballast,
            ..Self::default()
        }
    }

    /// Reserves space for the copy of a segment that is being repaired or settled.
    pub(crate) fn reserve(
        self: &Arc<Self>,
        disk: &dyn Disk,
        log: &Path,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        self.reserve_between([SpacePriority::Moving; 2], disk, log, bytes)
    }

    /// Reserves space, leaving free the average of the two priorities' floors. An overdraft is that of the first
    /// priority.
    pub(crate) fn reserve_between(
        self: &Arc<Self>,
        [priority, other]: [SpacePriority; 2],
        disk: &dyn Disk,
        log: &Path,
        bytes: u64,
    ) -> Result<SpaceReservation, NoSpace> {
        let mut state = self.state.lock();
        let kept_back = (self.floor(&state, priority) + self.floor(&state, other)) / 2;
        self.refresh_if_due(&mut state, disk, bytes);
        if !state.has(bytes, kept_back) {
            // Space may have been freed since the last query.
            self.refresh(&mut state, disk);
        }
        // After a failed write, refuse only while some write is pending, because its retry will detect when space is
        // back. Otherwise the next batch must be admitted as a probe.
        let is_refused = state.refused.contains(log) && self.unwritten.load(Ordering::Relaxed) > 0;
        let mut fits = !is_refused && state.has(bytes, kept_back);
        if fits {
            state.overdrafts.renew(priority);
        } else if !is_refused {
            let cover = self.cover(&state);
            fits = state.overdrafts.take(priority, log, bytes, cover);
        }
        if !fits {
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
        state.reserved_total += bytes;
        Ok(SpaceReservation {
            budget: self.clone(),
            bytes,
        })
    }

    /// Queries the filesystem again and returns the headroom; `None` if the query fails.
    pub(crate) fn measure_headroom(&self, disk: &dyn Disk) -> Option<DiskHeadroom> {
        let has_answered = self.refresh(&mut self.state.lock(), disk);
        has_answered.then(|| self.headroom())
    }

    /// The bytes that each priority may still write.
    pub(crate) fn headroom(&self) -> DiskHeadroom {
        let state = self.state.lock();
        let free = state.free.saturating_sub(state.claimed);
        let cover = self.cover(&state);
        DiskHeadroom(std::array::from_fn(|rank| {
            let priority = SpacePriority::ALL[rank];
            let above_floor = free.saturating_sub(self.floor(&state, priority));
            above_floor.max(state.overdrafts.left(priority, cover))
        }))
    }

    pub(crate) fn reserved_total(&self) -> u64 {
        self.state.lock().reserved_total
    }

    /// Sets a log's debt. `largest` scans the segments, so it is called only if `sealed` has changed since the last
    /// call.
    pub(crate) fn set_debt(
        &self,
        log: &Path,
        debt: SpaceDebt,
        sealed: SealedExtent,
        active_bytes: u64,
        largest: impl FnOnce() -> u64,
    ) {
        self.state.lock().change(log, |account| {
            let demand = &mut account.demand;
            demand.largest_segment = match account.sealed.replace(sealed) == Some(sealed) {
                true => demand.largest_segment.max(active_bytes),
                false => largest(),
            };
            demand.holds_messages |= debt.consuming > 0;
            demand.debt = debt;
        });
    }

    pub(crate) fn set_state_bytes(&self, log: &Path, bytes: u64) {
        let bytes = if bytes < LARGE_STATE_BYTES { 0 } else { bytes };
        let mut state = self.state.lock();
        if bytes > 0 || state.accounts.contains_key(log) {
            state.change(log, |account| account.demand.state = bytes);
        }
    }

    pub(crate) fn grow_segments_with_state(&self, log: &Path) {
        (self.state.lock()).change(log, |account| account.grows_with_state = true);
    }

    /// Whether a segment may grow to `bytes`, beyond its log's segment size. Producers must still have that many bytes
    /// available, so on a full disk the segment stays small and fits the space that [`floors`] keeps for commits.
    pub(crate) fn lets_segment_grow(&self, log: &Path, bytes: u64) -> bool {
        let state = self.state.lock();
        let account = state.accounts.get(log);
        account.is_some_and(|account| account.grows_with_state && bytes <= account.demand.state)
            && state.has(bytes, self.floor(&state, SpacePriority::Producing))
    }

    /// Keeps enough space free to clean the log's largest file of this kind, whose size is `bytes`.
    pub(crate) fn keep_for_cleaner(&self, log: &Path, kind: CleanedFile, bytes: u64) {
        let mut state = self.state.lock();
        let mut old = 0;
        if bytes >= LARGE_STATE_BYTES || state.accounts.contains_key(log) {
            state.change(log, |it| {
                old = std::mem::replace(&mut it.cleaned_bytes[kind as usize], bytes)
            });
            state.replace_cleaned(old, bytes);
        }
    }

    pub(crate) fn holds_messages(&self, log: &Path) -> bool {
        self.demand_of(log).holds_messages
    }

    pub(crate) fn has_large_state(&self, log: &Path) -> bool {
        self.demand_of(log).state > 0
    }

    fn demand_of(&self, log: &Path) -> LogDemand {
        let state = self.state.lock();
        let account = state.accounts.get(log);
        account.map(|account| account.demand).unwrap_or_default()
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
        let fits = state.has(
            bytes,
            self.floor(&state, SpacePriority::Producing) + AHEAD_MARGIN_BYTES,
        );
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

    pub(crate) fn log_opened(&self, log: &Path) {
        *self.state.lock().open.entry(log.to_owned()).or_default() += 1;
        self.logs.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn log_closed(&self, log: &Path) {
        self.logs.fetch_sub(1, Ordering::Relaxed);
        let mut state = self.state.lock();
        if let Some(count @ 2..) = state.open.get_mut(log) {
            *count -= 1;
            return;
        }
        state.open.remove(log);
        self.forget_locked(&mut state, log);
    }

    /// Drops all that is known of a log, and stops keeping space free for it.
    pub(crate) fn forget(&self, log: &Path) {
        self.forget_locked(&mut self.state.lock(), log);
    }

    fn forget_locked(&self, state: &mut BudgetState, log: &Path) {
        state.refused.remove(log);
        self.has_refused
            .store(!state.refused.is_empty(), Ordering::Relaxed);
        state.overdrafts.forget(log);
        if let Some(account) = state.accounts.remove(log) {
            state.floors.replace(account.demand, LogDemand::default());
            let [segment, settled] = account.cleaned_bytes;
            state.replace_cleaned(segment.max(settled), 0);
        }
    }

    pub(crate) fn open_logs(&self) -> u64 {
        self.logs.load(Ordering::Relaxed)
    }

    fn floor(&self, state: &BudgetState, priority: SpacePriority) -> u64 {
        state.floors.of(priority, self.open_logs())
    }

    /// The unclaimed space if the ballast were released.
    fn cover(&self, state: &BudgetState) -> u64 {
        let all = state.free.saturating_add(self.ballast.bytes());
        all.saturating_sub(state.claimed)
    }

    /// Queries the filesystem again if enough was claimed since the last query.
    fn refresh_if_due(&self, state: &mut BudgetState, disk: &dyn Disk, bytes: u64) {
        let most = (state.free / 8).min(REFRESH_BYTES_MAX);
        if state.claimed.saturating_add(bytes) > most {
            self.refresh(state, disk);
        }
    }

    /// Queries the filesystem, and returns whether that succeeded. After a failure the disk counts as full, so that no
    /// write is admitted that could then fail.
    fn refresh(&self, state: &mut BudgetState, disk: &dyn Disk) -> bool {
        let free = disk.free_bytes().ok();
        state.free = free.unwrap_or(0);
        state.claimed = state.reserved + self.unwritten.load(Ordering::Relaxed);
        free.is_some()
    }
}

impl BudgetState {
    /// Updates the size of the largest file to be cleaned, after one account's size has changed from `old` to `new`.
    fn replace_cleaned(&mut self, old: u64, new: u64) {
        let largest = &mut self.floors.cleaned_bytes;
        *largest = match new < old && old == *largest {
            true => self
                .accounts
                .values()
                .flat_map(|it| it.cleaned_bytes)
                .max()
                .unwrap_or(0),
            false => new.max(*largest),
        };
    }

    fn has(&self, bytes: u64, kept_back: u64) -> bool {
        let needed = self.claimed.saturating_add(bytes);
        needed.saturating_add(kept_back) <= self.free
    }

    fn change(&mut self, log: &Path, change: impl FnOnce(&mut LogAccount)) {
        let account = match self.accounts.get_mut(log) {
            Some(account) => account,
            None => self.accounts.entry(log.to_owned()).or_default(),
        };
        let old = account.demand;
        change(account);
        self.floors.replace(old, account.demand);
    }
}

/// Whether an error means that space or quota is exhausted.
pub(crate) fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimulatedDisk;

    #[test]
    fn a_disk_that_does_not_answer_admits_nothing_and_has_no_known_headroom() {
        let simulated = SimulatedDisk::new(1);
        let disk = simulated.mount();
        let budget = Arc::new(SpaceBudget::of(&*disk, Arc::default()));
        assert!(budget.measure_headroom(&*disk).is_some());
        simulated.crash();
        assert_eq!(budget.measure_headroom(&*disk), None);
        assert!(budget.reserve(&*disk, "log".as_ref(), 100).is_err());
    }

    #[test]
    fn beyond_a_quota_a_log_takes_nothing_until_its_write_succeeds() {
        let disk = SimulatedDisk::new(1).mount();
        let budget = Arc::new(SpaceBudget::of(&*disk, Arc::default()));
        let reserve = || budget.reserve(&*disk, "log".as_ref(), 100).map(drop);
        let waiting = budget.unwritten(100);
        budget.record_write("log".as_ref(), &Err(io::ErrorKind::QuotaExceeded.into()));
        assert_eq!(reserve().unwrap_err().free, 0);
        assert!(budget.reserve(&*disk, "metadata".as_ref(), 100).is_ok());
        budget.record_write("log".as_ref(), &Ok(()));
        assert_eq!(reserve(), Ok(()));
        budget.record_write("log".as_ref(), &Err(io::ErrorKind::QuotaExceeded.into()));
        drop(waiting);
        assert_eq!(reserve(), Ok(()), "no write is pending");
        budget.forget("log".as_ref());
        assert!(budget.state.lock().refused.is_empty());
        assert!(!budget.has_refused.load(Ordering::Relaxed));
    }
}
