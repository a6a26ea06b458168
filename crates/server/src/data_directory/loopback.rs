//! The empty file `loopback`: the last start listened only on loopback, without `--insecure`.
//!
//! While it exists, the operator has not agreed to let other machines into an open cluster.

use std::io;
use std::path::Path;

use segment_log::disk::{Disk, remove_file_durably};

use super::{DataDirectory, DirectoryError};

pub(super) const LOOPBACK_FILE: &str = "loopback";

impl DataDirectory {
    /// Whether the file exists.
    pub(crate) fn is_kept_to_loopback(&self) -> Result<bool, DirectoryError> {
        let io = DirectoryError::io(&self.path, "look for its file `loopback`");
        self.disk.exists(Path::new(LOOPBACK_FILE)).map_err(io)
    }

    /// Durably creates or removes the file.
    pub(crate) fn keep_to_loopback(&self, is_kept: bool) -> io::Result<()> {
        let path = Path::new(LOOPBACK_FILE);
        if self.disk.exists(path)? == is_kept {
            return Ok(());
        }
        if !is_kept {
            return remove_file_durably(&*self.disk, path);
        }
        self.disk.create(path)?.sync()?;
        self.disk.sync_directory(Path::new(""))
    }
}
