//! Aborts the transactions whose markers are lost, or may be. Otherwise one would stay open for good, or take the outcome
//! of its producer's next transaction.

use std::collections::BTreeMap;
use std::ops::Range;

use model::batch::{Batch, TransactionMarker};
use model::{LogIndex, Offset, ProducerId, ProducerIdAndEpoch, Timestamp, TransactionOutcome};
use replication::offline::PartitionReplay;
use segment_log::salvage::{LogSalvage, SalvageError, SalvagedEntry};

/// A transaction in one partition.
#[derive(Clone, Copy, Debug)]
pub(crate) struct UnmarkedTransaction {
    pub(crate) producer: ProducerIdAndEpoch,
    pub(crate) first_offset: Offset,
}

impl UnmarkedTransaction {
    /// Those that are open in this state.
    pub(crate) fn open_in(state: &PartitionReplay) -> impl Iterator<Item = Self> + use<> {
        state.producers().into_iter().filter_map(|known| {
            Some(Self {
                producer: known.producer,
                first_offset: known.open_from?,
            })
        })
    }

    pub(crate) fn abort_marker(self) -> Batch {
        let marker = TransactionMarker {
            producer: self.producer,
            outcome: TransactionOutcome::Abort,
            number: None,
            first_offset: Some(self.first_offset),
        };
        marker.encode(Timestamp::from_millis(0))
    }
}

/// The transactions whose markers are certainly lost, each with the offsets among which its marker was, ascending by
/// their ends. The proof is a later transaction of the same producer, or `newest`: the state before the entry `newest_at`.
/// `oldest` is the state before the log's first entry. Reads the whole log.
pub(crate) fn find_lost(
    log: &LogSalvage,
    oldest: &PartitionReplay,
    (newest_at, newest): (LogIndex, &PartitionReplay),
) -> Result<Vec<(UnmarkedTransaction, Range<Offset>)>, SalvageError> {
    let mut scan = MarkerScan::default();
    scan.state(oldest, Offset::ZERO);
    let first = (log.purged()).map_or(LogIndex::ZERO, |(last, _)| last.index.next());
    log.visit(first, |entry| {
        match entry {
            SalvagedEntry::Loss(lost) => scan.last_gap = Some(lost.offsets.start),
            SalvagedEntry::Batch(index, batch) => {
                scan.batch(batch);
                if index.next() == newest_at {
                    scan.state(newest, batch.header().end_offset());
                }
            }
        }
        Ok::<_, SalvageError>(())
    })?;
    let lost = scan.lost.into_values().flatten().map(|(lost, before)| {
        let resumed = scan.resumed.get(&lost.producer.id).into_iter().flatten();
        let after = resumed.copied().filter(|offset| *offset < before);
        (lost, after.fold(lost.first_offset, Offset::max)..before)
    });
    let mut lost = Vec::from_iter(lost);
    lost.sort_by_key(|(_, among)| among.end);
    Ok(lost)
}

#[derive(Default)]
struct MarkerScan {
    open: BTreeMap<ProducerId, UnmarkedTransaction>,
    /// Each with an offset that it had ended before.
    lost: BTreeMap<ProducerId, Vec<(UnmarkedTransaction, Offset)>>,
    last_gap: Option<Offset>,
    /// A producer's first batch after each gap.
    resumed: BTreeMap<ProducerId, Vec<Offset>>,
}

impl MarkerScan {
    fn batch(&mut self, batch: &Batch) {
        let (header, offset) = (batch.header(), batch.header().base_offset());
        if let Some(marker) = TransactionMarker::decode(batch) {
            self.began_at(marker.producer.id, marker.first_offset.unwrap_or(offset));
            self.open.remove(&marker.producer.id);
        } else if let Some(stamp) = header.producer().filter(|_| header.is_transactional()) {
            let (id, epoch) = (stamp.id, stamp.epoch);
            if (self.open.get(&id)).is_some_and(|open| open.producer.epoch != epoch) {
                self.began_at(id, offset);
            }
            if let Some(gap) = self.last_gap {
                let resumed = self.resumed.entry(id).or_default();
                if resumed.last().is_none_or(|last| *last < gap) {
                    resumed.push(offset);
                }
            }
            self.open.entry(id).or_insert(UnmarkedTransaction {
                producer: ProducerIdAndEpoch { id, epoch },
                first_offset: offset,
            });
        }
    }

    fn state(&mut self, state: &PartitionReplay, end: Offset) {
        let stored = UnmarkedTransaction::open_in(state).map(|it| (it.producer.id, it));
        let stored = BTreeMap::from_iter(stored);
        for id in Vec::from_iter(self.open.keys().copied()) {
            self.began_at(id, stored.get(&id).map_or(end, |it| it.first_offset));
        }
        self.open = stored;
    }

    /// A producer's earlier transactions had ended before this offset.
    fn began_at(&mut self, id: ProducerId, offset: Offset) {
        if let Some(open) = self.open.get(&id).copied()
            && open.first_offset < offset
        {
            self.open.remove(&id);
            self.lost.entry(id).or_default().push((open, offset));
        } else if let Some((lost, before)) = self.lost.get_mut(&id).and_then(|it| it.last_mut())
            && lost.first_offset < offset
        {
            // The later one has lost its first batches. Kafka's clients misread a producer's ranges that overlap.
            *before = offset.min(*before);
        }
    }
}
