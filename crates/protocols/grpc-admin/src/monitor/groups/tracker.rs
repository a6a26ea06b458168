//! The progress and the lag history of all groups that a broker coordinates, in bounded memory. Pure.

use std::collections::BTreeMap;

use broker::CoordinatedGroups;
use model::GroupName;
use rpc::v1;

use super::lookup::{LeaderOffsets, PartitionOfId};
use super::progress::{ProgressWatch, is_behind};
use crate::monitor::series::{SampleHistory, SeriesPoint};

/// The most memory for the points of all histories.
const HISTORY_BYTES_MAX: usize = 8 << 20;

/// The histories that may hold points: each grows to an hour's 360 and a day's 288. Zeros take no memory.
const HISTORIES_MAX: usize = HISTORY_BYTES_MAX / ((360 + 288) * size_of::<PastLag>());

/// A point of a history. It has seven significant digits.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct PastLag {
    records: f32,
    seconds: f32,
}

/// The largest.
impl SeriesPoint for PastLag {
    fn merge(self, _count: u16, next: Self) -> Self {
        Self {
            records: self.records.max(next.records),
            seconds: self.seconds.max(next.seconds),
        }
    }
}

/// Why a sample is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SampleOccasion {
    /// The regular one, which adds to the histories.
    Tick,
    Request,
}

#[derive(Debug, Default)]
pub(super) struct LagTracker(BTreeMap<GroupName, TrackedGroup>);

#[derive(Debug, Default)]
struct TrackedGroup {
    watch: ProgressWatch,
    history: SampleHistory<PastLag>,
    is_behind: bool,
}

impl TrackedGroup {
    fn holds_points(&self) -> bool {
        self.history.heap_bytes() > 0
    }
}

impl LagTracker {
    /// Takes a sample, and returns the groups' summaries in its order. Forgets the groups that are gone.
    pub(super) fn observe(
        &mut self,
        sample: &CoordinatedGroups,
        offsets: &LeaderOffsets,
        occasion: SampleOccasion,
        now_ms: i64,
    ) -> Vec<v1::GroupSummary> {
        let mut summaries = Vec::with_capacity(sample.groups.len());
        for group in &sample.groups {
            let tracked = self.0.entry(group.listing.group.clone()).or_default();
            let summary = tracked.watch.observe(group, offsets, now_ms);
            tracked.is_behind = is_behind(&summary);
            summaries.push(summary);
        }
        if sample.is_complete && self.0.len() > sample.groups.len() {
            let groups = &sample.groups;
            let exists = |name: &GroupName| {
                groups
                    .binary_search_by(|one| one.listing.group.cmp(name))
                    .is_ok()
            };
            self.0.retain(|name, _| exists(name));
        }
        if occasion == SampleOccasion::Tick {
            self.record(sample, &summaries, now_ms);
        }
        for (group, summary) in sample.groups.iter().zip(&mut summaries) {
            if let Some(tracked) = self.0.get(&group.listing.group) {
                summary.last_hour = tracked.history.last_hour(now_ms, |lag| lag.seconds);
            }
        }
        summaries
    }

    /// [`ProgressWatch::first_ends`] of all groups.
    pub(super) fn first_ends(&self) -> Vec<(PartitionOfId, i64)> {
        self.0
            .values()
            .flat_map(|one| one.watch.first_ends())
            .collect()
    }

    /// A group's history, oldest first.
    pub(super) fn points(
        &self,
        group: &GroupName,
        span: v1::HistorySpan,
        now_ms: i64,
    ) -> Vec<v1::LagPoint> {
        let Some(tracked) = self.0.get(group) else {
            return Vec::new();
        };
        let point = |(time_ms, lag): (i64, PastLag)| v1::LagPoint {
            time_ms,
            records: lag.records as i64,
            seconds: (f64::from(lag.seconds) * 1e3).round() / 1e3,
        };
        tracked.history.points(span, now_ms).map(point).collect()
    }

    /// Adds a point to each history. A group that lags and gets no memory has a gap.
    fn record(&mut self, sample: &CoordinatedGroups, summaries: &[v1::GroupSummary], now_ms: i64) {
        let (mut free, mut promised) = self.make_room();
        for (group, summary) in sample.groups.iter().zip(summaries) {
            let lag = summary.lag_records.zip(summary.lag_seconds);
            let (Some(tracked), Some((records, seconds))) =
                (self.0.get_mut(&group.listing.group), lag)
            else {
                continue;
            };
            if records > 0 && !tracked.holds_points() {
                let room = if tracked.is_behind {
                    &mut promised
                } else {
                    &mut free
                };
                let Some(left) = room.checked_sub(1) else {
                    continue;
                };
                *room = left;
            }
            let point = match records > 0 {
                true => PastLag {
                    records: records as f32,
                    seconds: seconds as f32,
                },
                false => PastLag::default(),
            };
            tracked.history.record(now_ms, point);
        }
    }

    /// Drops histories of groups that are not behind, as far as groups that are need the memory. Returns how many
    /// histories the former and the latter may begin.
    fn make_room(&mut self) -> (usize, usize) {
        let held = self.0.values().filter(|one| one.holds_points()).count();
        let wanted = self
            .0
            .values()
            .filter(|one| one.is_behind && !one.holds_points())
            .count();
        let mut room = HISTORIES_MAX.saturating_sub(held);
        let spare = self
            .0
            .values_mut()
            .filter(|one| !one.is_behind && one.holds_points());
        for tracked in spare.take(wanted.saturating_sub(room)) {
            tracked.history = SampleHistory::default();
            room += 1;
        }
        (room.saturating_sub(wanted), room.min(wanted))
    }
}

#[cfg(test)]
mod tests;
