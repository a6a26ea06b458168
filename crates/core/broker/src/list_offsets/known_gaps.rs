//! Caches the long ranges of offsets without a record that searches have crossed, so that each is read only once.

use std::ops::Range;

use model::{Isolation, Offset, Term};
use parking_lot::Mutex;

const GAPS_MAX: usize = 16;

/// The isolation level and term for which a gap is valid. After an accepted loss, a later term may have a different
/// log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct GapScope {
    pub(super) isolation: Isolation,
    pub(super) term: Term,
}

/// A partition's known gaps, with the most recently extended one last. Gaps of the same scope never touch or overlap.
#[derive(Debug, Default)]
pub(crate) struct KnownGaps(Mutex<Vec<(GapScope, Range<Offset>)>>);

impl KnownGaps {
    /// The end of the gap that contains `from`, or `from` itself if there is none.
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
