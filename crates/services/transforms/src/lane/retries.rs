//! Finds out which retried errors are still the last records of their keys, so that a retry overwrites no newer value in a
//! compacted destination.
//!
//! Another lane may transform a newer record of the key at any time. So the source is read once more after a round's outputs
//! are appended, and before they are committed: the outputs of any record that is missing even then follow the round's.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use broker::{Broker, LogBound};
use bytes::Bytes;
use model::Offset;
use model::batch::{Batch, KeyedBatch, KeyedRecord};
use workers::{JOB_BYTES, RetriedAge, TransformInput};

use super::{Lane, LaneView};
use crate::definition::{InputTopic, StoredTransform};
use crate::scan::LogScan;
use crate::{TransformResult, unavailable};

/// About what an error takes in memory, besides its key.
const ERROR_BYTES: usize = 160;

/// The keys of some consecutive errors, up to [`JOB_BYTES`]. One read of the source serves all rounds that retry them.
pub(super) struct RetriedKeys {
    topic: InputTopic,
    /// In the error topic.
    offsets: Range<Offset>,
    /// By their offsets there. `None` for a record that no lane has written, which counts as new.
    errors: BTreeMap<Offset, Option<FailedInput>>,
    partitions: BTreeMap<u32, SourceKeys>,
    bytes: usize,
    /// How many offsets a round may take. Short rounds get through while the source keeps changing their keys.
    round_offsets_max: u64,
}

/// Where an error was in the source.
struct FailedInput {
    partition: u32,
    offset: Offset,
    key: Bytes,
}

/// What has been read of one partition of the source.
struct SourceKeys {
    next: Offset,
    /// Some records below this offset are deleted or unreadable.
    complete_from: Offset,
    /// The last offset of each retried key.
    last_offsets: BTreeMap<Bytes, Option<Offset>>,
}

impl Lane<'_> {
    /// Adds the ages of a round's errors to its plan, and shortens the round to the errors whose ages are known.
    pub(super) async fn plan_retry(
        &self,
        view: &mut LaneView,
        errors: &mut TransformInput,
    ) -> TransformResult<()> {
        let (broker, transform) = (&*self.service.broker, &view.transform);
        if !view.route.plan.destinations.iter().any(|it| it.needs_keys) {
            return Ok(());
        }
        let offsets = &mut errors.offsets;
        let known = self.retried.lock().take();
        let known = known
            .filter(|it| it.topic.id == transform.errors.id && it.offsets.contains(&offsets.start));
        let mut keys = match known {
            Some(keys) => keys,
            None => RetriedKeys::read(broker, transform, offsets.start).await?,
        };
        keys.follow(broker, &transform.source).await?;
        let end_max = offsets.start.plus(keys.round_offsets_max);
        offsets.end = offsets.end.min(keys.offsets.end).min(end_max);
        view.route.plan.retried = Some(keys.ages(offsets.clone()).collect());
        *self.retried.lock() = Some(keys);
        Ok(())
    }

    /// Fails if the source has got a newer record for one of these errors since the round was planned.
    pub(super) async fn confirm_retry(
        &self,
        view: &LaneView,
        passed: Option<Range<Offset>>,
    ) -> TransformResult<()> {
        let (Some(planned), Some(passed)) = (&view.route.plan.retried, passed) else {
            return Ok(());
        };
        let overtaken = || unavailable("a retried key has got a newer record meanwhile");
        let mut keys = self.retried.lock().take().ok_or_else(overtaken)?;
        keys.follow(&self.service.broker, &view.transform.source)
            .await?;
        let is_overtaken = keys.ages(passed.clone()).any(|(offset, age)| {
            planned.get(&offset) == Some(&RetriedAge::Last) && age != RetriedAge::Last
        });
        keys.round_offsets_max = match is_overtaken {
            true => (passed.end.since(passed.start) / 2).max(1),
            false => keys.round_offsets_max.saturating_mul(2),
        };
        if is_overtaken || passed.end < keys.offsets.end {
            *self.retried.lock() = Some(keys);
        }
        match is_overtaken {
            true => Err(overtaken()),
            false => Ok(()),
        }
    }
}

impl RetriedKeys {
    async fn read(
        broker: &Broker,
        transform: &StoredTransform,
        from: Offset,
    ) -> TransformResult<Self> {
        let end = Offset::new(transform.retry_end).max(from);
        let empty = Self {
            topic: transform.errors.clone(),
            offsets: from..end,
            errors: BTreeMap::new(),
            partitions: BTreeMap::new(),
            bytes: 0,
            round_offsets_max: u64::MAX,
        };
        let Some(log) = transform.errors.log(0) else {
            return Ok(empty);
        };
        let mut scan = LogScan::new(broker, &log, from, Some(end));
        scan.fold(empty, Self::add_errors).await
    }

    /// It leaves out the errors whose age cannot be known.
    fn add_errors(&mut self, batch: &Batch) -> ControlFlow<()> {
        let Some(batch) = KeyedBatch::of(batch) else {
            return ControlFlow::Continue(());
        };
        for record in batch.records() {
            if !self.offsets.contains(&record.offset) {
                continue;
            }
            if self.bytes >= JOB_BYTES {
                self.offsets.end = record.offset;
                return ControlFlow::Break(());
            }
            self.bytes += ERROR_BYTES + record.key.map_or(0, <[u8]>::len);
            if record.header(b"transform.offset").is_none() {
                self.errors.insert(record.offset, None);
            } else if let Some(input) = FailedInput::of(&record) {
                let empty = SourceKeys {
                    next: input.offset,
                    complete_from: Offset::ZERO,
                    last_offsets: BTreeMap::new(),
                };
                let source = self.partitions.entry(input.partition).or_insert(empty);
                source.next = source.next.min(input.offset);
                source.last_offsets.insert(input.key.clone(), None);
                self.errors.insert(record.offset, Some(input));
            }
        }
        ControlFlow::Continue(())
    }

    /// Reads the source up to its present end. After an error the keys are incomplete, and must be dropped.
    async fn follow(&mut self, broker: &Broker, source: &InputTopic) -> TransformResult<()> {
        let count = source.partitions(broker);
        for (partition, keys) in std::mem::take(&mut self.partitions) {
            let Some(log) = source.log(partition).filter(|_| partition < count) else {
                continue;
            };
            let end = broker.find_in_log(&log, LogBound::End).await;
            let mut scan = LogScan::new(broker, &log, keys.next, Some(end.map_err(unavailable)?));
            let mut keys = scan.fold(keys, SourceKeys::add).await?;
            keys.next = scan.next;
            keys.complete_from = keys.complete_from.max(scan.deleted_below);
            self.partitions.insert(partition, keys);
        }
        Ok(())
    }

    fn ages(&self, offsets: Range<Offset>) -> impl Iterator<Item = (Offset, RetriedAge)> {
        self.errors.range(offsets).map(|(offset, input)| {
            let age = input.as_ref().map_or(RetriedAge::Last, |input| {
                let source = self.partitions.get(&input.partition);
                source.map_or(RetriedAge::Unknown, |it| it.age_of(input))
            });
            (*offset, age)
        })
    }
}

impl FailedInput {
    fn of(error: &KeyedRecord<'_>) -> Option<Self> {
        let text = |name: &[u8]| str::from_utf8(error.header(name)?).ok();
        Some(Self {
            partition: text(b"transform.partition")?.parse().ok()?,
            offset: Offset::new(text(b"transform.offset")?.parse().ok()?),
            key: Bytes::copy_from_slice(error.key?),
        })
    }
}

impl SourceKeys {
    fn add(&mut self, batch: &Batch) -> ControlFlow<()> {
        let Some(keyed) = KeyedBatch::of(batch) else {
            self.complete_from = batch.header().end_offset();
            return ControlFlow::Continue(());
        };
        for record in keyed.records() {
            if let Some(last) = record.key.and_then(|key| self.last_offsets.get_mut(key)) {
                *last = Some(record.offset);
            }
        }
        ControlFlow::Continue(())
    }

    fn age_of(&self, input: &FailedInput) -> RetriedAge {
        let last = self.last_offsets.get(&input.key).copied().flatten();
        if last > Some(input.offset) {
            RetriedAge::Replaced
        } else if !(self.complete_from..self.next).contains(&input.offset) {
            RetriedAge::Unknown
        } else if last == Some(input.offset) {
            RetriedAge::Last
        } else {
            // Compaction has removed the record, and then its key's tombstone.
            RetriedAge::Replaced
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_is_the_last_of_its_key_only_if_all_later_ones_were_read() {
        use RetriedAge::{Last, Replaced, Unknown};
        let input = FailedInput {
            partition: 0,
            offset: Offset::new(5),
            key: "k".into(),
        };
        for (read, last, expected) in [
            (0..9, Some(5), Last),
            (0..9, Some(7), Replaced),
            (0..9, None, Replaced),
            (6..9, Some(7), Replaced),
            (6..9, Some(5), Unknown),
            (6..9, None, Unknown),
            (0..5, None, Unknown),
        ] {
            let source = SourceKeys {
                complete_from: Offset::new(read.start),
                next: Offset::new(read.end),
                last_offsets: [(input.key.clone(), last.map(Offset::new))].into(),
            };
            assert_eq!(source.age_of(&input), expected, "{read:?} {last:?}");
        }
    }
}
