//! Excludes a second broker: `flock` on a file that holds the owner's process id.
//!
//! The kernel releases the lock however the process exits. The file stays.

use std::fs::{File, OpenOptions, TryLockError};
use std::io::{Read, Write};
use std::path::Path;

use super::error::DirectoryError;

/// Released on drop.
pub(super) struct DirectoryLock {
    _file: File,
}

/// Upper bound on the digits of a process id.
const PID_BYTES_MAX: u64 = 20;

impl DirectoryLock {
    pub(super) fn take(directory: &Path, name: &str) -> Result<Self, DirectoryError> {
        let io = |doing| DirectoryError::io(directory, doing);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let path = directory.join(name);
        let mut file = options.open(path).map_err(io("open its lock file"))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(DirectoryError::Locked {
                    path: directory.to_owned(),
                    holder: holder(&mut file),
                });
            }
            Err(TryLockError::Error(error)) => return Err(io("lock it")(error)),
        }
        // In place: on a full disk a block that is freed may not be available again.
        let mut write = || {
            let line = format!("{}\n", std::process::id());
            file.write_all(line.as_bytes())?;
            file.set_len(line.len() as u64)
        };
        write().map_err(io("write the process id to its lock file"))?;
        Ok(Self { _file: file })
    }
}

/// The holder's process id; `None` until the holder has written it.
fn holder(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    file.take(PID_BYTES_MAX).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}
