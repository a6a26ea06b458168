//! Looks up offsets by timestamp, using the sparse index and then a header scan.

use std::ops::{ControlFlow, Range};

use model::{Offset, Timestamp};

use super::locate::{LocatedSegment, SeekTarget};
use super::{Log, LogInner};
use crate::error::ReadLogError;
use crate::segment::scan::ScanDepth;

impl Log {
    /// Finds the first record batch between the log start and `up_to` whose largest timestamp is at least `wanted`.
    /// Returns its base offset and that timestamp; the caller finds the exact record. Blocks.
    pub fn offset_for_timestamp(
        &self,
        wanted: Timestamp,
        up_to: Offset,
    ) -> Result<Option<(Offset, Timestamp)>, ReadLogError> {
        let mut above = self.ends().first_offset;
        loop {
            let (located, up_to) = {
                let state = self.inner.state.lock();
                let located = state.locate(SeekTarget::Timestamp(wanted), above);
                (located, up_to.min(state.written.offset))
            };
            let Some(at) = located.filter(|at| at.summary.name.base_offset < up_to) else {
                return Ok(None);
            };
            let found = self.inner.find_time(&at, wanted, above..up_to);
            let found = self.inner.unless_cut(&at, found)?;
            if found.is_some() {
                return Ok(found);
            }
            if self.inner.is_cut(&at) {
                // Search again after a concurrent purge.
                above = above.max(self.ends().first_offset);
                continue;
            }
            if at.summary.end_offset <= above {
                return Ok(None);
            }
            above = at.summary.end_offset;
        }
    }
}

impl LogInner {
    /// Searches the batches of one segment that end above the start of `offsets` and not above their end.
    fn find_time(
        &self,
        at: &LocatedSegment,
        wanted: Timestamp,
        offsets: Range<Offset>,
    ) -> Result<Option<(Offset, Timestamp)>, ReadLogError> {
        let Some(opened) = self.open(at, SeekTarget::Timestamp(wanted))? else {
            return Ok(None);
        };
        let mut stopped_at = None;
        let depth = ScanDepth::Checked(&at.segment.verified);
        let walked = at.walk(&opened, depth, |visited| {
            let header = visited.header;
            let end = visited.header.end_offset();
            let is_it =
                !header.is_control() && end > offsets.start && header.max_timestamp() >= wanted;
            if is_it || end > offsets.end {
                stopped_at = Some(header);
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        })?;
        if stopped_at.is_none() && walked.at.position < opened.limit {
            return Err(at.damage_that_ended(walked));
        }
        let found = stopped_at.filter(|header| header.end_offset() <= offsets.end);
        Ok(found.map(|header| (header.base_offset(), header.max_timestamp())))
    }
}
