//! Serves recovery requests from a running group.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use model::{LogIndex, ReplicaId};
use peers::{PeerReply, PeerRequest, ReplySlot};
use segment_log::{Log, SettledPart};

use super::wire::{Entries, RecoveryRequest, ReplicaLogSummary, SnapshotReply};
use crate::group::RaftGroup;
use crate::modes::recovery::settled;
use crate::raft::shared::blocking;

/// Byte limit of a response; a single larger entry is still sent.
pub(super) const ENTRIES_BYTES_MAX: usize = 1 << 20;

pub(crate) async fn answer(
    group: Arc<RaftGroup>,
    asker: ReplicaId,
    request: PeerRequest,
    reply: ReplySlot,
) {
    let log = group.shared.log.clone();
    reply.respond(match RecoveryRequest::decode(&request.head) {
        Some(RecoveryRequest::Entries { first, end }) => entries(log, first, end).await,
        Some(RecoveryRequest::LocalSummary) => local_summary(log).await,
        Some(RecoveryRequest::LeaderSummary) => leader_summary(&group).await,
        Some(RecoveryRequest::Snapshot { from }) => match stored(&group).await {
            Ok(Some(bytes)) => Ok(SnapshotReply(bytes).encode_from(from)),
            Ok(None) => Err("no snapshot is here".to_owned()),
            Err(error) => Err(error),
        },
        Some(RecoveryRequest::Settled(wanted)) => {
            let lent = |part: &SettledPart| {
                group
                    .shared
                    .local_cleaning()
                    .record_lent(asker, wanted, part.next_offset)
            };
            settled::serve(log.settled().cloned(), wanted, lent).await
        }
        None => Err("malformed recovery request".to_owned()),
    });
}

pub(crate) async fn snapshot(log: Log, from: u64) -> Result<PeerReply, String> {
    let read = blocking(move || log.read_snapshot().map_err(io::Error::other));
    let bytes = read.await.map_err(|error| error.to_string())?;
    let bytes = bytes.ok_or("no snapshot is here")?;
    Ok(SnapshotReply(bytes).encode_from(from))
}

async fn stored(group: &RaftGroup) -> Result<Option<Bytes>, String> {
    let shared = group.shared.clone();
    let cached = shared.snapshot.lock().as_ref().map(|it| it.cached.clone());
    match cached {
        Some(None) => {
            let read = blocking(move || shared.cache_snapshot_bytes());
            read.await.map_err(|error| error.to_string())
        }
        cached => Ok(cached.flatten()),
    }
}

pub(crate) async fn entries(log: Log, first: LogIndex, end: LogIndex) -> Result<PeerReply, String> {
    let read = blocking(move || {
        // Entries of a failed sync may be lost at a restart.
        let end = match log.failed() {
            Some(_) => end.min(log.ends().durable_index),
            None => end,
        };
        let read = log.read_entries(first..end, ENTRIES_BYTES_MAX);
        read.map_err(io::Error::other)
    });
    let read = read.await.map_err(|error| error.to_string())?;
    let found = read.first().filter(|(index, _)| *index == first);
    if found.is_none() {
        return Err(format!("entry {first} is not here"));
    }
    let entries = Entries {
        first,
        batches: read.into_iter().map(|(_, batch)| batch).collect(),
    };
    Ok(entries.encode())
}

/// The log's summary, unconfirmed.
pub(crate) async fn local_summary(log: Log) -> Result<PeerReply, String> {
    let summary = blocking(move || ReplicaLogSummary::of(&log).map_err(io::Error::other)).await;
    Ok(summary.map_err(|error| error.to_string())?.encode())
}

async fn leader_summary(group: &RaftGroup) -> Result<PeerReply, String> {
    let term = group.serving_term().map_err(|error| error.to_string())?;
    group.confirm().await.map_err(|error| error.to_string())?;
    let shared = &group.shared;
    let covered = shared.last_in_snapshot();
    let snapshot = stored(group).await?;
    let summary = ReplicaLogSummary {
        // Read first, so that the fields below cover every applied entry.
        applied: shared.applied.read().position.next(),
        terms: shared.log.terms(),
        first: shared.log.ends().first_index,
        end: shared.log.ends().end_index,
        snapshot,
    };
    // The log may have been purged beyond the snapshot that was read.
    if shared.last_in_snapshot() != covered {
        return Err("the snapshot has moved meanwhile".to_owned());
    }
    // Another leader may have changed the log during these reads.
    let last = summary.terms.last().map(|last| last.term.get());
    if group.serving_term().ok() != Some(term) || last != Some(term) {
        return Err("leadership has moved meanwhile".to_owned());
    }
    Ok(summary.encode())
}
