//! Offline repair for logs that have no other replica: keeps every valid batch at its offset, and fills the gaps.
//!
//! Nothing is written before [`DirectoryRewrite::commit`], so a dry run makes the same decisions as a real one. This
//! module knows neither what entries and checkpoints mean, nor whether a log has other replicas.
//!
//! ```text
//! SalvageDirectory ── the recorded ends, and the append journal as an overlay of the segment files
//!   └─ LogSalvage ─── one log as it will be: valid batches, corrected batches, gaps
//! DirectoryRewrite ── replaces files, all or none, and keeps the old ones in `damaged/<number>/`
//! ```

mod gap;
mod log;
mod rewrite;
mod scan;
mod settled;
mod source;
mod survey;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use thiserror::Error;

use crate::append_journal::{
    JournalFlawKind, JournalPosition, JournalReplay, LeftoverJournals, left_by_crash,
};
use crate::disk::{Disk, durable};
use crate::journal::{self, JournalError, Values};
use crate::recorded_ends::{COVERED_KEY, EndPosition, RECORDED_ENDS_FILE, key};
use crate::runs::{RUNS_FILE, last_run};
use source::SegmentPatches;

pub use gap::LostEntries;
pub use log::{LogSalvage, SalvagedEntry};
pub use rewrite::{DirectoryRewrite, FinishedRewrite, UNFINISHED_FILE};
pub use settled::SalvagedSettledFiles;

/// Why a directory is not repaired.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum SalvageError {
    #[error("{}: {source}", file.display())]
    Io { file: PathBuf, source: io::Error },
    /// Intact files disagree, as when they come from different copies of the directory.
    #[error("{} does not fit the other files: {reason}; move it out of the data directory, and repair again", file.display())]
    Contradiction { file: PathBuf, reason: String },
    #[error(transparent)]
    Journal(#[from] JournalError),
}

impl SalvageError {
    /// Returns a function that attaches `file` to an I/O error.
    pub fn at(file: &Path) -> impl Fn(io::Error) -> Self + use<> {
        let file = file.to_owned();
        move |source| Self::Io {
            file: file.clone(),
            source,
        }
    }
}

/// A damaged or missing file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileFault {
    /// The file, relative to the data directory.
    pub file: PathBuf,
    /// A description of the fault.
    pub reason: String,
}

impl FileFault {
    /// A fault of this file.
    pub fn new(file: impl Into<PathBuf>, reason: impl Into<String>) -> Self {
        let file = file.into();
        let reason = reason.into();
        Self { file, reason }
    }
}

/// The readable part of a keyed journal.
#[derive(Debug, Default)]
pub struct SalvagedJournal {
    /// The latest values in the journal's valid frames.
    pub values: Values,
    /// The journal's damage; `None` if it is intact.
    pub fault: Option<FileFault>,
    /// Whether values may be missing or outdated.
    pub is_incomplete: bool,
}

impl SalvagedJournal {
    /// Reads the journal at `path`. Blocks.
    pub fn read(disk: &dyn Disk, path: &Path) -> Result<Self, SalvageError> {
        let incomplete = |values, reason: String| Self {
            values,
            fault: Some(FileFault::new(path, reason)),
            is_incomplete: true,
        };
        let mut bytes = match read_or_lost(disk, path, journal::FILE_BYTES_MAX)? {
            Some(Ok(bytes)) if !bytes.is_empty() => bytes,
            Some(Ok(_)) => return Ok(incomplete(Values::new(), "it is empty".into())),
            Some(Err(reason)) => return Ok(incomplete(Values::new(), reason)),
            None => return Ok(incomplete(Values::new(), "the file is missing".into())),
        };
        let corrected = journal::correct_flipped_bits(&mut bytes);
        let flipped = |byte| FileFault::new(path, format!("a flipped bit in byte {byte}"));
        Ok(match journal::replay(path, &bytes) {
            Ok(replayed) => Self {
                values: replayed.latest,
                fault: corrected.first().map(flipped),
                is_incomplete: false,
            },
            Err(damage) => incomplete(
                journal::values_around_damage(&bytes),
                format!("damaged at byte {}", damage.byte),
            ),
        })
    }

    /// Encodes these values as a new journal file.
    pub fn encode(&self) -> Vec<u8> {
        journal::encode(&self.values)
    }
}

/// The files that the logs of a stopped broker share.
pub struct SalvageDirectory {
    disk: Arc<dyn Disk>,
    ends: SalvagedJournal,
    runs: SalvagedJournal,
    /// The append journal's files. `patches` holds their writes, by segment file.
    appends: Vec<PathBuf>,
    patches: BTreeMap<PathBuf, Arc<SegmentPatches>>,
    append_faults: Vec<FileFault>,
    hides_entries: bool,
}

impl SalvageDirectory {
    /// Reads the journals. Blocks.
    pub fn open(disk: Arc<dyn Disk>) -> Result<Self, SalvageError> {
        Self::open_logs(disk, &|_| true)
    }

    /// Like [`SalvageDirectory::open`], but keeps in memory only the journaled writes of the wanted logs. The result
    /// must not be used for a rewrite.
    pub fn open_logs(
        disk: Arc<dyn Disk>,
        is_wanted: &dyn Fn(&Path) -> bool,
    ) -> Result<Self, SalvageError> {
        let ends = SalvagedJournal::read(&*disk, Path::new(RECORDED_ENDS_FILE))?;
        let io = SalvageError::at(Path::new(""));
        // Earlier versions did not keep the runs journal, so its absence is no fault.
        let runs = match disk.exists(Path::new(RUNS_FILE)).map_err(&io)? {
            true => SalvagedJournal::read(&*disk, Path::new(RUNS_FILE))?,
            false => SalvagedJournal::default(),
        };
        let last = last_run(&runs.values);
        let LeftoverJournals { outdated, current } = left_by_crash(&*disk, last).map_err(&io)?;
        let covered = ends.values.get(COVERED_KEY);
        let covered = covered.and_then(|bytes| JournalPosition::decode(bytes));
        let covered = covered.filter(|covered| covered.is_current(last));
        let replay = JournalReplay::read(&*disk, &current, covered)?;
        let mut patches: BTreeMap<PathBuf, SegmentPatches> = BTreeMap::new();
        replay.visit(is_wanted, |file, writes| {
            let added = (patches.entry(file.clone()).or_default()).add(&*disk, &file, writes);
            added.map_err(|source| JournalError::Io { file, source })
        })?;
        let append_faults = replay.flaws.iter().filter_map(|flaw| {
            let reason = match flaw.kind {
                JournalFlawKind::TornTail => return None,
                JournalFlawKind::CorrectedBit => "a flipped bit in",
                JournalFlawKind::Covered | JournalFlawKind::Uncovered => "damaged or missing from",
            };
            Some(FileFault::new(
                &flaw.file,
                format!("{reason} byte {}", flaw.byte),
            ))
        });
        let append_faults = append_faults.collect();
        let hides_entries = replay.hides_entries();
        let shared = |(file, patches)| (file, Arc::new(patches));
        Ok(Self {
            appends: outdated
                .into_iter()
                .chain(current)
                .map(|it| it.path)
                .collect(),
            patches: patches.into_iter().map(shared).collect(),
            append_faults,
            hides_entries,
            disk,
            ends,
            runs,
        })
    }

    /// The underlying disk, for files other than logs.
    pub fn disk(&self) -> &Arc<dyn Disk> {
        &self.disk
    }

    /// The faults found in the journals.
    pub fn faults(&self) -> Vec<FileFault> {
        let keyed = self.ends.fault.iter().chain(&self.runs.fault);
        keyed.chain(&self.append_faults).cloned().collect()
    }

    /// Whether a keyed journal has lost values, so that a log may lack entries unnoticed.
    pub fn has_lost_values(&self) -> bool {
        self.ends.is_incomplete || self.runs.is_incomplete
    }

    /// Whether the last run left an append journal. For replicated logs, only a starting broker may replay it.
    pub fn has_append_journal(&self) -> bool {
        !self.appends.is_empty() || self.hides_entries
    }

    /// Whether damage to the append journal may hide entries above the recorded ends.
    pub fn hides_entries(&self) -> bool {
        self.hides_entries
    }

    /// The logs that have a recorded end, whether or not their directories exist.
    pub fn recorded_logs(&self) -> impl Iterator<Item = &Path> {
        let logs = self.ends.values.keys().filter(|key| *key != COVERED_KEY);
        logs.filter_map(|key| Some(Path::new(std::str::from_utf8(key).ok()?)))
    }

    fn recorded_end(&self, log: &Path) -> Option<EndPosition> {
        EndPosition::decode(self.ends.values.get(&key(log))?)
    }

    /// Plans the replacement of these logs' changed files, and of the journals.
    pub fn rewrite(mut self, logs: Vec<LogSalvage>) -> DirectoryRewrite {
        let mut rewrite = DirectoryRewrite::new(self.disk, self.patches);
        for log in logs {
            self.ends.values.insert(key(log.path()), log.end.encode());
            log.add_to(&mut rewrite);
        }
        self.ends.values.remove(COVERED_KEY);
        rewrite.replace(RECORDED_ENDS_FILE, self.ends.encode());
        if self.runs.fault.is_some() {
            rewrite.replace(RUNS_FILE, self.runs.encode());
        }
        // Set the append journal aside, because its positions refer to the old segment files.
        for file in self.appends {
            rewrite.set_aside(file);
        }
        rewrite
    }
}

/// A small file's bytes, or why they cannot be read; `None` if it does not exist.
fn read_or_lost(
    disk: &dyn Disk,
    path: &Path,
    limit: usize,
) -> Result<Option<Result<Vec<u8>, String>>, SalvageError> {
    durable::read_or_lost(disk, path, limit).map_err(SalvageError::at(path))
}
