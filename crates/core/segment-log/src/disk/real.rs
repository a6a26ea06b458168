//! A [`Disk`] backed by a directory of the operating system's filesystem.

mod file;
mod open_files;

use std::collections::HashSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use self::file::RealFile;
pub(super) use self::open_files::OpenFile;
use self::open_files::OpenFiles;
use super::pace::next_cut_bytes;
use super::traits::{CacheId, DirectoryEntry, Disk, DiskFile};
use super::{inner_path, linux};

/// A directory of the real filesystem. Nothing is touched before the first call; `create_directory` of the
/// empty path makes the root itself.
pub struct RealDisk {
    root: PathBuf,
    /// Directories whose entries this process has synced. Existence is not enough: an earlier process may have been
    /// killed between creating a directory and syncing its parent.
    durable_directories: Mutex<HashSet<PathBuf>>,
    open_files: Arc<OpenFiles>,
    overwrites_in_place: OnceLock<bool>,
}

impl RealDisk {
    /// The disk below `root`.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self {
            root: root.into(),
            durable_directories: Mutex::new(HashSet::new()),
            open_files: Arc::default(),
            overwrites_in_place: OnceLock::new(),
        }
    }

    fn open_with(&self, path: PathBuf, options: &OpenOptions) -> io::Result<Arc<dyn DiskFile>> {
        let ((file, length), open) = self.open_files.open(|| {
            let file = options.open(&path)?;
            let metadata = file.metadata()?;
            Ok(((file, metadata.len()), metadata.ino()))
        })?;
        Ok(Arc::new(RealFile::new(file, length, path, open)))
    }

    /// The directory that paths are relative to.
    pub fn root(&self) -> &Path {
        &self.root
    }

    fn inside(&self, path: &Path) -> io::Result<PathBuf> {
        inner_path::components(path)?;
        Ok(self.root.join(path))
    }

    /// Creates one directory if needed, and syncs its parent once per process.
    fn create_one(&self, directory: PathBuf) -> io::Result<()> {
        if self.durable_directories.lock().contains(&directory) {
            return Ok(());
        }
        match fs::create_dir(&directory) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists && directory.is_dir() => {}
            result => result?,
        }
        if let Some(parent) = directory.parent() {
            sync_real_directory(parent)?;
        }
        self.durable_directories.lock().insert(directory);
        Ok(())
    }

    /// Creates the root and its missing ancestors. Existing ancestors are not ours to sync.
    fn create_root(&self) -> io::Result<()> {
        if self.durable_directories.lock().contains(&self.root) {
            return Ok(());
        }
        let missing: Vec<&Path> = self
            .root
            .ancestors()
            .filter(|path| !path.as_os_str().is_empty())
            .take_while(|path| !path.exists())
            .collect();
        for directory in missing.into_iter().rev() {
            self.create_one(directory.to_path_buf())?;
        }
        if !self.root.is_dir() {
            let text = format!("{} is not a directory", self.root.display());
            return Err(io::Error::new(ErrorKind::NotADirectory, text));
        }
        self.durable_directories.lock().insert(self.root.clone());
        Ok(())
    }
}

impl Disk for RealDisk {
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create_new(true);
        self.open_with(self.inside(path)?, &options)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true).write(true);
        self.open_with(self.inside(path)?, &options)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.inside(path)?.try_exists()
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<DirectoryEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(self.inside(directory)?)? {
            let entry = entry?;
            let Ok(name) = entry.file_name().into_string() else {
                continue;
            };
            let metadata = match entry.metadata() {
                // Removed by another thread since the directory was read.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            let is_directory = metadata.is_dir();
            entries.push(DirectoryEntry {
                name,
                is_directory,
                length: if is_directory { 0 } else { metadata.len() },
            });
        }
        entries.sort();
        Ok(entries)
    }

    fn create_directory(&self, path: &Path) -> io::Result<()> {
        let names = inner_path::components(path)?;
        self.create_root()?;
        let mut directory = self.root.clone();
        for name in names {
            directory.push(name);
            self.create_one(directory.clone())?;
        }
        Ok(())
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let from = self.inside(from)?;
        let to = self.inside(to)?;
        self.durable_directories.lock().clear();
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(self.inside(path)?)
    }

    fn remove_large_file(&self, path: &Path) -> io::Result<()> {
        let path = self.inside(path)?;
        let file = OpenOptions::new().write(true).open(&path);
        fs::remove_file(&path)?;
        // Without an open handle, the unlink frees the space at once.
        let Ok(file) = file else { return Ok(()) };
        let metadata = file.metadata()?;
        let mut length = metadata.len();
        // Truncation would cause short reads or SIGBUS in a reader. The space is freed when the reader closes the file.
        if metadata.nlink() > 0 || self.open_files.may_have(metadata.ino()) {
            return Ok(());
        }
        let space = rustix::fs::fstatvfs(&file)?;
        let used = space.f_blocks.saturating_sub(space.f_bfree);
        let unit = cut_unit_bytes();
        let step_after = |last| next_cut_bytes(unit, last, used, space.f_bavail);
        let mut step = step_after(Duration::ZERO);
        while length > step {
            length = (length - step).next_multiple_of(unit);
            let began = Instant::now();
            if file.set_len(length).is_err() {
                // Closing the handle frees the rest.
                break;
            }
            step = step_after(began.elapsed());
            // Let other threads sync.
            thread::sleep(began.elapsed());
        }
        Ok(())
    }

    fn remove_directory(&self, path: &Path) -> io::Result<()> {
        let path = self.inside(path)?;
        let removed = fs::remove_dir_all(&path);
        self.durable_directories
            .lock()
            .retain(|known| !known.starts_with(&path));
        removed
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        sync_real_directory(&self.inside(path)?)
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let filesystem = rustix::fs::statvfs(&self.root)?;
        Ok(filesystem.f_bavail.saturating_mul(filesystem.f_frsize))
    }

    fn overwrites_in_place(&self) -> bool {
        *(self.overwrites_in_place).get_or_init(|| !linux::copies_on_write(&self.root))
    }

    fn cache_id(&self) -> io::Result<Option<CacheId>> {
        linux::cache_id(&self.root)
    }
}

/// The unit, in bytes, in which large files are truncated step by step, because a filesystem syncs nothing during a
/// truncation. The unit is a huge page, the largest unit of the page cache. If a truncation ended inside one, the rest
/// of it would be zeroed, even in a socket that received it through `sendfile`.
fn cut_unit_bytes() -> u64 {
    let page = rustix::param::page_size() as u64;
    page * (page / 8)
}

fn sync_real_directory(path: &Path) -> io::Result<()> {
    // The parent of a relative name is the empty path, which cannot be opened.
    let path = if path.as_os_str().is_empty() {
        Path::new(".")
    } else {
        path
    };
    File::open(path)?.sync_all()
}
