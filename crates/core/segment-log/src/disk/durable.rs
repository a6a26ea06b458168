//! Crash-safe file operations. Each is durable on return; a power cut during one leaves the old or the new state.
//!
//! The operations use only the [`Disk`] trait, so they behave the same on the real and the simulated disk.

use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::FilePosition;

use super::traits::{Disk, DiskFile};

/// Suffix of the temporary file that holds a file's next content. Leftovers can be deleted.
pub const TEMPORARY_SUFFIX: &str = ".tmp";

/// Atomically replaces or creates the file at `path`: writes and syncs a temporary file, renames it, and syncs the
/// directory.
pub fn replace_file_durably(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_file_durably_from(disk, path, &[IoSlice::new(bytes)])
}

/// [`replace_file_durably`] for content in parts, which need not be copied into one buffer.
pub(crate) fn replace_file_durably_from(
    disk: &dyn Disk,
    path: &Path,
    parts: &[IoSlice<'_>],
) -> io::Result<()> {
    replace_file_from(disk, path, parts)?;
    disk.sync_directory(parent(path))
}

/// [`replace_file_durably`] without the directory sync: a power cut may still restore the old content. On error the old
/// file is unchanged and the temporary one is removed, so that it takes no space.
pub(crate) fn replace_file(
    disk: &dyn Disk,
    path: &Path,
    bytes: &[u8],
) -> io::Result<Arc<dyn DiskFile>> {
    replace_file_from(disk, path, &[IoSlice::new(bytes)])
}

fn replace_file_from(
    disk: &dyn Disk,
    path: &Path,
    parts: &[IoSlice<'_>],
) -> io::Result<Arc<dyn DiskFile>> {
    let beside = temporary_path(path);
    remove_if_there(disk, &beside)?;
    let replaced = write_new_file(disk, &beside, parts)
        .and_then(|file| disk.rename(&beside, path).map(|()| file));
    replaced.inspect_err(|_| {
        // Report the first error.
        let _ = disk.remove_file(&beside);
    })
}

/// Creates the file at `path` with this content. `AlreadyExists` if the name is taken.
///
/// A power cut before it returns may leave a file whose content is partial: use
/// [`replace_file_durably`] where the content must be whole or absent.
pub fn create_file_durably(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_new_file(disk, path, &[IoSlice::new(bytes)])?;
    disk.sync_directory(parent(path))
}

/// Removes the file at `path`; no error if there is none.
pub fn remove_file_durably(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    remove_if_there(disk, path)?;
    disk.sync_directory(parent(path))
}

/// [`remove_file_durably`] without the directory sync.
pub(crate) fn remove_if_there(disk: &dyn Disk, path: &Path) -> io::Result<()> {
    match disk.remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Reads a whole file; `None` if it does not exist. Fails with `InvalidData` if it exceeds `limit` bytes.
pub fn read_small_file(disk: &dyn Disk, path: &Path, limit: usize) -> io::Result<Option<Vec<u8>>> {
    let file = match disk.open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let length = file.length();
    let fitting = usize::try_from(length)
        .ok()
        .filter(|length| *length <= limit);
    let Some(length) = fitting else {
        let text = format!(
            "{} holds {length} bytes, at most {limit} are expected: it is not a file of this kind or is damaged",
            path.display()
        );
        return Err(io::Error::new(ErrorKind::InvalidData, text));
    };
    let mut bytes = vec![0; length];
    file.read_at(FilePosition::ZERO, &mut bytes)?;
    Ok(Some(bytes))
}

/// Reads a small file; `None` if it does not exist. The inner error says why its content is permanently lost. The outer
/// error is for failures that a later attempt may overcome: transient ones, and denied permission.
pub(crate) fn read_or_lost(
    disk: &dyn Disk,
    path: &Path,
    limit: usize,
) -> io::Result<Option<Result<Vec<u8>, String>>> {
    match read_small_file(disk, path, limit) {
        Ok(bytes) => Ok(bytes.map(Ok)),
        Err(error)
            if crate::is_transient(&error) || error.kind() == ErrorKind::PermissionDenied =>
        {
            Err(error)
        }
        Err(error) => Ok(Some(Err(error.to_string()))),
    }
}

fn write_new_file(
    disk: &dyn Disk,
    path: &Path,
    parts: &[IoSlice<'_>],
) -> io::Result<Arc<dyn DiskFile>> {
    let file = disk.create(path)?;
    file.write_at(FilePosition::ZERO, parts)?;
    file.sync()?;
    Ok(file)
}

fn temporary_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(TEMPORARY_SUFFIX);
    PathBuf::from(name)
}

pub(crate) fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or_else(|| Path::new(""))
}
