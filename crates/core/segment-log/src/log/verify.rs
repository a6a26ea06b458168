//! The scrub: reads sealed segments in full and verifies them.

use std::ops::{ControlFlow, Range};
use std::path::PathBuf;

use model::{LogIndex, Offset};

use super::Log;
use super::locate::{LocatedSegment, SeekTarget};
use crate::error::ReadLogError;
use crate::segment::scan::{ScanCursor, ScanDepth};

/// Damage that a scrub has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentDamage {
    /// The segment's file, relative to the data directory.
    pub file: PathBuf,
    /// Where the first bad batch starts.
    pub byte: u64,
    /// A description of the damage.
    pub reason: String,
    /// The entries that may be unreadable: all those of the segment.
    pub missing: Range<LogIndex>,
}

impl Log {
    /// Verifies every checksum, offset and term of the sealed segments that start in `bases`. Damage is returned in the
    /// list; only I/O failures are errors. Blocks for a long time.
    pub fn verify(&self, bases: Range<LogIndex>) -> Result<Vec<SegmentDamage>, ReadLogError> {
        let mut found = Vec::new();
        for info in self.segments() {
            if info.sealed && bases.contains(&info.base_index) {
                found.extend(self.verify_one(info.base_index)?);
            }
        }
        Ok(found)
    }

    fn verify_one(&self, base: LogIndex) -> Result<Option<SegmentDamage>, ReadLogError> {
        let located = self
            .inner
            .state
            .lock()
            .locate(SeekTarget::Index(base), Offset::ZERO);
        let Some(at) = located.filter(|at| at.summary.name.base_index == base) else {
            return Ok(None);
        };
        // Sealed in memory but not fully written yet.
        if at.segment.written() < at.summary.bytes {
            return Ok(None);
        }
        match self.inner.unless_cut(&at, self.verify_batches(&at)) {
            Ok(()) => Ok(None),
            Err(ReadLogError::Damaged { file, byte, reason }) => Ok(Some(SegmentDamage {
                file,
                byte,
                reason,
                missing: base..at.summary.end_index,
            })),
            Err(error) => Err(error),
        }
    }

    fn verify_batches(&self, at: &LocatedSegment) -> Result<(), ReadLogError> {
        let name = at.summary.name;
        let Some(mut opened) = self.inner.open(at, SeekTarget::Index(name.base_index))? else {
            return Ok(());
        };
        opened.from = ScanCursor::start_of(name);
        let walked = at.walk(&opened, ScanDepth::Batches, |_| ControlFlow::Continue(()))?;
        match walked.at.index == at.summary.end_index && walked.at.offset == at.summary.end_offset {
            true => Ok(()),
            false => Err(at.damage_that_ended(walked)),
        }
    }
}
