//! The empty file `closed`: the broker assumes a closed cluster until it has registered and its metadata is current.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use segment_log::disk::{Disk, remove_file_durably};

pub(crate) const CLOSED_FILE: &str = "closed";

/// Creates and removes the file.
pub(crate) struct ClosedFile {
    disk: Arc<dyn Disk>,
    state: Mutex<ClosedFileState>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ClosedFileState {
    Present,
    Absent,
    /// A change failed, and may or may not be durable.
    Unknown,
    /// Another process may own the directory.
    Released,
}

impl ClosedFile {
    pub(super) fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let state = match disk.exists(Path::new(CLOSED_FILE))? {
            true => ClosedFileState::Present,
            false => ClosedFileState::Absent,
        };
        let state = Mutex::new(state);
        Ok(Self { disk, state })
    }

    /// Whether the file exists or may exist.
    pub(crate) fn exists(&self) -> bool {
        *self.state.lock() != ClosedFileState::Absent
    }

    /// Durably creates or removes the file. Does nothing once the directory is closed. Blocks.
    pub(crate) fn record(&self, is_closed: bool) -> io::Result<()> {
        let wanted = match is_closed {
            true => ClosedFileState::Present,
            false => ClosedFileState::Absent,
        };
        let mut state = self.state.lock();
        if *state == wanted || *state == ClosedFileState::Released {
            return Ok(());
        }
        *state = ClosedFileState::Unknown;
        match is_closed {
            true => self.create()?,
            false => remove_file_durably(&*self.disk, Path::new(CLOSED_FILE))?,
        }
        *state = wanted;
        Ok(())
    }

    /// Waits for a change in progress and prevents further ones.
    pub(super) fn release(&self) {
        *self.state.lock() = ClosedFileState::Released;
    }

    /// An empty file needs no data block, so this usually succeeds on a full disk.
    fn create(&self) -> io::Result<()> {
        match self.disk.create(Path::new(CLOSED_FILE)) {
            Ok(file) => file.sync()?,
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
        self.disk.sync_directory(Path::new(""))
    }
}
