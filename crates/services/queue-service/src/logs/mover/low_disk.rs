//! The mover's rule while a replica's disk is nearly full, when freeing space matters more than saving writes. No I/O.

use model::Offset;
use replication::{GroupEnds, SegmentInfo};

use super::{ROLL_BYTES_MIN, SpaceStep};

/// Messages are copied while at least this fraction (1/N) of the log is unused.
const UNUSED_PART: u64 = 16;

/// The minimum size of a record without its body.
const OVERHEAD_BYTES_MIN: u64 = 8;

/// The live messages of a log.
#[derive(Clone, Copy, Debug)]
pub(super) struct LiveMessages {
    /// The lowest offset of a live message, capped at the high watermark.
    pub(super) floor: Offset,
    pub(super) records: u64,
    pub(super) bodies: u64,
    /// The average size of a record without its body.
    pub(super) overhead: u64,
}

#[derive(Debug, Default)]
pub(super) struct LowDiskRule {
    /// Whether this rule last chose `Advance`. It never does so twice in a row, so that a steady consumer cannot keep
    /// the mover from copying.
    has_advanced: bool,
    /// Whether the last decision on copying was to copy.
    pub(super) is_copying: bool,
}

impl LowDiskRule {
    /// `None` if there is nothing to do beyond the usual rule.
    pub(super) fn decide(
        &mut self,
        segments: &[SegmentInfo],
        ends: GroupEnds,
        live: LiveMessages,
    ) -> Option<SpaceStep> {
        // Advance even within a segment: a follower's segments may be smaller, so it may be able to delete one.
        self.has_advanced = !self.has_advanced && live.floor > ends.log_start;
        if self.has_advanced {
            return Some(SpaceStep::Advance(live.floor));
        }
        let kept = || segments.iter().filter(|it| it.end_offset > ends.log_start);
        let oldest = kept().next()?;
        let bytes: u64 = kept().map(|it| it.bytes).sum();
        let records = ends.high_watermark.since(oldest.base_offset).max(1);
        // Both estimates of the live bytes can be too high, so use the lower one. `by_count` overrates small records
        // and ignores the space that commands take; `by_size` counts a body once for each of its queues.
        let by_count = u128::from(bytes) * u128::from(live.records) / u128::from(records);
        let by_size = live.bodies + live.records * live.overhead.max(OVERHEAD_BYTES_MIN);
        let unused = bytes.saturating_sub(by_count.min(by_size.into()) as u64);
        self.is_copying = live.records > 0 && unused >= (bytes / UNUSED_PART).max(ROLL_BYTES_MIN);
        self.is_copying.then(|| match oldest.sealed {
            true => SpaceStep::Copy(ends.log_start..oldest.end_offset.min(ends.high_watermark)),
            false => SpaceStep::Roll,
        })
    }
}
