//! Commits how far a consumer has come: now and then beside its work, or when it is told to.

use std::time::Duration;

use tokio::task::{JoinError, JoinHandle};
use tokio::time::Instant;

use super::{Consumer, Offsets};
use crate::batch_consumer::ConsumeError;
use crate::topic_partition::TopicPartition;

/// The commit that is under way, one at a time: a later one must not be overtaken by an earlier one.
#[derive(Debug)]
pub(super) struct Commits {
    every: Option<Duration>,
    next_at: Instant,
    under_way: Option<(Offsets, JoinHandle<Result<(), ConsumeError>>)>,
}

/// What was to be committed, and what became of it.
pub(super) type Ended = (Offsets, Result<Result<(), ConsumeError>, JoinError>);

impl Commits {
    pub(super) fn every(every: Option<Duration>) -> Self {
        Self {
            every,
            next_at: Instant::now() + every.unwrap_or_default(),
            under_way: None,
        }
    }

    pub(super) fn is_under_way(&self) -> bool {
        self.under_way.is_some()
    }

    /// When to commit by itself; `None` where a commit is under way, or that is never to be.
    pub(super) fn due_at(&self) -> Option<Instant> {
        self.every
            .filter(|_| !self.is_under_way())
            .map(|_| self.next_at)
    }

    /// Waits for the commit that is under way; for ever where there is none. May be dropped while it waits.
    pub(super) async fn ended(&mut self) -> Ended {
        let Some((_, task)) = &mut self.under_way else {
            return std::future::pending().await;
        };
        let outcome = task.await;
        let offsets = self.under_way.take().map(|(offsets, _)| offsets);
        (offsets.unwrap_or_default(), outcome)
    }
}

impl Consumer {
    /// Commits everything that was handed out: call it once that is processed. Where that is said by hand
    /// ([`ConsumerSettings::processed_by_hand`](super::ConsumerSettings::processed_by_hand)), it commits what was said to be.
    ///
    /// # Errors
    /// [`ConsumeError`]: the first partition that was refused, or no answer. One that is another's by now is read on there
    /// from what was committed before.
    pub async fn commit(&mut self) -> Result<(), ConsumeError> {
        if !self.settings.processed_by_hand {
            self.progress.finish_all();
        }
        self.commit_all().await
    }

    /// Commits everything that is processed.
    pub(super) async fn commit_all(&mut self) -> Result<(), ConsumeError> {
        while self.commits.is_under_way() {
            // What it could not commit is tried again with the rest.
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

    /// Commits in the background, where it is time.
    pub(super) fn commit_when_due(&mut self) {
        if self.commits.due_at().is_some_and(|at| at <= Instant::now()) {
            self.begin_commit(|_| true);
            self.commits.next_at = Instant::now() + self.commits.every.unwrap_or_default();
        }
    }

    /// Begins to commit what is processed of some partitions; whether there is anything to be committed by a member.
    pub(super) fn begin_commit(&mut self, wanted: impl Fn(&TopicPartition) -> bool) -> bool {
        let offsets = self.progress.uncommitted(wanted);
        let member = self.member.as_ref().filter(|_| !offsets.is_empty());
        // What was processed before it was out of the group is another's to commit.
        let told =
            member.and_then(|member| Some((member.group.clone(), member.told(self.losses)?)));
        let Some((group, told)) = told else {
            return false;
        };
        let committed = offsets.clone();
        let task = tokio::spawn(async move { group.commit(&told, &committed).await });
        self.commits.under_way = Some((offsets, task));
        true
    }

    /// Takes note of a commit that has ended.
    pub(super) fn end_commit(&mut self, (offsets, outcome): Ended) -> Result<(), ConsumeError> {
        let outcome = outcome.unwrap_or_else(|error| {
            // Nothing cancels it but the end of the runtime.
            tracing::error!(%error, "a commit has ended without an answer");
            Ok(())
        });
        if outcome.is_ok() {
            self.progress.note_committed(&offsets);
            return Ok(());
        }
        // What others wait for goes to them as it is, once it is processed.
        let is_given_up =
            |of: &TopicPartition| self.leaving.contains(of) && self.progress.is_finished(of);
        let given_up = offsets.into_keys().filter(is_given_up);
        let given_up = given_up.collect();
        self.release(&given_up);
        outcome
    }
}
