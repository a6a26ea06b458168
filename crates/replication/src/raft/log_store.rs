//! openraft's log storage on a segment log: the leader's decision, durability, votes.

use std::io;
use std::sync::Arc;

use model::batch::Batch;
use model::batch::control::{self, ControlKind};
use model::{LogId, LogIndex, Offset};
use openraft::entry::RaftPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use segment_log::ReadLogError;
use segment_log::planted::{self, Bug};

use super::decide::{EntryPosition, PreparedEntry, decide};
use super::log_reader::LogReader;
use super::persist::{PersistFailure, persist};
use super::proposal::LogStartChange;
use super::shared::GroupShared;
use super::types::{RaftLogEntry, RaftLogId, Types, Vote, from_raft, to_raft, to_term};

/// A smaller log is not worth a new segment and a checkpoint.
const TRIMMED_BYTES_MIN: u64 = 256 << 10;

/// The log of one group.
pub(crate) struct LogStore {
    shared: Arc<GroupShared>,
}

impl LogStore {
    pub(crate) fn new(shared: Arc<GroupShared>) -> Self {
        Self { shared }
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = LogReader;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, io::Error> {
        let ends = self.shared.log.ends();
        Ok(LogState {
            last_purged_log_id: ends.purged.map(to_raft),
            last_log_id: ends.last.map(to_raft),
        })
    }

    async fn get_log_reader(&mut self) -> LogReader {
        LogReader::new(&self.shared)
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let vote = *vote;
        to_term(vote.leader_id.term)?;
        persist(&self.shared, move |shared| {
            // openraft assumes that a saved vote makes all earlier appends durable.
            if !planted::has(Bug::SaveVoteWithoutAppends) {
                shared.log.sync()?;
            }
            let committed = *shared.committed.lock();
            let row = &shared.votes;
            let saved = row.votes.save(&row.key, vote, committed);
            let saved = saved.map_err(PersistFailure::from);
            if let Err(PersistFailure::Passing(_)) = saved {
                shared.log.release_ballast();
            }
            saved
        })
        .await
    }

    async fn save_committed(&mut self, committed: Option<RaftLogId>) -> Result<(), io::Error> {
        *self.shared.committed.lock() = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<RaftLogId>, io::Error> {
        let committed = *self.shared.committed.lock();
        let ends = self.shared.log.ends();
        // The hint is stored apart from the log, so a power cut may have lost the entry that it names.
        let Some(last_durable) = ends.durable_index.previous() else {
            return Ok(None);
        };
        let beyond = committed.filter(|id| id.index > last_durable.get());
        let Some(committed) = beyond.filter(|_| !planted::has(Bug::TrustCommitted)) else {
            return Ok(committed);
        };
        let term = self.shared.log.term_at(last_durable);
        let durable = term.map(|term| {
            let index = last_durable;
            to_raft(LogId { term, index })
        });
        Ok(durable.filter(|durable| *durable < committed))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftLogEntry> + Send,
        I::IntoIter: Send,
    {
        let shared = &*self.shared;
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
        }
        let Some(first) = first else {
            callback.io_completed(Ok(()));
            return Ok(());
        };
        if planted::has(Bug::AcknowledgeBeforeSync) {
            callback.io_completed(Ok(()));
            let appended = shared.log.append(first, batches, Box::new(|_| {}));
            return appended.map(drop).map_err(io::Error::other);
        }
        let on_durable = move |outcome: Result<(), segment_log::SyncFailed>| {
            // The reservation is used up.
            drop(promised);
            callback.io_completed(outcome.map_err(io::Error::other));
        };
        let on_durable = Box::new(on_durable);
        let appended = match new_segment_at(shared, &batches) {
            Some(at) => {
                let (log, rest) = (&shared.log, batches.split_off(at));
                if at > 0 {
                    let appended = log.append(first, batches, Box::new(drop));
                    appended.map_err(io::Error::other)?;
                }
                let base = LogIndex::new(first.get() + at as u64);
                log.append_in_new_segment(base, rest, on_durable)
            }
            // Membership is always synced: after a power cut, a sole voter starts on the evidence of its own log.
            None if changes_members => shared.log.append_synced(first, batches, on_durable),
            None => shared.log.append(first, batches, on_durable),
        };
        appended.map_err(io::Error::other)?;
        if changes_members && has_one_member(shared) {
            // openraft sends entries to the new member once this returns. A replica whose disk says that it is alone
            // resumes its term after a crash, and would use their ids again.
            Box::pin(persist(&self.shared, |shared| Ok(shared.log.sync()?))).await?;
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<RaftLogId>) -> Result<(), io::Error> {
        let last = last.map(|last| LogIndex::new(last.index));
        persist(&self.shared, move |shared| {
            shared.log.truncate_after(last)?;
            shared.forget_bases();
            shared.rebuild_tail()
        })
        .await
    }

    async fn purge(&mut self, upto: RaftLogId) -> Result<(), io::Error> {
        let upto = from_raft(upto)?;
        let is_reset = upto.index >= self.shared.log.ends().end_index;
        persist(&self.shared, move |shared| {
            let offset = end_offset_of(shared, upto.index)?;
            shared.log.purge(upto, offset)?;
            if is_reset {
                shared.forget_bases();
                shared.rebuild_tail()?;
            }
            Ok(())
        })
        .await
    }
}

/// The last entry that moves the log start past all records. It begins a segment on every replica, so that the earlier
/// ones are deleted without waiting for more records.
fn new_segment_at(shared: &GroupShared, batches: &[Batch]) -> Option<usize> {
    let deletes_all = |batch: &Batch| match control::decode(batch) {
        Ok((ControlKind::LogStart, payload)) => LogStartChange::decode(&payload)
            .is_some_and(|start| start.to >= batch.header().base_offset()),
        _ => false,
    };
    let at = batches.iter().rposition(deletes_all)?;
    let stored: u64 = shared.log.segments().iter().map(|it| it.bytes).sum();
    let new: usize = batches.iter().take(at).map(Batch::total_bytes).sum();
    (stored + new as u64 >= TRIMMED_BYTES_MIN || shared.is_state_group()).then_some(at)
}

/// Uses the applied membership, because a change starts only after the previous one is applied.
fn has_one_member(shared: &GroupShared) -> bool {
    let applied = shared.applied.read();
    applied.position.membership.membership().nodes().count() == 1
}

/// The end offset of an entry that is about to be purged. Blocks.
fn end_offset_of(shared: &GroupShared, index: LogIndex) -> Result<Offset, ReadLogError> {
    {
        // A purge usually ends at the snapshot. Its position avoids a read, for which there may be no file handle left.
        let snapshot = shared.snapshot.lock();
        let position = snapshot.as_ref().map(|stored| &stored.position);
        let is_there = |last: RaftLogId| last.index == index.get();
        if let Some(at) = position.filter(|at| at.last.is_some_and(is_there)) {
            return Ok(at.high_watermark);
        }
    }
    let next = index.next();
    let headers = shared.log.read_headers(next..next.next(), 1)?;
    let behind = headers.first().map(|at| at.header.base_offset());
    Ok(behind.unwrap_or_else(|| shared.log.ends().end_offset))
}
