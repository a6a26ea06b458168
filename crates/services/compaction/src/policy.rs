//! Decides what a leader orders. Pure, and from summaries that are in memory.
//!
//! Lags count from the time of the append. Tombstones go in two steps: the barrier moves to the leader's settled end, and
//! `delete.retention.ms` later the horizon follows it. In between no replica serves a value that they delete, so every
//! reader that has seen one has that long to reach its tombstone.

use metadata::TopicConfig;
use model::planted::Bug;
use model::{Offset, Timestamp};
use replication::{CleaningOrder, LogGroup, SegmentInfo};

/// A partition at its leader.
#[derive(Clone, Debug, Default)]
pub(crate) struct CleaningFacts {
    ordered: CleaningOrder,
    /// The first offset that is neither settled nor deleted.
    dirty_from: Offset,
    high_watermark: Offset,
    /// The segments with offsets from `dirty_from` on.
    dirty: Vec<SegmentInfo>,
    settled_bytes: u64,
    first_tombstone: Option<Offset>,
    now: Timestamp,
}

/// Why a cleaning is due, from the least urgent reason on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CleaningCause {
    DirtyRatio,
    MaxLag,
    DiskSpace,
}

impl CleaningFacts {
    pub(crate) fn of(group: &LogGroup, now: Timestamp) -> Self {
        let (dirty_from, high_watermark) = (group.dirty_from(), group.ends().high_watermark);
        let files = group
            .log()
            .settled()
            .map(|it| it.entries())
            .unwrap_or_default();
        let mut dirty = group.log().unsettled_segments();
        dirty.retain(|it| it.end_offset > it.base_offset.max(dirty_from));
        Self {
            ordered: group.cleaning().unwrap_or_default().order,
            settled_bytes: files.iter().map(|it| it.bytes).sum(),
            first_tombstone: files.iter().find_map(|it| it.first_tombstone),
            dirty_from,
            high_watermark,
            dirty,
            now,
        }
    }

    /// The target of a cleaning that is due, on a disk where producers may still write `headroom` bytes.
    pub(crate) fn due(
        &self,
        config: &TopicConfig,
        headroom: u64,
    ) -> Option<(CleaningCause, Offset)> {
        let first = self
            .dirty
            .first()
            .filter(|_| self.dirty_from >= self.ordered.target)?;
        let sealed = || self.cleanable(config).take_while(|it| it.sealed);
        let bytes: u128 = sealed().map(|it| u128::from(it.bytes)).sum();
        let least =
            (bytes + u128::from(self.settled_bytes)) * u128::from(config.dirty_millionths_min);
        let due = if self.dirty.iter().map(|it| it.bytes).sum::<u64>() >= headroom {
            (CleaningCause::DiskSpace, self.furthest_target(config))
        } else if self.is_overdue(first, config) {
            (CleaningCause::MaxLag, self.furthest_target(config))
        } else {
            let last = sealed().last().filter(|_| bytes * 1_000_000 >= least)?;
            (CleaningCause::DirtyRatio, last.end_offset)
        };
        Some(due).filter(|(_, target)| *target > self.dirty_from)
    }

    /// All that `min.compaction.lag.ms` allows.
    pub(crate) fn furthest_target(&self, config: &TopicConfig) -> Offset {
        match config.compaction_lag_min.is_zero() {
            true => CleaningOrder::EVERYTHING,
            false => self
                .cleanable(config)
                .last()
                .map_or(Offset::ZERO, |it| it.end_offset),
        }
    }

    /// Whether new records keep an overdue segment too young to clean.
    pub(crate) fn needs_roll(&self, config: &TopicConfig) -> bool {
        let active = self.dirty.last().filter(|it| !it.sealed);
        !config.compaction_lag_min.is_zero() && active.is_some_and(|it| self.is_overdue(it, config))
    }

    /// The next step towards removing tombstones, if one is due.
    pub(crate) fn tombstone_step(&self, config: &TopicConfig) -> Option<CleaningOrder> {
        let CleaningOrder {
            barrier,
            barrier_time,
            horizon,
            ..
        } = self.ordered;
        if horizon < barrier {
            let is_due = barrier_time.plus(config.tombstone_retention) <= self.now
                || Bug::DropTombstonesEarly.is_planted();
            return is_due.then(|| CleaningOrder {
                horizon: barrier,
                ..CleaningOrder::default()
            });
        }
        self.first_tombstone.filter(|first| *first >= horizon)?;
        Some(CleaningOrder {
            barrier: self.dirty_from,
            barrier_time: self.now,
            ..CleaningOrder::default()
        })
    }

    fn cleanable(&self, config: &TopicConfig) -> impl Iterator<Item = &SegmentInfo> {
        let lag = config.compaction_lag_min;
        self.dirty.iter().take_while(move |it| {
            let is_young = it.last_append.or(it.max_timestamp) > Some(self.now.minus(lag));
            it.end_offset <= self.high_watermark && (lag.is_zero() || !is_young)
        })
    }

    fn is_overdue(&self, segment: &SegmentInfo, config: &TopicConfig) -> bool {
        let first = segment
            .first_append
            .or(segment.last_append)
            .or(segment.max_timestamp);
        first.is_some_and(|first| first.plus(config.compaction_lag_max) <= self.now)
    }
}

#[cfg(test)]
mod tests;
