//! openraft's log storage on a segment log: appends, truncations, purges and votes.

use std::io;
use std::sync::Arc;

use model::planted::Bug;
use model::{LogId, LogIndex, Offset};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use segment_log::ReadLogError;

use super::append::DecidedEntries;
use super::log_reader::LogReader;
use super::persist::{PersistFailure, persist};
use super::shared::GroupShared;
use super::types::{RaftLogEntry, RaftLogId, Types, Vote, from_raft, to_raft, to_term};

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
        *self.shared.saved_vote.lock() = Some(vote);
        to_term(vote.leader_id.term)?;
        persist(&self.shared, move |shared| {
            // openraft assumes that a saved vote makes all earlier appends durable.
            if !Bug::SaveVoteWithoutAppends.is_planted() {
                shared.log.sync()?;
            }
            let committed = *shared.committed.lock();
            let row = &shared.votes;
            let saved = row.votes.save(&row.key, vote, committed);
            let saved = saved.map_err(PersistFailure::from);
            if let Err(PersistFailure::Transient(_)) = saved {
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
        let Some(committed) = beyond.filter(|_| !Bug::TrustCommitted.is_planted()) else {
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
        let entries = DecidedEntries::new(shared, entries)?;
        let changes_members = entries.changes_members;
        entries.append(shared, |outcome| {
            callback.io_completed(outcome.map_err(io::Error::other))
        })?;
        if changes_members && has_one_member(shared) {
            // Sync before a sole member adds another, because openraft sends entries to the new member once this
            // returns. A replica whose disk says that it is alone resumes its term after a crash, and would reuse the
            // ids of those entries.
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

/// Whether the group has only one member. Uses the applied membership, because a change starts only after the previous
/// one is applied.
pub(crate) fn has_one_member(shared: &GroupShared) -> bool {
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
    let next_base = headers.first().map(|at| at.header.base_offset());
    Ok(next_base.unwrap_or_else(|| shared.log.ends().end_offset))
}
