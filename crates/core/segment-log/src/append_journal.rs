//! The append journal: one sync makes the small appends of several logs durable.
//!
//! A group flush writes each batch to its segment file and to this journal, and syncs only the journal. The segment
//! files remain the logs: after a crash, before any log is opened, the journal is replayed to restore their lost tails.
//! A journal file is deleted once the segment files it refers to are synced. Before a log is truncated or rewritten,
//! its records are invalidated; otherwise replay would restore the truncated entries.
//!
//! Files are named `appends.<run>.<number of frames before it>`, where a run is one opening of the data directory; see
//! [`frame`] for the format. A clean shutdown leaves no files. Files from runs before the previous one are deleted
//! unread, because a version without the journal has changed the logs since.
//!
//! Damage never stops a start. Replay corrects a single flipped bit and skips other bad frames; [`coverage`] says how
//! the logs that needed them are found.

mod coverage;
mod files;
mod frame;
mod replay;
mod scan;
mod write_back;

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::batch::Batch;
use parking_lot::{Condvar, Mutex};

use crate::disk::Disk;
use crate::error::SyncFailed;
use crate::journal::JournalError;
use crate::log::LogInner;
use crate::recorded_ends::{EndPosition, RecordedEnds};
use crate::runs::Runs;
use crate::segment::SegmentName;
use crate::space::{Ballast, SpaceBudget};

pub(crate) use coverage::{JournalFlawKind, JournalPosition};
use files::{JournalFiles, LogsOfFile, StoredJournal};
pub(crate) use replay::{JournalReplay, SegmentWrites};
use write_back::SegmentWriter;

/// Delay before retrying a file that could not be freed.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// When logs share the journal, and how large its files grow.
#[derive(Clone, Copy, Debug)]
pub struct AppendJournalSettings {
    /// Minimum number of logs with pending writes for a shared sync. Fewer logs sync their own files.
    pub logs_min: usize,
    /// Size at which a journal file is full, in bytes.
    pub file_bytes: u64,
}

impl Default for AppendJournalSettings {
    fn default() -> Self {
        Self {
            logs_min: 2,
            file_bytes: 32 << 20,
        }
    }
}

/// The contiguous batches that one log wrote to one segment file in a flush.
pub(crate) struct JournaledWrite<'a> {
    pub(crate) log: &'a Arc<LogInner>,
    pub(crate) segment: SegmentName,
    /// The log's end after these batches.
    pub(crate) end: EndPosition,
    pub(crate) position: u64,
    pub(crate) batches: Vec<&'a Batch>,
}

/// Identifies the journal files that had been created at some moment, so that a caller can wait until they are deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JournalGeneration(u64);

pub(crate) struct AppendJournal {
    pub(crate) settings: AppendJournalSettings,
    segments: SegmentWriter,
    files: Mutex<JournalFiles>,
    /// Notified when a file is full or the directory closes.
    changed: Condvar,
    /// Held while writing batches back, deleting files or invalidating records. Taken before `files`.
    freeing: Mutex<()>,
    /// Covers the journal files that may still hold batches of a removed log.
    of_removed: Mutex<Option<JournalGeneration>>,
}

impl AppendJournal {
    /// Replays the journal into the segment files. No log may be open yet.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        settings: AppendJournalSettings,
        runs: &Runs,
        recorded_ends: Arc<RecordedEnds>,
        ballast: Arc<Ballast>,
    ) -> Result<Self, JournalError> {
        let LeftoverJournals { outdated, current } =
            left_by_crash(&*disk, runs.last()).map_err(io_error)?;
        if !outdated.is_empty() {
            tracing::error!(
                "an earlier version ran after an unclean stop and ignored the append journal, deleting it; after a power cut, the last acknowledged records may be lost"
            );
        }
        files::delete(&*disk, &outdated).map_err(io_error)?;
        let segments = SegmentWriter {
            disk,
            recorded_ends,
            ballast,
        };
        let covered = segments.recorded_ends.covered();
        let covered_of_last = covered.filter(|covered| covered.is_current(runs.last()));
        if !current.is_empty() || covered_of_last.is_some() {
            tracing::info!("not stopped cleanly: writing back the last appends");
            let hides_entries = segments.write_back(&current, covered_of_last, |_| true)?;
            if hides_entries && runs.follows_power_cut() {
                tracing::error!(
                    "a power cut and damage to the append journal may have lost records acknowledged in the last 100 ms; replicas are restored from their leaders, sole replicas start with what they hold"
                );
                runs.doubt_all(segments.recorded_ends.logs())?;
            }
        }
        if covered.is_some() {
            segments.recorded_ends.cover(None)?;
            segments.sync_ends()?;
        }
        files::delete(&*segments.disk, &current).map_err(io_error)?;
        Ok(Self {
            settings,
            segments,
            files: Mutex::new(JournalFiles::of_run(runs.number())),
            changed: Condvar::new(),
            freeing: Mutex::default(),
            of_removed: Mutex::default(),
        })
    }

    /// Makes the writes of several logs durable with one sync, and returns the position after them. On error, the
    /// logs must sync their own files.
    pub(crate) fn commit(
        &self,
        writes: &[JournaledWrite<'_>],
        budget: &SpaceBudget,
    ) -> io::Result<Option<JournalPosition>> {
        let disk = &*self.segments.disk;
        let mut files = self.files.lock();
        let mut is_due = files.begin_if_full(disk, self.settings.file_bytes)?;
        for write in writes {
            files.add_log(write.log);
        }
        let appended = files.append(Some((disk, budget)), |frame| {
            for write in writes {
                let batches = write.batches.iter().copied();
                let segment = write.segment;
                let position = write.position;
                frame.batches(&write.log.path, segment, write.end, position, batches);
            }
        });
        is_due |= appended.is_err() && files.has_full();
        if is_due {
            self.changed.notify_all();
        }
        appended.map(|()| files.end())
    }

    /// Moves the [covered position](coverage) to `position`. The caller has recorded the log ends of all writes below
    /// it.
    pub(crate) fn cover(&self, position: JournalPosition) {
        let files = self.files.lock();
        if files.freed_below <= Some(position) {
            // Fails only for a value that is too long.
            let _ = self.segments.recorded_ends.cover(Some(position));
        }
    }

    /// Whether the journal holds valid records of this log.
    pub(crate) fn has_records_of(&self, log: &Path) -> bool {
        self.files.lock().has_records_of(log)
    }

    /// Durably invalidates the records of a log whose files are synced or no longer needed.
    ///
    /// On error the records stay valid, so the log must not be truncated.
    pub(crate) fn invalidate(&self, log: &Path) -> Result<(), SyncFailed> {
        if !self.has_records_of(log) {
            return Ok(());
        }
        let _freeing = self.freeing.lock();
        let mut files = self.files.lock();
        // The file may have been freed in the meantime.
        if !files.has_records_of(log) {
            return Ok(());
        }
        let forgotten = files.invalidate(&*self.segments.disk, log);
        forgotten.map_err(|error| SyncFailed::of_write(log, error))
    }

    /// Writes back and invalidates the records of a closed log before it is reopened. If the log failed, the page cache
    /// may hold data that the disk lacks.
    pub(crate) fn replay_and_invalidate(&self, log: &Path) -> Result<(), JournalError> {
        if !self.has_records_of(log) {
            return Ok(());
        }
        {
            let _freeing = self.freeing.lock();
            let stored = self.files.lock().stored();
            self.segments
                .write_back(&stored, None, |wanted| wanted == log)?;
        }
        Ok(self.invalidate(log)?)
    }

    pub(crate) fn generation(&self) -> JournalGeneration {
        JournalGeneration(self.files.lock().numbers().end)
    }

    /// Returns whether the files of this generation are deleted. If the newest of them is still being written,
    /// starts a new file so that it can be freed.
    pub(crate) fn free_before(
        &self,
        JournalGeneration(end): JournalGeneration,
    ) -> io::Result<bool> {
        let mut files = self.files.lock();
        let numbers = files.numbers();
        if numbers.start < end && numbers.end == end && !files.has_full() && !files.is_stopped {
            files.begin(&*self.segments.disk)?;
            self.changed.notify_all();
        }
        Ok(numbers.start >= end)
    }

    /// Notes that a log was removed. Its invalidated batches stay in the existing journal files until those are freed.
    pub(crate) fn note_removal(&self) {
        let mut of_removed = self.of_removed.lock();
        *of_removed = Some(self.generation());
    }

    /// Whether a log was removed and [`AppendJournal::free_removed`] has not returned true since.
    pub(crate) fn has_removed(&self) -> bool {
        self.of_removed.lock().is_some()
    }

    /// Like [`AppendJournal::free_before`], for the files that may hold batches of removed logs.
    pub(crate) fn free_removed(&self) -> io::Result<bool> {
        let Some(generation) = *self.of_removed.lock() else {
            return Ok(true);
        };
        let is_freed = self.free_before(generation)?;
        let mut of_removed = self.of_removed.lock();
        of_removed.take_if(|latest| is_freed && *latest == generation);
        Ok(of_removed.is_none())
    }

    /// Thread body: frees full files until [`AppendJournal::stop`].
    pub(crate) fn run(&self) {
        let mut files = self.files.lock();
        while !files.is_stopped {
            if !files.has_full() {
                self.changed.wait(&mut files);
                continue;
            }
            drop(files);
            let freed = self.free_full();
            files = self.files.lock();
            if let Err(error) = freed {
                tracing::warn!(%error, "freeing an append journal file failed, retrying in {RETRY_AFTER:?}");
                if !files.is_stopped {
                    self.changed.wait_for(&mut files, RETRY_AFTER);
                }
            }
        }
    }

    pub(crate) fn stop(&self) {
        self.files.lock().is_stopped = true;
        self.changed.notify_all();
    }

    /// Syncs the segment files that full journal files refer to, then deletes those journal files. On error the oldest
    /// is kept.
    pub(crate) fn free_full(&self) -> Result<(), JournalError> {
        while let Some((stored, logs)) = self.next(JournalFiles::has_full) {
            self.free(stored, &logs)?;
        }
        Ok(())
    }

    /// Frees all files after the last write. On error the next start replays the rest.
    pub(crate) fn finish(&self) -> Result<(), JournalError> {
        while let Some((stored, logs)) = self.next(|_| true) {
            self.free(stored, &logs)?;
        }
        Ok(())
    }

    fn next(&self, is_due: impl Fn(&JournalFiles) -> bool) -> Option<(StoredJournal, LogsOfFile)> {
        let files = self.files.lock();
        files.oldest().filter(|_| is_due(&files))
    }

    fn free(&self, stored: StoredJournal, logs: &LogsOfFile) -> Result<(), JournalError> {
        // A closed or failed log cannot sync its files, so its batches are written back from the journal instead.
        let is_synced = |log: &Weak<LogInner>| {
            let log = log.upgrade();
            log.is_some_and(|log| log.is_in_files() || log.sync_files().is_ok())
        };
        let unsynced = logs.iter().filter(|(_, log)| !is_synced(log));
        let unsynced: BTreeSet<&Path> = unsynced.map(|(path, _)| path.as_path()).collect();
        let _freeing = self.freeing.lock();
        if !unsynced.is_empty() {
            let stored = self.files.lock().stored();
            let is_unsynced = |log: &Path| unsynced.contains(log);
            self.segments.write_back(&stored, None, is_unsynced)?;
        }
        self.uncover(&stored)?;
        files::delete(&*self.segments.disk, &[stored]).map_err(io_error)?;
        self.files.lock().drop_oldest();
        Ok(())
    }

    /// Durably moves the covered position out of the oldest file before that file is deleted. Otherwise the next start
    /// would report the file as missing.
    fn uncover(&self, oldest: &StoredJournal) -> Result<(), JournalError> {
        let recorded_ends = &self.segments.recorded_ends;
        let end = oldest.at(u64::MAX);
        let mut files = self.files.lock();
        files.freed_below = Some(end);
        if recorded_ends.covered().is_some_and(|covered| covered < end) {
            recorded_ends.cover(files.after_oldest())?;
        }
        drop(files);
        self.segments.sync_ends()
    }
}

/// The journal files that a crash left, oldest first.
pub(crate) struct LeftoverJournals {
    /// The files from runs before the last one, which must not be replayed.
    pub(crate) outdated: Vec<StoredJournal>,
    pub(crate) current: Vec<StoredJournal>,
}

/// Lists the journal files that a crash left.
pub(crate) fn left_by_crash(
    disk: &dyn Disk,
    last_run: Option<u64>,
) -> io::Result<LeftoverJournals> {
    let found = files::find(disk)?.into_iter();
    let (current, outdated) = found.partition(|stored| stored.at(0).is_current(last_run));
    Ok(LeftoverJournals { outdated, current })
}

fn io_error(source: io::Error) -> JournalError {
    JournalError::Io {
        file: "appends.*".into(),
        source,
    }
}

#[cfg(test)]
mod tests;
