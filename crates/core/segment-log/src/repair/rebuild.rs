//! Rebuilds a segment from the old file's spans of valid batches and from other replicas' copies of the missing
//! entries. The new file replaces the old one once it is complete and synced.

mod new_file;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use model::LogIndex;
use model::batch::{Batch, BatchHeader};

use super::error::{FillError, RepairError};
use super::spans::{SpanSearch, ValidSpan};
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
/// The most bytes of an old span that are copied at once.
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
    summary: SegmentSummary,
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
macro_rules! context {
    ($repair:expr) => {
        RebuildContext {
            shared: &$repair.shared,
            path: &$repair.path,
            terms: &$repair.terms,
            ends: [$repair.first(), $repair.recorded],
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
        let begins_there = |segment: &SurveyedSegment| match &segment.state {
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
        let segment = self.segments.get(at);
        let next = segment.and_then(|segment| segment.missing(self).into_iter().next());
        Ok(Filled { taken, next })
    }

    /// Discards the entry just before a missing one, because other replicas hold a different copy. A misdirected write
    /// may start inside a batch, leaving the old offset (not checksummed) in front of a foreign, checksummed body.
    /// Returns false if that entry is not in a damaged file. Blocks.
    pub fn distrust_before(&mut self, first: LogIndex) -> Result<bool, RepairError> {
        let context = context!(self);
        for segment in &mut self.segments {
            let name = segment.name;
            let SegmentCondition::Damaged(damaged) = &mut segment.state else {
                continue;
            };
            let ends_there = |span: &ValidSpan| span.end_index() == Some(first);
            let Some(at) = damaged.spans.iter().position(ends_there) else {
                continue;
            };
            let span = damaged.spans.remove(at);
            if let Some(rest) = context.without_last(name, span)? {
                damaged.spans.insert(at, rest);
            }
            damaged.next_span = 0;
            context.give_up(segment);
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
        let context = context!(self);
        let Some(segment) = self.segments.get_mut(at) else {
            return Ok(None);
        };
        let taken = context.open(segment).and_then(|()| match &segment.state {
            SegmentCondition::Damaged(damaged) if damaged.at().index == index => {
                context.take(segment, batch).map(Some)
            }
            _ => Ok(None),
        });
        if let Err(FillError::Repair(_)) = &taken {
            context.give_up(segment);
        }
        taken
    }

    /// Rebuilds and installs the damaged files that lack no entries, because their damaged part is garbage or purged.
    pub(super) fn rebuild_without_copies(&mut self) -> Result<(), RepairError> {
        let nothing_missing: Vec<usize> = (0..)
            .zip(&self.segments)
            .filter(|(_, segment)| !segment.is_intact() && segment.missing(self).is_empty())
            .filter(|(_, segment)| self.reached.is_some() || !segment.hides_tail())
            .map(|(at, _)| at)
            .collect();
        for at in nothing_missing {
            let context = context!(self);
            let Some(segment) = self.segments.get_mut(at) else {
                continue;
            };
            match context
                .open(segment)
                .and_then(|()| context.advance(segment))
            {
                Ok(()) => {}
                Err(FillError::Repair(error)) => {
                    context.give_up(segment);
                    return Err(error);
                }
                Err(_) => context.give_up(segment),
            }
        }
        self.segments.retain(|segment| match &segment.state {
            SegmentCondition::Intact(summary) => summary.bytes > 0 || segment.is_there,
            SegmentCondition::Damaged(_) => true,
        });
        Ok(())
    }
}

impl RebuiltFile {
    pub(super) fn at(&self) -> EndPosition {
        self.summary.end()
    }
}

impl DamagedSegment {
    /// The first missing entry: after the new file and the spans that directly follow it.
    fn first_missing(&self) -> LogIndex {
        let mut at = self.at();
        for span in self.spans.iter().skip(self.next_span) {
            match span.end_index() {
                Some(index) if span.index == Some(at.index) => {
                    let offset = span.end_offset;
                    at = EndPosition { index, offset };
                }
                _ if span.starts_before(at) => {}
                _ => break,
            }
        }
        at.index
    }
}

impl RebuildContext<'_> {
    /// Checks one copied entry and appends it to the new file, unless the old file's next span already holds it.
    fn take(&self, segment: &mut SurveyedSegment, batch: &Batch) -> Result<CopyOutcome, FillError> {
        let name = segment.name;
        let is_there = segment.is_there;
        let SegmentCondition::Damaged(damaged) = &mut segment.state else {
            return Ok(CopyOutcome::Met);
        };
        let at = damaged.at();
        self.check(at, batch)?;
        if self.meets(name, damaged, at, batch)? {
            self.advance(segment)?;
            return Ok(CopyOutcome::Met);
        }
        damaged.check_end(at, batch.header())?;
        let bytes = batch.total_bytes() as u64;
        if let Some(build) = &mut damaged.build {
            let is_full =
                build.summary.bytes > 0 && build.summary.bytes + bytes > self.segment_bytes;
            if is_full && !is_there {
                return self.roll(segment);
            }
            self.write(build, &batch.parts(), std::slice::from_ref(batch))?;
        }
        self.advance(segment)?;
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

    /// Whether the next span starts with this entry. Skips spans that the copies have proved spurious.
    fn meets(
        &self,
        name: SegmentName,
        damaged: &mut DamagedSegment,
        at: EndPosition,
        batch: &Batch,
    ) -> Result<bool, FillError> {
        while let Some(span) = damaged.spans.get_mut(damaged.next_span) {
            match span.index {
                Some(index) if index > at.index => return Ok(false),
                Some(_) => {}
                None if span.offset > at.offset => return Ok(false),
                None if span.offset == at.offset && batch.header().is_internal() => {
                    return Ok(false);
                }
                None if span.offset == at.offset
                    && self.first_of(name, span)?.as_ref() == Some(batch) =>
                {
                    span.index = Some(at.index);
                    return Ok(true);
                }
                None => {}
            }
            damaged.next_span += 1;
        }
        Ok(false)
    }

    fn first_of(&self, name: SegmentName, span: &ValidSpan) -> Result<Option<Batch>, RepairError> {
        let path = self.path.join(name.log_file());
        let file = TolerantFile::new(self.shared.disk.open(&path).map_err(io_error(&path))?);
        let search = self.search(&file, name);
        let first = search.batch(&mut ScanBuffer::default(), span.start);
        Ok(first.map_err(io_error(&path))?.ok())
    }

    fn without_last(
        &self,
        name: SegmentName,
        span: ValidSpan,
    ) -> Result<Option<ValidSpan>, RepairError> {
        let path = self.path.join(name.log_file());
        let file = TolerantFile::new(self.shared.disk.open(&path).map_err(io_error(&path))?);
        let shorter = self.search(&file, name).without_last(span);
        shorter.map_err(io_error(&path))
    }

    fn search<'a>(&'a self, file: &'a dyn DiskFile, name: SegmentName) -> SpanSearch<'a> {
        SpanSearch {
            file,
            name,
            terms: self.terms,
            anchors: &[],
            ends: self.ends,
            offset_max: None,
            interval: self.interval,
        }
    }

    /// Appends the spans that follow without a gap, and installs the file once nothing is missing.
    fn advance(&self, segment: &mut SurveyedSegment) -> Result<(), FillError> {
        let name = segment.name;
        let SegmentCondition::Damaged(damaged) = &mut segment.state else {
            return Ok(());
        };
        let Some(build) = &mut damaged.build else {
            return Ok(());
        };
        while let Some(span) = damaged.spans.get(damaged.next_span) {
            let at = build.at();
            if span.index == Some(at.index) && span.offset == at.offset {
                self.copy(name, span, build)?;
                // A span falls short if it has become damaged since the survey.
                let fell_short = span.end_index().is_some_and(|end| build.at().index < end);
                damaged.is_unclear |= fell_short;
            } else if !span.starts_before(at) {
                break;
            }
            damaged.next_span += 1;
        }
        let at = build.at();
        let is_whole = match damaged.end {
            Some(end) => at.index >= end.index,
            // Valid entries after the recorded end may have been acknowledged, so the copies must reach them.
            None => {
                let is_known = self.is_end_known || !damaged.hides_tail();
                is_known && at.index >= self.durable && damaged.next_span >= damaged.spans.len()
            }
        };
        if is_whole {
            self.finish(segment)?;
        }
        Ok(())
    }
}

impl DamagedSegment {
    /// Checks that a copied entry does not overlap the next undamaged span or the next segment.
    fn check_end(&self, at: EndPosition, header: &BatchHeader) -> Result<(), FillError> {
        let span = self.spans.get(self.next_span);
        let span = span.and_then(|span| Some((span.index?, span.offset)));
        let bounds = span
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
