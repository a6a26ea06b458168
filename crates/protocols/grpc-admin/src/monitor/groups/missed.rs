//! Counts the records that were deleted before a group had committed past them. Pure: the time is an argument.
//!
//! It compares committed offsets with log starts, so it serves every client. The coordinator compares them at each commit
//! too, which shows a member that jumps ahead between two samples.

use std::collections::BTreeMap;

use broker::CommitPosition;
use model::TopicName;
use rpc::{v1, wire_offset};

use super::lookup::{LeaderOffsets, PartitionOfId, next_read};

/// How long a loss is reported after the group has moved on.
const REPORTED_MS: i64 = 60 * 60_000;

/// What one group has missed.
#[derive(Debug, Default)]
pub(super) struct MissedWatch {
    has_sampled: bool,
    /// The offset below which the group can miss nothing more, where that is above its committed one.
    floors: BTreeMap<PartitionOfId, i64>,
    /// Only the partitions with a loss.
    losses: BTreeMap<PartitionOfId, PartitionLoss>,
}

#[derive(Debug)]
struct PartitionLoss {
    topic: TopicName,
    records: i64,
    /// When the committed offset was last seen below the log start.
    seen_ms: i64,
}

impl MissedWatch {
    /// Takes the next sample, and returns the losses to report.
    pub(super) fn observe(
        &mut self,
        positions: &[&CommitPosition],
        offsets: &LeaderOffsets,
        now_ms: i64,
    ) -> Vec<v1::MissedRecords> {
        let earlier = std::mem::take(&mut self.floors);
        for position in positions.iter().filter(|it| it.committed.is_some()) {
            let (id, committed) = next_read(position);
            let mut floor = earlier.get(&id).copied().unwrap_or(0);
            if let Some(deleted) = position.deleted {
                let known = (floor - wire_offset(deleted.first)).max(0);
                self.add_loss(position, deleted.count.cast_signed() - known, now_ms);
                floor = floor.max(wire_offset(deleted.end));
            }
            floor = floor.max(committed);
            if let Some(&log_start) = offsets.log_starts.get(&id) {
                self.add_loss(position, log_start - floor, now_ms);
                if let Some(loss) = self.losses.get_mut(&id).filter(|_| log_start > committed) {
                    loss.seen_ms = now_ms;
                }
                // Markers and aborted records before the first unread record are no loss.
                let first_unread = match offsets.firsts.get(&(id, committed)) {
                    Some(Some(first)) => Some(first.offset),
                    Some(None) => offsets.ends.get(&id).copied(),
                    None => None,
                };
                floor = floor.max(log_start).max(first_unread.unwrap_or(0));
            }
            if floor > committed {
                self.floors.insert(id, floor);
            }
        }
        self.has_sampled |= !positions.is_empty();
        self.losses
            .retain(|_, loss| now_ms - loss.seen_ms < REPORTED_MS);
        let mut by_topic = BTreeMap::<_, i64>::new();
        for loss in self.losses.values() {
            *by_topic.entry(loss.topic.to_string()).or_default() += loss.records;
        }
        let missed = by_topic.into_iter();
        missed
            .map(|(topic, records)| v1::MissedRecords { topic, records })
            .collect()
    }

    fn add_loss(&mut self, position: &CommitPosition, records: i64, now_ms: i64) {
        // A group that has read all stays before a transaction's marker. An earlier sample would have shown that.
        let may_be_marker = !self.has_sampled && records == 1;
        if records <= 0 || may_be_marker {
            return;
        }
        let loss = self.losses.entry(next_read(position).0);
        let loss = loss.or_insert_with(|| PartitionLoss {
            topic: position.topic.clone(),
            records: 0,
            seen_ms: now_ms,
        });
        loss.records += records;
        loss.seen_ms = now_ms;
    }
}

#[cfg(test)]
mod tests {
    use broker::DeletedOffsets;
    use model::{Offset, PartitionIndex, TopicId};

    use super::*;

    fn position(committed: u64) -> CommitPosition {
        CommitPosition {
            topic_id: TopicId::from_bytes([1; 16]),
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex::new(0),
            committed: Some(Offset::new(committed)),
            owner: None,
            deleted: None,
        }
    }

    /// Samples a group whose commits have found the offsets from `first` to `end` deleted.
    fn sample_after_jump(watch: &mut MissedWatch, first: u64, end: u64, committed: u64) -> i64 {
        let mut position = position(committed);
        position.deleted = Some(DeletedOffsets {
            first: Offset::new(first),
            end: Offset::new(end),
            count: end - first,
        });
        let mut offsets = LeaderOffsets::default();
        (offsets.log_starts).insert(next_read(&position).0, end.cast_signed());
        let missed = watch.observe(&[&position], &offsets, 0);
        missed.iter().map(|it| it.records).sum()
    }

    /// Samples one partition that ends at 100. `is_read` says that no record follows the committed offset.
    fn sample(
        watch: &mut MissedWatch,
        committed: u64,
        log_start: i64,
        is_read: bool,
        now_ms: i64,
    ) -> i64 {
        let position = position(committed);
        let (mut offsets, key) = (LeaderOffsets::default(), next_read(&position));
        offsets.log_starts.insert(key.0, log_start);
        offsets.ends.insert(key.0, 100);
        offsets.firsts.extend(is_read.then_some((key, None)));
        let missed = watch.observe(&[&position], &offsets, now_ms);
        missed.iter().map(|it| it.records).sum()
    }

    #[test]
    fn each_deleted_offset_counts_once_and_stays_for_an_hour_after_the_group_has_moved_on() {
        let watch = &mut MissedWatch::default();
        assert_eq!(sample(watch, 10, 10, false, 0), 0);
        assert_eq!(sample(watch, 10, 11, false, 1), 1);
        assert_eq!(sample(watch, 10, 30, false, 2), 20);
        assert_eq!(sample(watch, 10, 30, false, 2 * REPORTED_MS), 20);
        assert_eq!(sample(watch, 40, 30, false, 3 * REPORTED_MS - 1), 20);
        assert_eq!(sample(watch, 40, 30, false, 3 * REPORTED_MS), 0);
    }

    #[test]
    fn a_jump_between_two_samples_counts_what_no_sample_has_counted() {
        let watch = &mut MissedWatch::default();
        assert_eq!(sample_after_jump(watch, 10, 20, 25), 10);
        assert_eq!(sample(watch, 25, 30, false, 0), 15);
        assert_eq!(sample_after_jump(watch, 25, 40, 25), 25);
        assert_eq!(sample_after_jump(watch, 25, 40, 45), 25);
        // Only markers follow 95.
        assert_eq!(sample(watch, 95, 40, true, 0), 25);
        assert_eq!(sample_after_jump(watch, 95, 100, 101), 25);
    }

    #[test]
    fn deleted_markers_are_no_loss() {
        let watch = &mut MissedWatch::default();
        assert_eq!(sample(watch, 95, 0, true, 0), 0);
        assert_eq!(sample(watch, 95, 100, true, 1), 0);
        let restarted = &mut MissedWatch::default();
        assert_eq!(sample(restarted, 99, 100, true, 2), 0);
        assert_eq!(sample(restarted, 99, 100, true, 3), 0);
    }
}
