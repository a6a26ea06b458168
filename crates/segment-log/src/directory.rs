//! What the logs of one data directory share: disk, clock, sync threads, noted ends, space, open files.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use model::Clock;
use parking_lot::Mutex;

use crate::append_journal::{AppendJournal, AppendJournalSettings};
use crate::deletions::Deletions;
use crate::disk::Disk;
use crate::error::{OpenError, OpenLogError, SyncFailed};
use crate::flusher::{FlushQueue, OnFlushWork};
use crate::journal::JournalError;
use crate::log::{Log, LogInner, LogSettings};
use crate::meters::Meters;
use crate::noted_ends::NotedEnds;
use crate::repair::{LogRepair, RepairError};
use crate::runs::Runs;
use crate::segment::SegmentFile;
use crate::space::{Ballast, SpaceBudget, is_full};
use crate::writable_files::WritableFiles;

/// Limits of one data directory.
#[derive(Clone, Copy, Debug)]
pub struct LogDirectorySettings {
    /// Threads that write and sync. With 0 nothing is synced but by [`Log::sync`] and
    /// [`LogDirectory::run_round`]: for simulations.
    pub sync_threads: usize,
    /// Segments that may be open at a time for readers alone; each costs a file handle, a map and an index.
    pub open_segments_max: NonZeroUsize,
    /// Logs whose last segment may be open for writing at a time; each costs a file handle, and a map once it is read.
    pub writable_files_max: NonZeroUsize,
    /// When small appends of several logs share a sync.
    pub append_journal: AppendJournalSettings,
}

impl Default for LogDirectorySettings {
    fn default() -> Self {
        Self {
            sync_threads: 8,
            open_segments_max: NonZeroUsize::new(1024).unwrap_or(NonZeroUsize::MIN),
            // Half of the maps that Linux allows a process by default.
            writable_files_max: NonZeroUsize::new(32_768).unwrap_or(NonZeroUsize::MIN),
            append_journal: AppendJournalSettings::default(),
        }
    }
}

/// One data directory's logs.
pub struct LogDirectory {
    shared: Arc<Shared>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    has_threads: bool,
}

/// What every log holds of its directory.
pub(crate) struct Shared {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) appends: AppendJournal,
    pub(crate) noted: Arc<NotedEnds>,
    pub(crate) runs: Runs,
    pub(crate) queue: FlushQueue,
    pub(crate) deletions: Deletions,
    pub(crate) budget: Arc<SpaceBudget>,
    pub(crate) meters: Meters,
    pub(crate) writable: WritableFiles,
    ballast: Arc<Ballast>,
    /// The logs whose next segment's file is made already, oldest first.
    pub(crate) spares: Mutex<VecDeque<Weak<LogInner>>>,
    logs: Mutex<BTreeMap<PathBuf, Weak<LogInner>>>,
    /// Logs that are being recovered.
    opening: Mutex<HashSet<PathBuf>>,
    open_segments: Mutex<Vec<Weak<SegmentFile>>>,
    open_segments_max: usize,
    ticks: AtomicU64,
}

impl LogDirectory {
    /// Opens the journals, writes back what a crash took of the last appends, notes that a run begins, and starts the
    /// threads.
    ///
    /// # Errors
    /// [`OpenError`]: a journal is damaged or unreadable.
    pub fn open(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        settings: LogDirectorySettings,
    ) -> Result<Arc<Self>, OpenError> {
        let noted = Arc::new(NotedEnds::open(disk.clone())?);
        let runs = Runs::open(disk.clone())?;
        let ballast = Arc::new(Ballast::open(&*disk));
        let appends = AppendJournal::open(
            disk.clone(),
            settings.append_journal,
            &runs,
            noted.clone(),
            ballast.clone(),
        )?;
        // Only now: the append journal belongs to the run before.
        runs.begin()?;
        let shared = Arc::new(Shared {
            appends,
            noted,
            runs,
            deletions: Deletions::open(disk.clone())?,
            ballast,
            budget: Arc::new(SpaceBudget::of(&*disk)),
            meters: Meters::new(),
            writable: WritableFiles::new(settings.writable_files_max),
            disk,
            clock,
            queue: FlushQueue::default(),
            spares: Mutex::default(),
            logs: Mutex::default(),
            opening: Mutex::default(),
            open_segments: Mutex::default(),
            open_segments_max: settings.open_segments_max.get(),
            ticks: AtomicU64::new(0),
        });
        let mut threads = Vec::new();
        for number in 0..settings.sync_threads {
            let shared = shared.clone();
            threads.push(spawn(format!("log-sync-{number}"), move || {
                shared.queue.run(&shared)
            })?);
        }
        let has_threads = settings.sync_threads > 0;
        if has_threads {
            let (noting, deleting, freeing) = (shared.clone(), shared.clone(), shared.clone());
            threads.push(spawn("log-note".to_owned(), move || noting.note_ends())?);
            threads.push(spawn("log-delete".to_owned(), move || {
                deleting.deletions.run()
            })?);
            threads.push(spawn("log-free".to_owned(), move || freeing.appends.run())?);
        }
        Ok(Arc::new(Self {
            shared,
            threads: Mutex::new(threads),
            has_threads,
        }))
    }

    /// Opens the log at `path` (relative to the data directory), and recovers it; creates it when absent.
    ///
    /// # Errors
    /// [`OpenLogError::Damaged`] where entries below the noted end are missing: none that others may lack was touched.
    pub fn open_log(&self, path: &Path, settings: LogSettings) -> Result<Log, OpenLogError> {
        match self.recover(path, &settings) {
            Err(OpenLogError::Damaged { file, .. })
                if self.needs_no_copies(path, &settings, &file) =>
            {
                self.recover(path, &settings)
            }
            opened => opened,
        }
    }

    /// Whether a damaged log is whole again without any copies: what is bad was purged.
    fn needs_no_copies(&self, path: &Path, settings: &LogSettings, damaged: &Path) -> bool {
        let repair = self.open_for_repair(path, settings.clone(), &[damaged.to_owned()]);
        let is_whole = repair.is_ok_and(|repair| repair.is_whole());
        if is_whole {
            tracing::warn!(file = %damaged.display(), "damage in entries that nobody needs: written anew without them");
        }
        is_whole
    }

    fn recover(&self, path: &Path, settings: &LogSettings) -> Result<Log, OpenLogError> {
        self.shared.writable.close_excess();
        if !self.shared.claim(path) {
            return Err(OpenLogError::AlreadyOpen {
                path: path.to_owned(),
            });
        }
        let opened = Log::recover(self.shared.clone(), path, settings.clone());
        if let Ok(log) = &opened {
            let weak = Arc::downgrade(&log.inner);
            self.shared.logs.lock().insert(path.to_owned(), weak);
        }
        self.shared.opening.lock().remove(path);
        opened
    }

    /// Looks through a log that is damaged below its durable end, and holds it closed while it is repaired. Segments
    /// that seem sound are not read, but for those that `suspects` names. See [`LogRepair`]. Blocks.
    ///
    /// # Errors
    /// [`RepairError`].
    pub fn open_for_repair(
        &self,
        path: &Path,
        settings: LogSettings,
        suspects: &[PathBuf],
    ) -> Result<LogRepair, RepairError> {
        if !self.shared.claim(path) {
            return Err(RepairError::Open {
                path: path.to_owned(),
            });
        }
        self.shared.deletions.forget(path);
        LogRepair::open(self.shared.clone(), path, settings, suspects)
    }

    /// Takes an open log away from whoever holds it, so that it can be opened or repaired by another: what was synced
    /// stays, it accepts nothing more, and can still be read.
    pub fn release_log(&self, path: &Path) {
        let open = self.shared.logs.lock().remove(path);
        if let Some(log) = open.and_then(|log| log.upgrade()) {
            log.retire("the log was closed");
            log.note_unsynced();
            // Notes lag: what it has promised is noted before anybody looks for damage.
            log.note_durable();
            self.shared.sync_notes();
        }
    }

    /// Deletes a log: its directory is gone when this returns, its files are deleted one by one after that. A log that is
    /// still open fails from now on; slices handed out live on.
    ///
    /// # Errors
    /// [`OpenLogError::Io`] or [`OpenLogError::Journal`].
    pub fn remove_log(&self, path: &Path) -> Result<(), OpenLogError> {
        let open = self.shared.logs.lock().remove(path);
        if let Some(log) = open.and_then(|log| log.upgrade()) {
            log.retire("the log is being deleted");
        }
        // First: what is left of a log that is being deleted is no loss.
        self.shared.runs.forget(path);
        self.shared
            .forget_appends(path)
            .map_err(JournalError::from)?;
        self.shared.noted.lower(path, None)?;
        let removed = self.shared.deletions.remove_log(path);
        removed.map_err(|source| OpenLogError::Io {
            path: path.to_owned(),
            source,
        })
    }

    /// Makes every open log durable, notes the ends, stops the threads, and notes that the run has ended cleanly, if it
    /// has. Logs can still be read; appends and syncs are refused, for nobody would complete them.
    ///
    /// # Errors
    /// The first log's failure; the others are synced all the same.
    pub fn close(&self) -> Result<(), SyncFailed> {
        let open: Vec<_> = self
            .shared
            .logs
            .lock()
            .values()
            .filter_map(Weak::upgrade)
            .collect();
        let outcomes: Vec<_> = open.iter().map(|log| log.close()).collect();
        self.shared.stop();
        for thread in self.threads.lock().drain(..) {
            if thread.join().is_err() {
                tracing::error!("a sync thread has panicked");
            }
        }
        self.note_ends();
        if let Err(error) = self.shared.appends.finish() {
            tracing::warn!(%error, "the append journal is kept for the next start");
        }
        outcomes.into_iter().collect::<Result<(), _>>()?;
        if let Err(error) = self.shared.runs.end() {
            tracing::warn!(%error, "the end of the run is not noted: the next one counts it as cut off");
        }
        Ok(())
    }

    /// Makes the noted ends durable now, and tries again what waits for space. Without sync threads nobody else does, nor
    /// deletes files.
    pub fn note_ends(&self) {
        if !self.has_threads {
            self.shared.deletions.run_all();
            if let Err(error) = self.shared.appends.free_full() {
                tracing::warn!(%error, "a file of the append journal is kept");
            }
        }
        self.shared.queue.begin_notes();
        self.shared.sync_notes();
    }

    /// Without sync threads: does a round of each log that is dirty.
    pub fn run_round(&self) {
        self.shared.queue.run_dirty(&self.shared);
    }

    /// Without sync threads: has `owner` called when there is something to do for them. Only the first call counts.
    pub fn on_flush_work(&self, owner: OnFlushWork) {
        self.shared.queue.set_owner(owner);
    }

    /// The disk below, for files beside the logs.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.shared.disk
    }
}

impl Drop for LogDirectory {
    fn drop(&mut self) {
        self.shared.stop();
        if !self.has_threads {
            self.shared.queue.abandon();
        }
    }
}

impl Shared {
    /// Claims a log that nobody has open: one is recovered or repaired once at a time, different ones together.
    fn claim(&self, path: &Path) -> bool {
        let mut opening = self.opening.lock();
        let is_open = || {
            let logs = self.logs.lock();
            logs.get(path).is_some_and(|log| log.strong_count() > 0)
        };
        !is_open() && opening.insert(path.to_owned())
    }

    /// Gives up what was claimed for a repair.
    pub(crate) fn repaired(&self, path: &Path) {
        self.opening.lock().remove(path);
    }

    fn note_ends(&self) {
        self.queue.run_notes(|| self.sync_notes());
    }

    /// Ends the threads, once they have done what is queued.
    fn stop(&self) {
        self.queue.stop();
        self.deletions.stop();
        self.appends.stop();
    }

    /// Forgets what the append journal has of a log, before that is cut or deleted.
    pub(crate) fn forget_appends(&self, log: &Path) -> Result<(), SyncFailed> {
        match self.appends.forget(log) {
            Err(failed) if !failed.is_final && self.release_ballast() => self.appends.forget(log),
            forgotten => forgotten,
        }
    }

    fn sync_notes(&self) {
        if let Err(error) = self.noted.sync() {
            // A note that lags only makes recovery keep more of a tail; truncation will refuse.
            tracing::error!(%error, "durable ends cannot be noted");
        }
        if let Err(error) = self.runs.sync() {
            tracing::error!(%error, "the runs cannot be noted");
        }
        self.ballast.restore(&*self.disk);
    }

    /// Has the files of purged segments deleted.
    pub(crate) fn doom(&self, segments: Vec<Arc<SegmentFile>>) {
        if !segments.is_empty() {
            self.deletions.purged(segments);
            // Without threads it is the owner who deletes, with the notes.
            self.queue.ends_moved();
        }
    }

    /// Makes a small write, on a full disk with the space kept back for it.
    pub(crate) fn with_ballast<T>(&self, write: impl Fn() -> io::Result<T>) -> io::Result<T> {
        match write() {
            Err(error) if is_full(&error) && self.release_ballast() => write(),
            outcome => outcome,
        }
    }

    /// Gives the space kept back to whoever needs it now; says whether there was any.
    pub(crate) fn release_ballast(&self) -> bool {
        self.ballast.release()
    }

    /// Counts a segment as open, and closes the one unused the longest where there are too many.
    pub(crate) fn opened(&self, segment: &Arc<SegmentFile>) {
        let mut open = self.open_segments.lock();
        open.retain(|known| {
            known
                .upgrade()
                .is_some_and(|known| known.handle().is_some())
        });
        open.push(Arc::downgrade(segment));
        while open.len() > self.open_segments_max {
            let oldest = open
                .iter()
                .enumerate()
                .min_by_key(|(_, known)| known.upgrade().map_or(0, |known| known.last_used()))
                .map(|(at, _)| at);
            let Some(oldest) = oldest else { break };
            if let Some(segment) = open.swap_remove(oldest).upgrade() {
                segment.close_unless_written_to();
            }
        }
    }

    pub(crate) fn used(&self, segment: &SegmentFile) {
        segment.touch(self.ticks.fetch_add(1, Ordering::Relaxed) + 1);
    }
}

fn spawn(name: String, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, OpenError> {
    Ok(std::thread::Builder::new().name(name).spawn(run)?)
}
