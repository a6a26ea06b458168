//! Decides retention for one partition. Pure.
//!
//! A segment's age is that of its newest record. A future timestamp counts as the append time, so it cannot pin the
//! segment. Only whole, committed segments are deleted, oldest first. The active segment is sealed when it is due to
//! roll, or when only that keeps its records from being deleted.

use metadata::TopicConfig;
use model::{Offset, Timestamp};
use replication::SegmentInfo;

#[derive(Clone, Copy, Debug)]
pub(super) struct RetentionInputs {
    pub(super) log_start: Offset,
    pub(super) high_watermark: Offset,
    pub(super) now: Timestamp,
    /// Whether a window has written commands into the partition.
    pub(super) has_commands: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RetentionDecision {
    /// The new log start; unchanged if nothing is deleted.
    pub(super) log_start: Offset,
    /// Whether the last segment is to be sealed first; then decide again.
    pub(super) roll: bool,
}

/// Decides on a log with these segments, ascending.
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
    // What lies below the log start has been deleted, even where its file is still there.
    let kept = || segments.iter().filter(|s| s.end_offset > facts.log_start);
    // Otherwise a window's consumers could push out the records of a quiet topic.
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

/// Whether there are records in it that were not deleted.
fn has_records(segment: &SegmentInfo, log_start: Offset) -> bool {
    segment.end_offset > segment.base_offset.max(log_start)
}

/// Whether a segment is old enough to be sealed: `segment.ms`.
fn is_due(segment: &SegmentInfo, config: &TopicConfig, now: Timestamp) -> bool {
    let first = segment.first_append;
    first.is_some_and(|first| now >= first.plus(config.segment_age))
}

/// Whether all of a segment's records are older than `retention.ms`.
fn is_expired(segment: &SegmentInfo, config: &TopicConfig, now: Timestamp) -> bool {
    let Some(retention) = config.retention else {
        return false;
    };
    match youngest(segment) {
        Some(youngest) => youngest.plus(retention) < now,
        // Without a timestamp, delete it only if it has just internal entries and markers.
        None => segment.max_timestamp.is_none(),
    }
}

/// The newest record's timestamp, capped at the last append time.
fn youngest(segment: &SegmentInfo) -> Option<Timestamp> {
    // -1 means none in Kafka, and some clients leave it in every header.
    let claimed = segment
        .max_timestamp
        .filter(|claimed| claimed.as_millis() >= 0);
    match (claimed, segment.last_append) {
        (Some(claimed), Some(appended)) => Some(claimed.min(appended)),
        (claimed, appended) => claimed.or(appended),
    }
}

#[cfg(test)]
mod tests;
