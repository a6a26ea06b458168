//! The append journal: where several logs write little at a time, one sync makes it durable for all of them.
//!
//! A round of small appends writes its batches to the segment files, and once more to this journal, which alone is
//! synced. The segment files stay the logs: the journal is read after a crash only, before any log is opened, and brings
//! back what they have lost of their ends. A file of the journal is deleted once the segment files that it speaks of are
//! synced. Before a log is cut or rewritten its records are forgotten, or they would bring back what was cut.
//!
//! Files: `appends.<run>.<number of frames before it>`, see [`frame`]. A clean stop leaves none. Files of a run before the
//! last are deleted unread: a version that does not know them has changed the logs since.

mod files;
mod frame;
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
use crate::noted_ends::{End, NotedEnds};
use crate::runs::Runs;
use crate::segment::SegmentName;
use crate::space::{Ballast, SpaceBudget};

use files::{JournalFiles, LogsOfFile, StoredJournal};
use write_back::SegmentWriter;

/// How long a file that could not be freed is kept before it is tried again.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// When logs share the journal, and how large its files grow.
#[derive(Clone, Copy, Debug)]
pub struct AppendJournalSettings {
    /// The number of logs that must have something to write at the same time. One alone syncs its own file.
    pub logs_min: usize,
    /// A file of the journal is full at this size, in bytes.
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

/// What one log has written in a round: batches that adjoin in one segment file.
pub(crate) struct JournaledWrite<'a> {
    pub(crate) log: &'a Arc<LogInner>,
    pub(crate) segment: SegmentName,
    /// The log's end with them.
    pub(crate) end: End,
    pub(crate) position: u64,
    pub(crate) batches: Vec<&'a Batch>,
}

pub(crate) struct AppendJournal {
    pub(crate) settings: AppendJournalSettings,
    segments: SegmentWriter,
    files: Mutex<JournalFiles>,
    /// A file is full, or the directory is being closed.
    changed: Condvar,
    /// Held while batches are written back, files are deleted, or records are forgotten. Taken before `files`.
    freeing: Mutex<()>,
}

impl AppendJournal {
    /// Brings back what segment files have lost. No log may be open yet.
    ///
    /// # Errors
    /// [`JournalError`]: the journal is damaged, or the disk refuses.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        settings: AppendJournalSettings,
        runs: &Runs,
        noted: Arc<NotedEnds>,
        ballast: Arc<Ballast>,
    ) -> Result<Self, JournalError> {
        let found = files::find(&*disk).map_err(io_error)?;
        let is_old = |stored: &StoredJournal| runs.last().is_some_and(|last| stored.run < last);
        let (old, of_last): (Vec<_>, Vec<_>) = found.into_iter().partition(is_old);
        if !old.is_empty() {
            tracing::error!(
                "an earlier version was started after an unclean stop, and has ignored the append journal: deleting it; after a power cut, the last acknowledged records may be lost"
            );
        }
        files::delete(&*disk, &old).map_err(io_error)?;
        let segments = SegmentWriter {
            disk,
            noted,
            ballast,
        };
        if !of_last.is_empty() {
            tracing::info!("not stopped cleanly: writing back the last appends");
            segments.write_back(&of_last, |_| true)?;
            files::delete(&*segments.disk, &of_last).map_err(io_error)?;
        }
        Ok(Self {
            settings,
            segments,
            files: Mutex::new(JournalFiles::of_run(runs.number())),
            changed: Condvar::new(),
            freeing: Mutex::default(),
        })
    }

    /// Makes what several logs have written durable, with one sync.
    ///
    /// # Errors
    /// The journal takes nothing now: the logs must sync their own files.
    pub(crate) fn commit(
        &self,
        writes: &[JournaledWrite<'_>],
        budget: &SpaceBudget,
    ) -> io::Result<()> {
        let disk = &*self.segments.disk;
        let mut files = self.files.lock();
        let mut is_due = files.begin_if_full(disk, self.settings.file_bytes)?;
        for write in writes {
            files.note(write.log);
        }
        let appended = files.append(Some((disk, budget)), |frame| {
            for write in writes {
                let batches = write.batches.iter().copied();
                let (segment, position) = (write.segment, write.position);
                frame.batches(&write.log.path, segment, write.end, position, batches);
            }
        });
        is_due |= appended.is_err() && files.has_full();
        if is_due {
            self.changed.notify_all();
        }
        appended
    }

    /// Whether there are records of this log that count.
    pub(crate) fn knows(&self, log: &Path) -> bool {
        self.files.lock().knows(log)
    }

    /// Forgets the records of a log durably. Its files are synced, or not needed any more.
    ///
    /// # Errors
    /// [`SyncFailed`]: they still count, so the log must not be cut.
    pub(crate) fn forget(&self, log: &Path) -> Result<(), SyncFailed> {
        if !self.knows(log) {
            return Ok(());
        }
        let _freeing = self.freeing.lock();
        let mut files = self.files.lock();
        // It may have been freed meanwhile.
        if !files.knows(log) {
            return Ok(());
        }
        let forgotten = files.forget(&*self.segments.disk, log);
        forgotten.map_err(|error| SyncFailed::of_write(log, error))
    }

    /// Writes back and forgets the records of a log that is closed, before it is opened again. Where it has failed, the page
    /// cache may show what the disk does not have.
    ///
    /// # Errors
    /// [`JournalError`].
    pub(crate) fn settle(&self, log: &Path) -> Result<(), JournalError> {
        if !self.knows(log) {
            return Ok(());
        }
        {
            let _freeing = self.freeing.lock();
            let stored = self.files.lock().stored();
            self.segments.write_back(&stored, |wanted| wanted == log)?;
        }
        Ok(self.forget(log)?)
    }

    /// Frees full files until [`AppendJournal::stop`]: the work of a thread.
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
                tracing::warn!(%error, "a file of the append journal is not freed, trying again in {RETRY_AFTER:?}");
                if !files.is_stopped {
                    self.changed.wait_for(&mut files, RETRY_AFTER);
                }
            }
        }
    }

    /// Ends [`AppendJournal::run`].
    pub(crate) fn stop(&self) {
        self.files.lock().is_stopped = true;
        self.changed.notify_all();
    }

    /// Syncs the segment files that full files of the journal speak of, and deletes those.
    ///
    /// # Errors
    /// [`JournalError`]: the oldest one is kept.
    pub(crate) fn free_full(&self) -> Result<(), JournalError> {
        while let Some((stored, logs)) = self.next(JournalFiles::has_full) {
            self.free(stored, &logs)?;
        }
        Ok(())
    }

    /// Frees all files, once no log writes any more.
    ///
    /// # Errors
    /// [`JournalError`]: the next start reads what is left.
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
        // For a log that was closed or has failed, the journal writes what the disk may lack.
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
            self.segments.write_back(&stored, is_unsynced)?;
        }
        files::delete(&*self.segments.disk, &[stored]).map_err(io_error)?;
        self.files.lock().drop_oldest();
        Ok(())
    }
}

fn io_error(source: io::Error) -> JournalError {
    JournalError::Io {
        file: "appends.*".into(),
        source,
    }
}

#[cfg(test)]
mod tests;
