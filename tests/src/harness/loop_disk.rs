//! A broker disk that supports power cuts: a file system image on a loop device.
//!
//! A power cut is `EXT4_IOC_SHUTDOWN` without a journal flush. Every later operation fails, and unsynced data is lost
//! on remount.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use super::machine::{require_root_and, succeeds};
use super::wait::eventually;

/// `EXT4_IOC_SHUTDOWN`, with `EXT4_GOING_FLAGS_NOLOGFLUSH`. The standard library has no `ioctl`, Python has.
const CUT: &str = "import fcntl, os, struct, sys; \
    fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack('I', 2))";

/// A disk, unmounted when dropped.
#[derive(Debug)]
pub struct LoopDisk {
    image: PathBuf,
    mounted: PathBuf,
    _home: TempDir,
}

impl LoopDisk {
    /// Creates and mounts a disk. The error names what the machine lacks.
    pub fn make(mebibytes: u64) -> Result<Self, String> {
        require_root_and(&["mkfs.ext4", "python3"], "mounting a file system")?;
        let failed = |error: std::io::Error| error.to_string();
        let home = tempfile::tempdir().map_err(failed)?;
        let image = home.path().join("image");
        let mounted = home.path().join("mounted");
        fs::create_dir(&mounted).map_err(failed)?;
        let file = File::create(&image).map_err(failed)?;
        file.set_len(mebibytes << 20).map_err(failed)?;
        let mut format = Command::new("mkfs.ext4");
        succeeds(format.args(["-q", "-F"]).arg(&image))?;
        let disk = Self {
            image,
            mounted,
            _home: home,
        };
        disk.mount()?;
        Ok(disk)
    }

    /// Where it is mounted.
    pub fn path(&self) -> &Path {
        &self.mounted
    }

    /// Stops all writes and discards unsynced data. Freeze the disk's users first: some in-flight syncs return success
    /// although the journal is lost (seen without a broker in 2 of 60 cuts), and a running broker would acknowledge
    /// them.
    #[track_caller]
    pub fn cut_power(&self) {
        let mut cut = Command::new("python3");
        succeeds(cut.args(["-c", CUT]).arg(&self.mounted)).expect("the power is cut");
    }

    /// Remounts the disk. It must not be in use.
    #[track_caller]
    pub fn restore_power(&self) {
        // A process that was killed a moment ago may still hold it.
        eventually("the disk is free", || {
            succeeds(Command::new("umount").arg(&self.mounted)).ok()
        });
        // A mount namespace that another program has made meanwhile keeps the dead file system, and `mount` would
        // return that. Removing its directory unmounts it there too.
        fs::remove_dir(&self.mounted).expect("the directory is removed");
        fs::create_dir(&self.mounted).expect("the directory is created");
        self.mount().expect("the disk is mounted again");
    }

    fn mount(&self) -> Result<(), String> {
        let mut mount = Command::new("mount");
        succeeds(
            mount
                .args(["-o", "loop"])
                .arg(&self.image)
                .arg(&self.mounted),
        )
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        // Lazily: a broker that was killed a moment ago may still hold it.
        let mut unmount = Command::new("umount");
        if let Err(error) = succeeds(unmount.arg("-l").arg(&self.mounted)) {
            eprintln!("{}: {error}", self.mounted.display());
        }
    }
}
