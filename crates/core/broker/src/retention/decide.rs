//! Decides retention for one partition. Pure.
//!
//! A segment's age counts from the arrival of its last record at this replica, whatever the records' timestamps say.
//! Old timestamps must not delete what was just acknowledged, and future ones must not pin a segment. Only whole,
//! committed segments are deleted, oldest first. The active segment is sealed when it is due to roll, or when its
//! records could be deleted if it were sealed.

use metadata::TopicConfig;
use model::{Offset, Timestamp};
use replication::SegmentInfo;

#[derive(Clone, Copy, Debug)]
pub(super) struct RetentionInputs {
    pub(super) log_start: Offset,
    pub(super) high_watermark: Offset,
    pub(super) now: Timestamp,
    /// Whether the log holds commands of a window, which is a queue over this topic's records.
    pub(super) has_commands: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RetentionDecision {
    /// The new log start; unchanged if nothing is deleted.
    pub(super) log_start: Offset,
    /// Whether the caller must seal the last segment and then decide again.
    pub(super) roll: bool,
}

/// Decides retention for a log with these segments, which are in ascending order.
pub(super) fn decide(
    segments: &[SegmentInfo],
    config: &TopicConfig,
    facts: RetentionInputs,
) -> RetentionDecision {
    let mut decision = RetentionDecision {
        log_start: facts.log_start,
        roll: segments.last().is_some_and(|last| {
            !last.sealed && has_records(last, facts.log_start) && is_due(last, config, facts.now)
        }),
    };
    if !config.cleanup.delete {
        return decision;
    }
    // Segments below the log start count as deleted, even if their files still exist.
    let kept = || segments.iter().filter(|s| s.end_offset > facts.log_start);
    // A segment with only a window's commands has no size here. Otherwise the window's consumers could push the records
    // of a quiet topic over `retention.bytes`.
    let size = |segment: &SegmentInfo| match facts.has_commands
        && segment.end_offset == segment.base_offset
    {
        true => 0,
        false => segment.bytes,
    };
    let mut left: u64 = kept().map(size).sum();
    for segment in kept() {
        let without = left.saturating_sub(size(segment));
        let is_surplus = config.retention_bytes.is_some_and(|most| without >= most);
        let goes = is_surplus || is_expired(segment, config, facts.now);
        if !goes || segment.end_offset > facts.high_watermark {
            break;
        }
        if !segment.sealed {
            decision.roll |= has_records(segment, facts.log_start);
            break;
        }
        decision.log_start = segment.end_offset;
        left = without;
    }
    decision
}

/// Whether the segment holds records that are not deleted.
fn has_records(segment: &SegmentInfo, log_start: Offset) -> bool {
    segment.end_offset > segment.base_offset.max(log_start)
}

/// Whether a segment is old enough to be sealed: by `segment.ms`, or because its first append and all its timestamps
/// are older than `retention.ms`. Only a sealed segment keeps its age across a restart.
fn is_due(segment: &SegmentInfo, config: &TopicConfig, now: Timestamp) -> bool {
    segment.first_append.is_some_and(|first| {
        let newest = segment.max_timestamp.map_or(first, |it| it.max(first));
        now >= first.plus(config.segment_age) || is_past_retention(newest, config, now)
    })
}

/// Whether all of a segment's records arrived more than `retention.ms` ago.
fn is_expired(segment: &SegmentInfo, config: &TopicConfig, now: Timestamp) -> bool {
    let arrived = segment.last_append;
    arrived.is_some_and(|arrived| is_past_retention(arrived, config, now))
}

fn is_past_retention(time: Timestamp, config: &TopicConfig, now: Timestamp) -> bool {
    let retention = config.retention.filter(|_| config.cleanup.delete);
    retention.is_some_and(|retention| time.plus(retention) < now)
}

#[cfg(test)]
mod tests;
