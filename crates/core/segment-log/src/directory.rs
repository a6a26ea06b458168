//! Resources shared by the logs of a data directory: disk, clock, sync threads, recorded ends, space, open files.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::io;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;

use model::{Clock, DiskHeadroom};
use parking_lot::Mutex;

use crate::append_journal::{AppendJournal, AppendJournalSettings};
use crate::deletions::Deletions;
use crate::disk::Disk;
use crate::error::{OpenError, OpenLogError, SyncFailed};
use crate::flusher::{FlushQueue, OnFlushWork};
use crate::journal::JournalError;
use crate::log::{Log, LogInner, LogSettings};
use crate::meters::DiskMeters;
use crate::recorded_ends::RecordedEnds;
use crate::repair::{LogRepair, RepairError};
use crate::runs::Runs;
use crate::segment::SegmentFile;
use crate::space::{Ballast, SpaceBudget, is_full};
use crate::writable_files::WritableFiles;

/// Limits of one data directory.
#[derive(Clone, Copy, Debug)]
pub struct LogDirectorySettings {
    /// Threads that write and sync. With 0 (for simulations), only [`Log::sync`] and [`LogDirectory::run_flush`] sync.
    pub sync_threads: usize,
    /// Maximum number of segments open only for reading; each costs a file handle, a mapping and an index.
    pub open_segments_max: NonZeroUsize,
    /// Maximum number of logs with a segment open for writing; each costs a file handle, and a mapping once it is read.
    pub writable_files_max: NonZeroUsize,
    /// When small appends of several logs share a sync.
    pub append_journal: AppendJournalSettings,
}

impl LogDirectorySettings {
    /// Default of `sync_threads`.
    pub const SYNC_THREADS_DEFAULT: usize = 8;
    /// Default of `open_segments_max`.
    pub const OPEN_SEGMENTS_DEFAULT: usize = 1024;
}

impl Default for LogDirectorySettings {
    fn default() -> Self {
        Self {
            sync_threads: Self::SYNC_THREADS_DEFAULT,
            open_segments_max: NonZeroUsize::new(Self::OPEN_SEGMENTS_DEFAULT)
                .unwrap_or(NonZeroUsize::MIN),
            // Half of the memory mappings that Linux allows a process by default.
            writable_files_max: NonZeroUsize::new(32_768).unwrap_or(NonZeroUsize::MIN),
            append_journal: AppendJournalSettings::default(),
        }
    }
}

/// The logs of one data directory, with the threads and journals that they share.
pub struct LogDirectory {
    shared: Arc<DirectoryContext>,
    threads: Mutex<Vec<JoinHandle<()>>>,
    has_threads: bool,
}

/// State shared by all logs of a directory.
pub(crate) struct DirectoryContext {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) appends: AppendJournal,
    pub(crate) recorded_ends: Arc<RecordedEnds>,
    pub(crate) runs: Runs,
    pub(crate) queue: FlushQueue,
    pub(crate) deletions: Deletions,
    pub(crate) budget: Arc<SpaceBudget>,
    pub(crate) meters: DiskMeters,
    pub(crate) writable: WritableFiles,
    pub(crate) ballast: Arc<Ballast>,
    /// The logs that have a preallocated next segment file, oldest first.
    pub(crate) spares: Mutex<VecDeque<Weak<LogInner>>>,
    logs: Mutex<BTreeMap<PathBuf, Weak<LogInner>>>,
    /// Logs that are being recovered.
    opening: Mutex<HashSet<PathBuf>>,
    open_segments: Mutex<Vec<Weak<SegmentFile>>>,
    open_segments_max: usize,
    ticks: AtomicU64,
}

impl LogDirectory {
    /// Opens the journals, replays the append journal, records the start of a run, and starts the threads.
    pub fn open(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        settings: LogDirectorySettings,
    ) -> Result<Arc<Self>, OpenError> {
        let recorded_ends = Arc::new(RecordedEnds::open(disk.clone())?);
        let runs = Runs::open(disk.clone())?;
        let ballast = Arc::new(Ballast::open(&*disk));
        let appends = AppendJournal::open(
            disk.clone(),
            settings.append_journal,
            &runs,
            recorded_ends.clone(),
            ballast.clone(),
        )?;
        // Only after the replay: the append journal belongs to the previous run.
        runs.begin()?;
        let shared = Arc::new(DirectoryContext {
            appends,
            recorded_ends,
            runs,
            deletions: Deletions::open(disk.clone())?,
            budget: Arc::new(SpaceBudget::of(&*disk, ballast.clone())),
            ballast,
            meters: DiskMeters::new(),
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
            let noting = shared.clone();
            let deleting = shared.clone();
            let freeing = shared.clone();
            threads.push(spawn("log-note".to_owned(), move || {
                noting.run_end_recorder()
            })?);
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

    /// Opens and recovers the log at `path` (relative to the data directory), creating it if absent.
    ///
    /// # Errors
    /// [`OpenLogError::Damaged`] if entries below the recorded end are missing. Recovery has then changed no entry that
    /// other replicas may lack.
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

    /// Tries to repair a log without other replicas' copies. Returns true if only purged entries were damaged.
    fn needs_no_copies(&self, path: &Path, settings: &LogSettings, damaged: &Path) -> bool {
        let repair = self.open_for_repair(path, settings.clone(), &[damaged.to_owned()]);
        let is_whole = repair.is_ok_and(|repair| repair.is_whole());
        if is_whole {
            tracing::warn!(file = %damaged.display(), "only unneeded entries were damaged, rewrote the segment without them");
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

    /// Surveys a log that is damaged below its durable end, and keeps it closed during the repair. Segments that appear
    /// intact are read only if listed in `suspects`. See [`LogRepair`]. Blocks.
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
        self.shared.deletions.cancel(path);
        LogRepair::open(self.shared.clone(), path, settings, suspects)
    }

    /// Revokes an open log so that it can be reopened or repaired. Existing handles can still read but not write;
    /// synced entries are kept.
    pub fn release_log(&self, path: &Path) {
        let open = self.shared.logs.lock().remove(path);
        if let Some(log) = open.and_then(|log| log.upgrade()) {
            log.retire("the log was closed");
            log.record_unsynced();
            // The recorded end lags; update it before any check for damage.
            log.record_synced_end();
            self.shared.sync_journals();
        }
    }

    /// Deletes a log. Its directory is removed on return, its files later. Open handles fail from now on; existing
    /// slices stay valid.
    pub fn remove_log(&self, path: &Path) -> Result<(), OpenLogError> {
        let open = self.shared.logs.lock().remove(path);
        if let Some(log) = open.and_then(|log| log.upgrade()) {
            log.retire("the log is being deleted");
        }
        // Remove the log from the journals before deleting its files, so that a partly deleted log does not count as
        // data loss.
        self.shared.runs.forget(path);
        self.shared
            .invalidate_appends(path)
            .map_err(JournalError::from)?;
        self.shared.appends.note_removal();
        self.shared.budget.forget(path);
        while let Err(error) = self.shared.recorded_ends.lower(path, None) {
            let is_transient = matches!(&error, JournalError::Failed(failed) if !failed.is_final);
            if !(is_transient && self.shared.ballast.release_step()) {
                return Err(error.into());
            }
        }
        let removed = self.shared.deletions.remove_log(path);
        removed.map_err(|source| OpenLogError::Io {
            path: path.to_owned(),
            source,
        })
    }

    /// Whether the append journal may still hold batches of a removed log. They stay until their journal file is full
    /// and freed, unless [`LogDirectory::purge_removed`] frees it earlier.
    pub fn has_removed_appends(&self) -> bool {
        self.shared.appends.has_removed()
    }

    /// Makes the append journal free the files that may hold batches of removed logs. Returns whether those files and
    /// the removed logs' own files are all deleted; call it again until they are. Blocks.
    pub fn purge_removed(&self) -> io::Result<bool> {
        let is_purged =
            self.shared.appends.free_removed()? && self.shared.deletions.has_deleted_logs()?;
        if !is_purged {
            // Without sync threads, this prompts the owner to call `record_ends`, which deletes the files.
            self.shared.queue.ends_moved();
        }
        Ok(is_purged)
    }

    /// Syncs every open log, records the durable ends, stops the threads, and records a clean shutdown if it was one.
    /// Logs stay readable, but refuse appends and syncs because no thread would complete them.
    ///
    /// # Errors
    /// The first log's failure; the other logs are still synced.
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
        self.record_ends();
        if let Err(error) = self.shared.appends.finish() {
            tracing::warn!(%error, "the append journal is kept for the next start");
        }
        outcomes.into_iter().collect::<Result<(), _>>()?;
        if let Err(error) = self.shared.runs.end() {
            tracing::warn!(%error, "recording the clean shutdown failed, the next start treats it as unclean");
        }
        Ok(())
    }

    /// Syncs the recorded ends and retries writes that wait for space. Without sync threads, only this call does so,
    /// and it also deletes files.
    pub fn record_ends(&self) {
        if !self.has_threads {
            self.shared.deletions.run_all();
            if let Err(error) = self.shared.appends.free_full() {
                tracing::warn!(%error, "freeing an append journal file failed, keeping it");
            }
        }
        self.shared.queue.begin_interval();
        self.shared.sync_journals();
    }

    /// Without sync threads: flushes each dirty log once.
    pub fn run_flush(&self) {
        self.shared.queue.run_dirty(&self.shared);
    }

    /// Without sync threads: registers a callback for when flush work is pending. Only the first call has an effect.
    pub fn on_flush_work(&self, owner: OnFlushWork) {
        self.shared.queue.set_owner(owner);
    }

    /// The bytes that each priority may still write, based on the last query of the filesystem and the reservations
    /// made since.
    pub fn headroom(&self) -> DiskHeadroom {
        self.shared.budget.headroom()
    }

    /// Like [`LogDirectory::headroom`], but first queries the filesystem again. `None` if the query fails.
    pub fn measure_headroom(&self) -> Option<DiskHeadroom> {
        self.shared.budget.measure_headroom(&*self.shared.disk)
    }

    /// The bytes of all reservations since the directory was opened.
    pub fn reserved_total(&self) -> u64 {
        self.shared.budget.reserved_total()
    }

    /// The underlying disk, for files other than logs.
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

impl DirectoryContext {
    /// Claims a closed log for recovery or repair. Returns false if it is open or already claimed.
    fn claim(&self, path: &Path) -> bool {
        let mut opening = self.opening.lock();
        let is_open = || {
            let logs = self.logs.lock();
            logs.get(path).is_some_and(|log| log.strong_count() > 0)
        };
        !is_open() && opening.insert(path.to_owned())
    }

    /// Releases the claim of a repair.
    pub(crate) fn repaired(&self, path: &Path) {
        self.opening.lock().remove(path);
    }

    fn run_end_recorder(&self) {
        self.queue.run_recorder(|| self.sync_journals());
    }

    /// Stops the threads after they finish the queued work.
    fn stop(&self) {
        self.queue.stop();
        self.deletions.stop();
        self.appends.stop();
    }

    /// Invalidates a log's append journal records before the log is truncated or deleted.
    pub(crate) fn invalidate_appends(&self, log: &Path) -> Result<(), SyncFailed> {
        match self.appends.invalidate(log) {
            Err(failed) if !failed.is_final && self.release_ballast() => {
                self.appends.invalidate(log)
            }
            forgotten => forgotten,
        }
    }

    fn sync_journals(&self) {
        if let Err(error) = self.recorded_ends.sync() {
            // A lagging recorded end only makes recovery treat more of the log as its tail; truncation will fail.
            tracing::error!(%error, "sync of the durable-ends journal failed");
        }
        if let Err(error) = self.runs.sync() {
            tracing::error!(%error, "sync of the runs journal failed");
        }
        self.ballast.restore(&*self.disk);
    }

    /// Queues purged segments for deletion.
    pub(crate) fn delete_later(&self, segments: Vec<Arc<SegmentFile>>) {
        if !segments.is_empty() {
            self.deletions.purged(segments);
            // Without sync threads, this prompts the owner to call `record_ends`, which deletes the files.
            self.queue.ends_moved();
        }
    }

    /// Runs a small write. On a full disk, releases the ballast and retries.
    pub(crate) fn with_ballast<T>(&self, write: impl Fn() -> io::Result<T>) -> io::Result<T> {
        loop {
            match write() {
                Err(error) if is_full(&error) && self.ballast.release_step() => {}
                outcome => return outcome,
            }
        }
    }

    /// Frees the ballast's space. Returns whether it held any.
    pub(crate) fn release_ballast(&self) -> bool {
        self.ballast.release()
    }

    /// Counts a segment as open, and closes the least recently used ones above the limit.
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
