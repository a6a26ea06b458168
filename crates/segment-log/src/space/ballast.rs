//! The ballast: a file of zeros that is emptied on a full disk, so that small unreserved writes (log starts, terms,
//! snapshots, Raft's own entries) still succeed, especially those that free space.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::disk::{Disk, DiskFile};

const BALLAST_FILE: &str = "ballast";
/// Enough for two small files for each of 256 logs.
const BALLAST_BYTES: u64 = 2 << 20;
/// The ballast takes at most this fraction (1/N) of the free space.
const PART_OF_FREE: u64 = 32;
/// The ballast is refilled when this multiple of its size is free.
const PLENTY: u64 = 4;

#[derive(Default)]
pub(crate) struct Ballast {
    file: Option<Arc<dyn DiskFile>>,
    /// Its current size in bytes.
    held: Mutex<u64>,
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
        let file = file.ok();
        let held = file.as_ref().map_or(0, |file| file.length());
        let ballast = Self {
            file,
            held: Mutex::new(held),
        };
        ballast.restore(disk);
        ballast
    }

    /// Empties the file. Returns whether that freed space.
    pub(crate) fn release(&self) -> bool {
        let mut held = self.held.lock();
        let released = match &self.file {
            Some(file) if *held > 0 => file.set_length(0),
            _ => return false,
        };
        if let Err(error) = &released {
            tracing::warn!(%error, "releasing the ballast failed");
            return false;
        }
        tracing::warn!(bytes = *held, "the disk is full, released the ballast");
        *held = 0;
        true
    }

    /// Fills it again, if it is empty and there is space.
    pub(crate) fn restore(&self, disk: &dyn Disk) {
        let mut held = self.held.lock();
        let Some(file) = self.file.as_ref().filter(|_| *held == 0) else {
            return;
        };
        let free = disk.free_bytes().unwrap_or(0);
        let bytes = (free / PART_OF_FREE).min(BALLAST_BYTES) & !4095;
        if bytes == 0 || free < bytes * PLENTY {
            return;
        }
        if let Err(error) = file.reserve(0..bytes) {
            tracing::debug!(%error, "filling the ballast failed");
            return;
        }
        *held = bytes;
    }
}
