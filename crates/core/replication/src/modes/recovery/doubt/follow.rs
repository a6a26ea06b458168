//! Makes a log in doubt equal to a confirmed leader's, up to the end that the leader reported.

use std::io;
use std::sync::Arc;

use model::batch::Batch;
use model::{LogId, LogIndex, ReplicaId, Term};
use segment_log::Log;

use crate::modes::recovery::repair::client::RecoveryClient;
use crate::modes::recovery::repair::wire::ReplicaLogSummary;
use crate::modes::recovery::settled::SettledCopier;
use crate::raft::append::{append_split, cleans_all};
use crate::raft::checkpoint::settled_end_of;
use crate::raft::pace::CatchUpLimiter;
use crate::raft::shared::{StoredSnapshot, blocking};
use crate::raft::types::from_raft;

pub(super) struct LogCopier {
    pub(super) log: Log,
    pub(super) others: RecoveryClient,
    pub(super) pace: Arc<CatchUpLimiter>,
}

/// The leader whose log was copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CopiedLeader {
    pub(super) leader: ReplicaId,
    pub(super) term: Term,
}

impl LogCopier {
    /// Finds the confirmed leader, then copies and syncs its log. An error is a readable reason; the caller retries.
    pub(super) async fn run(&self) -> Result<CopiedLeader, String> {
        let (leader, summary) = self.others.leader_summary().await?;
        let Some((term, _)) = summary.rank() else {
            return Err(format!("malformed log summary from leader {leader}"));
        };
        self.take_over(leader, &summary).await?;
        Ok(CopiedLeader { leader, term })
    }

    /// Copies the most up-to-date log of any replica, if it is ahead of the local one. Minimizes an accepted loss when
    /// no leader can be confirmed. Errors as in [`Self::run`].
    pub(super) async fn run_unconfirmed(&self) -> Result<(), String> {
        let Some((replica, summary)) = self.others.best_summary().await else {
            return Ok(());
        };
        let log = self.log.clone();
        let own = blocking(move || ReplicaLogSummary::of(&log).map_err(io::Error::other)).await;
        let own = own.map_err(|error| error.to_string())?;
        match summary.rank() > own.rank() {
            true => self.take_over(replica, &summary).await,
            false => Ok(()),
        }
    }

    async fn take_over(&self, of: ReplicaId, summary: &ReplicaLogSummary) -> Result<(), String> {
        if common(&self.log, summary) == Common::Deleted
            && let Some(end) = summary.snapshot.as_deref().and_then(settled_end_of)
        {
            let files = self.log.settled_or_empty().clone();
            SettledCopier::new(files, &self.others, &self.pace)
                .extend_to(end)
                .await?;
        }
        let log = self.log.clone();
        let leaders = summary.clone();
        let cut = blocking(move || cut_to_common(&log, &leaders)).await;
        cut.map_err(|error| error.to_string())?;
        self.copy(of, summary).await
    }

    /// Copies the missing entries from `first`, falling back to the other replicas.
    async fn copy(&self, first: ReplicaId, summary: &ReplicaLogSummary) -> Result<(), String> {
        let others = (self.others.replicas)().into_iter();
        let order: Vec<_> = [first]
            .into_iter()
            .chain(others.filter(|other| *other != first))
            .collect();
        let mut reason = String::new();
        for from in order {
            loop {
                let next = self.log.ends().end_index;
                if next >= summary.end {
                    return Ok(());
                }
                if let Err(why) = self.copy_some(from, next, summary).await {
                    reason = why;
                    break;
                }
            }
        }
        Err(reason)
    }

    async fn copy_some(
        &self,
        from: ReplicaId,
        next: LogIndex,
        summary: &ReplicaLogSummary,
    ) -> Result<(), String> {
        let entries = self.others.entries(from, next, summary.end).await?;
        let batches = valid_prefix(next, entries.batches, summary);
        if batches.is_empty() {
            return Err(format!("replica {from} has another entry {next}"));
        }
        let bytes = batches.iter().map(|batch| batch.total_bytes() as u64).sum();
        self.pace.take(bytes).await;
        let log = self.log.clone();
        let appended = blocking(move || {
            // Use a priority above producers: the replica held most or all of these entries before, on a disk that may
            // since have stopped producers.
            let space = log.reserve_replicated(model::SpacePriority::Forwarding, bytes);
            let _space = space.map_err(io::Error::other)?;
            let appended = match batches.iter().rposition(cleans_all) {
                Some(at) => append_split(&log, next, batches, at, Box::new(drop)),
                None => log.append_synced(next, batches, Box::new(drop)),
            };
            appended.map_err(io::Error::other)?;
            log.sync().map_err(io::Error::other)
        });
        appended.await.map_err(|error| error.to_string())
    }
}

/// The longest prefix of `batches` with valid CRCs and the leader's terms.
fn valid_prefix(first: LogIndex, batches: Vec<Batch>, summary: &ReplicaLogSummary) -> Vec<Batch> {
    let indices = (first.get()..summary.end.get()).map(LogIndex::new);
    let is_sound = |index: LogIndex, batch: &Batch| {
        let term = batch.header().term();
        term.is_some() && term == summary.term_at(index) && batch.check_crc().is_ok()
    };
    indices
        .zip(batches)
        .take_while(|(index, batch)| is_sound(*index, batch))
        .map(|(_, batch)| batch)
        .collect()
}

/// Where two logs diverge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Common {
    /// The logs agree up to and including this entry; `None` if both start at index 0 and share nothing.
    After(Option<LogIndex>),
    /// The leader has purged the entries that follow this log.
    Deleted,
}

/// Truncates the entries that the leader does not have. Blocks.
fn cut_to_common(log: &Log, summary: &ReplicaLogSummary) -> io::Result<()> {
    match common(log, summary) {
        Common::After(last) => {
            let ends = log.ends();
            if last.map_or(LogIndex::ZERO, LogIndex::next) < ends.end_index {
                tracing::warn!(log = %log.path().display(), behind = ?last, end = %ends.end_index, "truncating entries that the leader does not have");
                log.truncate_after(last).map_err(io::Error::other)?;
            }
            Ok(())
        }
        Common::Deleted => start_after_snapshot(log, summary),
    }
}

fn start_after_snapshot(log: &Log, summary: &ReplicaLogSummary) -> io::Result<()> {
    let snapshot = summary.snapshot.clone().and_then(StoredSnapshot::read);
    let usable = snapshot.and_then(|stored| Some((stored.position.last?, stored)));
    let Some((last, stored)) = usable else {
        let reason = "the leader has purged the missing entries and has no snapshot of them";
        return Err(io::Error::other(reason));
    };
    let last: LogId = from_raft(last)?;
    let ends = log.ends();
    if last.index.next() < ends.first_index {
        let reason = format!(
            "the leader's snapshot is at {}, this log begins at {}",
            last.index, ends.first_index
        );
        return Err(io::Error::other(reason));
    }
    tracing::warn!(log = %log.path().display(), at = %last.index, "the leader has purged the missing entries, installing its snapshot");
    let kept = ends.first_index.previous();
    log.truncate_after(kept).map_err(io::Error::other)?;
    log.write_snapshot(&stored.bytes)
        .map_err(io::Error::other)?;
    log.purge(last, stored.position.high_watermark)
        .map_err(io::Error::other)
}

/// Finds the last entry with the same index and term in both logs, which are identical up to it.
fn common(log: &Log, summary: &ReplicaLogSummary) -> Common {
    let ends = log.ends();
    let after = |last: Option<LogIndex>| match last.map_or(LogIndex::ZERO, LogIndex::next) {
        next if next >= summary.first => Common::After(last),
        _ => Common::Deleted,
    };
    let starts: Vec<LogIndex> = {
        let here = log.terms();
        let both = here.iter().chain(&summary.terms);
        both.map(|start| start.index).collect()
    };
    let mut end = ends.end_index.min(summary.end);
    while let Some(last) = end.previous().filter(|last| *last >= ends.first_index) {
        let here = log.term_at(last);
        let there = summary.term_at(last);
        if here.is_some() && here == there {
            return after(Some(last));
        }
        // The logs differ over the whole stretch in which neither changes term, so continue before the later of the two
        // term starts.
        let before = starts.iter().copied().filter(|start| *start <= last).max();
        end = before.unwrap_or(LogIndex::ZERO);
    }
    // Purged entries were committed, so the other log has or had them.
    after(ends.purged.map(|purged| purged.index))
}
