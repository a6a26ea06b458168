//! What the machine allows: root, tools, small file systems.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Whether the tests run as root.
pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Whether a command of this name can be run.
pub fn command_exists(name: &str) -> bool {
    let version = Command::new(name)
        .arg("--version")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    version.is_ok()
}

/// The error names what the machine lacks for `purpose`.
pub(super) fn require_root_and(tools: &[&str], purpose: &str) -> Result<(), String> {
    if !is_root() {
        return Err(format!("{purpose} needs root"));
    }
    match tools.iter().find(|tool| !command_exists(tool)) {
        Some(tool) => Err(format!("`{tool}` is not installed")),
        None => Ok(()),
    }
}

/// Runs a command to its end.
pub(super) fn succeeds(command: &mut Command) -> Result<(), String> {
    let ran = command.stdin(Stdio::null()).output();
    match ran {
        Ok(ran) if ran.status.success() => Ok(()),
        Ok(ran) => {
            let complaint = String::from_utf8_lossy(&ran.stderr);
            Err(format!("{command:?}: {}", complaint.trim()))
        }
        Err(error) => Err(format!("{command:?}: {error}")),
    }
}

/// A file system of a few megabytes, in memory, unmounted when dropped.
#[derive(Debug)]
pub struct SmallFileSystem {
    path: PathBuf,
    _home: tempfile::TempDir,
}

impl SmallFileSystem {
    /// Mounts one; `None` where the machine does not allow it.
    pub fn mount(megabytes: u32) -> Option<Self> {
        let home = tempfile::tempdir().ok()?;
        let path = home.path().join("small");
        std::fs::create_dir(&path).ok()?;
        let size = format!("size={megabytes}m");
        let mut mount = Command::new("mount");
        succeeds(mount.args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(&path)).ok()?;
        Some(Self { path, _home: home })
    }

    /// Where it is mounted.
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for SmallFileSystem {
    fn drop(&mut self) {
        // Lazily: a broker that was killed a moment ago may still hold it.
        let _ = Command::new("umount").arg("-l").arg(&self.path).status();
    }
}
