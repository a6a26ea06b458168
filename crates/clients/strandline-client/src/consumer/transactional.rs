//! A consumer as the input of a transaction: its offsets move only with a commit.

use std::collections::BTreeSet;
use std::mem;

use model::Offset;
use rpc::{Reason, v1};

use super::{Consumer, Offsets};
use crate::batch_consumer::ConsumeError;
use crate::producer::TransactionFailure;
use crate::topic_partition::TopicPartition;

/// What a consumer has returned since its last commit.
#[derive(Debug, Default)]
pub(super) struct TransactionInput {
    /// Whether a transaction has ever read from the consumer. Only then are records tracked.
    is_tracking: bool,
    /// The number of records returned before that. Automatic commits may have covered them.
    untracked: u64,
    /// The first record of each partition.
    firsts: Offsets,
    /// Whether one of those partitions was dropped, so that its records may be read again.
    is_incomplete: bool,
    /// Without a group: the partitions that await a seek after a commit with an unknown outcome.
    in_doubt: BTreeSet<TopicPartition>,
    /// Whether such a commit has dropped assigned partitions.
    pub(super) needs_lookup: bool,
}

impl TransactionInput {
    pub(super) fn has_read(&self, partition: &TopicPartition) -> bool {
        self.firsts.contains_key(partition)
    }

    pub(super) fn note_returned(&mut self, partition: &TopicPartition, offset: Offset) {
        if !self.is_tracking {
            self.untracked += 1;
        } else if !self.has_read(partition) {
            self.firsts.insert(partition.clone(), offset);
        }
    }

    /// Forgets its first record: another member may process that before the partition returns.
    pub(super) fn note_dropped(&mut self, partition: &TopicPartition) {
        self.is_incomplete |= self.firsts.remove(partition).is_some();
    }

    pub(super) fn note_seek(&mut self, partition: &TopicPartition, to: Offset) {
        self.in_doubt.remove(partition);
        if let Some(first) = self.firsts.get_mut(partition) {
            *first = to.min(*first);
        }
    }

    /// Records a commit of everything but the records from `unfinished` on.
    pub(super) fn note_committed(&mut self, unfinished: Offsets) {
        if unfinished.is_empty() {
            (self.untracked, self.is_incomplete) = (0, false);
        }
        if self.is_tracking {
            self.firsts = unfinished;
        }
    }

    pub(super) fn check_positions(&self) -> Result<(), ConsumeError> {
        let Some(partition) = self.in_doubt.first() else {
            return Ok(());
        };
        let message = "it is unknown whether the transaction that read this partition was committed; find out where to go on, and call `Consumer::seek`";
        Err(ConsumeError::Partition {
            partition: partition.clone(),
            refusal: v1::Error::new(Reason::OutcomeUnknown, message).into(),
        })
    }
}

impl Consumer {
    /// A record that was returned just before the first transaction belongs to it: no commit has covered it.
    pub(crate) fn enter_transaction(&mut self) {
        if mem::replace(&mut self.transaction.is_tracking, true) {
            return;
        }
        self.settings.commit_interval = None;
        self.commits.stop_timer();
        let unfinished = self.progress.unfinished();
        if self.transaction.untracked == 1 && !unfinished.is_empty() {
            (self.transaction.firsts, self.transaction.untracked) = (unfinished, 0);
        }
    }

    /// The offsets to commit, as a member of the group; `None` if there are none.
    pub(crate) async fn transaction_offsets(
        &mut self,
    ) -> Result<Option<v1::CommitOffsetsRequest>, TransactionFailure> {
        if self.transaction.untracked > 0 {
            return Err(TransactionFailure::ReadOutside);
        }
        if self.commits.is_in_flight() {
            // It must not arrive later and move the offsets back. If it fails, this commit covers its offsets.
            let ended = self.commits.ended().await;
            let _ = self.end_commit(ended);
        }
        self.progress.finish_all();
        let offsets = self.progress.uncommitted(|_| true);
        if self.transaction.is_incomplete {
            return Err(TransactionFailure::PartitionLost);
        }
        let Some(member) = self.member.as_ref().filter(|_| !offsets.is_empty()) else {
            return Ok(None);
        };
        let grant = member
            .grant(self.losses)
            .ok_or(TransactionFailure::PartitionLost)?;
        Ok(Some(member.group.commit_request(&grant, &offsets)))
    }

    pub(crate) fn transaction_committed(&mut self) {
        self.progress
            .mark_committed(&self.progress.uncommitted(|_| true));
        self.transaction.firsts.clear();
        self.release_revoked();
    }

    pub(crate) fn transaction_aborted(&mut self) {
        self.transaction.is_incomplete = false;
        for (partition, first) in mem::take(&mut self.transaction.firsts) {
            self.seek(&partition, first);
        }
        self.release_revoked();
    }

    /// Looks the group's offsets up again, which waits for the outcome. Without a group only the program can find it out.
    pub(crate) fn transaction_in_doubt(&mut self) {
        let firsts = mem::take(&mut self.transaction.firsts);
        if self.member.is_none() || firsts.is_empty() {
            return self.transaction.in_doubt.extend(firsts.into_keys());
        }
        let moved: BTreeSet<_> = self.progress.uncommitted(|_| true).into_keys().collect();
        self.release(&(&moved & &self.leaving));
        for partition in &moved {
            self.stop_reading(partition);
            self.progress.end(partition);
        }
        self.transaction.needs_lookup = true;
    }
}
