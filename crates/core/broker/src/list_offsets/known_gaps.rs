//! The long runs of offsets without a record that searches have passed in a partition, so that each is read once.

use std::ops::Range;

use model::{Isolation, Offset, Term};
use parking_lot::Mutex;

const GAPS_MAX: usize = 16;

/// For whom a gap holds. A later term may have another log, after an accepted loss.
pub(super) type GapScope = (Isolation, Term);

/// The gap that was extended last comes last. Those of one scope do not touch.
#[derive(Debug, Default)]
pub(crate) struct KnownGaps(Mutex<Vec<(GapScope, Range<Offset>)>>);

impl KnownGaps {
    /// The end of the gap at `from`, or else `from`.
    pub(super) fn skip(&self, scope: GapScope, from: Offset) -> Offset {
        let gaps = self.0.lock();
        let found = gaps
            .iter()
            .find(|(of, gap)| *of == scope && gap.contains(&from));
        found.map_or(from, |(_, gap)| gap.end)
    }

    pub(super) fn add(&self, scope: GapScope, mut new: Range<Offset>) {
        let mut gaps = self.0.lock();
        gaps.retain(|(of, gap)| {
            let touches = *of == scope && gap.start <= new.end && new.start <= gap.end;
            if touches {
                new = new.start.min(gap.start)..new.end.max(gap.end);
            }
            !touches
        });
        if gaps.len() == GAPS_MAX {
            gaps.remove(0);
        }
        gaps.push((scope, new));
    }
}
