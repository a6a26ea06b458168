//! Looks up offsets by timestamp, using the sparse index and then a header scan.

use std::ops::ControlFlow;

use model::{Offset, Timestamp};

use super::Log;
use super::locate::SeekTarget;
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
            let Some(at) = located.filter(|at| at.facts.name.base_offset < up_to) else {
                return Ok(None);
            };
            let mut found = None;
            let outcome = self
                .inner
                .open(&at, SeekTarget::Timestamp(wanted))
                .and_then(|opened| {
                    let Some(opened) = opened else { return Ok(()) };
                    let depth = ScanDepth::Checked(&at.segment.verified);
                    let walked = self.inner.walk(&at, &opened, depth, |visited| {
                        let header = visited.header;
                        if header.end_offset() > up_to {
                            return ControlFlow::Break(());
                        }
                        let is_it = !header.is_control()
                            && header.end_offset() > above
                            && header.max_timestamp() >= wanted;
                        if is_it {
                            found = Some((header.base_offset(), header.max_timestamp()));
                            return ControlFlow::Break(());
                        }
                        ControlFlow::Continue(())
                    })?;
                    match walked.bad {
                        Some(reason) => Err(self.inner.damage(&at, walked.at.position, reason)),
                        None => Ok(()),
                    }
                });
            self.inner.unless_cut(&at, outcome)?;
            if found.is_some() {
                return Ok(found);
            }
            if self.inner.is_cut(&at) {
                // Search again after a concurrent purge.
                above = above.max(self.ends().first_offset);
                continue;
            }
            if at.facts.end_offset <= above {
                return Ok(None);
            }
            above = at.facts.end_offset;
        }
    }
}
