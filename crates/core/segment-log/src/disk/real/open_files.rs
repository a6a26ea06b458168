//! Tracks the open or mapped files of a [`RealDisk`](super::RealDisk) by inode. A deleted file may be truncated only
//! when it has no reader.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};

#[derive(Default)]
pub(super) struct OpenFiles {
    /// The number of open handles of each inode. A handle counts until its mappings are dropped too.
    counts: Mutex<HashMap<u64, usize>>,
    /// Read-locked while a file is being opened and not yet counted.
    opening: RwLock<()>,
}

/// Guard that counts a file as open. Held by the handle and by each of its mappings.
pub(in super::super) struct OpenFile {
    files: Arc<OpenFiles>,
    inode: u64,
}

impl OpenFiles {
    /// Runs `open` and counts the inode it returns.
    pub(super) fn open<T>(
        self: &Arc<Self>,
        open: impl FnOnce() -> io::Result<(T, u64)>,
    ) -> io::Result<(T, OpenFile)> {
        let _opening = self.opening.read();
        let (file, inode) = open()?;
        *self.counts.lock().entry(inode).or_default() += 1;
        let files = self.clone();
        Ok((file, OpenFile { files, inode }))
    }

    /// Whether an unlinked file may still be open or mapped.
    pub(super) fn may_have(&self, inode: u64) -> bool {
        // A file being opened under its former name is not counted yet.
        let Some(_none_opening) = self.opening.try_write() else {
            return true;
        };
        self.counts.lock().contains_key(&inode)
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        let mut counts = self.files.counts.lock();
        if let Some(count) = counts.get_mut(&self.inode) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.inode);
            }
        }
    }
}
