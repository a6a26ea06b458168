//! A consumer as the input of a transaction: its offsets move only with a commit.

use std::collections::BTreeSet;
use std::mem;

use rpc::v1;

use super::{ConsumedRecord, Consumer, Offsets};
use crate::batch_consumer::ConsumeError;
use crate::producer::TransactionFailure;
use crate::topic_partition::TopicPartition;

/// What the open transaction has read.
#[derive(Debug, Default)]
pub(super) struct TransactionInput {
    /// The first record of each partition.
    firsts: Offsets,
    /// Whether one of those partitions was dropped, so that its records may be read again.
    is_incomplete: bool,
    /// Whether a rewind has dropped assigned partitions.
    pub(super) needs_lookup: bool,
}

impl TransactionInput {
    pub(super) fn has_read(&self, partition: &TopicPartition) -> bool {
        self.firsts.contains_key(partition)
    }

    pub(super) fn note_dropped(&mut self, partition: &TopicPartition) {
        self.is_incomplete |= self.has_read(partition);
    }
}

impl Consumer {
    /// A record that was returned just before belongs to the transaction too.
    pub(crate) fn enter_transaction(&mut self) {
        self.settings.commit_interval = None;
        self.commits.stop_timer();
        if let Some(last) = self
            .last
            .clone()
            .filter(|of| !self.progress.is_finished(of))
            && let Some(offset) = self.position(&last).and_then(|next| next.previous())
        {
            self.transaction.firsts.insert(last, offset);
        }
    }

    pub(crate) async fn next_in_transaction(
        &mut self,
    ) -> Result<Option<ConsumedRecord>, ConsumeError> {
        let record = self.next().await?;
        if let Some(record) = &record
            && !self.transaction.has_read(&record.partition)
        {
            self.transaction
                .firsts
                .insert(record.partition.clone(), record.offset);
        }
        Ok(record)
    }

    /// The offsets to commit, as a member of the group; `None` if there are none.
    pub(crate) async fn transaction_offsets(
        &mut self,
    ) -> Result<Option<v1::CommitOffsetsRequest>, TransactionFailure> {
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

    /// The group's offsets are looked up again. That waits for the transaction's outcome, which may be unknown here.
    pub(crate) fn rewind_transaction(&mut self) {
        let firsts = mem::take(&mut self.transaction.firsts);
        self.transaction.is_incomplete = false;
        if self.member.is_none() || firsts.is_empty() {
            return firsts.iter().for_each(|(of, first)| self.seek(of, *first));
        }
        self.progress.finish_all();
        let moved: BTreeSet<_> = self.progress.uncommitted(|_| true).into_keys().collect();
        self.release(&(&moved & &self.leaving));
        for partition in &moved {
            self.stop_reading(partition);
            self.progress.end(partition);
        }
        self.transaction.needs_lookup = true;
    }
}
