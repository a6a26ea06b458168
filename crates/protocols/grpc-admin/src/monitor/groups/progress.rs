//! Judges one group's progress from its successive samples. Pure: the time is an argument.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use broker::{CommitPosition, GroupPositions};
use grpc_api::group::{LagAmount, UnreadRecord, group_info};
use model::limits::BEHIND_SECONDS;
use rpc::v1::GroupProgress;
use rpc::{v1, wire_partition};

use super::lookup::{LeaderOffsets, PartitionOfId, SharedPartitionLag, next_read};
use super::missed::MissedWatch;

/// How long a record must stay unread beside members, and how long a commit or a departed member counts as a member.
const PATIENCE_MS: i64 = 60_000;

/// The trend compares the lag with that of this long ago.
const TREND_MS: i64 = 5 * 60_000;
const TREND_STEP_MS: i64 = 30_000;

/// A smaller change over [`TREND_MS`] is no trend.
const TREND_SECONDS_MIN: f64 = 30.0;

/// What is remembered of a group between samples.
#[derive(Debug, Default)]
pub(super) struct ProgressWatch {
    epoch: Option<u32>,
    /// The first and the last time that it was seen to have members, with no break longer than [`PATIENCE_MS`].
    attended: Option<(i64, i64)>,
    /// Whether any sample has shown whether it is behind.
    was_judged: bool,
    /// Since when it has been behind, and whether that was the first such sample.
    behind: Option<(i64, bool)>,
    /// The lag in seconds while it is behind, oldest first.
    trend: VecDeque<(i64, f64)>,
    /// The offsets at which records wait, and since when; sorted.
    waiting: Vec<((PartitionOfId, i64), i64)>,
    /// For each partition without a commit: the end that was first seen, and when a later record was first seen.
    uncommitted: BTreeMap<PartitionOfId, (i64, Option<i64>)>,
    missed: MissedWatch,
}

/// The partitions of one sample, added up.
#[derive(Default)]
struct PartitionSums {
    /// Of the partitions whose lag is known.
    lag: LagAmount,
    has_unknown: bool,
    stuck: Option<(f64, v1::StuckPartition)>,
    stuck_count: i32,
}

impl PartitionSums {
    /// A share group goes on past a record that fails, so it is never stuck.
    fn of_share_group(partitions: &[SharedPartitionLag]) -> Self {
        let mut sums = Self::default();
        for one in partitions.iter().filter(|one| one.is_in_use) {
            match one.lag {
                Some(lag) => sums.add(lag),
                None => sums.has_unknown = true,
            }
        }
        sums
    }

    fn add(&mut self, lag: LagAmount) {
        self.lag.records = self.lag.records.saturating_add(lag.records);
        self.lag.seconds = self.lag.seconds.max(lag.seconds);
    }
}

impl ProgressWatch {
    /// Takes the next sample. The summary has no `last_hour`.
    pub(super) fn observe(
        &mut self,
        group: &GroupPositions,
        offsets: &LeaderOffsets,
        now_ms: i64,
    ) -> v1::GroupSummary {
        let has_members = has_members(group, now_ms);
        // A new epoch reveals a member that came and went between two samples.
        let had_visitor = self
            .epoch
            .replace(group.epoch)
            .is_some_and(|old| old != group.epoch);
        self.note_attendance(has_members || had_visitor, now_ms);

        let positions = positions_in_use(group);
        let uncommitted = positions.iter().filter(|one| one.committed.is_none());
        let uncommitted: BTreeSet<_> = uncommitted.map(|one| next_read(one).0).collect();
        self.uncommitted.retain(|id, _| uncommitted.contains(id));
        let shared = offsets.shared.get(&group.listing.group);
        let sums = match shared {
            Some(partitions) => PartitionSums::of_share_group(partitions),
            None => self.add_up(&positions, offsets, now_ms),
        };
        let has_lag = shared.is_some() || group.partitions.is_some();
        let total = (has_lag && !sums.has_unknown).then_some(sums.lag);
        let is_behind = sums.lag.seconds > BEHIND_SECONDS;
        if is_behind || total.is_some() {
            self.note_behind(is_behind, now_ms);
        }
        if !has_members || sums.stuck.is_some() {
            // What piled up while it did not read says nothing about its pace.
            self.trend = VecDeque::new();
        }
        let growth = total
            .filter(|_| is_behind)
            .and_then(|lag| self.growth(lag.seconds, now_ms));
        let progress = match growth {
            _ if sums.stuck.is_some() => GroupProgress::Stuck,
            _ if !has_members && is_behind => GroupProgress::Abandoned,
            _ if !has_members => GroupProgress::Idle,
            Some(growth) if growth >= TREND_SECONDS_MIN => GroupProgress::FallingBack,
            Some(growth) if growth <= -TREND_SECONDS_MIN => GroupProgress::CatchingUp,
            _ if is_behind => GroupProgress::Behind,
            _ if group.listing.members == 0 => GroupProgress::NoMembers,
            _ if total.is_some() => GroupProgress::KeepsUp,
            _ => GroupProgress::Unspecified,
        };
        let behind = self.behind.filter(|_| is_behind);
        let others = sums.stuck_count - 1;
        v1::GroupSummary {
            info: Some(group_info(&group.listing)),
            progress: progress.into(),
            lag_records: total.map(|lag| lag.records),
            lag_seconds: total.map(|lag| lag.seconds),
            behind_since_ms: behind.map(|(since_ms, _)| since_ms),
            is_since_bound: behind.is_some_and(|(_, is_bound)| is_bound),
            topics: group.topics.iter().map(ToString::to_string).collect(),
            stuck: sums
                .stuck
                .map(|(_, worst)| v1::StuckPartition { others, ..worst }),
            last_hour: Vec::new(),
            missed: self.missed.observe(&positions, offsets, now_ms),
        }
    }

    /// The end that was first seen in each partition without a commit. The next sample needs the first record from there.
    pub(super) fn first_ends(&self) -> impl Iterator<Item = (PartitionOfId, i64)> {
        self.uncommitted.iter().map(|(id, (end, _))| (*id, *end))
    }

    fn note_attendance(&mut self, is_attended: bool, now_ms: i64) {
        let is_unbroken = |(_, last_ms): &(i64, i64)| (now_ms - last_ms).abs() <= PATIENCE_MS;
        self.attended = self.attended.filter(is_unbroken);
        if is_attended {
            let first_ms = self.attended.map_or(now_ms, |(first_ms, _)| first_ms);
            self.attended = Some((first_ms.min(now_ms), now_ms));
        }
    }

    fn note_behind(&mut self, is_behind: bool, now_ms: i64) {
        let (since_ms, is_bound) = self.behind.unwrap_or((now_ms, !self.was_judged));
        self.behind = is_behind.then_some((since_ms.min(now_ms), is_bound));
        self.was_judged = true;
        if !is_behind {
            self.trend = VecDeque::new();
        }
    }

    /// By how much the lag has grown over [`TREND_MS`]; `None` until it has been sampled for that long.
    fn growth(&mut self, seconds: f64, now_ms: i64) -> Option<f64> {
        let ages = 0..TREND_MS + 2 * TREND_STEP_MS;
        self.trend
            .retain(|(at_ms, _)| ages.contains(&(now_ms - at_ms)));
        if self
            .trend
            .back()
            .is_none_or(|(at_ms, _)| now_ms - at_ms >= TREND_STEP_MS)
        {
            self.trend.push_back((now_ms, seconds));
        }
        let mut newest_first = self.trend.iter().rev();
        let (_, earlier) = newest_first.find(|(at_ms, _)| now_ms - at_ms >= TREND_MS)?;
        Some(seconds - earlier)
    }

    /// Like [`LeaderOffsets::lag_at`]. A member without a commit may have started at either end of its partition, so
    /// only records that were written after it was first seen count. If all are older, the lag is unknown.
    fn lag_at(
        &mut self,
        position: &CommitPosition,
        offsets: &LeaderOffsets,
        now_ms: i64,
    ) -> Option<(LagAmount, Option<UnreadRecord>)> {
        let (lag, first) = offsets.lag_at(position, now_ms)?;
        if position.committed.is_some() {
            return Some((lag, first));
        }
        let (id, _) = next_read(position);
        let end = *offsets.ends.get(&id)?;
        let (first_end, moved_ms) = self.uncommitted.entry(id).or_insert((end, None));
        if first.is_none_or(|first| first.offset >= *first_end) {
            return Some((lag, first));
        }
        let newer = (*offsets.firsts.get(&(id, *first_end))?)?;
        let first = Some(UnreadRecord {
            offset: newer.offset,
            timestamp_ms: Some(*moved_ms.get_or_insert(now_ms)),
        });
        Some((LagAmount::of(first, end, now_ms), first))
    }

    fn add_up(
        &mut self,
        positions: &[&CommitPosition],
        offsets: &LeaderOffsets,
        now_ms: i64,
    ) -> PartitionSums {
        let before = std::mem::take(&mut self.waiting);
        let mut sums = PartitionSums::default();
        for &position in positions {
            let key = next_read(position);
            let known = before.binary_search_by_key(&key, |(key, _)| *key).ok();
            let known_ms = known
                .and_then(|at| before.get(at))
                .map(|(_, since_ms)| *since_ms);
            let Some((lag, first)) = self.lag_at(position, offsets, now_ms) else {
                // A leader election does not restart the wait.
                self.waiting
                    .extend(known_ms.map(|since_ms| (key, since_ms)));
                sums.has_unknown = true;
                continue;
            };
            let Some(first) = first else { continue };
            sums.add(lag);
            let since_ms = known_ms.unwrap_or(now_ms).min(now_ms);
            self.waiting.push((key, since_ms));
            let is_neglected = (self.attended)
                .is_some_and(|(first_ms, last_ms)| last_ms - first_ms.max(since_ms) >= PATIENCE_MS);
            if !is_neglected || lag.seconds <= BEHIND_SECONDS {
                continue;
            }
            sums.stuck_count += 1;
            if sums
                .stuck
                .as_ref()
                .is_none_or(|(worst, _)| lag.seconds > *worst)
            {
                let owner = position.owner.as_ref();
                let stuck = v1::StuckPartition {
                    topic: position.topic.to_string(),
                    partition: wire_partition(position.partition),
                    offset: first.offset,
                    lag_records: lag.records,
                    since_ms,
                    member: owner.map(ToString::to_string).unwrap_or_default(),
                    others: 0,
                };
                sums.stuck = Some((lag.seconds, stuck));
            }
        }
        self.waiting.sort_unstable();
        sums
    }
}

/// A recent commit counts as a member.
pub(super) fn has_members(group: &GroupPositions, now_ms: i64) -> bool {
    let is_recent = |at_ms: i64| now_ms.saturating_sub(at_ms) < PATIENCE_MS;
    group.listing.members > 0
        || group
            .last_commit
            .is_some_and(|at| is_recent(at.as_millis()))
}

/// Leaves out the topics that no member is assigned while others are: the group no longer reads them.
fn positions_in_use(group: &GroupPositions) -> Vec<&CommitPosition> {
    let positions = group.partitions.iter().flatten();
    let assigned = positions.clone().filter(|one| one.owner.is_some());
    let topics: BTreeSet<_> = assigned.map(|one| one.topic_id).collect();
    positions
        .filter(|one| topics.is_empty() || topics.contains(&one.topic_id))
        .collect()
}

/// Whether a group is behind, with or without members.
pub(super) fn is_behind(group: &v1::GroupSummary) -> bool {
    use GroupProgress::{Abandoned, Behind, CatchingUp, FallingBack, Stuck};
    matches!(
        group.progress(),
        Behind | CatchingUp | FallingBack | Stuck | Abandoned
    )
}
