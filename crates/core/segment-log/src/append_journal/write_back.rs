//! Replays the append journal to restore the lost tails of segment files.

use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::FilePosition;

use super::coverage::{JournalFlaw, JournalPosition};
use super::files::StoredJournal;
use super::replay::{JournalReplay, ReplayedWrite, SegmentWrites};
use crate::disk::Disk;
use crate::error::is_transient;
use crate::journal::JournalError;
use crate::recorded_ends::RecordedEnds;
use crate::space::{Ballast, is_full};

/// Attempts per segment; the journal may hold the only copy. Each attempt rewrites all bytes, so its sync covers them.
const TRIES_MAX: usize = 4;

/// Writes to the segment files of closed and failed logs.
pub(super) struct SegmentWriter {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) recorded_ends: Arc<RecordedEnds>,
    pub(super) ballast: Arc<Ballast>,
}

impl SegmentWriter {
    /// Rewrites the batches of the wanted logs at their original positions and syncs the segment files. Returns whether
    /// damage to the journal may hide entries above the recorded ends.
    ///
    /// A log whose file cannot be written, or whose frames are damaged, is reported as damaged on open, and repaired
    /// from its replicas.
    ///
    /// # Errors
    /// The journal cannot be opened, or the disk is full.
    pub(super) fn write_back(
        &self,
        journal: &[StoredJournal],
        covered: Option<JournalPosition>,
        is_wanted: impl Fn(&Path) -> bool,
    ) -> Result<bool, JournalError> {
        let replay = JournalReplay::read(&*self.disk, journal, covered)?;
        replay.flaws.iter().for_each(JournalFlaw::log);
        replay.visit(is_wanted, |path, writes| self.write_segment(path, writes))?;
        Ok(replay.hides_entries())
    }

    /// Syncs the recorded ends. On a full disk, releases the ballast and retries.
    pub(super) fn sync_ends(&self) -> Result<(), JournalError> {
        match self.recorded_ends.sync() {
            Err(JournalError::Failed(failed)) if !failed.is_final && self.ballast.release() => {
                self.recorded_ends.sync()
            }
            synced => synced,
        }
    }

    fn write_segment(
        &self,
        path: PathBuf,
        SegmentWrites { log, end, writes }: &SegmentWrites<'_>,
    ) -> Result<(), JournalError> {
        let mut written = write_all(&*self.disk, &path, writes);
        for _ in 1..TRIES_MAX {
            match &written {
                Ok(()) => break,
                Err(error) if is_full(error) && !self.ballast.release() => break,
                Err(_) => written = write_all(&*self.disk, &path, writes),
            }
        }
        match written {
            Ok(()) => Ok(()),
            Err(source) if is_transient(&source) => Err(JournalError::Io { file: path, source }),
            Err(error) => {
                tracing::error!(file = %path.display(), %error, "acknowledged entries cannot be written back, their log is damaged");
                // Raise the recorded end, so that the log is found damaged and the entries are fetched from other
                // replicas.
                if self
                    .recorded_ends
                    .of(log)
                    .is_none_or(|recorded| recorded < *end)
                {
                    self.recorded_ends.record(log, *end)?;
                }
                self.recorded_ends.sync()
            }
        }
    }
}

/// Writes and syncs. A missing file was purged or deleted, and is skipped.
fn write_all(disk: &dyn Disk, path: &Path, writes: &[ReplayedWrite<'_>]) -> io::Result<()> {
    let file = match disk.open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    for write in writes {
        if !write.is_superseded(&*file)? {
            file.write_at(
                FilePosition::new(write.position),
                &[IoSlice::new(write.bytes)],
            )?;
        }
    }
    file.sync()
}
