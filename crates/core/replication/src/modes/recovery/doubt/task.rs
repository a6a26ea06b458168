//! The task that waits until a replica in doubt may start.

use std::mem;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::{Durability, Term};
use parking_lot::Mutex;
use segment_log::{Log, LogSettings};
use tokio::sync::watch;

use super::follow::{CopiedLeader, LogCopier};
use super::inbox::DoubtInbox;
use crate::error::{OpenGroupError, is_damage};
use crate::group::GroupOccupant;
use crate::modes::recovery::recovery_task::RecoveryTask;
use crate::modes::recovery::{RETRY_INTERVAL, RecoveringReplica};
use crate::process;
use crate::raft::shared::blocking;
use crate::raft::types::{Vote, to_term};

/// Occupies a group's slot while its replica is in doubt.
pub(crate) struct DoubtTask {
    status: Mutex<ReadmissionStatus>,
    /// Loss is accepted for doubts that arose up to this run.
    accepted: watch::Sender<u64>,
    task: RecoveryTask,
}

#[derive(Clone, PartialEq, Eq)]
struct ReadmissionStatus {
    /// The run of the data directory in which the doubt arose.
    since: u64,
    /// What blocks readmission.
    state: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DoubtEnded {
    /// The replica has recovered everything that it may have lost.
    Readmitted,
    /// The loss was accepted, or the log is no longer in doubt, or is damaged.
    Otherwise,
}

impl DoubtTask {
    pub(crate) fn new(since: u64, accepted: u64) -> Arc<Self> {
        Arc::new(Self {
            status: Mutex::new(ReadmissionStatus {
                since,
                state: "its log is being checked".to_owned(),
            }),
            accepted: watch::Sender::new(accepted),
            task: RecoveryTask::new("a wait for readmission"),
        })
    }

    /// Starts the task. Calls `done` once the replica may start, unless stopped first.
    pub(crate) fn begin(
        self: &Arc<Self>,
        recovering: RecoveringReplica,
        done: impl FnOnce(DoubtEnded) + Send + 'static,
    ) {
        let this = self.clone();
        let home = recovering.home.clone();
        let directory = recovering.context.directory.clone();
        let path = recovering.path.clone();
        let waiting = async move { this.run(recovering).await };
        // A reply to a peer, or a thread of the directory, may still hold the log that the group is about to open.
        let close = move || directory.release_log(&path);
        self.task.begin(&home, waiting, close, done);
    }

    async fn run(&self, recovering: RecoveringReplica) -> DoubtEnded {
        let mut accepted = self.accepted.subscribe();
        let (log, since) = loop {
            let directory = recovering.context.directory.clone();
            let path = recovering.path.clone();
            // Copied entries must be synced.
            let settings = LogSettings {
                durability: Durability::Fsync,
                ..recovering.settings.clone()
            };
            let opened = process::blocking(move || directory.open_log(&path, settings)).await;
            match opened {
                Ok(Ok(log)) => match log.doubt() {
                    Some(since) => break (log, since),
                    None => return DoubtEnded::Otherwise,
                },
                // Damage ends the wait: the caller that opens the group will have it repaired first.
                Ok(Err(error)) if is_damage(&error) => return DoubtEnded::Otherwise,
                Ok(Err(error)) => self.report(&recovering, None, error.to_string()),
                Err(error) => self.report(&recovering, None, error.to_string()),
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        };
        let inbox = DoubtInbox {
            log: log.clone(),
            home: recovering.home.clone(),
        };
        let _registration = recovering
            .context
            .peers
            .register(recovering.group, Arc::new(inbox));
        let following = LogCopier {
            log: log.clone(),
            others: recovering.others(),
            pace: recovering.context.pace.clone(),
        };
        loop {
            let is_accepted = *accepted.borrow_and_update() >= since;
            let ended = match following.run().await {
                Ok(followed) => {
                    let readmitted = self.readmit(&recovering, &log, followed).await;
                    readmitted.map(|()| DoubtEnded::Readmitted)
                }
                Err(_) if is_accepted => {
                    let accepted = self.accept(&recovering, &following, since).await;
                    accepted.map(|()| DoubtEnded::Otherwise)
                }
                Err(reason) => Err(reason),
            };
            match ended {
                Ok(ended) => return ended,
                Err(reason) => self.report(&recovering, Some(since), reason),
            }
            // Waits for the retry interval, or until the loss is accepted.
            let _ = tokio::time::timeout(RETRY_INTERVAL, accepted.changed()).await;
        }
    }

    /// Ends the doubt after a confirmed leader's log was copied.
    async fn readmit(
        &self,
        recovering: &RecoveringReplica,
        log: &Log,
        by: CopiedLeader,
    ) -> Result<(), String> {
        let term = by.term.get();
        let vote = Vote::new_committed(term, by.leader.get());
        let raised = move |kept: Vote| match kept.leader_id.term < term {
            true => vote,
            false => kept,
        };
        end_doubt(recovering, log, raised).await?;
        tracing::warn!(log = %log.path().display(), leader = %by.leader, term, "replica readmitted: its log matches the leader's");
        Ok(())
    }

    /// Accepts the loss: ends the doubt with the entries that can still be found. The replica enters a new term, in
    /// which no leader counts its old acknowledgements.
    async fn accept(
        &self,
        recovering: &RecoveringReplica,
        following: &LogCopier,
        since: u64,
    ) -> Result<(), String> {
        following.run_unconfirmed().await?;
        let log = &following.log;
        let replica = recovering.context.settings.replica.get();
        let last = log.ends().last.map_or(0, |last| last.term.get());
        let next = move |kept: Vote| Vote::new(kept.leader_id.term.max(last) + 1, replica);
        end_doubt(recovering, log, next).await?;
        tracing::error!(log = %log.path().display(), replica, since, end = %log.ends().end_offset, "LOSS ACCEPTED: the replica starts with what is left; records that it acknowledged on `page-cache` before the power cut may be lost");
        Ok(())
    }

    fn report(&self, recovering: &RecoveringReplica, since: Option<u64>, state: String) {
        let mut known = self.status.lock();
        let now = ReadmissionStatus {
            since: since.unwrap_or(known.since),
            state: state.clone(),
        };
        if mem::replace(&mut *known, now) != *known {
            tracing::warn!(log = %recovering.path.display(), %state, "the replica is in doubt and waits");
        }
    }
}

/// Saves the vote `next(stored)`, then ends the doubt. Clears the committed hint: that entry may be lost, and its
/// replacement may never have been committed.
async fn end_doubt(
    recovering: &RecoveringReplica,
    log: &Log,
    next: impl FnOnce(Vote) -> Vote + Send + 'static,
) -> Result<(), String> {
    let votes = recovering.context.votes.clone();
    let key = recovering.key.clone();
    let log = log.clone();
    let ended = blocking(move || {
        log.sync().map_err(std::io::Error::other)?;
        let kept = votes.read(&key)?;
        let vote = next(kept.unwrap_or_else(|| Vote::new(0, 0)));
        let _: Term = to_term(vote.leader_id.term)?;
        let saved = votes.save(&key, vote, None);
        saved.map_err(std::io::Error::other)?;
        log.end_doubt().map_err(std::io::Error::other)
    });
    ended.await.map_err(|error| error.to_string())
}

impl GroupOccupant for DoubtTask {
    fn stop(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.task.stop())
    }

    fn recovering(&self) -> Option<OpenGroupError> {
        let ReadmissionStatus { since, state } = self.status.lock().clone();
        Some(OpenGroupError::InDoubt { since, state })
    }

    fn accept_loss(&self, upto: u64) {
        self.accepted.send_if_modified(|accepted| {
            let is_news = *accepted < upto;
            *accepted = upto.max(*accepted);
            is_news
        });
    }
}

#[cfg(test)]
mod tests;
