//! After an idempotent producer's batch is refused, its later batches are refused too, for 10 s or until it resends
//! that batch.
//!
//! A producer has several batches in flight together. If the cause of the refusal clears and a later batch is appended,
//! the sequence has a gap. The refused batch is then out of order, the client resends all batches under a new epoch,
//! and records are duplicated. The log alone cannot detect this, because it accepts any sequence number from an unknown
//! producer.
//!
//! Not covered, and left to the log's own sequence check:
//! - batches that had passed [`RecentRefusals::check`] when the one before them was refused;
//! - batches forwarded to another broker: they are neither recorded nor checked here. Only gRPC forwards, and the Rust
//!   client sends one batch at a time until the partition knows it;
//! - batches that the session takes more than 10 s after the refusal, because earlier ones waited that long.

use std::collections::HashMap;
use std::time::Duration;

use model::batch::BatchHeader;
use model::planted::Bug;
use model::{PartitionIndex, ProducerId, TopicName};
use tokio::time::Instant;

use super::Destination;
use crate::{PartitionError, ProduceBatchError};

/// At this many refusals the map is cleared, leaving only the log's check.
const REFUSALS_MAX: usize = 10_000;

/// How long a refusal applies. A batch that arrives later than this was not in flight with the refused one, so the
/// client has skipped the refused batch or sent it to another broker.
const REFUSAL_AGE_MAX: Duration = Duration::from_secs(10);

/// Sequence numbers wrap around, so a batch that seems this far ahead or more is really an earlier one.
const AHEAD_MAX: i32 = 1 << 30;

/// Identifies a sequence: each producer has one per partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct SequenceKey {
    topic: TopicName,
    partition: PartitionIndex,
    producer: ProducerId,
}

/// The sequence numbers of one batch.
#[derive(Debug)]
pub(super) struct BatchSequence {
    key: SequenceKey,
    epoch: i16,
    first: i32,
    /// The first sequence number of the following batch.
    next: i32,
}

#[derive(Debug)]
struct BatchRefusal {
    /// When the first batch was refused. Refusing the batches behind it does not renew this time.
    at: Instant,
    epoch: i16,
    /// The sequence number after the last refused batch, including those refused only for following the first.
    next: i32,
    /// The error for the batches that follow the first refused one.
    error: ProduceBatchError,
}

/// The last refusal of each producer in each partition.
#[derive(Debug, Default)]
pub(super) struct RecentRefusals(HashMap<SequenceKey, BatchRefusal>);

impl BatchSequence {
    /// The sequence numbers in a batch's header; `None` unless its producer is idempotent.
    pub(super) fn of(to: &Destination<'_>, header: &BatchHeader) -> Option<Self> {
        let stamp = header.producer()?;
        let records = header.last_offset_delta().max(0).wrapping_add(1);
        Some(Self {
            key: SequenceKey {
                topic: to.topic.clone(),
                partition: to.partition,
                producer: stamp.id,
            },
            epoch: stamp.epoch,
            first: stamp.base_sequence,
            next: stamp.base_sequence.wrapping_add(records) & i32::MAX,
        })
    }
}

impl RecentRefusals {
    /// Records a refusal if clients retry that error with the same batch.
    pub(super) fn record(
        &mut self,
        batch: &BatchSequence,
        error: &ProduceBatchError,
        now: Instant,
    ) {
        if !error.is_retryable() {
            return;
        }
        if self.0.len() >= REFUSALS_MAX {
            self.0.clear();
        }
        let refusal = BatchRefusal {
            at: now,
            epoch: batch.epoch,
            next: batch.next,
            error: for_later_batches(error),
        };
        self.0.insert(batch.key.clone(), refusal);
    }

    /// Refuses a batch that follows a refused one. An earlier sequence number means that the client is retrying.
    ///
    /// Returns the sequence numbers of a batch that passes. It consumes those of a refused batch, so that the caller
    /// cannot record them again, which would keep the refusal from ever expiring.
    pub(super) fn check(
        &mut self,
        batch: BatchSequence,
        submitted: Instant,
    ) -> Result<BatchSequence, ProduceBatchError> {
        if self.0.is_empty() || Bug::ProposeBehindRefused.is_planted() {
            return Ok(batch);
        }
        let Some(last) = self.0.get_mut(&batch.key) else {
            return Ok(batch);
        };
        let ahead = batch.first.wrapping_sub(last.next) & i32::MAX;
        let age = submitted.saturating_duration_since(last.at);
        if age < REFUSAL_AGE_MAX && last.epoch == batch.epoch && ahead < AHEAD_MAX {
            last.next = batch.next;
            return Err(last.error.clone());
        }
        self.0.remove(&batch.key);
        Ok(batch)
    }
}

/// The error for the batches after a refused one. They were certainly not written, and this broker has no other leader
/// to name.
fn for_later_batches(error: &ProduceBatchError) -> ProduceBatchError {
    match error {
        ProduceBatchError::OutcomeUnknown
        | ProduceBatchError::Partition(PartitionError::NotLeader { .. }) => {
            ProduceBatchError::Partition(PartitionError::NotLeader { leader: None })
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use model::BrokerId;

    use super::*;

    fn numbered(epoch: i16, first: i32) -> BatchSequence {
        BatchSequence {
            key: SequenceKey {
                topic: TopicName::new("t").unwrap(),
                partition: PartitionIndex::new(0),
                producer: ProducerId::new(1),
            },
            epoch,
            first,
            next: first.wrapping_add(1) & i32::MAX,
        }
    }

    fn not_leader(leader: Option<BrokerId>) -> ProduceBatchError {
        ProduceBatchError::Partition(PartitionError::NotLeader { leader })
    }

    #[test]
    fn later_batches_are_refused_until_an_earlier_one_or_a_new_epoch_comes() {
        let error = ProduceBatchError::from(PartitionError::ShuttingDown);
        let now = Instant::now();
        for (refused, behind) in [(3, 4), (3, 6), (i32::MAX, 0), (i32::MAX - 1, 2)] {
            let mut last = RecentRefusals::default();
            let check = |last: &mut RecentRefusals, epoch, first| {
                let checked = last.check(numbered(epoch, first), now);
                checked.map(|passed| passed.first)
            };
            last.record(&numbered(0, refused), &error, now);
            assert_eq!(check(&mut last, 0, behind), Err(error.clone()));
            assert_eq!(check(&mut last, 0, refused), Ok(refused));
            assert_eq!(check(&mut last, 0, behind), Ok(behind));
            last.record(&numbered(0, refused), &error, now);
            assert_eq!(check(&mut last, 1, 0), Ok(0));
        }
    }

    #[test]
    fn a_refusal_expires_though_others_were_refused_alike_and_none_came_again() {
        let error = ProduceBatchError::from(PartitionError::ShuttingDown);
        let start = Instant::now();
        let mut last = RecentRefusals::default();
        last.record(&numbered(0, 10), &error, start);
        for second in 0..20 {
            let submitted = start + Duration::from_secs(second);
            let later = numbered(0, 11 + i32::try_from(second).unwrap());
            let is_refused = last.check(later, submitted).is_err();
            assert_eq!(is_refused, second < 10, "after {second} s");
        }
    }

    #[test]
    fn a_batch_refused_alike_passes_when_it_comes_again() {
        let error = ProduceBatchError::from(PartitionError::ShuttingDown);
        let now = Instant::now();
        let mut last = RecentRefusals::default();
        last.record(&numbered(0, 10), &error, now);
        // The client continued elsewhere meanwhile, and 10 is written there.
        assert!(last.check(numbered(0, 50), now).is_err());
        assert!(last.check(numbered(0, 51), now).is_err());
        assert!(last.check(numbered(0, 50), now).is_ok());
        assert!(last.check(numbered(0, 51), now).is_ok());
    }

    #[test]
    fn after_an_unknown_outcome_or_another_leader_a_batch_is_not_written_and_no_leader_is_named() {
        let unknown = ProduceBatchError::OutcomeUnknown;
        let now = Instant::now();
        for error in [unknown, not_leader(Some(BrokerId::new(2)))] {
            let mut last = RecentRefusals::default();
            last.record(&numbered(0, 10), &error, now);
            let refused = last.check(numbered(0, 11), now).unwrap_err();
            assert_eq!(refused, not_leader(None));
        }
    }
}
