//! The transactions of a partition's producers.
//!
//! A batch opens a transaction only under the number that its coordinator has given it. The coordinator gives the
//! number only after it has committed that this partition is part of the transaction, so a marker with that number will
//! come. If the marker arrives first, the batch is refused; otherwise the marker ends the transaction. So no
//! transaction hangs, however long a batch or a marker is delayed.
//!
//! In Kafka's old protocol a producer keeps its epoch from one transaction to the next, and after an abort librdkafka
//! uses the sequence numbers of its unanswered batches again. Such a batch may be in the log before the marker, or
//! arrive after it. So a batch with a used sequence number counts as a retry only if the original comes after the
//! marker and has the same records. Otherwise the batch is refused, and its transaction fails.

use bytes::{Buf, BufMut, BytesMut};
use model::batch::{BatchHeader, ProducerStamp, TransactionMarker};
use model::planted::Bug;
use model::{Offset, ProducerId, ProducerIdAndEpoch, TransactionNumber};

use super::{
    BEHIND_MAX, PRODUCERS_MAX, Producers, RecentBatch, TrackedProducer, Verdict, expect_sequence,
    sequence_after, sequences_between,
};
use crate::answer::ProduceRefusal;

/// Limit on a partition's open transactions. It is below `PRODUCERS_MAX`, because their producers cannot be evicted.
pub(crate) const OPEN_TRANSACTIONS_MAX: usize = PRODUCERS_MAX / 2;

/// The facts about a batch's transaction that the partition needs in order to accept or refuse the batch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionTerms {
    /// The number of the transaction that the batch may open, as given by its coordinator.
    pub number: Option<TransactionNumber>,
    /// Whether each transaction of the producer has its own epoch, and so begins at sequence 0 (KIP-890).
    pub has_own_epoch: bool,
}

/// A partition's view of one producer.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerOverview {
    pub producer: ProducerIdAndEpoch,
    /// The sequence of the producer's last record; `None` if it has written no record in this epoch.
    pub last_sequence: Option<i32>,
    /// The base offset of the producer's last batch or marker.
    pub last_offset: Offset,
    /// The first offset of the producer's open transaction.
    pub open_from: Option<Offset>,
    /// The producer's last transaction that has a marker in this partition.
    pub ended: Option<TransactionNumber>,
}

/// The part of a producer's state that only transactions need.
#[derive(Clone, Debug, Default)]
pub(super) struct ProducerTransactions {
    /// The first offset of the producer's open transaction.
    pub(super) open_from: Option<Offset>,
    /// The producer's last transaction that has a marker in this partition.
    ended: Option<TransactionNumber>,
    last_marker: Option<Offset>,
    /// The headers of the recent batches after `last_marker`, to check that a retry has the same records. Checkpoints
    /// do not store them.
    headers: Vec<BatchHeader>,
}

/// Compares only the fields that checkpoints store, because a replica that started from a checkpoint lacks some
/// headers.
impl PartialEq for ProducerTransactions {
    fn eq(&self, other: &Self) -> bool {
        self.open_from == other.open_from
            && self.ended == other.ended
            && self.last_marker == other.last_marker
    }
}

impl Eq for ProducerTransactions {}

impl TrackedProducer {
    pub(super) fn open_from(&self) -> Option<Offset> {
        self.transactions.as_ref()?.open_from
    }

    fn ended(&self) -> Option<TransactionNumber> {
        self.transactions.as_ref()?.ended
    }

    pub(super) fn last_marker(&self) -> Option<Offset> {
        self.transactions.as_ref()?.last_marker
    }

    /// Keeps the header of the batch that was just added to `batches`, and drops the headers of batches no longer in
    /// it.
    pub(super) fn keep_header(&mut self, header: &BatchHeader) {
        let transactions = self.transactions.as_mut();
        let Some(transactions) = transactions.filter(|it| it.last_marker.is_some()) else {
            return;
        };
        let is_recent = |offset| self.batches.iter().any(|it| it.base_offset == offset);
        let headers = &mut transactions.headers;
        headers.retain(|kept| is_recent(kept.base_offset()));
        headers.reserve_exact(1);
        headers.push(*header);
    }

    fn header_of(&self, batch: &RecentBatch) -> Option<&BatchHeader> {
        let mut headers = self.transactions.as_ref()?.headers.iter();
        headers.find(|kept| kept.base_offset() == batch.base_offset)
    }

    /// Whether the batch begins at a sequence number that different records have used, or may have used.
    fn reuses_sequence(
        &self,
        header: &BatchHeader,
        stamp: ProducerStamp,
        terms: TransactionTerms,
    ) -> bool {
        let (Some(marker), Some(first), Some(last)) = (
            self.last_marker(),
            self.batches.first(),
            self.batches.last(),
        ) else {
            return false;
        };
        let behind = sequences_between(stamp.base_sequence, sequence_after(last.last_sequence));
        let is_taken = stamp.epoch == self.epoch && (1..BEHIND_MAX).contains(&behind);
        let shares_epoch = !terms.has_own_epoch || first.base_offset < marker;
        let is_original = |known: &RecentBatch| {
            known.base_offset > marker
                && known.first_sequence == stamp.base_sequence
                && self
                    .header_of(known)
                    .is_some_and(|known| known.has_same_records(header))
        };
        is_taken && shares_epoch && !self.batches.iter().any(is_original)
    }
}

impl Producers {
    /// Like [`Producers::judge`], and checks the batch against its producer's transaction.
    pub(crate) fn judge_in(&self, header: &BatchHeader, terms: TransactionTerms) -> Verdict {
        let verdict = self.judge(header);
        let is_unaffected = self.open.is_empty() && !header.is_transactional();
        if is_unaffected && verdict == Verdict::Append {
            return verdict;
        }
        let Some(stamp) = header.producer() else {
            return verdict;
        };
        let producer = stamp.id;
        let known = self.tracked.get(&stamp.id.get());
        if known.is_some_and(|it| it.reuses_sequence(header, stamp, terms))
            && !Bug::RetryAcrossMarker.is_planted()
        {
            let found = stamp.base_sequence;
            return Verdict::Refuse(ProduceRefusal::SequenceReused { producer, found });
        }
        if verdict != Verdict::Append {
            return verdict;
        }
        // In the old protocol, an unknown producer may be one that has expired here.
        if known.is_none() && terms.has_own_epoch && stamp.base_sequence != 0 {
            return expect_sequence(stamp, 0);
        }
        let number = terms.number;
        let open_in = known.and_then(|it| it.open_from().map(|_| it.epoch));
        let is_current =
            number > known.and_then(TrackedProducer::ended) || Bug::OpenAfterMarker.is_planted();
        Verdict::Refuse(match open_in {
            Some(epoch) if epoch != stamp.epoch || !header.is_transactional() => {
                ProduceRefusal::TransactionOpen { producer }
            }
            Some(_) if is_current || number.is_none() => return verdict,
            None if !header.is_transactional() => return verdict,
            None if is_current && self.open.len() < OPEN_TRANSACTIONS_MAX => return verdict,
            None if is_current => ProduceRefusal::TooManyTransactions { producer },
            _ => ProduceRefusal::TransactionEnded { producer },
        })
    }

    /// Decides whether to append the marker, and sets its first offset.
    pub(crate) fn judge_marker(&self, marker: &mut TransactionMarker) -> Verdict {
        let known = self.overview(marker.producer.id);
        marker.first_offset = known.and_then(|it| it.open_from);
        let is_new = match marker.number {
            Some(_) => marker.number > known.and_then(|it| it.ended),
            None => {
                known.is_some_and(|it| it.open_from.is_some() && it.producer == marker.producer)
            }
        };
        match is_new || Bug::AppendRepeatedMarkers.is_planted() {
            true => Verdict::Append,
            false => Verdict::Duplicate {
                base_offset: known.map_or(Offset::ZERO, |it| it.last_offset),
            },
        }
    }

    /// Records a marker that is in the log at `offset`. Returns the number of evicted producers.
    pub(crate) fn record_marker(&mut self, marker: &TransactionMarker, offset: Offset) -> usize {
        let producer = self.tracked.entry(marker.producer.id.get()).or_default();
        producer.enter_epoch(producer.epoch.max(marker.producer.epoch));
        let transactions = producer.transactions.get_or_insert_default();
        transactions.ended = transactions.ended.max(marker.number);
        transactions.last_marker = Some(offset);
        transactions.headers = Vec::new();
        if let Some(first) = transactions.open_from.take() {
            self.open.remove(&first);
        }
        self.evict_idle()
    }

    /// The first offset of the oldest open transaction, or else the high watermark.
    pub(crate) fn last_stable(&self, high_watermark: Offset) -> Offset {
        let open = match self.open.first() {
            Some(first) if Bug::StableOffByOne.is_planted() => Some(Offset::new(first.get() + 1)),
            _ if Bug::StableAtNewest.is_planted() => self.open.last().copied(),
            first => first.copied(),
        };
        open.unwrap_or(high_watermark)
    }

    pub(crate) fn overview(&self, id: ProducerId) -> Option<ProducerOverview> {
        let known = self.tracked.get(&id.get())?;
        Some(ProducerOverview {
            producer: ProducerIdAndEpoch {
                id,
                epoch: known.epoch,
            },
            last_sequence: known.batches.last().map(|last| last.last_sequence),
            last_offset: known.last_offset(),
            open_from: known.open_from(),
            ended: known.ended(),
        })
    }

    pub(crate) fn overviews(&self) -> Vec<ProducerOverview> {
        let ids = self.tracked.keys().copied().map(ProducerId::new);
        ids.filter_map(|id| self.overview(id)).collect()
    }

    pub(crate) fn has_transactions(&self) -> bool {
        self.transactional().next().is_some()
    }

    fn transactional(&self) -> impl Iterator<Item = (&u64, &TrackedProducer)> {
        self.tracked
            .iter()
            .filter(|(_, it)| it.open_from().or(it.last_marker()).is_some())
    }

    /// Writes `u32 producers, each: u64 id, i64 first open offset, i64 last ended number, i64 last marker's offset`,
    /// with -1 for none.
    pub(crate) fn encode_transactions(&self, bytes: &mut BytesMut) {
        bytes.put_u32(u32::try_from(self.transactional().count()).unwrap_or(u32::MAX));
        for (id, producer) in self.transactional() {
            bytes.put_u64(*id);
            bytes.put_u64(producer.open_from().map_or(u64::MAX, Offset::get));
            bytes.put_u64(producer.ended().map_or(u64::MAX, |number| number.0));
            bytes.put_u64(producer.last_marker().map_or(u64::MAX, Offset::get));
        }
    }

    /// Adds what [`Producers::encode_transactions`] wrote to the decoded producers.
    pub(crate) fn decode_transactions(&mut self, bytes: &mut &[u8]) -> Option<()> {
        for _ in 0..bytes.try_get_u32().ok()? {
            let producer = self.tracked.get_mut(&bytes.try_get_u64().ok()?)?;
            let mut optional = || Some(u64::try_from(bytes.try_get_i64().ok()?).ok());
            producer.transactions = Some(Box::new(ProducerTransactions {
                open_from: optional()?.map(Offset::new),
                ended: optional()?.map(TransactionNumber),
                last_marker: optional()?.map(Offset::new),
                headers: Vec::new(),
            }));
        }
        self.open = self
            .tracked
            .values()
            .filter_map(TrackedProducer::open_from)
            .collect();
        Some(())
    }
}

#[cfg(test)]
mod tests;
