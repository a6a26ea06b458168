//! Applies a leader's committed log to a damaged one: truncation at a conflict, a new start, or a new term table.
//!
//! The caller must have had a quorum confirm that leader.

use std::path::Path;

use model::{LogId, LogIndex, Offset};
use thiserror::Error;

use super::LogRepair;
use super::error::RepairError;
use super::survey::{SegmentCondition, io_error};
use crate::disk::Disk;
use crate::log::remove_segment_files;
use crate::recorded_ends::EndPosition;
use crate::segment::SegmentName;
use crate::start_file::{START_FILE, StoredLogStart};
use crate::term_table::{TERM_FILE, TermStart, TermTable};

/// Why another replica's terms are rejected.
#[derive(Debug, Error)]
pub enum AdoptError {
    /// The terms do not form a valid table.
    #[error("the copied terms do not ascend, or are not all above {first}")]
    Senseless {
        /// Where the log starts.
        first: LogIndex,
    },
    /// The repair itself failed.
    #[error(transparent)]
    Repair(#[from] RepairError),
}

impl LogRepair {
    /// Drops all entries from `index`, a missing entry that conflicts with the committed log. Durably lowers the
    /// recorded end first. Blocks; can be retried after an error.
    pub fn cut_from(&mut self, index: LogIndex) -> Result<(), RepairError> {
        let ranges = self.missing();
        let Some(range) = ranges.iter().find(|range| range.first == index) else {
            return Err(RepairError::Contradiction {
                file: self.path.clone(),
                reason: format!(
                    "it was to be cut from entry {index}, where no missing range begins"
                ),
            });
        };
        let end = EndPosition {
            index,
            offset: range.first_offset,
        };
        self.shared.recorded_ends.lower(&self.path, Some(end))?;
        self.recorded = self.recorded.map(|recorded| recorded.min(end));
        self.reached = self.reached.map(|reached| reached.min(index));
        // Newest first: a crash must not leave a later segment without the ones before.
        while let Some(last) = self.segments.last()
            && last.name.base_index >= index
        {
            if last.is_there {
                self.remove_files(last.name)?;
            }
            self.segments.pop();
        }
        let _ = self.terms.truncate(index);
        if let Some(last) = self.segments.last_mut()
            && let SegmentCondition::Damaged(damaged) = &mut last.state
        {
            damaged.end = None;
            damaged
                .spans
                .retain(|span| span.index.is_some_and(|first| first < index));
            damaged.next_span = damaged.next_span.min(damaged.spans.len());
        }
        self.index = None;
        self.rebuild_without_copies()
    }

    /// Whether the segment at list position `at` begins at `begins` and lies entirely above the recorded end. If the
    /// copies do not connect to such a segment, it is a leftover of an interrupted truncation.
    pub(super) fn is_leftover(&self, at: usize, begins: LogIndex) -> bool {
        let recorded = self
            .recorded
            .map_or(LogIndex::ZERO, |recorded| recorded.index);
        let segment = self.segments.get(at);
        segment.is_some_and(|segment| segment.name.base_index == begins && begins >= recorded)
    }

    /// Deletes all segments after list position `last_kept`. The required end of the last remaining segment is then
    /// unknown.
    pub(super) fn drop_leftovers(&mut self, last_kept: usize) -> Result<(), RepairError> {
        while self.segments.len() > last_kept + 1
            && let Some(last) = self.segments.pop()
        {
            if last.is_there {
                let file = self.path.join(last.name.log_file());
                tracing::warn!(file = %file.display(), "deleting a stale segment left by a crash");
                self.remove_files(last.name)?;
            }
        }
        if let Some(last) = self.segments.last_mut()
            && let SegmentCondition::Damaged(damaged) = &mut last.state
        {
            damaged.end = None;
        }
        self.index = None;
        Ok(())
    }

    /// Purges up to and including `upto`, for which a snapshot is stored. Blocks; can be retried after an error.
    pub fn start_after(&mut self, upto: LogId, offset_after: Offset) -> Result<(), RepairError> {
        let first = self.first_index();
        if self.lost_start.is_none() && upto.index < first {
            if upto.index.next() == first {
                self.lost_snapshot = None;
            }
            return Ok(());
        }
        let start = StoredLogStart {
            purged: upto,
            offset: offset_after,
        };
        let disk = self.shared.disk.clone();
        // Look up the term even if the log seems to end earlier: the table also covers entries that cannot be
        // identified.
        let here = self.terms.term_at(upto.index);
        // Entries after a conflicting entry are not committed either.
        let is_other = self.lost_terms.is_none() && here.is_some_and(|here| here != upto.term);
        let is_beyond = self.lost_terms.is_none() && upto.index.next() >= self.end_index();
        if is_other || is_beyond {
            // A reset: the recorded end refers to entries that are no longer needed.
            self.shared.recorded_ends.lower(&self.path, None)?;
            self.recorded = None;
        }
        if is_other {
            // Delete the segments first: after a crash, their entries would be mistaken for those after the new start.
            for name in self.names()?.into_iter().rev() {
                self.remove_files(name)?;
            }
            self.segments.clear();
        }
        let path = self.path.join(START_FILE);
        start.write(&*disk, &self.path).map_err(io_error(&path))?;
        self.start = Some(start);
        self.lost_start = None;
        self.lost_snapshot = None;
        self.index = None;
        self.survey(&self.suspects())
    }

    /// Replaces a lost term table with another replica's terms. The stored batches must match them. Blocks.
    pub fn adopt_terms(&mut self, terms: &[TermStart]) -> Result<(), AdoptError> {
        let first = self.first_index();
        let ascends =
            terms.is_sorted_by(|a, b| a.term < b.term && a.index < b.index && a.offset <= b.offset);
        let reaches = terms.first().is_some_and(|start| start.index <= first);
        if !ascends || !reaches {
            return Err(AdoptError::Senseless { first });
        }
        let mut table = TermTable::default();
        for start in terms {
            table.push(*start);
        }
        table.trim(first);
        let path = self.path.join(TERM_FILE);
        let written = table.write(&*self.shared.disk, &self.path);
        written.map_err(io_error(&path))?;
        self.terms = table;
        self.lost_terms = None;
        // No segment has been verified against these terms yet.
        let all = self.all_files()?;
        Ok(self.survey(&all)?)
    }

    fn remove_files(&self, name: SegmentName) -> Result<(), RepairError> {
        remove_durably(&*self.shared.disk, &self.path, name)
    }
}

/// Deletes a segment of the log in `directory`, with its index and its checkpoint.
pub(super) fn remove_durably(
    disk: &dyn Disk,
    directory: &Path,
    name: SegmentName,
) -> Result<(), RepairError> {
    let removed = remove_segment_files(disk, directory, name);
    removed.map_err(io_error(&directory.join(name.log_file())))?;
    disk.sync_directory(directory).map_err(io_error(directory))
}
