//! File locations of fetched bytes, for zero-copy sends by the kernel.

use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::{fmt, io};

use crate::disk::DiskFile;
use crate::segment::SegmentFile;

/// The file and position of contiguous fetched batches, which are never truncated or overwritten. Keeps the file open.
#[derive(Clone)]
pub struct FilePart {
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) position: u64,
    pub(crate) segment: Arc<SegmentFile>,
}

impl FilePart {
    /// The file descriptor, if there is one.
    pub fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.file.descriptor()
    }

    /// The position of the first byte in the file.
    pub const fn position(&self) -> u64 {
        self.position
    }

    /// Marks the segment as damaged after the kernel failed to read it while sending. From then on reads go through
    /// [`Log::read_from`](crate::Log::read_from), which reports the damage to the client.
    pub fn mark_unreadable(&self, error: &io::Error) {
        let file = self.segment.path.display();
        tracing::error!(%file, %error, "a file cannot be read while it is sent, the next read checks it");
        self.segment.damaged.store(true, Ordering::Relaxed);
    }
}

impl PartialEq for FilePart {
    fn eq(&self, other: &Self) -> bool {
        self.position == other.position && Arc::ptr_eq(&self.file, &other.file)
    }
}

impl Eq for FilePart {}

impl fmt::Debug for FilePart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FilePart({})", self.position)
    }
}
