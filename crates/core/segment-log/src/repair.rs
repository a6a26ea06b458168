//! Repairs a closed, damaged log: finds the readable and the missing entries, and restores the missing ones.
//!
//! A replica stays responsible for entries that damage made unreadable. So only [`LogRepair::cut_from`] and
//! [`LogRepair::start_after`], which follow a leader's *committed* log, may lower the durable end.
//!
//! - A partly unreadable segment may hide entries that were acknowledged but not yet recorded.
//!   [`LogRepair::require_up_to`] sets how far copies are required.
//! - A segment above the recorded end that the copies do not connect to is a leftover of an interrupted truncation, and
//!   is deleted.
//! - An unusable snapshot is also damage if the entries below it are deleted. Its replacement is followed by
//!   [`LogRepair::start_after`] or [`LogRepair::start_before`].
//!
//! Every change atomically replaces a file. A crash leaves it either unchanged or repaired, and mappings of the old
//! file keep showing the old bytes.
//!
//! ```text
//! survey ── which files exist, which must exist, where each one ends
//!   └─ spans ── the contiguous valid batches of one file, and their log indexes
//!        └─ resync ── where valid batches resume after damage
//! rebuild ── a new file from old spans and copied entries     serve ── reads valid entries for other replicas
//! ```
//!
//! This module does not deal with peers; the caller decides which replica to trust.

mod ends;
mod error;
mod rebuild;
mod resync;
mod serve;
mod snapshot;
mod spans;
mod survey;
mod tolerant_file;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::{LogIndex, Offset, Term};

use crate::SettledFiles;
use crate::directory::DirectoryContext;
use crate::log::LogSettings;
use crate::recorded_ends::EndPosition;
use crate::segment::SparseIndex;
use crate::start_file::StoredLogStart;
use crate::term_table::{TermStart, TermTable};
use survey::SurveyedSegment;

pub use ends::AdoptError;
pub use error::{FillError, RepairError};
pub use rebuild::Filled;
pub(crate) use tolerant_file::TolerantFile;

/// Entries that should be durable but are unreadable. Any replica with the same indexes and terms can supply copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingRange {
    /// The segment file that the entries belong in, relative to the data directory.
    pub file: PathBuf,
    /// Position of the first bad byte in the file.
    pub byte: u64,
    /// A description of the damage.
    pub reason: String,
    /// The first missing entry.
    pub first: LogIndex,
    /// The first missing entry's offset.
    pub first_offset: Offset,
    /// End index (exclusive). An upper bound if the damage hides the number of entries.
    pub end: LogIndex,
}

/// A damaged log under repair. The log cannot be opened while this exists.
pub struct LogRepair {
    shared: Arc<DirectoryContext>,
    path: PathBuf,
    settings: LogSettings,
    start: Option<StoredLogStart>,
    terms: TermTable,
    recorded: Option<EndPosition>,
    /// Why the start file or the term table cannot be read.
    lost_start: Option<String>,
    lost_terms: Option<String>,
    /// Why the snapshot is unusable, if a caller reported it.
    lost_snapshot: Option<String>,
    /// The segments, ascending, including missing ones.
    segments: Vec<SurveyedSegment>,
    /// End index of the entries that may have been acknowledged. Supplied by the caller when the files cannot show it.
    reached: Option<LogIndex>,
    /// The most recently read sparse index and its segment's base index, cached for reads.
    index: Option<(LogIndex, Arc<SparseIndex>)>,
    settled: Option<Arc<SettledFiles>>,
}

impl LogRepair {
    /// Surveys the log at `path`. Segments that appear intact are read only if listed in `suspects` (paths relative to
    /// the data directory, as in errors). Blocks.
    pub(crate) fn open(
        shared: Arc<DirectoryContext>,
        path: &Path,
        settings: LogSettings,
        suspects: &[PathBuf],
    ) -> Result<Self, RepairError> {
        let mut repair = Self {
            recorded: None,
            shared,
            path: path.to_owned(),
            settings,
            start: None,
            terms: TermTable::default(),
            lost_start: None,
            lost_terms: None,
            lost_snapshot: None,
            segments: Vec::new(),
            reached: None,
            index: None,
            settled: None,
        };
        // For a failed log, the append journal may hold data that the disk lacks.
        repair.shared.appends.replay_and_invalidate(path)?;
        repair.recorded = repair.shared.recorded_ends.of(path);
        repair.read_small_files()?;
        repair.doubt_snapshot(suspects);
        repair.survey(suspects)?;
        Ok(repair)
    }

    /// The log's directory, relative to the data directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The log's settled files. Blocks.
    pub fn settled(&mut self) -> io::Result<Arc<SettledFiles>> {
        let opened = match self.settled.take() {
            Some(opened) => opened,
            None => SettledFiles::open(
                &self.shared,
                &self.path,
                &self.shared.disk.list(&self.path)?,
            )?,
        };
        Ok(self.settled.insert(opened).clone())
    }

    /// Whether nothing is missing, so that the log can be opened once this is dropped.
    pub fn is_whole(&self) -> bool {
        self.lost_start.is_none()
            && self.lost_terms.is_none()
            && self.lost_snapshot.is_none()
            && self.segments.iter().all(SurveyedSegment::is_intact)
    }

    /// The missing ranges, ascending. Empty while the term table is lost, because they cannot be determined.
    pub fn missing(&self) -> Vec<MissingRange> {
        let ranges = self
            .segments
            .iter()
            .flat_map(|segment| segment.missing(self));
        ranges.collect()
    }

    /// Why the term table is unreadable. [`LogRepair::adopt_terms`] replaces it.
    pub fn lost_terms(&self) -> Option<&str> {
        self.lost_terms.as_deref()
    }

    /// Why the log start is unknown. [`LogRepair::start_after`] sets it again.
    pub fn lost_start(&self) -> Option<&str> {
        self.lost_start.as_deref()
    }

    /// Why the snapshot is unusable. The caller must write another and move the log start to it.
    pub fn lost_snapshot(&self) -> Option<&str> {
        self.lost_snapshot.as_deref()
    }

    /// Whether unreadable parts of the last segment may hide durable entries above the recorded end.
    /// [`LogRepair::require_up_to`] supplies the bound.
    pub fn hides_tail(&self) -> bool {
        self.reached.is_none() && self.segments.iter().any(SurveyedSegment::hides_tail)
    }

    /// Requires copies of all entries below `end` when the tail is hidden. `end` is the log end of a leader that a
    /// quorum has since confirmed; entries it lacks were never committed and never will be. Blocks; can be retried
    /// after an error.
    pub fn require_up_to(&mut self, end: LogIndex) -> Result<(), RepairError> {
        self.reached = Some(end);
        self.rebuild_without_copies()
    }

    /// The index of the first entry, present or missing.
    pub fn first_index(&self) -> LogIndex {
        self.first().map_or(LogIndex::ZERO, |first| first.index)
    }

    /// End index of the entries that are known or must be assumed to be durable.
    pub fn durable_index(&self) -> LogIndex {
        let recorded = self
            .recorded
            .map_or(LogIndex::ZERO, |recorded| recorded.index);
        let reached = self.reached.unwrap_or(LogIndex::ZERO);
        recorded.max(reached).max(self.first_index())
    }

    /// End index of all entries, present or missing.
    pub fn end_index(&self) -> LogIndex {
        let last = self.segments.last().map(|segment| segment.end_index(self));
        last.unwrap_or(LogIndex::ZERO).max(self.durable_index())
    }

    /// The term that the entry at `index` has or must have. The last purged one still has one.
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        match self.start {
            Some(start) if start.purged.index == index => Some(start.purged.term),
            _ if index < self.first_index() || index >= self.end_index() => None,
            _ => self.terms.term_at(index),
        }
    }

    /// Each term with its first index and offset.
    pub fn terms(&self) -> Vec<TermStart> {
        self.terms.starts().to_vec()
    }

    fn first(&self) -> Option<EndPosition> {
        self.start.map(StoredLogStart::first)
    }
}

impl Drop for LogRepair {
    fn drop(&mut self) {
        if let Some(settled) = &self.settled {
            settled.close();
        }
        self.shared.repaired(&self.path);
    }
}
