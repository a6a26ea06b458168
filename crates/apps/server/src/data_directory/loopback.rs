//! The empty file `loopback`: the last start listened only on loopback, without `--insecure`.
//!
//! While it exists, the operator has not agreed to let other machines into an open cluster. Any other start leaves the
//! empty file `exposed`. A directory of 0.3.0 has neither.

use std::io;
use std::path::Path;

use segment_log::disk::{Disk, remove_file_durably};

use super::{DataDirectory, DirectoryError};

pub(super) const LOOPBACK_FILE: &str = "loopback";
pub(super) const EXPOSED_FILE: &str = "exposed";

impl DataDirectory {
    /// `None` if no start has recorded it.
    pub(crate) fn is_kept_to_loopback(&self) -> Result<Option<bool>, DirectoryError> {
        for (file, is_kept) in [(LOOPBACK_FILE, true), (EXPOSED_FILE, false)] {
            let io = DirectoryError::io(&self.path, "look for its files `loopback` and `exposed`");
            if self.disk.exists(Path::new(file)).map_err(io)? {
                return Ok(Some(is_kept));
            }
        }
        Ok(None)
    }

    /// Durably creates one file, and removes the other.
    pub(crate) fn keep_to_loopback(&self, is_kept: bool) -> io::Result<()> {
        let (wanted, other) = match is_kept {
            true => (Path::new(LOOPBACK_FILE), Path::new(EXPOSED_FILE)),
            false => (Path::new(EXPOSED_FILE), Path::new(LOOPBACK_FILE)),
        };
        if self.disk.exists(other)? {
            remove_file_durably(&*self.disk, other)?;
        }
        if self.disk.exists(wanted)? {
            return Ok(());
        }
        self.disk.create(wanted)?.sync()?;
        self.disk.sync_directory(Path::new(""))
    }
}
