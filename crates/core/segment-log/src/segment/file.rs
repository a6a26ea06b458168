//! A segment's file, opened on demand and closed when its handle is needed elsewhere.

use std::io::{self, IoSlice};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use model::FilePosition;
use parking_lot::Mutex;

use super::scan::{ScanCursor, ScanDepth, walk};
use super::verified::VerifiedRanges;
use super::{SegmentName, SegmentSummary, SparseIndex};
use crate::disk::{Disk, DiskFile, durable};
use crate::error::is_transient;
use crate::term_table::TermTable;

/// Limits the read caused by a damaged length. The index of a 128 MiB segment is about 1 MiB.
const INDEX_BYTES_MAX: usize = 1 << 30;

/// An open segment file.
pub(crate) struct OpenedHandle {
    pub(crate) file: Arc<dyn DiskFile>,
    /// Whether the call that returned this handle opened the file or loaded its index.
    pub(crate) is_new: bool,
}

/// An open file with its index in memory.
pub(crate) struct OpenSegment {
    pub(crate) handle: OpenedHandle,
    pub(crate) index: Arc<SparseIndex>,
}

#[derive(Default)]
struct SegmentHandle {
    file: Option<Arc<dyn DiskFile>>,
    /// The sparse index; `None` while the segment is active, because the log's state then holds it.
    index: Option<Arc<SparseIndex>>,
    /// Whether the log writes through this handle, so that it must stay open.
    is_written_to: bool,
    /// Whether the log closed its handle before sealing the segment. The index is then not stored yet, and must stay in
    /// memory.
    is_detached: bool,
}

impl SegmentHandle {
    /// Opens the file if needed. Readers and the writer share the handle, because each handle caches its own length.
    fn open(&mut self, disk: &dyn Disk, path: &Path) -> io::Result<OpenedHandle> {
        let is_new = self.file.is_none();
        let file = match &self.file {
            Some(file) => file.clone(),
            None => self.file.insert(disk.open(path)?).clone(),
        };
        Ok(OpenedHandle { file, is_new })
    }

    /// Takes the parts that can be reloaded from disk: the file, and the index unless it is the only copy.
    fn take(&mut self) -> Self {
        Self {
            file: self.file.take(),
            index: self.index.take_if(|_| !self.is_detached),
            ..Self::default()
        }
    }

    /// Drops the handle and its mapping. This can be slow, so call it outside the lock.
    fn close(self) {
        if let Some(file) = self.file {
            file.release_mapping();
        }
    }
}

/// A segment's file, which may be open or closed.
pub(crate) struct SegmentFile {
    pub(crate) name: SegmentName,
    pub(crate) path: PathBuf,
    held: Mutex<SegmentHandle>,
    pub(crate) verified: Mutex<VerifiedRanges>,
    pub(crate) damaged: AtomicBool,
    /// Bytes of batches written to the file, excluding staged ones.
    written: AtomicU64,
    last_used: AtomicU64,
}

impl std::fmt::Debug for SegmentFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SegmentFile")
            .field("path", &self.path)
            .finish()
    }
}

impl SegmentFile {
    pub(crate) fn new(directory: &Path, name: SegmentName, written: u64) -> Self {
        Self {
            name,
            path: directory.join(name.log_file()),
            held: Mutex::default(),
            verified: Mutex::default(),
            damaged: AtomicBool::new(false),
            written: AtomicU64::new(written),
            last_used: AtomicU64::new(0),
        }
    }

    pub(crate) fn written(&self) -> u64 {
        self.written.load(Ordering::Acquire)
    }

    pub(crate) fn set_written(&self, bytes: u64) {
        self.written.store(bytes, Ordering::Release);
    }

    pub(crate) fn index_path(&self) -> PathBuf {
        self.path.with_file_name(self.name.index_file())
    }

    /// The file, if it is open.
    pub(crate) fn handle(&self) -> Option<Arc<dyn DiskFile>> {
        self.held.lock().file.clone()
    }

    /// Whether a read needs neither to open anything nor to wait for a concurrent open.
    pub(crate) fn is_open(&self, is_active: bool) -> bool {
        let held = self.held.try_lock();
        held.is_some_and(|held| held.file.is_some() && (is_active || held.index.is_some()))
    }

    /// Sets the handle that the log writes through.
    pub(crate) fn attach(&self, file: Arc<dyn DiskFile>) {
        let mut held = self.held.lock();
        held.file = Some(file);
        held.is_written_to = true;
    }

    /// Reopens the file that [`SegmentFile::detach`] closed, so that the log can write to it.
    pub(crate) fn open_to_write(&self, disk: &dyn Disk) -> io::Result<Arc<dyn DiskFile>> {
        let mut held = self.held.lock();
        let file = held.open(disk, &self.path)?.file;
        held.is_written_to = true;
        Ok(file)
    }

    /// Closes the handle that the log writes through.
    pub(crate) fn detach(&self) {
        let mut held = self.held.lock();
        held.is_written_to = false;
        held.is_detached = true;
        drop(held);
        self.close_unless_written_to();
    }

    /// Marks the segment as completely written, so that its handle may be closed.
    pub(crate) fn release(&self) {
        let mut held = self.held.lock();
        held.is_written_to = false;
        held.is_detached = false;
    }

    /// Like [`SegmentFile::close`], but does nothing while the log writes to the file.
    pub(crate) fn close_unless_written_to(&self) {
        let mut held = self.held.lock();
        if !held.is_written_to {
            let closed = held.take();
            drop(held);
            closed.close();
        }
    }

    /// Keeps the index of a segment that was just sealed.
    pub(crate) fn keep_index(&self, index: SparseIndex) {
        self.held.lock().index = Some(Arc::new(index));
    }

    /// The sparse index, if it is in memory.
    pub(crate) fn index(&self) -> Option<Arc<SparseIndex>> {
        self.held.lock().index.clone()
    }

    /// Drops the handle, the mapping and the index. Existing slices stay valid.
    pub(crate) fn close(&self) {
        let held = std::mem::take(&mut *self.held.lock());
        held.close();
    }

    /// Drops the index when truncation makes the segment active again; the log's state takes it over.
    pub(crate) fn drop_index(&self) {
        self.held.lock().index = None;
    }

    pub(crate) fn touch(&self, tick: u64) {
        self.last_used.store(tick, Ordering::Relaxed);
    }

    pub(crate) fn last_used(&self) -> u64 {
        self.last_used.load(Ordering::Relaxed)
    }

    /// Opens the active segment if needed.
    pub(crate) fn open_active(&self, disk: &dyn Disk) -> io::Result<OpenedHandle> {
        self.held.lock().open(disk, &self.path)
    }

    /// Opens the sealed segment if needed, reading or rebuilding its index.
    pub(crate) fn open_sealed(
        &self,
        disk: &dyn Disk,
        summary: &SegmentSummary,
        terms: &TermTable,
        interval: u64,
    ) -> io::Result<OpenSegment> {
        let mut held = self.held.lock();
        if let Some(index) = held.index.clone() {
            let handle = held.open(disk, &self.path)?;
            return Ok(OpenSegment { handle, index });
        }
        let file = match &held.file {
            Some(file) => file.clone(),
            None => disk.open(&self.path)?,
        };
        let index = match read_index(disk, &self.index_path())? {
            Some((stored, index))
                if stored.bytes == summary.bytes && stored.name == summary.name =>
            {
                index
            }
            _ => rebuild_index(&*file, summary, terms, interval)?,
        };
        let index = Arc::new(index);
        held.file = Some(file.clone());
        held.index = Some(index.clone());
        let handle = OpenedHandle { file, is_new: true };
        Ok(OpenSegment { handle, index })
    }
}

/// Reads the stored index; `None` if it is missing, invalid or unreadable, since it can be rebuilt.
pub(crate) fn read_index(
    disk: &dyn Disk,
    path: &Path,
) -> io::Result<Option<(SegmentSummary, SparseIndex)>> {
    let bytes = match durable::read_small_file(disk, path, INDEX_BYTES_MAX) {
        Err(error) if !is_transient(&error) => {
            tracing::warn!(file = %path.display(), %error, "index cannot be read, rebuilding it");
            None
        }
        read => read?,
    };
    Ok(bytes.and_then(|bytes| match SparseIndex::decode(&bytes) {
        Ok(found) => Some(found),
        Err(error) => {
            tracing::warn!(file = %path.display(), %error, "index is invalid, rebuilding it");
            None
        }
    }))
}

/// Stores the index of a synced segment. The index is checksummed and can be rebuilt, so it needs no sync and a failure
/// is harmless.
pub(crate) fn write_index(disk: &dyn Disk, path: &Path, bytes: &[u8]) {
    let written = durable::remove_if_there(disk, path)
        .and_then(|()| disk.create(path))
        .and_then(|file| file.write_at(FilePosition::ZERO, &[IoSlice::new(bytes)]));
    if let Err(error) = written {
        tracing::warn!(file = %path.display(), %error, "writing the segment index failed, it will be rebuilt");
    }
}

/// Rebuilds the index by scanning the batches. Stops at damage, which the reader then detects.
fn rebuild_index(
    file: &dyn DiskFile,
    summary: &SegmentSummary,
    terms: &TermTable,
    interval: u64,
) -> io::Result<SparseIndex> {
    let mut index = SparseIndex::default();
    let mut counted = SegmentSummary::empty(summary.name);
    let from = ScanCursor::start_of(summary.name);
    let limit = summary.bytes.min(file.length());
    walk(file, from, limit, terms, ScanDepth::Batches, |at| {
        index.count(&mut counted, &at.header, at.aborted(), interval);
        ControlFlow::Continue(())
    })?;
    index.damaged_at = (counted.bytes < summary.bytes).then_some(counted.bytes);
    Ok(index)
}
