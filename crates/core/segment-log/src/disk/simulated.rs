//! An in-memory disk that tracks written and synced data separately and injects faults.
//!
//! All randomness comes from the seed, so runs are reproducible. The simulation is harsher than a real disk: directory
//! entries and 512-byte sectors survive a power cut independently and in any order.

mod calls;
mod content;
mod handle;
mod names;
mod rng;
mod state;
#[cfg(test)]
mod tests;

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;

use self::state::SimulatedDiskState;
use super::traits::Disk;

/// A handle to a simulated disk. Clones share the disk.
///
/// Each handle belongs to an epoch. [`crash`](Self::crash) and [`kill`](Self::kill) start a new epoch for the handle
/// they are called on and its later clones. Earlier clones and open files then fail with `EIO`, because a dead process
/// cannot write. Give the code under test a clone ([`mount`](Self::mount)) and keep this handle to inject faults.
pub struct SimulatedDisk {
    state: Arc<Mutex<SimulatedDiskState>>,
    epoch: AtomicU64,
}

impl Clone for SimulatedDisk {
    fn clone(&self) -> Self {
        Self {
            state: Arc::clone(&self.state),
            epoch: AtomicU64::new(self.epoch()),
        }
    }
}

impl SimulatedDisk {
    /// An empty disk without a limit; `seed` decides what a power cut leaves.
    pub fn new(seed: u64) -> Self {
        Self {
            state: Arc::new(Mutex::new(SimulatedDiskState::new(seed))),
            epoch: AtomicU64::new(0),
        }
    }

    /// A handle for the code under test, valid until the next crash or kill.
    pub fn mount(&self) -> Arc<dyn Disk> {
        Arc::new(self.clone())
    }

    /// Simulates a power cut and a reboot. Each write since a file's last sync survives, is lost, or is torn at sectors
    /// of 512 bytes. Each directory change since that directory's last sync survives or is lost.
    pub fn crash(&self) {
        let mut state = self.state.lock();
        let SimulatedDiskState { names, chance, .. } = &mut *state;
        names.lose_power(chance);
        state.boot += 1;
        self.epoch.store(state.reboot(), Ordering::Release);
    }

    /// Simulates a killed process: all writes survive, synced or not. Data dropped by a failed sync still reads back
    /// and is still not durable.
    pub fn kill(&self) {
        let mut state = self.state.lock();
        state.names.close_all();
        self.epoch.store(state.reboot(), Ordering::Release);
    }

    /// Makes the next sync of a path with this suffix fail with `EIO`. The affected data still reads back but never
    /// becomes durable; later syncs succeed. Cleared by a reboot.
    pub fn fail_next_sync(&self, path_suffix: &str) {
        self.state.lock().failing_syncs.push(path_suffix.to_owned());
    }

    /// Makes every sync of a file block its thread this long, in real time.
    pub fn delay_syncs(&self, delay: Duration) {
        self.state.lock().sync_delay = delay;
    }

    /// Makes reads that touch this range of the file fail with `EIO`, even after the file is renamed.
    pub fn fail_reads(&self, path: &Path, range: Range<u64>) -> io::Result<()> {
        let mut state = self.state.lock();
        let node = state.names.find(path)?;
        state.names.file_mut(node)?.bad_ranges.push(range);
        Ok(())
    }

    /// Clears the file's read faults.
    pub fn heal_reads(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        let node = state.names.find(path)?;
        state.names.file_mut(node)?.bad_ranges.clear();
        Ok(())
    }

    /// Sets the capacity so that `bytes` are free.
    pub fn leave_free(&self, bytes: u64) {
        let mut state = self.state.lock();
        state.capacity = Some(state.names.used_bytes() + bytes);
    }

    /// Limits the total size of all files; writes beyond it fail with `StorageFull`.
    pub fn set_capacity(&self, bytes: u64) {
        self.state.lock().capacity = Some(bytes);
    }

    /// Makes queries of the free space fail with `EIO`.
    pub fn hide_free_bytes(&self) {
        self.state.lock().hides_free_bytes = true;
    }

    /// Clears all pending faults and the capacity limit. Past failures keep their effects.
    pub fn heal(&self) {
        let mut state = self.state.lock();
        state.capacity = None;
        state.hides_free_bytes = false;
        state.failing_syncs.clear();
        state.operations_left = None;
        state.without_handle = 0..0;
        state.names.heal_reads();
    }

    /// Flips one stored bit. `bit` counts from the lowest, 0 to 7. `UnexpectedEof` beyond the file's end.
    pub fn flip_bit(&self, path: &Path, byte: u64, bit: u32) -> io::Result<()> {
        let mut state = self.state.lock();
        let node = state.names.find(path)?;
        if state.names.file_mut(node)?.content.flip_bit(byte, bit) {
            Ok(())
        } else {
            Err(ErrorKind::UnexpectedEof.into())
        }
    }

    /// Simulates a misdirected write of `bytes` at `position`. `UnexpectedEof` beyond the file's end.
    pub fn misdirect(&self, path: &Path, position: u64, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.state.lock();
        let node = state.names.find(path)?;
        match state
            .names
            .file_mut(node)?
            .content
            .overwrite(position, bytes)
        {
            true => Ok(()),
            false => Err(ErrorKind::UnexpectedEof.into()),
        }
    }

    /// The file's content, ignoring read faults; `None` if it does not exist.
    pub fn bytes(&self, path: &Path) -> Option<Vec<u8>> {
        let state = self.state.lock();
        let node = state.names.find(path).ok()?;
        let content = &state.names.file(node).ok()?.content;
        content.read(0..content.length()).ok().map(<[u8]>::to_vec)
    }

    /// The files of a directory whose names end in `suffix`, ascending, with their content at one moment.
    pub fn files(&self, directory: &Path, suffix: &str) -> io::Result<Vec<(PathBuf, Vec<u8>)>> {
        let state = self.state.lock();
        let names = &state.names;
        let listed = names.directory(names.find(directory)?)?.cached.iter();
        let wanted =
            listed.filter(|(name, node)| name.ends_with(suffix) && names.file(**node).is_ok());
        wanted
            .map(|(name, node)| {
                let content = &names.file(*node)?.content;
                let bytes = content.read(0..content.length())?;
                Ok((directory.join(name), bytes.to_vec()))
            })
            .collect()
    }

    /// Sets a crash point: the `count`-th mutating operation from now on (1 is the next) fails with `EIO`, and may take
    /// effect fully, partly or not at all. Every later call fails too, until `crash` or `kill`.
    pub fn write_fails_after(&self, count: u64) {
        self.state.lock().operations_left = Some(count);
    }

    /// Makes the given range of upcoming calls that need a file handle (`create`, `open`, `list`, `sync_directory`)
    /// fail with `EMFILE`; 0 is the next call. Cleared by a reboot.
    pub fn lacks_handles(&self, calls: Range<u64>) {
        self.state.lock().without_handle = calls;
    }

    /// Whether an `EMFILE` fault is still pending.
    pub fn will_lack_handles(&self) -> bool {
        !self.state.lock().without_handle.is_empty()
    }

    /// Mutating operations so far, over all epochs: every call but reads, `open`, `exists`, `list` and
    /// `free_bytes`.
    pub fn operations(&self) -> u64 {
        self.state.lock().operations
    }

    /// The bytes of a file that are certain to survive a power cut; `None` if its name is not durable.
    pub fn durable_bytes(&self, path: &Path) -> Option<Vec<u8>> {
        let state = self.state.lock();
        let node = state.names.find_durable(path).ok()?;
        Some(state.names.file(node).ok()?.content.durable().to_vec())
    }

    fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::Acquire)
    }
}
