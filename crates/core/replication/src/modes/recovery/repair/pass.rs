//! One repair pass: copies entries from other replicas, and consults the leader about those that none has.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use model::batch::Batch;
use model::{LogId, LogIndex, ReplicaId};
use segment_log::{LogRepair, MissingRange, RepairError};

use super::client::RecoveryClient;
use super::task::UnderRepair;
use super::wire::ReplicaLogSummary;
use crate::modes::recovery::settled::SettledCopier;
use crate::process;
use crate::raft::checkpoint::settled_end_of;
use crate::raft::pace::CatchUpLimiter;
use crate::raft::shared::{GroupVotes, StoredSnapshot};
use crate::raft::types::{Vote, from_raft};

pub(super) struct RepairPass {
    pub(super) repair: UnderRepair,
    pub(super) others: RecoveryClient,
    pub(super) votes: GroupVotes,
    pub(super) pace: Arc<CatchUpLimiter>,
}

impl RepairPass {
    /// Repeats until the log is complete. Without progress it returns why entries are still missing.
    pub(super) async fn run(&self) -> Result<(), String> {
        loop {
            let (is_whole, missing) = self
                .with(|repair| (repair.is_whole(), repair.missing()))
                .await?;
            if is_whole {
                return Ok(());
            }
            if self.reach_nothing().await? {
                continue;
            }
            let mut copied = 0;
            let mut reason = String::new();
            for range in &missing {
                match self.copy(range).await? {
                    Copied::Some(entries) => copied += entries,
                    Copied::None(why) => reason = why,
                }
            }
            if copied > 0 {
                continue;
            }
            let why = match self.others.leader_summary().await {
                Ok((leader, summary)) if self.reach(leader, &summary).await? => continue,
                Ok((_, summary)) if self.follow(&summary, missing.first()).await? => continue,
                Ok(_) => String::new(),
                Err(why) => why,
            };
            let missed = missing.first().map(|range| range.first);
            if !self.take_any_snapshot(missed).await? {
                let reasons = [reason, why];
                let known: Vec<_> = reasons.into_iter().filter(|r| !r.is_empty()).collect();
                return Err(known.join("; "));
            }
        }
    }

    /// Installs the snapshot of any replica, leader or not. To replace a lost snapshot, it must reach the log's first
    /// entry. To replace entries that no replica has, it must cover the first of them. Returns false if no replica has
    /// such a snapshot.
    ///
    /// With too few intact replicas there is no leader, and those that purged the missing entries may be waiting for
    /// this replica's vote. A snapshot holds only committed state, whichever replica stored it.
    async fn take_any_snapshot(&self, missing: Option<LogIndex>) -> Result<bool, String> {
        let wanted = self.with(move |repair| {
            let is_lost = repair.lost_snapshot().is_some();
            let first = repair.first_index();
            // A lost term table must come from the leader.
            let missing = missing.filter(|_| repair.lost_terms().is_none());
            match (is_lost, missing) {
                (true, _) => Some(first),
                (false, missing) => missing.map(LogIndex::next),
            }
        });
        let Some(wanted) = wanted.await? else {
            return Ok(false);
        };
        let reaches = |bytes: &Bytes| {
            let snapshot = StoredSnapshot::read(bytes.clone());
            snapshot.is_some_and(|found| found.position.next() >= wanted)
        };
        let Ok(bytes) = self.others.snapshot(reaches).await else {
            return Ok(false);
        };
        self.copy_settled(&bytes).await?;
        let taken = self.with(move |repair| match StoredSnapshot::read(bytes) {
            Some(found) => start_after(repair, &found, true),
            None => Ok(false),
        });
        taken.await?.map_err(|error| error.to_string())
    }

    /// Copies the settled records that a snapshot relies on. Returns false if none was missing.
    async fn copy_settled(&self, snapshot: &Bytes) -> Result<bool, String> {
        let Some(end) = settled_end_of(snapshot) else {
            return Ok(false);
        };
        let files = self.with(LogRepair::settled).await?;
        let files = files.map_err(|error| error.to_string())?;
        let were_lacking = !files.reaches(end.offset);
        SettledCopier::new(files, &self.others, &self.pace)
            .extend_to(end)
            .await?;
        Ok(were_lacking)
    }

    /// Copies as much of one range as the other replicas have.
    async fn copy(&self, range: &MissingRange) -> Result<Copied, String> {
        let mut next = range.first;
        let mut reasons = Vec::new();
        for replica in (self.others.replicas)() {
            loop {
                let entries = match self.others.entries(replica, next, range.end).await {
                    Ok(entries) => entries,
                    Err(reason) => {
                        reasons.push(reason);
                        break;
                    }
                };
                if next == range.first && self.contradicts(replica, next).await? {
                    return Ok(Copied::Some(1));
                }
                let bytes: usize = entries.batches.iter().map(Batch::total_bytes).sum();
                self.pace.take(bytes as u64).await;
                let first = entries.first;
                let filled = self
                    .with(move |repair| repair.fill(first, &entries.batches))
                    .await?;
                match filled {
                    Ok(filled) => {
                        next = next.plus(filled.taken as u64);
                        let continues = filled.next.is_some_and(|more| more.first == next);
                        if !continues {
                            return Ok(Copied::Some(next.since(range.first).max(1)));
                        }
                        if filled.taken == 0 {
                            break;
                        }
                    }
                    Err(error) => {
                        reasons.push(format!("replica {replica}: {error}"));
                        break;
                    }
                }
            }
        }
        Ok(match next.since(range.first) {
            0 => Copied::None(reasons.join("; ")),
            copied => Copied::Some(copied),
        })
    }

    /// Whether `replica` has a different entry right before the first missing one. That entry then counts as missing
    /// too: it borders on damage, and its checksum does not prove that it belongs there.
    async fn contradicts(&self, replica: ReplicaId, first: LogIndex) -> Result<bool, String> {
        let Some(before) = first.previous() else {
            return Ok(false);
        };
        let Ok(copied) = self.others.entries(replica, before, first).await else {
            return Ok(false);
        };
        let Some(copy) = copied.batches.into_iter().next() else {
            return Ok(false);
        };
        let distrusted = self.with(move |repair| {
            let own = repair.read_entries(before..first, 1)?;
            let is_other = own.first().is_some_and(|(_, own)| {
                let is_same_entry = own.header().term() == copy.header().term();
                is_same_entry && *own != copy && copy.check_crc().is_ok()
            });
            if !is_other {
                return Ok(false);
            }
            tracing::warn!(log = %repair.path().display(), entry = %before, %replica, "entry next to damage differs on another replica, copying it");
            repair.distrust_before(first)
        });
        distrusted
            .await?
            .map_err(|error: RepairError| error.to_string())
    }

    /// If the tail is unreadable but the replica never saved a vote, gives up the tail: such a replica has acknowledged
    /// nothing. Returns whether that was the case.
    async fn reach_nothing(&self) -> Result<bool, String> {
        let votes = self.votes.clone();
        let reached = self.with(move |repair| {
            if !repair.hides_tail() || votes.votes.read(&votes.key)?.is_some() {
                return Ok(false);
            }
            let reached = repair.require_up_to(repair.durable_index());
            reached.map(|()| true).map_err(io::Error::other)
        });
        reached.await?.map_err(|error| error.to_string())
    }

    /// If the tail is unreadable, requires the log to be copied up to the leader's log end, and raises the vote to the
    /// leader's term, as if the leader had sent those entries. Returns false if the tail is readable.
    async fn reach(&self, leader: ReplicaId, summary: &ReplicaLogSummary) -> Result<bool, String> {
        let votes = self.votes.clone();
        let end = summary.end;
        let Some((term, _)) = summary.rank() else {
            return Ok(false);
        };
        let vote = Vote::new_committed(term.get(), leader.get());
        let reached = self.with(move |repair| {
            if !repair.hides_tail() {
                return Ok(false);
            }
            tracing::warn!(log = %repair.path().display(), %end, "last segment is partly unreadable, copying up to the leader's log end");
            votes.votes.raise(&votes.key, vote)?;
            let reached = repair.require_up_to(end);
            reached.map(|()| true).map_err(io::Error::other)
        });
        reached.await?.map_err(|error: io::Error| error.to_string())
    }

    /// Reconciles the log with a confirmed leader's. Returns false if nothing changes.
    async fn follow(
        &self,
        summary: &ReplicaLogSummary,
        missing: Option<&MissingRange>,
    ) -> Result<bool, String> {
        let snapshot = &summary.snapshot;
        let summary = summary.clone();
        let missing = missing.map(|range| range.first);
        let followed = self.with(move |repair| follow(repair, &summary, missing));
        match (
            followed.await?.map_err(|error| error.to_string())?,
            snapshot,
        ) {
            (false, Some(snapshot)) => self.copy_settled(snapshot).await,
            (has_changed, _) => Ok(has_changed),
        }
    }

    /// Runs `act` on a blocking thread.
    pub(super) async fn with<T: Send + 'static>(
        &self,
        act: impl FnOnce(&mut LogRepair) -> T + Send + 'static,
    ) -> Result<T, String> {
        let repair = self.repair.clone();
        let done = process::blocking(move || repair.lock().as_mut().map(act)).await;
        let done = done.map_err(|error| error.to_string())?;
        done.ok_or_else(|| "the repair was ended".to_owned())
    }
}

enum Copied {
    Some(u64),
    None(String),
}

fn follow(
    repair: &mut LogRepair,
    summary: &ReplicaLogSummary,
    missing: Option<LogIndex>,
) -> io::Result<bool> {
    let snapshot = summary.snapshot.clone().and_then(StoredSnapshot::read);
    if repair.lost_start().is_some() {
        // The local snapshot is at or after the log start.
        let own = repair.read_snapshot().ok().flatten();
        let own = own.and_then(StoredSnapshot::read);
        return match own.filter(|own| own.position.last.is_some()) {
            Some(own) => start_after(repair, &own, false),
            None => snapshot.map_or(Ok(false), |leader| start_after(repair, &leader, true)),
        };
    }
    let begins = summary.terms.first().map(|start| start.index);
    if repair.lost_terms().is_some() {
        if begins.is_some_and(|begins| begins <= repair.first_index()) {
            let adopted = repair.adopt_terms(&summary.terms);
            return adopted.map(|()| true).map_err(io::Error::other);
        }
        return snapshot.map_or(Ok(false), |leader| start_after(repair, &leader, true));
    }
    if repair.lost_snapshot().is_some() {
        return replace_snapshot(repair, summary, snapshot);
    }
    let Some(missing) = missing else {
        return Ok(false);
    };
    let is_below = |snapshot: &StoredSnapshot| snapshot.position.next() > missing;
    if let Some(leader) = snapshot.filter(is_below) {
        return start_after(repair, &leader, true);
    }
    let here = repair.term_at(missing);
    // A confirmed leader has every entry committed up to its term, so nothing past its log end was committed.
    let is_other = match summary.term_at(missing) {
        Some(term) => missing < summary.applied && here != Some(term),
        None => missing >= summary.end,
    };
    if is_other {
        tracing::warn!(log = %repair.path().display(), from = %missing, "log conflicts with the committed log, truncating");
        repair.cut_from(missing).map_err(io::Error::other)?;
    }
    Ok(is_other)
}

/// Replaces a lost snapshot with the leader's. If the leader's snapshot is before the local log start, the log start
/// moves back to it, and the gap is copied.
fn replace_snapshot(
    repair: &mut LogRepair,
    summary: &ReplicaLogSummary,
    leader: Option<StoredSnapshot>,
) -> io::Result<bool> {
    let leads_up = |leader: &StoredSnapshot| leader.position.next() >= repair.first_index();
    if leader.as_ref().is_some_and(leads_up) {
        return leader.map_or(Ok(false), |leader| start_after(repair, &leader, true));
    }
    if summary.applied < repair.first_index() {
        return Ok(false);
    }
    let start = match &leader {
        None => {
            repair.remove_snapshot().map_err(io::Error::other)?;
            None
        }
        Some(leader) => {
            let Some(last) = leader.position.last else {
                return Ok(false);
            };
            if !store_foreign(repair, leader)? {
                return Ok(false);
            }
            Some((from_raft(last)?, leader.position.high_watermark))
        }
    };
    let started = repair.start_before(start, &summary.terms);
    started.map(|()| true).map_err(io::Error::other)
}

fn start_after(
    repair: &mut LogRepair,
    snapshot: &StoredSnapshot,
    is_foreign: bool,
) -> io::Result<bool> {
    let Some(last) = snapshot.position.last else {
        return Ok(false);
    };
    let last: LogId = from_raft(last)?;
    if is_foreign && !store_foreign(repair, snapshot)? {
        return Ok(false);
    }
    let end_offset = snapshot.position.high_watermark;
    repair
        .start_after(last, end_offset)
        .map_err(io::Error::other)?;
    Ok(true)
}

/// Stores another replica's snapshot, unless it relies on settled records that are not copied yet.
fn store_foreign(repair: &mut LogRepair, snapshot: &StoredSnapshot) -> io::Result<bool> {
    if let Some(end) = settled_end_of(&snapshot.bytes)
        && !repair.settled()?.reaches(end.offset)
    {
        return Ok(false);
    }
    let written = repair.write_snapshot(&snapshot.bytes);
    written.map(|()| true).map_err(io::Error::other)
}
