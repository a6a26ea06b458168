//! A sole replica's entries, from their append to their answer.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use model::{LogId, LogIndex};
use segment_log::SyncFailed;

use crate::raft::append::DecidedEntries;
use crate::raft::applier::Applier;
use crate::raft::entry;
use crate::raft::proposal::Proposal;
use crate::raft::responder::{Proposer, WriteOutcome};
use crate::raft::shared::GroupShared;
use crate::raft::types::{Payload, RaftLogEntry, to_raft, to_term};

/// The entries that a sole writer has in flight. Dropping this value gives the remaining proposers an unknown outcome.
/// It must be dropped after any error.
pub(super) struct SoleEntries {
    shared: Arc<GroupShared>,
    applier: Applier,
    /// The entries that are appended but not yet applied.
    entries: VecDeque<RaftLogEntry>,
    /// The proposer of each entry, in the same order.
    proposers: VecDeque<Proposer>,
}

impl SoleEntries {
    pub(super) fn new(shared: Arc<GroupShared>) -> Self {
        Self {
            applier: Applier::new(shared.clone()),
            shared,
            entries: VecDeque::new(),
            proposers: VecDeque::new(),
        }
    }

    /// Appends the proposals. `on_durable` receives the end index of these entries.
    pub(super) fn append(
        &mut self,
        term: u64,
        offered: Vec<(Proposal, Proposer)>,
        is_transient: bool,
        on_durable: impl FnOnce(LogIndex, Result<(), SyncFailed>) + Send + 'static,
    ) -> io::Result<()> {
        // All proposers are queued before anything can fail.
        let mut proposals = Vec::with_capacity(offered.len());
        for (proposal, proposer) in offered {
            self.proposers.push_back(proposer);
            proposals.push(proposal);
        }
        let term = to_term(term)?;
        let first = self.shared.log.ends().end_index;
        let end = first.plus(proposals.len() as u64);
        let indexes = || (first.get()..).map(LogIndex::new);
        let entries = proposals
            .into_iter()
            .zip(indexes())
            .map(|(proposal, index)| RaftLogEntry {
                log_id: to_raft(LogId { term, index }),
                payload: Payload::Normal(proposal),
            });
        let mut decided = DecidedEntries::new(&self.shared, entries)?;
        // The proposer judged these entries transient by the applied state, which is valid only if no earlier entry is
        // pending.
        decided.is_transient = is_transient && self.entries.is_empty();
        for (batch, index) in decided.batches.iter().zip(indexes()) {
            self.entries.push_back(entry::to_apply(index, batch)?);
        }
        decided.append(&self.shared, move |outcome| on_durable(end, outcome))
    }

    /// Applies and answers the entries below `end`. Returns their number.
    pub(super) fn commit(&mut self, end: LogIndex) -> io::Result<usize> {
        let count = self
            .entries
            .partition_point(|it| it.log_id.index < end.get());
        let Some(last) = self.entries.range(..count).next_back() else {
            return Ok(0);
        };
        *self.shared.committed.lock() = Some(last.log_id);
        self.applier.begin();
        let results = self
            .entries
            .drain(..count)
            .map(|entry| self.applier.apply(&entry));
        let results = results.collect::<io::Result<Vec<_>>>()?;
        self.applier.publish();
        for (proposer, result) in self.proposers.drain(..count).zip(results) {
            proposer.answer(WriteOutcome::Applied(result));
        }
        Ok(count)
    }
}

impl Drop for SoleEntries {
    fn drop(&mut self) {
        for proposer in self.proposers.drain(..) {
            proposer.answer(WriteOutcome::Unknown);
        }
    }
}
