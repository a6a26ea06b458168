//! Commits offsets, periodically in the background or on request.

use std::time::Duration;

use tokio::task::{JoinError, JoinHandle};
use tokio::time::Instant;

use super::{Consumer, Offsets};
use crate::batch_consumer::ConsumeError;
use crate::call_error::CallError;
use crate::settings::capped;
use crate::topic_partition::TopicPartition;

/// The commit timer and the commit in flight. Only one runs at a time, so commits cannot be reordered.
#[derive(Debug)]
pub(super) struct OffsetCommitter {
    every: Option<Duration>,
    next_at: Instant,
    under_way: Option<(Offsets, JoinHandle<Result<(), ConsumeError>>)>,
}

/// A finished commit's offsets and result.
pub(super) type FinishedCommit = (Offsets, Result<Result<(), ConsumeError>, JoinError>);

impl OffsetCommitter {
    pub(super) fn every(every: Option<Duration>) -> Self {
        let every = every.map(capped);
        Self {
            every,
            next_at: Instant::now() + every.unwrap_or_default(),
            under_way: None,
        }
    }

    pub(super) fn stop_timer(&mut self) {
        self.every = None;
    }

    pub(super) fn is_in_flight(&self) -> bool {
        self.under_way.is_some()
    }

    /// The time of the next automatic commit; `None` if one is in flight or they are disabled.
    pub(super) fn due_at(&self) -> Option<Instant> {
        self.every
            .filter(|_| !self.is_in_flight())
            .map(|_| self.next_at)
    }

    /// Waits for the commit in flight; stays pending if there is none. Cancel safe.
    pub(super) async fn ended(&mut self) -> FinishedCommit {
        let Some((_, task)) = &mut self.under_way else {
            return std::future::pending().await;
        };
        let outcome = task.await;
        let offsets = self.under_way.take().map(|(offsets, _)| offsets);
        (offsets.unwrap_or_default(), outcome)
    }
}

impl Consumer {
    /// Commits all records returned so far, so call it after processing them. With
    /// [`ConsumerSettings::processed_by_hand`](super::ConsumerSettings::processed_by_hand), commits only the records
    /// marked as processed.
    ///
    /// # Errors
    /// The call's error or the first refused partition. If a partition was reassigned, its new owner resumes from the
    /// previous commit.
    pub async fn commit(&mut self) -> Result<(), ConsumeError> {
        if !self.settings.processed_by_hand {
            self.progress.finish_all();
        }
        self.commit_all().await?;
        self.transaction.note_committed(self.progress.unfinished());
        Ok(())
    }

    /// Commits all processed records.
    pub(super) async fn commit_all(&mut self) -> Result<(), ConsumeError> {
        while self.commits.is_in_flight() {
            // If it failed, its offsets are retried with the rest.
            let ended = self.commits.ended().await;
            if let Err(error) = self.end_commit(ended) {
                tracing::debug!(%error, "an earlier commit has failed");
            }
        }
        if self.begin_commit(|_| true) {
            let ended = self.commits.ended().await;
            return self.end_commit(ended);
        }
        match &self.member {
            Some(member) if !self.progress.uncommitted(|_| true).is_empty() => {
                let group = member.group.name.clone();
                Err(ConsumeError::OutOfGroup { group })
            }
            _ => Ok(()),
        }
    }

    /// Starts a background commit if one is due.
    pub(super) fn commit_when_due(&mut self) {
        if self.commits.due_at().is_some_and(|at| at <= Instant::now()) {
            self.begin_commit(|_| true);
            self.commits.next_at = Instant::now() + self.commits.every.unwrap_or_default();
        }
    }

    /// Starts a commit of the selected partitions. Returns `false` if there is nothing to commit or the consumer is not
    /// a member.
    pub(super) fn begin_commit(&mut self, wanted: impl Fn(&TopicPartition) -> bool) -> bool {
        let offsets = self.progress.uncommitted(wanted);
        let member = self.member.as_ref().filter(|_| !offsets.is_empty());
        // Progress from before a membership loss must not be committed.
        let committer =
            member.and_then(|member| Some((member.group.clone(), member.grant(self.losses)?)));
        let Some((group, grant)) = committer else {
            return false;
        };
        let committed = offsets.clone();
        let task = tokio::spawn(async move { group.commit(&grant, &committed).await });
        self.commits.under_way = Some((offsets, task));
        true
    }

    /// Records a finished commit.
    pub(super) fn end_commit(
        &mut self,
        (offsets, outcome): FinishedCommit,
    ) -> Result<(), ConsumeError> {
        let outcome = outcome.unwrap_or_else(|error| {
            // Only runtime shutdown cancels the task.
            let member = self.member.as_ref();
            Err(ConsumeError::Call(CallError::Disconnected {
                address: member
                    .map(|one| one.group.client.address())
                    .unwrap_or_default(),
                cause: format!("the commit ended without a result: {error}"),
            }))
        });
        if outcome.is_ok() {
            self.progress.mark_committed(&offsets);
            return Ok(());
        }
        // Release fully processed revoked partitions despite the failure, because other members wait for them.
        let is_given_up =
            |of: &TopicPartition| self.leaving.contains(of) && self.progress.is_finished(of);
        let given_up = offsets.into_keys().filter(is_given_up);
        let given_up = given_up.collect();
        self.release(&given_up);
        outcome
    }
}
