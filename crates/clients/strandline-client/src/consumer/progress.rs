//! Tracks the processed and committed offsets of each partition. Pure.

use std::collections::BTreeMap;

use model::Offset;

use crate::topic_partition::TopicPartition;

#[derive(Debug, Default)]
pub(super) struct OffsetTracker {
    partitions: BTreeMap<TopicPartition, TrackedOffsets>,
}

#[derive(Clone, Copy, Debug)]
struct TrackedOffsets {
    /// The next offset to read. Offsets between records may be unused.
    next: Offset,
    /// End offset of the returned records (exclusive).
    handed: Offset,
    /// End offset of the processed records (exclusive).
    done: Offset,
    committed: Option<Offset>,
}

impl TrackedOffsets {
    fn is_finished(&self) -> bool {
        self.done >= self.handed
    }

    fn finish_before(&mut self, end: Offset) {
        self.done = if end >= self.handed {
            self.next
        } else {
            self.done.max(end)
        };
    }
}

impl OffsetTracker {
    /// Starts tracking a partition; `committed` is the group's committed offset, if any.
    pub(super) fn begin(
        &mut self,
        partition: TopicPartition,
        at: Offset,
        committed: Option<Offset>,
    ) {
        let tracked = TrackedOffsets {
            next: at,
            handed: at,
            done: at,
            committed,
        };
        self.partitions.insert(partition, tracked);
    }

    pub(super) fn end(&mut self, partition: &TopicPartition) {
        self.partitions.remove(partition);
    }

    pub(super) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.partitions.keys()
    }

    pub(super) fn contains(&self, partition: &TopicPartition) -> bool {
        self.partitions.contains_key(partition)
    }

    /// The next offset to read.
    pub(super) fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        self.partitions.get(partition).map(|tracked| tracked.next)
    }

    /// The offsets from the position up to `log_start`. A group that has yet to begin at the earliest record misses none.
    pub(super) fn missed_below(&self, partition: &TopicPartition, log_start: Offset) -> u64 {
        let tracked = self.partitions.get(partition);
        let begun = tracked.filter(|it| it.next != Offset::ZERO || it.committed.is_some());
        begun.map_or(0, |it| log_start.since(it.next))
    }

    /// Marks the records up to and including `record` as returned.
    pub(super) fn mark_returned(&mut self, partition: &TopicPartition, record: Offset) {
        if let Some(tracked) = self.partitions.get_mut(partition) {
            tracked.next = record.next();
            tracked.handed = tracked.next;
        }
    }

    /// Advances to `next` over offsets that hold no records.
    pub(super) fn skip_to(&mut self, partition: &TopicPartition, next: Offset) {
        if let Some(tracked) = self.partitions.get_mut(partition) {
            tracked.next = next;
            if tracked.is_finished() {
                tracked.done = next;
            }
        }
    }

    /// Moves forward or backward. Everything before `to` counts as processed.
    pub(super) fn seek(&mut self, partition: &TopicPartition, to: Offset) {
        if let Some(tracked) = self.partitions.get_mut(partition) {
            (tracked.next, tracked.handed, tracked.done) = (to, to, to);
        }
    }

    /// Marks a partition's returned records as processed.
    pub(super) fn finish(&mut self, partition: &TopicPartition) {
        if let Some(tracked) = self.partitions.get_mut(partition) {
            tracked.done = tracked.next;
        }
    }

    /// Like `finish`, for all partitions.
    pub(super) fn finish_all(&mut self) {
        for tracked in self.partitions.values_mut() {
            tracked.done = tracked.next;
        }
    }

    /// Marks a partition's returned records before `end` as processed.
    pub(super) fn finish_before(&mut self, partition: &TopicPartition, end: Offset) {
        if let Some(tracked) = self.partitions.get_mut(partition) {
            tracked.finish_before(end);
        }
    }

    /// Whether all returned records of a partition are processed.
    pub(super) fn is_finished(&self, partition: &TopicPartition) -> bool {
        self.partitions
            .get(partition)
            .is_none_or(TrackedOffsets::is_finished)
    }

    /// Where the returned but unprocessed records begin, in the partitions that have any.
    pub(super) fn unfinished(&self) -> BTreeMap<TopicPartition, Offset> {
        let open = self
            .partitions
            .iter()
            .filter(|(_, tracked)| !tracked.is_finished());
        open.map(|(partition, tracked)| (partition.clone(), tracked.done))
            .collect()
    }

    /// Returns the processed but uncommitted offsets of the selected partitions. Start offsets are included, so a group
    /// that starts at the end resumes there even if it has read nothing.
    pub(super) fn uncommitted(
        &self,
        wanted: impl Fn(&TopicPartition) -> bool,
    ) -> BTreeMap<TopicPartition, Offset> {
        let partitions = self
            .partitions
            .iter()
            .filter(|(partition, _)| wanted(partition));
        let open = partitions.filter(|(_, tracked)| tracked.committed != Some(tracked.done));
        open.map(|(partition, tracked)| (partition.clone(), tracked.done))
            .collect()
    }

    pub(super) fn mark_committed(&mut self, offsets: &BTreeMap<TopicPartition, Offset>) {
        for (partition, offset) in offsets {
            if let Some(tracked) = self.partitions.get_mut(partition) {
                tracked.committed = Some(*offset);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use model::{PartitionIndex, TopicName};

    use super::*;

    fn of(partition: u32) -> TopicPartition {
        TopicPartition {
            topic: TopicName::new("t").unwrap(),
            partition: PartitionIndex::new(partition),
        }
    }

    #[test]
    fn a_record_is_committed_once_it_is_processed_and_not_when_it_is_returned() {
        let mut progress = OffsetTracker::default();
        progress.begin(of(0), Offset::new(5), Some(Offset::new(5)));
        progress.mark_returned(&of(0), Offset::new(5));
        assert!(progress.uncommitted(|_| true).is_empty());
        progress.finish(&of(0));
        let open = progress.uncommitted(|_| true);
        assert_eq!(open, [(of(0), Offset::new(6))].into());
        assert!(
            progress
                .uncommitted(|partition| *partition != of(0))
                .is_empty()
        );
        progress.mark_committed(&open);
        assert!(progress.uncommitted(|_| true).is_empty());
    }

    #[test]
    fn where_a_group_begins_is_committed_though_nothing_was_read() {
        let mut progress = OffsetTracker::default();
        progress.begin(of(0), Offset::new(9), None);
        assert_eq!(
            progress.uncommitted(|_| true),
            [(of(0), Offset::new(9))].into()
        );
    }

    #[test]
    fn processing_the_last_record_also_covers_the_empty_offsets_after_it() {
        let mut progress = OffsetTracker::default();
        progress.begin(of(0), Offset::new(0), None);
        progress.mark_returned(&of(0), Offset::new(0));
        progress.mark_returned(&of(0), Offset::new(1));
        progress.skip_to(&of(0), Offset::new(9));
        progress.finish_before(&of(0), Offset::new(1));
        assert!(!progress.is_finished(&of(0)));
        assert_eq!(
            progress.uncommitted(|_| true),
            [(of(0), Offset::new(1))].into()
        );
        progress.finish_before(&of(0), Offset::new(2));
        assert!(progress.is_finished(&of(0)));
        assert_eq!(
            progress.uncommitted(|_| true),
            [(of(0), Offset::new(9))].into()
        );
    }
}
