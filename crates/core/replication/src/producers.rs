//! A partition's idempotent producer state (KIP-98, KIP-360). No I/O.
//!
//! The state is computed from the log alone, so it is identical on every replica. A producer's idle time follows from
//! the offset of its last batch, never from client timestamps. The leader maps time to an offset, and proposes to
//! expire the producers below it.

mod budget;
mod transactions;

use std::collections::{BTreeMap, BTreeSet};

use bytes::{Buf, BufMut, BytesMut};
use model::Offset;
use model::batch::{BatchHeader, ProducerStamp};

use crate::answer::ProduceRefusal;
pub use budget::TooManyProducers;
pub(crate) use budget::{ProducerBudget, ProducerShare};
pub(crate) use transactions::OPEN_TRANSACTIONS_MAX;
use transactions::ProducerTransactions;
pub use transactions::{ProducerOverview, TransactionTerms};

/// How many of a producer's last batches can be retried: as many as Kafka clients keep in flight.
const BATCHES_REMEMBERED: usize = 5;
/// Sequence numbers wrap, so a sequence that is further behind than this counts as ahead.
const BEHIND_MAX: i32 = 1 << 30;
/// Limit on tracked producers; above it, the longest-idle tenth is evicted.
pub(crate) const PRODUCERS_MAX: usize = 10_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Append,
    Duplicate { base_offset: Offset },
    Refuse(ProduceRefusal),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct RecentBatch {
    first_sequence: i32,
    last_sequence: i32,
    base_offset: Offset,
}

/// One producer's state. It must stay small: a broker may hold millions, each in both the applied and the tail state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct TrackedProducer {
    epoch: i16,
    /// The producer's recent batches, oldest first; empty if the epoch has only markers. Index 0 keeps the first known
    /// batch, because earlier sequences were never written here. Its first sequence is kept at most `BEHIND_MAX`
    /// behind.
    batches: Vec<RecentBatch>,
    /// `None` until the producer's first transactional batch or marker in this partition.
    transactions: Option<Box<ProducerTransactions>>,
}

impl TrackedProducer {
    /// The base offset of the producer's last batch or marker.
    fn last_offset(&self) -> Offset {
        let last_batch = self.batches.last().map(|last| last.base_offset);
        last_batch.max(self.last_marker()).unwrap_or_default()
    }

    fn is_idle_from(&self, offset: Offset) -> bool {
        self.open_from().is_none() && self.last_offset() < offset
    }

    fn enter_epoch(&mut self, epoch: i16) {
        if epoch != self.epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }
}

/// The producers of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Producers {
    tracked: BTreeMap<u64, TrackedProducer>,
    /// The first offset of each open transaction.
    open: BTreeSet<Offset>,
}

impl Producers {
    pub(crate) fn count(&self) -> usize {
        self.tracked.len()
    }

    /// Decides whether to append the batch. A batch without a producer id is always appended.
    pub(crate) fn judge(&self, header: &BatchHeader) -> Verdict {
        let Some(stamp) = header.producer() else {
            return Verdict::Append;
        };
        let Some(producer) = self.tracked.get(&stamp.id.get()) else {
            return Verdict::Append;
        };
        if stamp.epoch < producer.epoch {
            return Verdict::Refuse(ProduceRefusal::Fenced {
                producer: stamp.id,
                current_epoch: producer.epoch,
                found: stamp.epoch,
            });
        }
        if stamp.epoch > producer.epoch {
            return expect_sequence(stamp, 0);
        }
        let last_sequence = last_sequence(stamp, header);
        let same = |known: &&RecentBatch| {
            known.first_sequence == stamp.base_sequence && known.last_sequence == last_sequence
        };
        // Compare only the recent batches, not the very first one: after the sequences wrap, a new batch could match
        // it.
        let mut last_ones = producer.batches.iter().rev().take(BATCHES_REMEMBERED);
        if let Some(known) = last_ones.find(same) {
            return Verdict::Duplicate {
                base_offset: known.base_offset,
            };
        }
        let Some(last) = producer.batches.last() else {
            return expect_sequence(stamp, 0);
        };
        let expected = sequence_after(last.last_sequence);
        let behind = |sequence| sequences_between(sequence, expected);
        let began = (producer.batches.first()).map_or(0, |first| behind(first.first_sequence));
        // Sequences wrap, so "before" uses the shorter distance. Clients take `DuplicateSequence` to mean that the
        // batch was written. So it must not be returned for a batch that the first known batch overtook, or for one
        // that ends after the last known sequence.
        let begins = behind(stamp.base_sequence);
        let is_written = (1..=begins).contains(&behind(last_sequence)) && begins < BEHIND_MAX;
        if is_written && begins <= began {
            return Verdict::Refuse(ProduceRefusal::DuplicateSequence {
                producer: stamp.id,
                expected,
                found: stamp.base_sequence,
            });
        }
        expect_sequence(stamp, expected)
    }

    /// Records a batch that is in the log. Returns the number of evicted producers.
    pub(crate) fn record(&mut self, header: &BatchHeader) -> usize {
        let Some(stamp) = header.producer() else {
            return 0;
        };
        let producer = self.tracked.entry(stamp.id.get()).or_default();
        producer.enter_epoch(stamp.epoch);
        if header.is_transactional() && producer.open_from().is_none() {
            producer.transactions.get_or_insert_default().open_from = Some(header.base_offset());
            self.open.insert(header.base_offset());
        }
        if producer.batches.len() > BATCHES_REMEMBERED {
            producer.batches.remove(1);
        }
        producer.batches.reserve_exact(1);
        producer.batches.push(RecentBatch {
            first_sequence: stamp.base_sequence,
            last_sequence: last_sequence(stamp, header),
            base_offset: header.base_offset(),
        });
        producer.keep_header(header);
        let next = sequence_after(last_sequence(stamp, header));
        if producer.batches.len() > BATCHES_REMEMBERED
            && let Some(first) = producer.batches.first_mut()
            && sequences_between(first.first_sequence, next) > BEHIND_MAX
        {
            first.first_sequence = next.wrapping_sub(BEHIND_MAX) & i32::MAX;
        }
        self.evict_idle()
    }

    /// Removes producers whose last batch is below `below`, unless they have a transaction open.
    pub(crate) fn expire(&mut self, below: Offset) {
        self.tracked
            .retain(|_, producer| !producer.is_idle_from(below));
    }

    /// Whether [`Producers::expire`] would remove any producer.
    pub(crate) fn any_below(&self, below: Offset) -> bool {
        self.tracked
            .values()
            .any(|producer| producer.is_idle_from(below))
    }

    /// Enforces [`PRODUCERS_MAX`], and returns how many that evicts.
    fn evict_idle(&mut self) -> usize {
        let known = self.tracked.len();
        if known <= PRODUCERS_MAX {
            return 0;
        }
        let mut by_age: Vec<_> = self
            .tracked
            .iter()
            .filter(|(_, p)| p.open_from().is_none())
            .map(|(id, p)| (p.last_offset(), *id))
            .collect();
        by_age.sort_unstable();
        for (_, id) in by_age.into_iter().take(PRODUCERS_MAX / 10) {
            self.tracked.remove(&id);
        }
        known - self.tracked.len()
    }

    /// Writes `u32 producers, each: u64 id, i16 epoch, u8 batches, each: i32 first, i32 last, u64 offset`.
    pub(crate) fn encode(&self, bytes: &mut BytesMut) {
        bytes.put_u32(u32::try_from(self.tracked.len()).unwrap_or(u32::MAX));
        for (id, producer) in &self.tracked {
            bytes.put_u64(*id);
            bytes.put_i16(producer.epoch);
            bytes.put_u8(u8::try_from(producer.batches.len()).unwrap_or(u8::MAX));
            for batch in &producer.batches {
                bytes.put_i32(batch.first_sequence);
                bytes.put_i32(batch.last_sequence);
                bytes.put_u64(batch.base_offset.get());
            }
        }
    }

    /// Decodes the output of [`Producers::encode`], and advances `bytes` past it.
    pub(crate) fn decode(bytes: &mut impl Buf) -> Option<Self> {
        let mut producers = BTreeMap::new();
        for _ in 0..bytes.try_get_u32().ok()? {
            let id = bytes.try_get_u64().ok()?;
            let epoch = bytes.try_get_i16().ok()?;
            let count = usize::from(bytes.try_get_u8().ok()?);
            let mut batches = Vec::with_capacity(count);
            for _ in 0..count {
                batches.push(RecentBatch {
                    first_sequence: bytes.try_get_i32().ok()?,
                    last_sequence: bytes.try_get_i32().ok()?,
                    base_offset: Offset::new(bytes.try_get_u64().ok()?),
                });
            }
            let producer = TrackedProducer {
                epoch,
                batches,
                transactions: None,
            };
            producers.insert(id, producer);
        }
        Some(Self {
            tracked: producers,
            open: BTreeSet::new(),
        })
    }
}

fn expect_sequence(stamp: ProducerStamp, expected: i32) -> Verdict {
    if stamp.base_sequence == expected {
        return Verdict::Append;
    }
    Verdict::Refuse(ProduceRefusal::OutOfOrderSequence {
        producer: stamp.id,
        expected,
        found: stamp.base_sequence,
    })
}

/// The sequence of the batch's last record; wraps to 0 after `i32::MAX`.
fn last_sequence(stamp: ProducerStamp, header: &BatchHeader) -> i32 {
    stamp
        .base_sequence
        .wrapping_add(header.last_offset_delta().max(0))
        & i32::MAX
}

fn sequence_after(last: i32) -> i32 {
    last.wrapping_add(1) & i32::MAX
}

fn sequences_between(first: i32, end: i32) -> i32 {
    end.wrapping_sub(first) & i32::MAX
}

#[cfg(test)]
mod tests;
