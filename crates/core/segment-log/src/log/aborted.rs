//! Finds the aborted ranges that overlap a read. A missed range would make aborted records look committed, so the
//! lookup fails whenever it cannot be sure that it has found them all.

use std::ops::Range;
use std::sync::Arc;

use model::{AbortedRange, Offset};

use super::locate::{LocatedSegment, SeekTarget};
use super::{Log, LogInner};
use crate::error::{ReadFromError, ReadLogError};
use crate::segment::SparseIndex;

impl Log {
    /// The aborted ranges that overlap `offsets`, which must lie below the last stable offset. Blocks.
    pub fn aborted_ranges(
        &self,
        offsets: Range<Offset>,
    ) -> Result<Vec<AbortedRange>, ReadFromError> {
        'again: loop {
            let (mut found, sealed) = self.locate_aborted(&offsets)?;
            for at in sealed {
                let index = self.inner.whole_index(&at).map(Some);
                match self.inner.unless_cut(&at, index)? {
                    Some(index) => found.extend(index.aborted.overlapping(&offsets)),
                    None => continue 'again,
                }
            }
            return Ok(by_first_offset(found));
        }
    }

    /// Like [`Log::aborted_ranges`], but `None` where that would block or fail.
    pub fn cached_aborted_ranges(&self, offsets: Range<Offset>) -> Option<Vec<AbortedRange>> {
        let (mut found, sealed) = self.locate_aborted(&offsets).ok()?;
        for at in sealed {
            let index = at.is_open().then(|| at.segment.index())??;
            if index.damaged_at.is_some() {
                return None;
            }
            found.extend(index.aborted.overlapping(&offsets));
        }
        Some(by_first_offset(found))
    }

    /// Returns the active segment's overlapping ranges, and the sealed segments that may hold more.
    fn locate_aborted(
        &self,
        offsets: &Range<Offset>,
    ) -> Result<(Vec<AbortedRange>, Vec<LocatedSegment>), ReadFromError> {
        let state = self.inner.state.lock();
        let wanted = offsets.start;
        let log_start = state.offset_after_start();
        if wanted < log_start {
            return Err(ReadFromError::BelowLogStart { wanted, log_start });
        }
        let passed = state
            .sealed
            .partition_point(|it| it.summary.end_offset <= wanted);
        let sealed = (state.sealed.range(passed..))
            .filter(|it| {
                it.summary
                    .aborted_from
                    .is_some_and(|from| from < offsets.end)
            })
            .filter_map(|it| {
                state.locate(SeekTarget::Index(it.summary.name.base_index), Offset::ZERO)
            });
        let active = state
            .active
            .iter()
            .flat_map(|it| it.index.aborted.overlapping(offsets));
        Ok((active.collect(), sealed.collect()))
    }
}

/// Sorts the ranges by first offset, because some Kafka clients rely on that order.
fn by_first_offset(mut ranges: Vec<AbortedRange>) -> Vec<AbortedRange> {
    ranges.sort_unstable_by_key(|range| range.first_offset);
    ranges
}

impl LogInner {
    /// Returns a sealed segment's index. Fails if damage ended the rebuilding of the index, which may then lack aborted
    /// ranges.
    fn whole_index(&self, at: &LocatedSegment) -> Result<Arc<SparseIndex>, ReadLogError> {
        self.shared.used(&at.segment);
        // Try the index in memory first: the file of a segment that was just sealed may not exist yet.
        let index = match at.segment.index() {
            Some(index) => index,
            None => {
                let opened =
                    at.segment
                        .open_sealed(&*self.shared.disk, &at.summary, &at.terms, at.interval);
                let open = opened.map_err(|error| at.io(error))?;
                if open.handle.is_new {
                    self.shared.opened(&at.segment);
                }
                open.index
            }
        };
        match index.damaged_at {
            Some(byte) => Err(at.damage(byte, "its transaction markers cannot be read".to_owned())),
            None => Ok(index),
        }
    }
}
