//! Reads all files of a log, and decides which entries are lost. As in recovery, bad bytes above the recorded end are
//! a torn tail.
//!
//! A batch stores its offset but not its index. So the number of entries in a file's gaps follows from the next file's
//! name, or from the recorded end.

use std::path::Path;

use model::batch::Batch;
use model::{LogId, LogIndex, Offset, Term};

use super::gap::LogGap;
use super::log::{LogSalvage, SalvagedSegment};
use super::scan::{SalvageScan, SegmentPiece};
use super::{FileFault, SalvageDirectory, SalvageError, read_or_lost};
use crate::recorded_ends::EndPosition;
use crate::segment::SegmentName;
use crate::start_file::{START_FILE, StoredLogStart};
use crate::term_table::{TERM_FILE, TermTable};

/// Limits the read of the start file and the term table, in bytes.
const SMALL_FILE_BYTES_MAX: usize = 64 << 20;

/// A log being read.
struct LogSurvey {
    log: LogSalvage,
    has_terms: bool,
    /// Whether the recorded end may be outdated or missing.
    is_end_lost: bool,
    term: Term,
}

impl SalvageDirectory {
    /// Verifies the whole log at `path`, which need not exist. `snapshot` is the last entry and the end offset of its
    /// snapshot, and `members` an entry that names its sole replica. Blocks.
    pub fn survey(
        &self,
        path: &Path,
        snapshot: Option<(LogId, Offset)>,
        members: Batch,
    ) -> Result<LogSalvage, SalvageError> {
        let mut log = LogSalvage::empty(self, path, members)?;
        let mut names = SegmentName::among(log.files.iter());
        let has_terms = log.read_terms(&names)?;
        log.read_start(snapshot, names.first())?;
        let first = log.first();
        SegmentName::take_purged(&mut names, first.index);
        log.end = names.first().map_or(first, |name| name.base().min(first));
        let mut survey = LogSurvey {
            log,
            has_terms,
            is_end_lost: self.ends.is_incomplete,
            term: Term::ZERO,
        };
        survey.read_segments(&names)?;
        let mut log = survey.log;
        if log.end.index < first.index {
            // The segments end below the log start: an interrupted reset has left them.
            log.segments = Vec::new();
            log.end = first;
        }
        log.assign_terms();
        Ok(log)
    }
}

impl LogSalvage {
    /// Reads the term table, and returns whether it is intact.
    fn read_terms(&mut self, names: &[SegmentName]) -> Result<bool, SalvageError> {
        let file = self.path.join(TERM_FILE);
        let reason = match read_or_lost(&*self.disk, &file, SMALL_FILE_BYTES_MAX)? {
            Some(Ok(bytes)) => match TermTable::decode(&bytes) {
                Ok(terms) => {
                    self.old_terms = terms;
                    return Ok(true);
                }
                Err(error) => error.to_string(),
            },
            Some(Err(reason)) => reason,
            None if names.is_empty() => return Ok(false),
            None => "the file is missing".to_owned(),
        };
        self.faults.push(FileFault::new(file, reason));
        Ok(false)
    }

    /// Determines the log start. It is never before the snapshot, because a starting broker completes an interrupted
    /// purge.
    fn read_start(
        &mut self,
        snapshot: Option<(LogId, Offset)>,
        first_segment: Option<&SegmentName>,
    ) -> Result<(), SalvageError> {
        let file = self.path.join(START_FILE);
        let decode = |bytes: Vec<u8>| StoredLogStart::decode(&bytes).map_err(|it| it.to_string());
        let stored = read_or_lost(&*self.disk, &file, SMALL_FILE_BYTES_MAX)?;
        self.start = snapshot.map(|(purged, offset)| StoredLogStart { purged, offset });
        let last_purged = first_segment.and_then(|name| name.base_index.previous());
        match stored.map(|bytes| bytes.and_then(decode)) {
            Some(Ok(stored)) => {
                let later = self
                    .start
                    .filter(|it| it.purged.index > stored.purged.index);
                self.start = later.or(Some(stored));
            }
            Some(Err(reason)) => {
                self.faults.push(FileFault::new(file, reason));
                let before_segment = first_segment.zip(last_purged).map(|(name, index)| {
                    let term = self.old_terms.term_at(index).unwrap_or(Term::ZERO);
                    let purged = LogId { term, index };
                    let offset = name.base_offset;
                    StoredLogStart { purged, offset }
                });
                self.start = self.start.or(before_segment);
            }
            None if self.start.is_some() && (last_purged.is_some() || first_segment.is_none()) => {
                self.faults
                    .push(FileFault::new(file, "the file is missing"));
            }
            None => {}
        }
        Ok(())
    }
}

impl LogSurvey {
    fn read_segments(&mut self, names: &[SegmentName]) -> Result<(), SalvageError> {
        for (at, name) in names.iter().enumerate() {
            if self.log.end != name.base() {
                if self.is_above_recorded_end(self.log.end.index) && !self.is_end_lost {
                    return Ok(());
                }
                self.add_missing(Some(name.base()))?;
            }
            if !self.read_segment(*name, names.get(at + 1).map(|next| next.base()))? {
                return Ok(());
            }
        }
        match self.is_above_recorded_end(self.log.end.index) {
            true => Ok(()),
            false => self.add_missing(None),
        }
    }

    fn is_above_recorded_end(&self, index: LogIndex) -> bool {
        let needed = self
            .log
            .recorded
            .filter(|end| end.index > self.log.first().index);
        needed.is_none_or(|end| end.index <= index)
    }

    /// Adds a segment that replaces a missing file, for the entries up to `next` or up to the recorded end.
    fn add_missing(&mut self, next: Option<EndPosition>) -> Result<(), SalvageError> {
        let name = SegmentName::at(self.log.end);
        let file = self.log.path.join(name.log_file());
        self.log
            .faults
            .push(FileFault::new(file, "the file is missing"));
        self.add_damaged(name, Vec::new(), name.base_offset, true, next)
    }

    /// Scans a segment and adds it to the log. Returns false if the log ends in this segment.
    fn read_segment(
        &mut self,
        name: SegmentName,
        next: Option<EndPosition>,
    ) -> Result<bool, SalvageError> {
        let file = self.log.path.join(name.log_file());
        let io = SalvageError::at(&file);
        let source = self.log.source(name).map_err(&io)?;
        let terms = self.has_terms.then_some(&self.log.old_terms);
        let recorded = self.log.recorded.filter(|_| !self.is_end_lost);
        let offset_max = next.or(recorded).map(|end| end.offset);
        let mut scan = SalvageScan::new(source, name, self.term, terms, offset_max);
        let mut first_bad = None;
        let mut is_torn = false;
        loop {
            scan.take_valid().map_err(&io)?;
            if scan.rest() == 0 && scan.position > 0 {
                break;
            }
            let bad = scan.position;
            let may_be_torn = scan.index.is_some_and(|it| self.is_above_recorded_end(it));
            let goes_on = (self.is_end_lost || !may_be_torn)
                && (scan.take_corrected().map_err(&io)? || scan.skip_damage().map_err(&io)?);
            is_torn = may_be_torn && !goes_on && (next.is_none() || !self.is_end_lost);
            first_bad = first_bad.or((!is_torn).then_some(bad));
            if !goes_on {
                break;
            }
        }
        let has_rest = scan.rest() > 0;
        let offset = scan.offset;
        let index = scan.index;
        let ends_in_garbage = scan.is_at_garbage().map_err(&io)?;
        self.term = scan.term;
        let pieces = scan.pieces;
        if let Some(byte) = first_bad {
            let reason = format!("damaged or cut short at byte {byte}");
            self.log.faults.push(FileFault::new(file, reason));
        }
        let Some(index) = index.filter(|_| is_torn || !has_rest && !pieces.is_empty()) else {
            let ends_in_gap = ends_in_garbage || next.is_some() && has_rest || index.is_some();
            self.add_damaged(name, pieces, offset, ends_in_gap, next)?;
            return Ok(next.is_some());
        };
        self.log.end = EndPosition { index, offset };
        if !pieces.is_empty() {
            self.log.segments.push(SalvagedSegment {
                name,
                pieces,
                is_changed: first_bad.is_some(),
                has_rest,
            });
        }
        Ok(!is_torn || next == Some(self.log.end))
    }

    /// Adds a damaged segment, and sizes its gaps so that it reaches `next`, or else the recorded end. `offset` is the
    /// end offset of `pieces`.
    fn add_damaged(
        &mut self,
        name: SegmentName,
        mut pieces: Vec<SegmentPiece>,
        offset: Offset,
        ends_in_gap: bool,
        next: Option<EndPosition>,
    ) -> Result<(), SalvageError> {
        let end = next.or(self.log.recorded).unwrap_or(name.base());
        if ends_in_gap || offset < end.offset {
            let gap = LogGap::new(offset..end.offset.max(offset), u64::MAX);
            pieces.push(SegmentPiece::Gap(gap));
        }
        let found = name
            .base_index
            .plus(pieces.iter().map(SegmentPiece::count).sum());
        let needed = count_gaps(name, &mut pieces, end.index.since(found), next.is_some());
        if next.is_some_and(|next| found.plus(needed) > next.index || offset > next.offset) {
            return Err(SalvageError::Contradiction {
                file: self.log.path.join(name.log_file()),
                reason: format!(
                    "it overlaps the segment that starts at offset {}",
                    end.offset
                ),
            });
        }
        let mut pieces = number_gaps(name, pieces, self.log.first());
        if let (None, Some(SegmentPiece::Gap(last))) = (next, pieces.last_mut()) {
            // No later file depends on these indexes, so add no more replacements than the offsets need.
            last.fillers = last.fillers.min(last.batches() + 1);
        }
        self.log.end = EndPosition {
            index: name
                .base_index
                .plus(pieces.iter().map(SegmentPiece::count).sum()),
            offset: offset.max(end.offset),
        };
        if !pieces.is_empty() {
            self.log.segments.push(SalvagedSegment {
                name,
                pieces,
                is_changed: true,
                has_rest: false,
            });
        }
        Ok(())
    }
}

/// Divides `missing` entries among the gaps, and returns the minimum number that the gaps need. Unless `is_exact`,
/// `missing` is only a lower bound.
fn count_gaps(name: SegmentName, pieces: &mut [SegmentPiece], missing: u64, is_exact: bool) -> u64 {
    let gaps = pieces
        .iter_mut()
        .enumerate()
        .filter_map(|(at, piece)| match piece {
            SegmentPiece::Gap(gap) => {
                // A gap at index zero needs an extra entry for the group's membership.
                gap.fillers =
                    gap.batches() + u64::from(at == 0 && name.base_index == LogIndex::ZERO);
                Some(gap)
            }
            _ => None,
        });
    let mut gaps: Vec<_> = gaps.collect();
    let needed = gaps.iter().map(|gap| gap.fillers).sum();
    let mut left = missing.saturating_sub(needed);
    for gap in gaps.iter_mut().filter(|gap| gap.fillers == 0) {
        gap.fillers = u64::from(left > 0 || !is_exact && gap.bytes < u64::MAX);
        left = left.saturating_sub(1);
    }
    if let Some(largest) = gaps.iter_mut().max_by_key(|gap| gap.bytes) {
        largest.fillers += left;
    }
    needed
}

/// Gives the gaps their indexes, drops empty ones, and divides one that spans the log's first entry.
fn number_gaps(
    name: SegmentName,
    pieces: Vec<SegmentPiece>,
    first: EndPosition,
) -> Vec<SegmentPiece> {
    let mut index = name.base_index;
    let mut numbered = Vec::new();
    for piece in pieces {
        let start = index;
        let count = piece.count();
        index = index.plus(count);
        let SegmentPiece::Gap(gap) = piece else {
            numbered.push(piece);
            continue;
        };
        let offsets = gap.lost.offsets.clone();
        let (at, offset) = match start < first.index && first.index < index {
            true => (first.index, first.offset.clamp(offsets.start, offsets.end)),
            false => (index, offsets.end),
        };
        for (from, to, offsets) in [
            (start, at, offsets.start..offset),
            (at, index, offset..offsets.end),
        ] {
            let mut part = LogGap::new(offsets, gap.bytes);
            part.fillers = to.since(from);
            part.lost.first = from;
            part.lost.count = part.fillers;
            numbered.extend((part.fillers > 0).then_some(SegmentPiece::Gap(part)));
        }
    }
    numbered
}

impl SegmentPiece {
    /// The number of entries in the piece.
    pub(super) fn count(&self) -> u64 {
        match self {
            Self::Valid { count, .. } => *count,
            Self::Made(_) => 1,
            Self::Gap(gap) => gap.fillers,
        }
    }
}
