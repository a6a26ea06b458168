//! Finds the valid batches of a damaged file and their log indexes.
//!
//! A batch stores its offset and term but not its index. Before the first damage, indexes are counted from the file
//! name. After it, a span's indexes follow from any one batch whose index is known: one in the stored sparse index, the
//! first of a term or of the log, or the one at the recorded end. Otherwise only the span's offset is known until the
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

/// The known position of a batch within a span.
#[derive(Clone, Copy, Debug)]
pub(super) struct SpanPosition {
    /// The number of batches before this one in the span.
    pub(super) nth: u64,
    pub(super) position: u64,
    pub(super) offset: Offset,
}

/// A span: contiguous valid batches of a file.
#[derive(Clone, Debug)]
pub(super) struct ValidSpan {
    /// The index of the span's first entry; `None` while only its offset is known.
    pub(super) index: Option<LogIndex>,
    pub(super) offset: Offset,
    pub(super) end_offset: Offset,
    pub(super) count: u64,
    pub(super) start: u64,
    pub(super) end: u64,
    /// The positions of some of the batches, ascending, like a sparse index.
    pub(super) positions: Vec<SpanPosition>,
}

impl ValidSpan {
    /// The end index (exclusive), if the first index is known.
    pub(super) fn end_index(&self) -> Option<LogIndex> {
        self.index.map(|index| index.plus(self.count))
    }

    /// Whether the span starts before `at`, which makes it spurious.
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
        let after = self.positions.partition_point(|known| known.nth <= nth);
        let known = *self.positions.get(after.checked_sub(1)?)?;
        Some(ScanCursor {
            index: first.plus(known.nth),
            offset: known.offset,
            position: known.position,
        })
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct FoundSpans {
    pub(super) spans: Vec<ValidSpan>,
    pub(super) damage: Option<FirstDamage>,
}

/// The first damage in a segment file.
#[derive(Clone, Debug)]
pub(super) struct FirstDamage {
    pub(super) byte: u64,
    pub(super) reason: String,
}

/// The input of a search for spans in one file.
pub(super) struct SpanSearch<'a> {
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

pub(super) struct SpanStart {
    pub(super) position: u64,
    pub(super) offset: Offset,
    pub(super) index: Option<LogIndex>,
}

pub(super) struct SpanStop {
    pub(super) position: u64,
    pub(super) reason: String,
    /// The bad batch's header, if it parses and continues the span.
    pub(super) header: Option<BatchHeader>,
    /// The bad batch's presumed index, if the span's indexes are known.
    pub(super) index: Option<LogIndex>,
}

impl SpanSearch<'_> {
    /// Reads the whole file and returns its spans.
    pub(super) fn find_all(&self) -> io::Result<FoundSpans> {
        let mut found = FoundSpans::default();
        let mut buffer = ScanBuffer::default();
        let mut start = Some(SpanStart {
            position: 0,
            offset: self.name.base_offset,
            index: Some(self.name.base_index),
        });
        while let Some(from) = start {
            let (span, stop) = self.one_span(&mut buffer, from)?;
            if span.count > 0 {
                found.spans.push(span);
            }
            let Some(stop) = stop else { break };
            found.damage.get_or_insert(FirstDamage {
                byte: stop.position,
                reason: stop.reason.clone(),
            });
            let last = found.spans.last();
            let resync = Resync {
                search: self,
                offset_min: last.map_or(self.name.base_offset, |span| span.end_offset),
            };
            start = resync.next_span(&mut buffer, &stop)?;
        }
        found.spans = consistent(found.spans);
        Ok(found)
    }

    /// Collects the valid, contiguous batches starting at `from`.
    fn one_span(
        &self,
        buffer: &mut ScanBuffer,
        from: SpanStart,
    ) -> io::Result<(ValidSpan, Option<SpanStop>)> {
        let mut span = ValidSpan {
            index: from.index,
            offset: from.offset,
            end_offset: from.offset,
            count: 0,
            start: from.position,
            end: from.position,
            positions: Vec::new(),
        };
        let mut before: Option<BatchHeader> = None;
        let length = self.file.length();
        while span.end < length {
            let index = span.end_index();
            let sound = self.batch(buffer, span.end)?;
            let sound = sound.and_then(|batch| {
                let header = *batch.header();
                match self.misfit(&header, span.end_offset, index, before) {
                    Some(reason) => Err(reason),
                    None => Ok(header),
                }
            });
            let header = match sound {
                Ok(header) => header,
                Err(reason) => {
                    let header = self.header(buffer, span.end)?;
                    let adjoining =
                        header.filter(|h| self.misfit(h, span.end_offset, index, before).is_none());
                    let stop = SpanStop {
                        position: span.end,
                        reason,
                        header: adjoining,
                        index,
                    };
                    return Ok((span, Some(stop)));
                }
            };
            if index.is_none()
                && let Some(index) = self.known_index(&header, span.end, before)
            {
                span.index = index.get().checked_sub(span.count).map(LogIndex::new);
            }
            let due = span.positions.last();
            if due.is_none_or(|last| span.end - last.position >= self.interval) {
                span.positions.push(SpanPosition {
                    nth: span.count,
                    position: span.end,
                    offset: header.base_offset(),
                });
            }
            span.count += 1;
            span.end += header.total_bytes() as u64;
            span.end_offset = header.end_offset();
            before = Some(header);
        }
        Ok((span, None))
    }

    /// The span without its last batch; `None` if that leaves it empty.
    pub(super) fn without_last(&self, mut span: ValidSpan) -> io::Result<Option<ValidSpan>> {
        let last = span.count.saturating_sub(1);
        span.positions.retain(|known| known.nth < last);
        let from = span.positions.last().copied();
        let mut nth = from.map_or(0, |from| from.nth);
        let mut position = from.map_or(span.start, |from| from.position);
        let mut offset = from.map_or(span.offset, |from| from.offset);
        let mut buffer = ScanBuffer::default();
        while nth < last {
            let Some(header) = self.header(&mut buffer, position)? else {
                break;
            };
            position += header.total_bytes() as u64;
            offset = header.end_offset();
            nth += 1;
        }
        span.positions.retain(|known| known.nth < nth);
        span.count = nth;
        span.end = position;
        span.end_offset = offset;
        Ok((nth > 0).then_some(span))
    }

    /// The batch at `position`, or what is wrong there.
    pub(super) fn batch(
        &self,
        buffer: &mut ScanBuffer,
        position: u64,
    ) -> io::Result<Result<Batch, String>> {
        let length = self.file.length();
        if position >= length {
            return Ok(Err("the file ends".to_owned()));
        }
        let header = match self.header(buffer, position)? {
            Some(header) => header,
            None => {
                let head = buffer.get(self.file, position, HEADER_BYTES as u64, length)?;
                return Ok(match BatchHeader::parse(&head) {
                    _ if head.iter().all(|byte| *byte == 0) => Err("zeros".to_owned()),
                    Err(error) => Err(error.to_string()),
                    Ok(_) => Err("the batch extends past the end of the file".to_owned()),
                });
            }
        };
        let total = header.total_bytes() as u64;
        let bytes = buffer.get(self.file, position, total, length)?;
        Ok(checked(bytes).map_err(|error| error.to_string()))
    }

    /// The header at `position`, if it parses and its batch fits into the file.
    pub(super) fn header(
        &self,
        buffer: &mut ScanBuffer,
        position: u64,
    ) -> io::Result<Option<BatchHeader>> {
        let length = self.file.length();
        if position >= length {
            return Ok(None);
        }
        let head = buffer.get(self.file, position, HEADER_BYTES as u64, length)?;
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

/// Drops implausible spans: record bytes may look like a batch, and a misdirected write brings in foreign batches.
/// Spans with a known index take precedence.
fn consistent(spans: Vec<ValidSpan>) -> Vec<ValidSpan> {
    let mut kept: Vec<ValidSpan> = Vec::with_capacity(spans.len());
    for span in spans {
        let Some(first) = span.index else {
            let ends = kept.last().map(|before| before.end_offset);
            if ends.is_none_or(|end| span.offset >= end) {
                kept.push(span);
            }
            continue;
        };
        let before = kept.iter().rev().find_map(ValidSpan::end_index);
        if before.is_none_or(|end| first >= end) {
            while kept
                .pop_if(|other| other.index.is_none() && other.end_offset > span.offset)
                .is_some()
            {}
            kept.push(span);
        }
    }
    kept
}
