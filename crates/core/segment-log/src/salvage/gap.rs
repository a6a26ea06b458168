//! Builds the entries that replace lost ones.
//!
//! Lost offsets become a batch without records, which consumers skip, like those that Kafka's compaction leaves. Lost
//! indexes become blank entries, so that later segments and checkpoints keep their indexes. The first of these is the
//! caller's membership entry instead, in case the original was lost. Transaction markers that the caller adds take the
//! first offsets of a gap.

use std::ops::Range;

use model::batch::control::{self, ControlKind};
use model::batch::{Batch, OFFSETS_PER_BATCH_MAX};
use model::{LogIndex, Offset, Term, Timestamp};

use super::log::SalvagedSegment;
use super::scan::SegmentPiece;
use crate::term_table::TermTable;

/// Consecutive entries that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostEntries {
    /// The index of the first lost entry.
    pub first: LogIndex,
    /// The number of lost entries. This is an estimate if their file has several gaps.
    pub count: u64,
    /// The offsets of the lost records.
    pub offsets: Range<Offset>,
}

/// Lost entries and their replacement.
#[derive(Clone, Debug)]
pub(super) struct LogGap {
    pub(super) lost: LostEntries,
    /// The number of replacement entries. At the end of a log it may be less than the number of lost entries.
    pub(super) fillers: u64,
    /// The size of the damage in the file, in bytes; `u64::MAX` if it extends to the end of the segment.
    pub(super) bytes: u64,
    /// The term of the entry before the gap.
    pub(super) term_before: Term,
    /// The term of the entry after the gap.
    pub(super) term_after: Term,
    markers: Vec<Batch>,
}

impl LogGap {
    /// A gap whose indexes are not known yet.
    pub(super) fn new(offsets: Range<Offset>, bytes: u64) -> Self {
        Self {
            lost: LostEntries {
                first: LogIndex::ZERO,
                count: 0,
                offsets,
            },
            fillers: 0,
            bytes,
            term_before: Term::ZERO,
            term_after: Term::MAX,
            markers: Vec::new(),
        }
    }

    /// The number of batches, markers included, that are needed to cover the gap's offsets.
    pub(super) fn batches(&self) -> u64 {
        self.batches_with(self.markers.len() as u64)
    }

    fn batches_with(&self, markers: u64) -> u64 {
        let Range { start, end } = self.lost.offsets;
        markers + (end.since(start.plus(markers))).div_ceil(OFFSETS_PER_BATCH_MAX.into())
    }

    /// Whether the gap has more indexes than it needs. A gap at index zero needs an extra one for the group's
    /// membership entry.
    fn has_spare_index(&self) -> bool {
        self.fillers > self.batches().max(1) + u64::from(self.lost.first == LogIndex::ZERO)
    }

    /// The gap's replacement entries. Each takes its term from the `old` table, clamped to the terms of the gap's
    /// neighbours.
    pub(super) fn fill<'a>(
        &'a self,
        members: &'a Batch,
        old: &'a TermTable,
    ) -> impl Iterator<Item = Batch> + 'a {
        let internal = self.fillers.saturating_sub(self.batches());
        let Range { mut start, end } = self.lost.offsets;
        let mut markers = self.markers.iter().cloned();
        (0..self.fillers).map(move |nth| {
            let mut batch = match nth {
                _ if nth >= internal => markers.next().unwrap_or_else(|| {
                    Batch::without_records(u32::try_from(end.since(start)).unwrap_or(u32::MAX))
                }),
                0 => members.clone(),
                _ => control::encode(ControlKind::Blank, &[], Timestamp::from_millis(0)),
            };
            let index = self.lost.first.plus(nth);
            // Only a group's first entry precedes all elections and has term 0.
            let least = Term::new(index.get().min(1)).unwrap_or(Term::ZERO);
            let term = old.term_at(index).unwrap_or(least);
            batch.stamp(start, term.max(self.term_before).min(self.term_after));
            start = batch.header().end_offset();
            batch
        })
    }
}

/// Adds a transaction marker to the segment's last gap that begins within `among` and has a free offset and index, and
/// returns the marker's offset. The division of indexes among gaps is an estimate, so one gap may take a spare index
/// from another. Gaps below `first` are purged and are not used.
pub(super) fn add_marker(
    segment: &mut SalvagedSegment,
    first: LogIndex,
    marker: &Batch,
    among: &Range<Offset>,
) -> Option<Offset> {
    let mut gaps = Vec::from_iter(segment.pieces.iter_mut().filter_map(|piece| match piece {
        SegmentPiece::Gap(gap) if gap.lost.first >= first => Some(gap),
        _ => None,
    }));
    let (at, offset, donor) = gaps.iter().enumerate().rev().find_map(|(at, gap)| {
        let offsets = &gap.lost.offsets;
        let markers = gap.markers.len() as u64;
        let offset = offsets.start.plus(markers);
        if offsets.start < among.start || offset >= among.end.min(offsets.end) {
            return None;
        }
        let donor = match gap.batches_with(markers + 1) <= gap.fillers {
            true => at,
            false => gaps.iter().position(|other| other.has_spare_index())?,
        };
        Some((at, offset, donor))
    })?;
    gaps[at].markers.push(marker.clone());
    gaps[at].fillers += 1;
    gaps[at].lost.count += 1;
    gaps[donor].fillers -= 1;
    gaps[donor].lost.count -= 1;
    let mut index = segment.name.base_index;
    for piece in &mut segment.pieces {
        if let SegmentPiece::Gap(gap) = piece {
            gap.lost.first = index;
        }
        index = index.plus(piece.count());
    }
    Some(offset)
}
