//! Converts consecutive Raft entries to their stored form, with duplicate checks, and appends them to a group's log.

use std::io;

use model::LogIndex;
use model::batch::Batch;
use model::batch::control::{self, ControlKind};
use model::planted::Bug;
use openraft::entry::RaftPayload;
use segment_log::{AppendError, AppendedEnd, Log, OnDurable, SpaceReservation, SyncFailed};

use super::decide::{EntryPosition, PreparedEntry, decide};
use super::proposal::LogStartChange;
use super::shared::GroupShared;
use super::types::{RaftLogEntry, from_raft};
use crate::CleaningOrder;

/// A partition's log below this size is not worth a new segment and a checkpoint when all its records are deleted.
const TRIMMED_BYTES_MIN: u64 = 256 << 10;

/// Entries in their stored form. The tail state includes them, so they must be appended next.
#[must_use]
pub(crate) struct DecidedEntries {
    first: Option<LogIndex>,
    pub(crate) batches: Vec<Batch>,
    promised: Vec<SpaceReservation>,
    pub(crate) changes_members: bool,
    /// Whether the entries count as durable as soon as they are written, without a sync. Only the sole writer sets
    /// this, because Raft relies on a durable log.
    pub(crate) is_transient: bool,
}

impl DecidedEntries {
    pub(crate) fn new(
        shared: &GroupShared,
        entries: impl IntoIterator<Item = RaftLogEntry>,
    ) -> io::Result<Self> {
        let entries = entries.into_iter();
        let mut batches = Vec::with_capacity(entries.size_hint().0);
        let mut promised = Vec::new();
        let mut first = None;
        let mut changes_members = false;
        let mut offset = shared.log.ends().end_offset;
        {
            let mut tail = shared.tail.lock();
            for entry in entries {
                let id = from_raft(entry.log_id)?;
                changes_members |= entry.payload.get_membership().is_some();
                first.get_or_insert(id.index);
                let position = EntryPosition {
                    offset,
                    term: id.term,
                };
                let now = || shared.clock.now();
                let PreparedEntry { batch, space } =
                    decide(&mut tail, entry.payload, position, now)?;
                offset = batch.header().end_offset();
                promised.extend(space);
                batches.push(batch);
            }
            shared.producer_share.set(tail.count());
        }
        Ok(Self {
            first,
            batches,
            promised,
            changes_members,
            is_transient: false,
        })
    }

    /// Appends the entries to the log. `on_durable` may run on any thread, even before this call returns.
    pub(crate) fn append(
        self,
        shared: &GroupShared,
        on_durable: impl FnOnce(Result<(), SyncFailed>) + Send + 'static,
    ) -> io::Result<()> {
        let Self {
            first,
            batches,
            promised,
            changes_members,
            is_transient,
        } = self;
        let Some(first) = first else {
            on_durable(Ok(()));
            return Ok(());
        };
        if Bug::AcknowledgeBeforeSync.is_planted() {
            on_durable(Ok(()));
            let appended = shared.log.append(first, batches, Box::new(|_| {}));
            return appended.map(drop).map_err(io::Error::other);
        }
        peers::wakes::count_work(batches.iter().map(Batch::total_bytes).sum());
        let on_durable = Box::new(move |outcome| {
            // The entries are written, so their space reservations can be released.
            drop(promised);
            on_durable(outcome);
        });

        let appended = match new_segment_at(shared, &batches) {
            Some(at) => append_split(&shared.log, first, batches, at, on_durable),
            // A membership change is always synced, because after a power cut a replica decides from its own log
            // whether it is the sole voter.
            None if changes_members || batches.iter().any(|it| is_final(&shared.log, it)) => {
                shared.log.append_synced(first, batches, on_durable)
            }
            None if is_transient => shared.log.append_unsynced(first, batches, on_durable),
            None => shared.log.append(first, batches, on_durable),
        };
        appended.map(drop).map_err(io::Error::other)
    }
}

/// Whether this entry and all before it must survive a power cut, whatever the log's durability.
fn is_final(log: &Log, batch: &Batch) -> bool {
    match control::decode(batch) {
        // After a cleaning order, replicas remove the records that the earlier entries supersede.
        Ok((ControlKind::Clean, _)) => true,
        // Settled files keep a log start for good, so the offsets below it must not be used again.
        Ok((ControlKind::LogStart, _)) => log.settled().is_some() || log.settings().is_compacted,
        // A coordinator never resends a transaction marker that was acknowledged.
        _ => batch.header().is_marker(),
    }
}

/// Appends and syncs the batches. The batch at position `at` begins a new segment.
pub(crate) fn append_split(
    log: &Log,
    first: LogIndex,
    mut batches: Vec<Batch>,
    at: usize,
    on_durable: OnDurable,
) -> Result<AppendedEnd, AppendError> {
    let rest = batches.split_off(at);
    if at > 0 {
        log.append(first, batches, Box::new(drop))?;
    }
    log.append_in_new_segment(first.plus(at as u64), rest, on_durable)
}

/// Whether this is an order to clean all records before it.
pub(crate) fn cleans_all(batch: &Batch) -> bool {
    let Ok((ControlKind::Clean, payload)) = control::decode(batch) else {
        return false;
    };
    CleaningOrder::decode(payload).is_some_and(|order| order.target >= batch.header().base_offset())
}

/// The position of the last batch that deletes or cleans all records before it. That entry begins a segment on every
/// replica, so that the earlier segments can be deleted without waiting for more records.
fn new_segment_at(shared: &GroupShared, batches: &[Batch]) -> Option<usize> {
    let deletes_all = |batch: &Batch| match control::decode(batch) {
        Ok((ControlKind::LogStart, payload)) => LogStartChange::decode(&payload)
            .is_some_and(|start| start.to >= batch.header().base_offset()),
        _ => false,
    };
    let cleaning = batches.iter().rposition(cleans_all);
    let Some(at) = batches.iter().rposition(deletes_all) else {
        return cleaning;
    };
    let stored: u64 = shared.log.segments().iter().map(|it| it.bytes).sum();
    let new: usize = batches.iter().take(at).map(Batch::total_bytes).sum();
    (stored + new as u64 >= TRIMMED_BYTES_MIN || shared.is_state_group())
        .then_some(at)
        .max(cleaning)
}
