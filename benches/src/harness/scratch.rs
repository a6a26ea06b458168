//! Temporary data directories on a real disk: in the target directory, or in `STRAND_BENCH_DATA`.

use std::env;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use tempfile::TempDir;

/// The `f_type` of tmpfs, from `linux/magic.h`.
const TMPFS_MAGIC: u64 = 0x0102_1994;

/// A directory that is removed on drop.
pub(crate) struct Scratch(TempDir);

impl Scratch {
    /// Makes an empty directory.
    pub(crate) fn new() -> Result<Self> {
        let named = env::var_os("STRAND_BENCH_DATA").map(PathBuf::from);
        let parent = named.map_or_else(target_directory, Ok)?;
        let filesystem = rustix::fs::statfs(&parent).context("asking for the filesystem")?;
        if filesystem.f_type as u64 == TMPFS_MAGIC {
            eprintln!(
                "warning: {} is in memory, syncs cost nothing there",
                parent.display()
            );
        }
        let directory = tempfile::Builder::new()
            .prefix("bench-")
            .tempdir_in(&parent)
            .with_context(|| format!("making a directory in {}", parent.display()))?;
        Ok(Self(directory))
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    /// Writes back the dirty pages of the whole filesystem.
    pub(crate) fn sync(&self) -> Result<()> {
        Ok(rustix::fs::syncfs(File::open(self.path())?)?)
    }
}

/// The Cargo target directory that contains this executable.
pub(crate) fn target_directory() -> Result<PathBuf> {
    let program = env::current_exe().context("asking for this program's path")?;
    let found = program
        .ancestors()
        .find(|directory| directory.join("CACHEDIR.TAG").exists());
    Ok(found.or(program.parent()).unwrap_or(Path::new(".")).into())
}

/// The allocated bytes below a directory. A file that is deleted meanwhile counts as none.
pub(crate) fn disk_bytes(directory: &Path) -> u64 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let bytes = entries.map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => disk_bytes(&entry.path()),
        Ok(metadata) => metadata.blocks() * 512,
        Err(_) => 0,
    });
    bytes.sum()
}
