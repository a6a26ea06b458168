//! The entries that take the place of lost ones.
//!
//! Lost offsets become a batch without records, as Kafka's compaction leaves them, which consumers skip. Lost indexes
//! become blank entries, so that later segments and checkpoints keep theirs. The first is the caller's membership
//! entry, in case that was lost.

use std::ops::Range;

use model::batch::control::{self, ControlKind};
use model::batch::{Batch, OFFSETS_PER_BATCH_MAX};
use model::{LogIndex, Offset, Term, Timestamp};

use crate::term_table::TermTable;

/// Consecutive entries that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostEntries {
    /// The first of them.
    pub first: LogIndex,
    /// How many they are. An estimate if their file has several gaps.
    pub count: u64,
    /// The offsets of their records.
    pub offsets: Range<Offset>,
}

/// Lost entries and their replacement.
#[derive(Clone, Debug)]
pub(super) struct LogGap {
    pub(super) lost: LostEntries,
    /// The number of replacements. At the end of a log it is below that of the lost entries.
    pub(super) fillers: u64,
    /// The size of the damage in the file.
    pub(super) bytes: u64,
    /// The terms of the entries before and after it.
    pub(super) terms: (Term, Term),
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
            terms: (Term::ZERO, Term::MAX),
        }
    }

    /// How many batches its offsets need.
    pub(super) fn batches(&self) -> u64 {
        let Range { start, end } = self.lost.offsets;
        end.since(start).div_ceil(OFFSETS_PER_BATCH_MAX.into())
    }

    /// Its replacements. They have the terms of the `old` table where those fit.
    pub(super) fn fill<'a>(
        &'a self,
        members: &'a Batch,
        old: &'a TermTable,
    ) -> impl Iterator<Item = Batch> + 'a {
        let internal = self.fillers.saturating_sub(self.batches());
        let Range { mut start, end } = self.lost.offsets;
        let (before, after) = self.terms;
        (0..self.fillers).map(move |nth| {
            let mut batch = match nth {
                _ if nth >= internal => {
                    Batch::without_records(u32::try_from(end.since(start)).unwrap_or(u32::MAX))
                }
                0 => members.clone(),
                _ => control::encode(ControlKind::Blank, &[], Timestamp::from_millis(0)),
            };
            let index = self.lost.first.plus(nth);
            // Only a group's first entry precedes all elections.
            let least = Term::new(index.get().min(1)).unwrap_or(Term::ZERO);
            let term = old.term_at(index).unwrap_or(least);
            batch.stamp(start, term.max(before).min(after));
            start = batch.header().end_offset();
            batch
        })
    }
}
