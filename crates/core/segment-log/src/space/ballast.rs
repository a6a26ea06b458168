//! The ballast: a file of zeros that shrinks on a full disk, so that small writes (deletions, log starts, terms,
//! snapshots, Raft's own entries) still succeed.
//!
//! The ballast shrinks in steps, because another program may take whatever becomes free. Half of it is also available
//! to other writes. Its last part is released only while a broker starts.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use super::is_full;
use crate::disk::{Disk, DiskFile};

const BALLAST_FILE: &str = "ballast";
/// Enough for two small files for each of 256 logs.
const BALLAST_BYTES: u64 = 2 << 20;
/// The part that other writes must leave to the writes that free space.
pub(super) const KEPT_BYTES: u64 = BALLAST_BYTES / 2;
const BLOCK_BYTES: u64 = 4096;
/// The ballast takes at most this fraction (1/N) of the free space.
const PART_OF_FREE: u64 = 16;
const STEP_BYTES: u64 = 128 << 10;
/// The part that a running broker never releases, so that later starts can still write.
const START_BYTES: u64 = 128 << 10;
const START_STEP_BYTES: u64 = 32 << 10;

#[derive(Default)]
pub(crate) struct Ballast {
    file: Option<Arc<dyn DiskFile>>,
    /// The current size of the file, in bytes.
    held: Mutex<u64>,
}

/// Runs a small write to a data directory whose logs are not open. On a full disk, shrinks the ballast and retries.
pub fn with_start_ballast<T>(disk: &dyn Disk, write: impl Fn() -> io::Result<T>) -> io::Result<T> {
    let release = || {
        let file = disk.open(Path::new(BALLAST_FILE));
        file.is_ok_and(|file| Ballast::of(Some(file)).shrink(START_STEP_BYTES, 0))
    };
    loop {
        match write() {
            Err(error) if is_full(&error) && release() => {}
            outcome => return outcome,
        }
    }
}

impl fmt::Debug for Ballast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Ballast").field(&self.held).finish()
    }
}

impl Ballast {
    /// Opens the file and fills it if there is space. The ballast is optional, so failures are only logged.
    pub(crate) fn open(disk: &dyn Disk) -> Self {
        let path = Path::new(BALLAST_FILE);
        let opened = match disk.exists(path) {
            Ok(true) => disk.open(path),
            _ => disk.create(path),
        };
        let file = opened.inspect_err(|error| tracing::warn!(%error, "opening the ballast file failed, continuing without it"));
        let ballast = Self::of(file.ok());
        ballast.restore(disk);
        if ballast.available() == 0 && disk.free_bytes().is_ok_and(|free| free < START_STEP_BYTES) {
            ballast.shrink(START_STEP_BYTES, 0);
        }
        ballast
    }

    fn of(file: Option<Arc<dyn DiskFile>>) -> Self {
        let held = Mutex::new(file.as_ref().map_or(0, |file| file.length()));
        Self { file, held }
    }

    pub(super) fn bytes(&self) -> u64 {
        *self.held.lock()
    }

    /// The bytes that can be released.
    pub(crate) fn available(&self) -> u64 {
        self.held.lock().saturating_sub(START_BYTES)
    }

    /// Frees all that is available. Returns whether that freed space.
    pub(crate) fn release(&self) -> bool {
        self.shrink(BALLAST_BYTES, START_BYTES)
    }

    /// Frees one step. Returns whether that freed space.
    pub(crate) fn release_step(&self) -> bool {
        self.shrink(STEP_BYTES, START_BYTES)
    }

    /// Frees the space for a large write, if at least `KEPT_BYTES` would remain. Returns whether it did.
    pub(crate) fn release_for(&self, bytes: u64) -> bool {
        let bytes = bytes.next_multiple_of(BLOCK_BYTES) + BLOCK_BYTES;
        let is_covered = self.bytes() >= KEPT_BYTES + bytes;
        is_covered && self.shrink(bytes, KEPT_BYTES)
    }

    fn shrink(&self, by: u64, down_to: u64) -> bool {
        let mut held = self.held.lock();
        let Some(file) = self.file.as_ref().filter(|_| *held > down_to) else {
            return false;
        };
        let left = held.saturating_sub(by).max(down_to);
        if let Err(error) = file.set_length(left) {
            tracing::warn!(%error, "releasing the ballast failed");
            return false;
        }
        let bytes = std::mem::replace(&mut *held, left) - left;
        tracing::warn!(bytes, left, "the disk is full, released the ballast");
        true
    }

    /// Grows the ballast back towards its full size, as far as the free space allows.
    pub(crate) fn restore(&self, disk: &dyn Disk) {
        let mut held = self.held.lock();
        let Some(file) = self.file.as_ref().filter(|_| *held < BALLAST_BYTES) else {
            return;
        };
        let free = disk.free_bytes().unwrap_or(0);
        let bytes = (free / PART_OF_FREE).min(BALLAST_BYTES) & !(BLOCK_BYTES - 1);
        if bytes <= *held {
            return;
        }
        match file.reserve(*held..bytes) {
            Ok(()) => *held = bytes,
            Err(error) => tracing::debug!(%error, "filling the ballast failed"),
        }
    }
}
