//! The file of one segment, opened when somebody reads it and closed again when others need the handle.

use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;

use super::scan::{Cursor, Depth, walk};
use super::verified::VerifiedRanges;
use super::{IndexEntry, SegmentFacts, SegmentName, SparseIndex};
use crate::disk::{Disk, DiskFile, durable};
use crate::error::passes;
use crate::term_table::TermTable;

/// Bounds what a damaged length makes us read: the index of a 128 MiB segment has about 1 MiB.
const INDEX_BYTES_MAX: usize = 1 << 30;

/// An open file with its index in memory.
#[derive(Clone)]
pub(crate) struct OpenSegment {
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) index: Arc<SparseIndex>,
}

#[derive(Default)]
struct Held {
    file: Option<Arc<dyn DiskFile>>,
    /// `None` while the segment is active: then the index is with the log's state.
    index: Option<Arc<SparseIndex>>,
    /// Whether the log writes through this handle: then it is not ours to close.
    is_written_to: bool,
    /// The log has closed its handle before the segment was sealed: there is no other copy of the index.
    is_detached: bool,
}

impl Held {
    /// The handle, and whether it was opened now. Readers and the writer share one: each handle keeps its own length.
    fn open(&mut self, disk: &dyn Disk, path: &Path) -> io::Result<(Arc<dyn DiskFile>, bool)> {
        match &self.file {
            Some(file) => Ok((file.clone(), false)),
            None => Ok((self.file.insert(disk.open(path)?).clone(), true)),
        }
    }

    /// Takes what can be had again from the disk.
    fn take(&mut self) -> Self {
        Self {
            file: self.file.take(),
            index: self.index.take_if(|_| !self.is_detached),
            ..Self::default()
        }
    }

    /// Drops the handle and its map. That may take long, so it is not done under the lock.
    fn close(self) {
        if let Some(file) = self.file {
            file.release_mapping();
        }
    }
}

/// One segment's file, open or not.
pub(crate) struct SegmentFile {
    pub(crate) name: SegmentName,
    pub(crate) path: PathBuf,
    held: Mutex<Held>,
    pub(crate) verified: Mutex<VerifiedRanges>,
    pub(crate) damaged: AtomicBool,
    /// The bytes of batches that are in the file, behind those only staged.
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

    /// Whether it can be read without opening anything, and without waiting for somebody who does.
    pub(crate) fn is_open(&self, is_active: bool) -> bool {
        let held = self.held.try_lock();
        held.is_some_and(|held| held.file.is_some() && (is_active || held.index.is_some()))
    }

    /// Gives the handle that the log writes through.
    pub(crate) fn attach(&self, file: Arc<dyn DiskFile>) {
        let mut held = self.held.lock();
        held.file = Some(file);
        held.is_written_to = true;
    }

    /// Opens the file that [`SegmentFile::detach`] has closed, for the log to write through.
    pub(crate) fn open_to_write(&self, disk: &dyn Disk) -> io::Result<Arc<dyn DiskFile>> {
        let mut held = self.held.lock();
        let (file, _) = held.open(disk, &self.path)?;
        held.is_written_to = true;
        Ok(file)
    }

    /// Closes the handle that the log writes through.
    pub(crate) fn detach(&self) {
        let mut held = self.held.lock();
        (held.is_written_to, held.is_detached) = (false, true);
        drop(held);
        self.close_unless_written_to();
    }

    /// Says that the last byte was written: the handle may be closed from now on.
    pub(crate) fn release(&self) {
        let mut held = self.held.lock();
        (held.is_written_to, held.is_detached) = (false, false);
    }

    /// As [`SegmentFile::close`], unless the log writes to it.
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

    /// The index, where it is in memory.
    pub(crate) fn index(&self) -> Option<Arc<SparseIndex>> {
        self.held.lock().index.clone()
    }

    /// Drops the handle, the map and the index; slices handed out live on.
    pub(crate) fn close(&self) {
        let held = std::mem::take(&mut *self.held.lock());
        held.close();
    }

    /// The index goes back to the log's state, when truncation makes the segment active again.
    pub(crate) fn drop_index(&self) {
        self.held.lock().index = None;
    }

    pub(crate) fn touch(&self, tick: u64) {
        self.last_used.store(tick, Ordering::Relaxed);
    }

    pub(crate) fn last_used(&self) -> u64 {
        self.last_used.load(Ordering::Relaxed)
    }

    /// The file of the active segment, and whether it was opened now.
    pub(crate) fn open_active(&self, disk: &dyn Disk) -> io::Result<(Arc<dyn DiskFile>, bool)> {
        self.held.lock().open(disk, &self.path)
    }

    /// The open sealed segment; opened, and its index read or rebuilt, when it is not.
    /// The flag says whether it was opened now.
    pub(crate) fn open_sealed(
        &self,
        disk: &dyn Disk,
        facts: &SegmentFacts,
        terms: &TermTable,
        interval: u64,
    ) -> io::Result<(OpenSegment, bool)> {
        let mut held = self.held.lock();
        if let Some(index) = held.index.clone() {
            let (file, is_new) = held.open(disk, &self.path)?;
            return Ok((OpenSegment { file, index }, is_new));
        }
        let file = match &held.file {
            Some(file) => file.clone(),
            None => disk.open(&self.path)?,
        };
        let index = match read_index(disk, &self.index_path())? {
            Some((stored, index)) if stored.bytes == facts.bytes && stored.name == facts.name => {
                index
            }
            _ => rebuild_index(&*file, facts, terms, interval)?,
        };
        let index = Arc::new(index);
        held.file = Some(file.clone());
        held.index = Some(index.clone());
        Ok((OpenSegment { file, index }, true))
    }
}

/// The stored index, if it is there and sound. It can be rebuilt: a bad sector in it is no loss.
pub(crate) fn read_index(
    disk: &dyn Disk,
    path: &Path,
) -> io::Result<Option<(SegmentFacts, SparseIndex)>> {
    let bytes = match durable::read_small_file(disk, path, INDEX_BYTES_MAX) {
        Err(error) if !passes(&error) => {
            tracing::warn!(file = %path.display(), %error, "index cannot be read, rebuilding it");
            None
        }
        read => read?,
    };
    Ok(bytes.and_then(|bytes| match SparseIndex::decode(&bytes) {
        Ok(found) => Some(found),
        Err(error) => {
            tracing::warn!(file = %path.display(), %error, "index is unsound, rebuilding it");
            None
        }
    }))
}

/// Walks over the batches and notes what an index would hold. Stops early at damage: the reader will meet it.
pub(crate) fn rebuild_index(
    file: &dyn DiskFile,
    facts: &SegmentFacts,
    terms: &TermTable,
    interval: u64,
) -> io::Result<SparseIndex> {
    let mut index = SparseIndex::default();
    let mut counted = SegmentFacts::empty(facts.name);
    let from = Cursor {
        index: facts.name.base_index,
        offset: facts.name.base_offset,
        position: 0,
    };
    walk(
        file,
        from,
        facts.bytes.min(file.length()),
        terms,
        Depth::Batches,
        |at| {
            let entry = IndexEntry {
                index: at.index,
                offset: at.header.base_offset(),
                position: at.position,
                max_timestamp_before: counted.max_timestamp,
            };
            index.note(entry, interval);
            counted.count(&at.header);
            ControlFlow::Continue(())
        },
    )?;
    Ok(index)
}
