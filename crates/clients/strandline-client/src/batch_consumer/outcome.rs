//! Tells the records of aborted and open transactions from committed ones.

use std::ops::Range;

use model::Offset;
use model::batch::BatchHeader;
use rpc::{v1, wire_offset};

/// What has become of a record's transaction. Only [`Client::read_uncommitted`](crate::Client::read_uncommitted) returns
/// records that are not committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecordOutcome {
    /// Its transaction is committed, or it belongs to none.
    #[default]
    Committed,
    /// Its transaction is aborted.
    Aborted,
    /// Its transaction, or an earlier one of the partition, was open when it was read.
    Pending,
}

/// The batches of a fetch result that are not committed, in order.
#[derive(Clone, Debug, Default)]
pub(super) struct UncommittedBatches(Vec<(Range<Offset>, RecordOutcome)>);

impl UncommittedBatches {
    pub(super) fn of(result: &v1::FetchResult) -> Self {
        if result.aborted.is_empty() && result.next_offset <= result.last_stable_offset {
            return Self::default();
        }
        let headers = result.batches.iter().flat_map(|run| {
            let mut rest = &run[..];
            std::iter::from_fn(move || {
                let header = BatchHeader::parse(rest).ok()?;
                rest = rest.get(header.total_bytes()..)?;
                Some(header)
            })
        });
        let judged = headers.map(|it| (it.base_offset()..it.end_offset(), outcome(&it, result)));
        let uncommitted = judged.filter(|(_, outcome)| *outcome != RecordOutcome::Committed);
        Self(uncommitted.collect())
    }

    pub(super) fn outcome_at(&self, offset: Offset) -> RecordOutcome {
        let next = self.0.partition_point(|(offsets, _)| offsets.end <= offset);
        match self.0.get(next) {
            Some((offsets, outcome)) if offsets.contains(&offset) => *outcome,
            _ => RecordOutcome::Committed,
        }
    }
}

fn outcome(header: &BatchHeader, result: &v1::FetchResult) -> RecordOutcome {
    let Some(stamp) = header.producer().filter(|_| header.is_transactional()) else {
        return RecordOutcome::Committed;
    };
    let offset = wire_offset(header.base_offset());
    let aborts = |range: &v1::AbortedRange| {
        range.producer_id == stamp.id.get().cast_signed()
            && (range.first_offset..range.marker_offset).contains(&offset)
    };
    if result.aborted.iter().any(aborts) {
        RecordOutcome::Aborted
    } else if offset >= result.last_stable_offset {
        RecordOutcome::Pending
    } else {
        RecordOutcome::Committed
    }
}
