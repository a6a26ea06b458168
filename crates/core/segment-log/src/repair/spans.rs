//! Finds the valid batches of a damaged file and their log indexes.
//!
//! A batch stores its offset and term but not its index. Before the first damage, indexes are counted from the file
//! name. After it, a run's indexes follow from any one batch whose index is known: one in the stored sparse index, the
//! first of a term or of the log, or the one at the recorded end. Otherwise only the run's offset is known until the
//! copied entries reach it.

use std::io;

use model::batch::{Batch, BatchHeader, HEADER_BYTES};
use model::{LogIndex, Offset, Term};

use super::resync::Resync;
use crate::disk::DiskFile;
use crate::recorded_ends::EndPosition;
use crate::segment::scan::{ScanBuffer, ScanCursor, checked};
use crate::segment::{IndexEntry, SegmentName};
use crate::term_table::TermTable;

/// The known position of a batch within a run.
#[derive(Clone, Copy, Debug)]
pub(super) struct RunMark {
    /// The number of batches before this one in the run.
    pub(super) nth: u64,
    pub(super) position: u64,
    pub(super) offset: Offset,
}

/// Contiguous valid batches of a file.
#[derive(Clone, Debug)]
pub(super) struct ValidRun {
    /// The index of the run's first entry; `None` while only its offset is known.
    pub(super) index: Option<LogIndex>,
    pub(super) offset: Offset,
    pub(super) end_offset: Offset,
    pub(super) count: u64,
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) marks: Vec<RunMark>,
}

impl ValidRun {
    /// The end index (exclusive), if the first index is known.
    pub(super) fn end_index(&self) -> Option<LogIndex> {
        self.index.map(|index| index.plus(self.count))
    }

    /// Whether the run starts before `at`, which makes it spurious.
    pub(super) fn starts_before(&self, at: EndPosition) -> bool {
        match self.index {
            Some(index) => index < at.index,
            None => self.offset < at.offset,
        }
    }

    /// The closest known position at or before the entry `index`, from which a scan finds that entry.
    pub(super) fn cursor_before(&self, index: LogIndex) -> Option<ScanCursor> {
        let first = self.index?;
        let nth = index.get().checked_sub(first.get())?;
        let behind = self.marks.partition_point(|mark| mark.nth <= nth);
        let mark = *self.marks.get(behind.checked_sub(1)?)?;
        Some(ScanCursor {
            index: first.plus(mark.nth),
            offset: mark.offset,
            position: mark.position,
        })
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct FoundRuns {
    pub(super) runs: Vec<ValidRun>,
    pub(super) damage: Option<FirstDamage>,
}

/// The first damage in a segment file.
#[derive(Clone, Debug)]
pub(super) struct FirstDamage {
    pub(super) byte: u64,
    pub(super) reason: String,
}

/// The input of a search for runs in one file.
pub(super) struct RunSearch<'a> {
    pub(super) file: &'a dyn DiskFile,
    pub(super) name: SegmentName,
    pub(super) terms: &'a TermTable,
    /// The entries of the stored sparse index, ascending.
    pub(super) anchors: &'a [IndexEntry],
    /// The log start and the recorded end.
    pub(super) ends: [Option<EndPosition>; 2],
    /// Upper bound on the file's offsets, if known.
    pub(super) offset_max: Option<Offset>,
    pub(super) interval: u64,
}

pub(super) struct RunStart {
    pub(super) position: u64,
    pub(super) offset: Offset,
    pub(super) index: Option<LogIndex>,
}

pub(super) struct RunStop {
    pub(super) position: u64,
    pub(super) reason: String,
    /// The bad batch's header, if it parses and continues the run.
    pub(super) header: Option<BatchHeader>,
    /// The bad batch's presumed index, if the run's indexes are known.
    pub(super) index: Option<LogIndex>,
}

impl RunSearch<'_> {
    /// Reads the whole file and returns its runs.
    pub(super) fn run(&self) -> io::Result<FoundRuns> {
        let mut found = FoundRuns::default();
        let mut window = ScanBuffer::default();
        let mut start = Some(RunStart {
            position: 0,
            offset: self.name.base_offset,
            index: Some(self.name.base_index),
        });
        while let Some(from) = start {
            let (run, stop) = self.one_run(&mut window, from)?;
            if run.count > 0 {
                found.runs.push(run);
            }
            let Some(stop) = stop else { break };
            found.damage.get_or_insert(FirstDamage {
                byte: stop.position,
                reason: stop.reason.clone(),
            });
            let last = found.runs.last();
            let resync = Resync {
                search: self,
                offset_min: last.map_or(self.name.base_offset, |run| run.end_offset),
            };
            start = resync.next_run(&mut window, &stop)?;
        }
        found.runs = consistent(found.runs);
        Ok(found)
    }

    /// Collects the valid, contiguous batches starting at `from`.
    fn one_run(
        &self,
        window: &mut ScanBuffer,
        from: RunStart,
    ) -> io::Result<(ValidRun, Option<RunStop>)> {
        let mut run = ValidRun {
            index: from.index,
            offset: from.offset,
            end_offset: from.offset,
            count: 0,
            start: from.position,
            end: from.position,
            marks: Vec::new(),
        };
        let mut before: Option<BatchHeader> = None;
        let length = self.file.length();
        while run.end < length {
            let index = run.end_index();
            let sound = self.batch(window, run.end)?;
            let sound = sound.and_then(|batch| {
                let header = *batch.header();
                match self.misfit(&header, run.end_offset, index, before) {
                    Some(reason) => Err(reason),
                    None => Ok(header),
                }
            });
            let header = match sound {
                Ok(header) => header,
                Err(reason) => {
                    let header = self.header(window, run.end)?;
                    let adjoining =
                        header.filter(|h| self.misfit(h, run.end_offset, index, before).is_none());
                    let stop = RunStop {
                        position: run.end,
                        reason,
                        header: adjoining,
                        index,
                    };
                    return Ok((run, Some(stop)));
                }
            };
            if index.is_none()
                && let Some(index) = self.known_index(&header, run.end, before)
            {
                run.index = index.get().checked_sub(run.count).map(LogIndex::new);
            }
            let due = run.marks.last();
            if due.is_none_or(|last| run.end - last.position >= self.interval) {
                run.marks.push(RunMark {
                    nth: run.count,
                    position: run.end,
                    offset: header.base_offset(),
                });
            }
            run.count += 1;
            run.end += header.total_bytes() as u64;
            run.end_offset = header.end_offset();
            before = Some(header);
        }
        Ok((run, None))
    }

    /// The run without its last batch; `None` if that leaves it empty.
    pub(super) fn without_last(&self, mut run: ValidRun) -> io::Result<Option<ValidRun>> {
        let last = run.count.saturating_sub(1);
        run.marks.retain(|mark| mark.nth < last);
        let from = run.marks.last().copied();
        let mut nth = from.map_or(0, |from| from.nth);
        let mut position = from.map_or(run.start, |from| from.position);
        let mut offset = from.map_or(run.offset, |from| from.offset);
        let mut window = ScanBuffer::default();
        while nth < last {
            let Some(header) = self.header(&mut window, position)? else {
                break;
            };
            position += header.total_bytes() as u64;
            offset = header.end_offset();
            nth += 1;
        }
        run.marks.retain(|mark| mark.nth < nth);
        run.count = nth;
        run.end = position;
        run.end_offset = offset;
        Ok((nth > 0).then_some(run))
    }

    /// The batch at `position`, or what is wrong there.
    pub(super) fn batch(
        &self,
        window: &mut ScanBuffer,
        position: u64,
    ) -> io::Result<Result<Batch, String>> {
        let length = self.file.length();
        if position >= length {
            return Ok(Err("the file ends".to_owned()));
        }
        let header = match self.header(window, position)? {
            Some(header) => header,
            None => {
                let head = window.get(self.file, position, HEADER_BYTES as u64, length)?;
                return Ok(match BatchHeader::parse(&head) {
                    _ if head.iter().all(|byte| *byte == 0) => Err("zeros".to_owned()),
                    Err(error) => Err(error.to_string()),
                    Ok(_) => Err("the batch extends past the end of the file".to_owned()),
                });
            }
        };
        let total = header.total_bytes() as u64;
        Ok(checked(window.get(self.file, position, total, length)?))
    }

    /// The header at `position`, if it parses and its batch fits into the file.
    pub(super) fn header(
        &self,
        window: &mut ScanBuffer,
        position: u64,
    ) -> io::Result<Option<BatchHeader>> {
        let length = self.file.length();
        if position >= length {
            return Ok(None);
        }
        let head = window.get(self.file, position, HEADER_BYTES as u64, length)?;
        let header = BatchHeader::parse(&head).ok();
        Ok(header.filter(|header| {
            let end = position.checked_add(header.total_bytes() as u64);
            end.is_some_and(|end| end <= length)
        }))
    }

    /// Describes a mismatch in the header fields that no checksum covers.
    fn misfit(
        &self,
        header: &BatchHeader,
        offset: Offset,
        index: Option<LogIndex>,
        before: Option<BatchHeader>,
    ) -> Option<String> {
        let found = header.base_offset();
        if found != offset {
            return Some(format!(
                "the batch has base offset {found}, the one before ends at {offset}"
            ));
        }
        let term = header.term();
        let fits = match index {
            Some(index) => term.is_some() && term == self.terms.term_at(index),
            None => {
                let least = before.and_then(|before| before.term());
                term >= least && self.term_fits(header)
            }
        };
        (!fits).then(|| format!("the batch has term {term:?}, the term table says another"))
    }

    /// Whether a batch of this term may have these offsets.
    pub(super) fn term_fits(&self, header: &BatchHeader) -> bool {
        let starts = self.terms.starts();
        let found = header.term().and_then(|term: Term| {
            let at = starts
                .binary_search_by_key(&term, |start| start.term)
                .ok()?;
            Some((
                starts.get(at)?.offset,
                starts.get(at + 1).map(|next| next.offset),
            ))
        });
        found.is_some_and(|(first, next)| {
            header.base_offset() >= first && next.is_none_or(|next| header.end_offset() <= next)
        })
    }

    /// The index of a batch, if it can be determined without counting.
    fn known_index(
        &self,
        header: &BatchHeader,
        position: u64,
        before: Option<BatchHeader>,
    ) -> Option<LogIndex> {
        let offset = header.base_offset();
        let anchor = self
            .anchors
            .binary_search_by_key(&position, |at| at.position);
        let anchor = anchor.ok().and_then(|at| self.anchors.get(at));
        if let Some(anchor) = anchor.filter(|anchor| anchor.offset == offset) {
            return Some(anchor.index);
        }
        let before = before?;
        if before.term() < header.term() {
            let starts = self.terms.starts().iter();
            let mut of_term = starts.filter(|start| Some(start.term) == header.term());
            return of_term
                .next()
                .filter(|start| start.offset == offset)
                .map(|start| start.index);
        }
        // Next to an internal entry, the offset does not determine the index.
        let is_sharp = !before.is_internal() && !header.is_internal();
        let mut ends = self.ends.iter().flatten().filter(|_| is_sharp);
        ends.find(|end| end.offset == offset).map(|end| end.index)
    }
}

/// Drops implausible runs: record bytes may look like a batch, and a misdirected write brings in foreign batches. Runs
/// with a known index take precedence.
fn consistent(runs: Vec<ValidRun>) -> Vec<ValidRun> {
    let mut kept: Vec<ValidRun> = Vec::with_capacity(runs.len());
    for run in runs {
        let Some(first) = run.index else {
            let ends = kept.last().map(|before| before.end_offset);
            if ends.is_none_or(|end| run.offset >= end) {
                kept.push(run);
            }
            continue;
        };
        let before = kept.iter().rev().find_map(ValidRun::end_index);
        if before.is_none_or(|end| first >= end) {
            while kept
                .pop_if(|other| other.index.is_none() && other.end_offset > run.offset)
                .is_some()
            {}
            kept.push(run);
        }
    }
    kept
}
