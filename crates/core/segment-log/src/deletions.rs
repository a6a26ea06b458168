//! Deletes purged segments and deleted logs on a background thread, one file at a time.
//!
//! Unlinking a 1 GiB file takes a filesystem half a second, during which it syncs nothing else. So a purge only records
//! the new log start, and deleting a log only moves it into `deleted`; the files are removed later, in steps. After a
//! restart, deletion resumes: purged segments lie below the recorded start, deleted logs in `deleted`.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::disk::Disk;
use crate::disk::durable::parent;
use crate::log::remove_segment_files;
use crate::segment::SegmentFile;

/// Directory that holds deleted logs until their files are removed.
const DELETED: &str = "deleted";
/// After each file the thread pauses as long as the deletion took, up to this limit, so that other threads can sync.
const PAUSE_MAX: Duration = Duration::from_millis(200);

enum PendingDeletion {
    /// A purged segment. Holding it keeps its mapping from being dropped on a reader's thread.
    Segment(Arc<SegmentFile>),
    /// A deleted log's directory under `deleted`.
    Log(PathBuf),
}

impl PendingDeletion {
    fn is_segment_of(&self, log: &Path) -> bool {
        match self {
            Self::Segment(segment) => segment.path.parent() == Some(log),
            Self::Log(_) => false,
        }
    }
}

pub(crate) struct Deletions {
    disk: Arc<dyn Disk>,
    queue: Mutex<DeletionQueue>,
    work: Condvar,
    /// Held while a file is deleted.
    deleting: Mutex<()>,
}

#[derive(Default)]
struct DeletionQueue {
    pending: VecDeque<PendingDeletion>,
    /// The log whose purged segment is being deleted.
    current: Option<PathBuf>,
    /// The counter from which the directories in `deleted` get their names.
    next_number: u64,
    stopped: bool,
}

impl Deletions {
    /// Queues the deletions that the previous process left unfinished.
    pub(crate) fn open(disk: Arc<dyn Disk>) -> io::Result<Self> {
        let mut queue = DeletionQueue::default();
        let root = Path::new(DELETED);
        if disk.exists(root)? {
            for entry in disk.list(root)? {
                let number = entry.name.parse().unwrap_or(0);
                queue.next_number = queue.next_number.max(number + 1);
                queue
                    .pending
                    .push_back(PendingDeletion::Log(root.join(entry.name)));
            }
        }
        Ok(Self {
            disk,
            queue: Mutex::new(queue),
            work: Condvar::new(),
            deleting: Mutex::new(()),
        })
    }

    /// Queues purged segments for deletion. The new log start must be durable.
    pub(crate) fn purged(&self, segments: Vec<Arc<SegmentFile>>) {
        let segments = segments.into_iter().map(PendingDeletion::Segment);
        self.queue.lock().pending.extend(segments);
        self.work.notify_one();
    }

    /// Removes a log's directory. Its name is durably free on return; its files are deleted later.
    pub(crate) fn remove_log(&self, log: &Path) -> io::Result<()> {
        self.cancel(log);
        if !self.disk.exists(log)? {
            return Ok(());
        }
        match self.move_away(log) {
            Ok(moved) => {
                self.queue
                    .lock()
                    .pending
                    .push_back(PendingDeletion::Log(moved));
                self.work.notify_one();
            }
            Err(error) => {
                // A full disk may have no space for another name.
                tracing::debug!(log = %log.display(), %error, "deleting a log in place");
                self.disk.remove_directory(log)?;
            }
        }
        self.disk.sync_directory(parent(log))
    }

    /// Whether the files of all removed logs are durably deleted.
    pub(crate) fn has_deleted_logs(&self) -> io::Result<bool> {
        let root = Path::new(DELETED);
        if !self.disk.exists(root)? {
            return Ok(true);
        }
        if !self.disk.list(root)?.is_empty() {
            return Ok(false);
        }
        self.disk.sync_directory(root).map(|()| true)
    }

    fn move_away(&self, log: &Path) -> io::Result<PathBuf> {
        let number = {
            let mut queue = self.queue.lock();
            queue.next_number += 1;
            queue.next_number
        };
        let root = Path::new(DELETED);
        self.disk.create_directory(root)?;
        let to = root.join(number.to_string());
        self.disk.rename(log, &to)?;
        Ok(to)
    }

    /// Cancels the pending segment deletions of a log that is being opened, repaired or removed, because the names may
    /// be reused. Opening the log finds the remaining files.
    pub(crate) fn cancel(&self, log: &Path) {
        let mut queue = self.queue.lock();
        queue.pending.retain(|doomed| !doomed.is_segment_of(log));
        drop(queue);
        self.wait_for_current(log);
    }

    /// Waits while a segment of this log is being deleted.
    fn wait_for_current(&self, log: &Path) {
        let is_deleting = self.queue.lock().current.as_deref() == Some(log);
        if is_deleting {
            drop(self.deleting.lock());
        }
    }

    /// Deletes the purged segments of a log now.
    pub(crate) fn finish(&self, log: &Path) -> io::Result<()> {
        self.wait_for_current(log);
        loop {
            let mut queue = self.queue.lock();
            let next = queue.pending.iter().position(|d| d.is_segment_of(log));
            let next = next.and_then(|at| queue.pending.remove(at));
            drop(queue);
            let Some(PendingDeletion::Segment(segment)) = next else {
                return Ok(());
            };
            self.delete_segment(&segment)?;
        }
    }

    /// Thread body: deletes the queued files, with pauses, until [`Deletions::stop`].
    pub(crate) fn run(&self) {
        while self.wait() {
            let began = Instant::now();
            self.delete_next();
            let mut queue = self.queue.lock();
            if !queue.stopped {
                let pause = began.elapsed().min(PAUSE_MAX);
                self.work.wait_for(&mut queue, pause);
            }
        }
    }

    /// Runs all pending deletions on the caller's thread.
    pub(crate) fn run_all(&self) {
        while self.delete_next() {}
    }

    pub(crate) fn stop(&self) {
        self.queue.lock().stopped = true;
        self.work.notify_all();
    }

    /// Waits for work. Returns false once stopped.
    fn wait(&self) -> bool {
        let mut queue = self.queue.lock();
        while queue.pending.is_empty() && !queue.stopped {
            self.work.wait(&mut queue);
        }
        !queue.stopped
    }

    /// Deletes one file and its companion files. Returns false if the queue is empty.
    fn delete_next(&self) -> bool {
        let _deleting = self.deleting.lock();
        let doomed = {
            let mut queue = self.queue.lock();
            let Some(doomed) = queue.pending.pop_front() else {
                return false;
            };
            queue.current = match &doomed {
                PendingDeletion::Segment(segment) => segment.path.parent().map(Path::to_owned),
                PendingDeletion::Log(_) => None,
            };
            doomed
        };
        let (path, deleted) = match &doomed {
            PendingDeletion::Segment(segment) => {
                (&segment.path, self.delete_slowly(segment).map(|()| true))
            }
            PendingDeletion::Log(log) => (log, self.delete_from(log)),
        };
        self.queue.lock().current = None;
        match deleted {
            Ok(true) => {}
            Ok(false) => self.queue.lock().pending.push_front(doomed),
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "deletion failed, the next start retries");
            }
        }
        true
    }

    /// Deletes a purged segment in steps.
    fn delete_slowly(&self, segment: &SegmentFile) -> io::Result<()> {
        // Close it first: `remove_large_file` truncates in steps only if the file is not open.
        segment.close();
        match self.disk.remove_large_file(&segment.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        self.delete_segment(segment)
    }

    fn delete_segment(&self, segment: &SegmentFile) -> io::Result<()> {
        remove_segment_files(&*self.disk, parent(&segment.path), segment.name)?;
        segment.close();
        Ok(())
    }

    /// Deletes one file of a deleted log, or finally its directory. Returns whether the log is fully removed.
    fn delete_from(&self, log: &Path) -> io::Result<bool> {
        let entries = self.disk.list(log)?;
        match entries.first() {
            Some(entry) if !entry.is_directory => {
                self.disk.remove_large_file(&log.join(&entry.name))?;
                Ok(false)
            }
            _ => {
                self.disk.remove_directory(log)?;
                Ok(true)
            }
        }
    }
}
