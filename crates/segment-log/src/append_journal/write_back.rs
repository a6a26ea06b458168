//! Replays the append journal to restore the lost tails of segment files.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::FilePosition;

use super::files::StoredJournal;
use super::frame::{self, AppendRecord};
use crate::disk::{Disk, durable};
use crate::error::is_transient;
use crate::journal::{JournalDamaged, JournalError};
use crate::recorded_ends::{EndPosition, RecordedEnds};
use crate::space::{Ballast, is_full};

/// Limits the read caused by a damaged length, in bytes.
const FILE_BYTES_MAX: usize = 1 << 30;

/// Attempts per segment; the journal may hold the only copy. Each attempt rewrites all bytes, so its sync covers them.
const TRIES_MAX: usize = 4;

/// The index of a record's file, and of the record within it.
type RecordNumber = (usize, usize);

/// The writes to replay into one segment file.
struct SegmentWrites<'a> {
    log: PathBuf,
    /// The log's end after these writes.
    end: EndPosition,
    writes: Vec<(u64, &'a [u8])>,
}

/// Writes to the segment files of closed and failed logs.
pub(super) struct SegmentWriter {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) noted: Arc<RecordedEnds>,
    pub(super) ballast: Arc<Ballast>,
}

impl SegmentWriter {
    /// Rewrites the batches of the wanted logs at their original positions and syncs the segment files. Holds one
    /// journal file in memory at a time.
    ///
    /// A log whose file cannot be written is reported as damaged on open, and repaired from its replicas.
    ///
    /// # Errors
    /// The journal is damaged or unreadable, or the disk is full.
    pub(super) fn write_back(
        &self,
        journal: &[StoredJournal],
        is_wanted: impl Fn(&Path) -> bool,
    ) -> Result<(), JournalError> {
        let forgotten = self.last_forgotten(journal)?;
        for (file, stored) in journal.iter().enumerate() {
            let Some(bytes) = self.read(stored)? else {
                continue;
            };
            let (records, _) = frame::read(&stored.path, &bytes)?;
            let mut segments: BTreeMap<PathBuf, SegmentWrites<'_>> = BTreeMap::new();
            for (number, record) in records.into_iter().enumerate() {
                if let AppendRecord::Batches {
                    log,
                    segment,
                    end,
                    position,
                    bytes,
                } = record
                    && is_wanted(&log)
                    && forgotten
                        .get(&log)
                        .is_none_or(|last| *last < (file, number))
                {
                    let path = log.join(segment.log_file());
                    let writes = Vec::new();
                    let of_segment = SegmentWrites { log, end, writes };
                    let of_segment = segments.entry(path).or_insert(of_segment);
                    of_segment.end = end;
                    of_segment.writes.push((position, bytes));
                }
            }
            for (path, of_segment) in segments {
                self.write_segment(path, &of_segment)?;
            }
        }
        Ok(())
    }

    /// Finds the last invalidation record of each log.
    fn last_forgotten(
        &self,
        journal: &[StoredJournal],
    ) -> Result<BTreeMap<PathBuf, RecordNumber>, JournalError> {
        let mut forgotten = BTreeMap::new();
        // The maximum over all files: a crash may bring back an empty file that was abandoned while its predecessor
        // grew.
        let mut next_number = 0;
        for (file, stored) in journal.iter().enumerate() {
            let Some(bytes) = self.read(stored)? else {
                continue;
            };
            let (records, frames) = frame::read(&stored.path, &bytes)?;
            next_number = stored.next_number(frames).max(next_number);
            let next = journal.get(file + 1);
            if next.is_some_and(|next| next.frames_before > next_number) {
                // Synced frames are missing at the end of this file.
                let byte = bytes.len() as u64;
                let file = stored.path.clone();
                return Err(JournalDamaged { file, byte }.into());
            }
            for (number, record) in records.into_iter().enumerate() {
                if let AppendRecord::Forgotten { log } = record {
                    forgotten.insert(log, (file, number));
                }
            }
        }
        Ok(forgotten)
    }

    /// Reads a file's frames; `None` if it was deleted but the directory sync failed.
    fn read(&self, stored: &StoredJournal) -> Result<Option<Vec<u8>>, JournalError> {
        let read = durable::read_small_file(&*self.disk, &stored.path, FILE_BYTES_MAX);
        let mut bytes = read.map_err(|source| JournalError::Io {
            file: stored.path.clone(),
            source,
        })?;
        if let (Some(bytes), Some(end)) = (&mut bytes, stored.end) {
            bytes.truncate(usize::try_from(end).unwrap_or(usize::MAX));
        }
        Ok(bytes)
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
                // Entries missing below the recorded end are fetched from other replicas.
                if self.noted.of(log).is_none_or(|noted| noted < *end) {
                    self.noted.record(log, *end)?;
                }
                self.noted.sync()
            }
        }
    }
}

/// Writes and syncs. A missing file was purged or deleted, and is skipped.
fn write_all(disk: &dyn Disk, path: &Path, writes: &[(u64, &[u8])]) -> io::Result<()> {
    let file = match disk.open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened?,
    };
    for (position, bytes) in writes {
        file.write_at(FilePosition::new(*position), &[IoSlice::new(bytes)])?;
    }
    file.sync()
}
