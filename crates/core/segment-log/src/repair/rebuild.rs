//! Rebuilds a segment from the old file's runs of valid batches and from other replicas' copies of the missing entries.
//! The new file replaces the old one once it is complete and synced.

mod new_file;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::LogIndex;
use model::batch::{Batch, BatchHeader};

use super::error::{FillError, RepairError};
use super::spans::{RunSearch, ValidRun};
use super::survey::{DamagedSegment, SegmentCondition, SurveyedSegment, io_error};
use super::tolerant_file::TolerantFile;
use super::{LogRepair, MissingRange};
use crate::directory::DirectoryContext;
use crate::disk::DiskFile;
use crate::recorded_ends::EndPosition;
use crate::segment::scan::ScanBuffer;
use crate::segment::{SegmentName, SegmentSummary, SparseIndex};
use crate::term_table::TermTable;

/// Suffix of a segment file being rebuilt. Leftovers can be deleted.
const SUFFIX: &str = ".repair";
/// The most bytes of an old run that are copied at once.
const COPY_BYTES: usize = 1 << 20;

/// The result of [`LogRepair::fill`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Filled {
    /// The number of copied entries accepted. The rest lie after the missing range.
    pub taken: usize,
    /// The file's next missing range; `None` once it is complete and installed.
    pub next: Option<MissingRange>,
}

/// A segment file being rebuilt.
pub(super) struct RebuiltFile {
    path: PathBuf,
    out: Arc<dyn DiskFile>,
    facts: SegmentSummary,
    index: SparseIndex,
}

/// The parts of the log's state that a rebuild needs.
struct RebuildContext<'a> {
    shared: &'a DirectoryContext,
    path: &'a Path,
    terms: &'a TermTable,
    ends: [Option<EndPosition>; 2],
    /// The index that the last segment must reach.
    durable: LogIndex,
    /// Whether `durable` covers all acknowledged entries, even if the tail is hidden.
    is_end_known: bool,
    interval: u64,
    segment_bytes: u64,
}

/// Borrows a repair's fields other than `segments`.
macro_rules! around {
    ($repair:expr) => {
        RebuildContext {
            shared: &$repair.shared,
            path: &$repair.path,
            terms: &$repair.terms,
            ends: [$repair.first(), $repair.noted],
            durable: $repair.durable_index(),
            is_end_known: $repair.reached.is_some(),
            interval: $repair.settings.index_interval_bytes,
            segment_bytes: $repair.settings.segment_bytes,
        }
    };
}

/// The outcome for one copied entry.
enum CopyOutcome {
    Copied,
    /// The copy is not needed, because the undamaged entries resume with this entry.
    Met,
    /// The file was full and became a separate segment.
    Rolled(Box<SurveyedSegment>),
}

impl LogRepair {
    /// Accepts copies of missing entries, starting at the first entry of a missing range. Ignores entries that are no
    /// longer missing. A completed file is synced and installed. Blocks.
    ///
    /// # Errors
    /// The copies do not match the missing entries, or I/O failed, which restarts that file's repair.
    pub fn fill(&mut self, first: LogIndex, batches: &[Batch]) -> Result<Filled, FillError> {
        let begins_there = |piece: &SurveyedSegment| match &piece.state {
            SegmentCondition::Damaged(damaged) => damaged.first_missing() == first,
            SegmentCondition::Intact(_) => false,
        };
        let Some(mut at) = self.segments.iter().position(begins_there) else {
            return Err(FillError::NotMissing { first });
        };
        let mut taken = 0;
        for batch in batches {
            match self.fill_one(at, first.plus(taken as u64), batch)? {
                Some(CopyOutcome::Copied) => taken += 1,
                Some(CopyOutcome::Met) | None => break,
                Some(CopyOutcome::Rolled(full)) => {
                    self.segments.insert(at, *full);
                    at += 1;
                    if let Some(CopyOutcome::Copied) =
                        self.fill_one(at, first.plus(taken as u64), batch)?
                    {
                        taken += 1;
                    }
                }
            }
        }
        let piece = self.segments.get(at);
        let next = piece.and_then(|piece| piece.missing(self).into_iter().next());
        Ok(Filled { taken, next })
    }

    /// Discards the entry just before a missing one, because other replicas hold a different copy. A misdirected write
    /// may start inside a batch, leaving the old offset (not checksummed) in front of a foreign, checksummed body.
    /// Returns false if that entry is not in a damaged file. Blocks.
    pub fn distrust_before(&mut self, first: LogIndex) -> Result<bool, RepairError> {
        let around = around!(self);
        for piece in &mut self.segments {
            let name = piece.name;
            let SegmentCondition::Damaged(damaged) = &mut piece.state else {
                continue;
            };
            let ends_there = |run: &ValidRun| run.end_index() == Some(first);
            let Some(at) = damaged.runs.iter().position(ends_there) else {
                continue;
            };
            let run = damaged.runs.remove(at);
            if let Some(rest) = around.without_last(name, run)? {
                damaged.runs.insert(at, rest);
            }
            damaged.next_run = 0;
            around.give_up(piece);
            return Ok(true);
        }
        Ok(false)
    }

    /// Offers one copy to the segment at list position `at`. Returns `None` if the segment is complete or does not
    /// continue at `index`.
    fn fill_one(
        &mut self,
        at: usize,
        index: LogIndex,
        batch: &Batch,
    ) -> Result<Option<CopyOutcome>, FillError> {
        let taken = self.take_one(at, index, batch);
        match taken {
            Err(FillError::DoesNotMeet { index: end, .. }) if self.is_leftover(at + 1, end) => {
                self.drop_leftovers(at)?;
                self.take_one(at, index, batch)
            }
            taken => taken,
        }
    }

    fn take_one(
        &mut self,
        at: usize,
        index: LogIndex,
        batch: &Batch,
    ) -> Result<Option<CopyOutcome>, FillError> {
        let around = around!(self);
        let Some(piece) = self.segments.get_mut(at) else {
            return Ok(None);
        };
        let taken = around.open(piece).and_then(|()| match &piece.state {
            SegmentCondition::Damaged(damaged) if damaged.at().index == index => {
                around.take(piece, batch).map(Some)
            }
            _ => Ok(None),
        });
        if let Err(FillError::Repair(_)) = &taken {
            around.give_up(piece);
        }
        taken
    }

    /// Rebuilds and installs the damaged files that lack no entries, because their damaged part is garbage or purged.
    pub(super) fn rebuild_without_copies(&mut self) -> Result<(), RepairError> {
        let nothing_missing: Vec<usize> = (0..)
            .zip(&self.segments)
            .filter(|(_, piece)| !piece.is_intact() && piece.missing(self).is_empty())
            .filter(|(_, piece)| self.reached.is_some() || !piece.hides_tail())
            .map(|(at, _)| at)
            .collect();
        for at in nothing_missing {
            let around = around!(self);
            let Some(piece) = self.segments.get_mut(at) else {
                continue;
            };
            match around.open(piece).and_then(|()| around.advance(piece)) {
                Ok(()) => {}
                Err(FillError::Repair(error)) => {
                    around.give_up(piece);
                    return Err(error);
                }
                Err(_) => around.give_up(piece),
            }
        }
        self.segments.retain(|piece| match &piece.state {
            SegmentCondition::Intact(facts) => facts.bytes > 0 || piece.is_there,
            SegmentCondition::Damaged(_) => true,
        });
        Ok(())
    }
}

impl RebuiltFile {
    pub(super) fn at(&self) -> EndPosition {
        self.facts.end()
    }
}

impl DamagedSegment {
    /// The first missing entry: after the new file and the runs that directly follow it.
    fn first_missing(&self) -> LogIndex {
        let mut at = self.at();
        for run in self.runs.iter().skip(self.next_run) {
            match run.end_index() {
                Some(index) if run.index == Some(at.index) => {
                    let offset = run.end_offset;
                    at = EndPosition { index, offset };
                }
                _ if run.starts_before(at) => {}
                _ => break,
            }
        }
        at.index
    }
}

impl RebuildContext<'_> {
    /// Checks one copied entry and appends it to the new file, unless the old file's next run already holds it.
    fn take(&self, piece: &mut SurveyedSegment, batch: &Batch) -> Result<CopyOutcome, FillError> {
        let name = piece.name;
        let is_there = piece.is_there;
        let SegmentCondition::Damaged(damaged) = &mut piece.state else {
            return Ok(CopyOutcome::Met);
        };
        let at = damaged.at();
        self.check(at, batch)?;
        if self.meets(name, damaged, at, batch)? {
            self.advance(piece)?;
            return Ok(CopyOutcome::Met);
        }
        damaged.check_end(at, batch.header())?;
        let bytes = batch.total_bytes() as u64;
        if let Some(build) = &mut damaged.build {
            let is_full = build.facts.bytes > 0 && build.facts.bytes + bytes > self.segment_bytes;
            if is_full && !is_there {
                return self.roll(piece);
            }
            self.write(build, &batch.parts(), std::slice::from_ref(batch))?;
        }
        self.advance(piece)?;
        Ok(CopyOutcome::Copied)
    }

    fn check(&self, at: EndPosition, batch: &Batch) -> Result<(), FillError> {
        let index = at.index;
        let header = batch.header();
        let expected = self.terms.term_at(index);
        let found = header.term();
        if found.is_none() || found != expected {
            return Err(FillError::OtherTerm {
                index,
                expected,
                found,
            });
        }
        if header.base_offset() != at.offset {
            return Err(FillError::WrongOffset {
                index,
                expected: at.offset,
                found: header.base_offset(),
            });
        }
        batch.check_crc().map_err(|error| FillError::Unsound {
            index,
            reason: error.to_string(),
        })
    }

    /// Whether the next run starts with this entry. Skips runs that the copies have proved spurious.
    fn meets(
        &self,
        name: SegmentName,
        damaged: &mut DamagedSegment,
        at: EndPosition,
        batch: &Batch,
    ) -> Result<bool, FillError> {
        while let Some(run) = damaged.runs.get_mut(damaged.next_run) {
            match run.index {
                Some(index) if index > at.index => return Ok(false),
                Some(_) => {}
                None if run.offset > at.offset => return Ok(false),
                None if run.offset == at.offset && batch.header().is_internal() => {
                    return Ok(false);
                }
                None if run.offset == at.offset
                    && self.first_of(name, run)?.as_ref() == Some(batch) =>
                {
                    run.index = Some(at.index);
                    return Ok(true);
                }
                None => {}
            }
            damaged.next_run += 1;
        }
        Ok(false)
    }

    fn first_of(&self, name: SegmentName, run: &ValidRun) -> Result<Option<Batch>, RepairError> {
        let path = self.path.join(name.log_file());
        let file = TolerantFile::new(self.shared.disk.open(&path).map_err(io_error(&path))?);
        let search = self.search(&file, name);
        let first = search.batch(&mut ScanBuffer::default(), run.start);
        Ok(first.map_err(io_error(&path))?.ok())
    }

    fn without_last(
        &self,
        name: SegmentName,
        run: ValidRun,
    ) -> Result<Option<ValidRun>, RepairError> {
        let path = self.path.join(name.log_file());
        let file = TolerantFile::new(self.shared.disk.open(&path).map_err(io_error(&path))?);
        let shorter = self.search(&file, name).without_last(run);
        shorter.map_err(io_error(&path))
    }

    fn search<'a>(&'a self, file: &'a dyn DiskFile, name: SegmentName) -> RunSearch<'a> {
        RunSearch {
            file,
            name,
            terms: self.terms,
            anchors: &[],
            ends: self.ends,
            offset_max: None,
            interval: self.interval,
        }
    }

    /// Appends the runs that follow without a gap, and installs the file once nothing is missing.
    fn advance(&self, piece: &mut SurveyedSegment) -> Result<(), FillError> {
        let name = piece.name;
        let SegmentCondition::Damaged(damaged) = &mut piece.state else {
            return Ok(());
        };
        let Some(build) = &mut damaged.build else {
            return Ok(());
        };
        while let Some(run) = damaged.runs.get(damaged.next_run) {
            let at = build.at();
            if run.index == Some(at.index) && run.offset == at.offset {
                self.copy(name, run, build)?;
                // A run falls short if it has become damaged since the survey.
                let fell_short = run.end_index().is_some_and(|end| build.at().index < end);
                damaged.is_unclear |= fell_short;
            } else if !run.starts_before(at) {
                break;
            }
            damaged.next_run += 1;
        }
        let at = build.at();
        let is_whole = match damaged.end {
            Some(end) => at.index >= end.index,
            // Valid entries after the recorded end may have been acknowledged, so the copies must reach them.
            None => {
                let is_known = self.is_end_known || !damaged.hides_tail();
                is_known && at.index >= self.durable && damaged.next_run >= damaged.runs.len()
            }
        };
        if is_whole {
            self.finish(piece)?;
        }
        Ok(())
    }
}

impl DamagedSegment {
    /// Checks that a copied entry does not overlap the next undamaged run or the next segment.
    fn check_end(&self, at: EndPosition, header: &BatchHeader) -> Result<(), FillError> {
        let run = self.runs.get(self.next_run);
        let run = run.and_then(|run| Some((run.index?, run.offset)));
        let bounds = run
            .into_iter()
            .chain(self.end.map(|end| (end.index, end.offset)));
        for (index, expected) in bounds {
            let found = header.end_offset();
            if (index == at.index.next() && found != expected) || found > expected {
                return Err(FillError::DoesNotMeet {
                    index,
                    expected,
                    found,
                });
            }
        }
        Ok(())
    }
}
