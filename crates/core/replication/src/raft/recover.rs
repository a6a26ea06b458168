//! Recovers a group's state from its newest checkpoint or snapshot. openraft applies the entries after it.

use std::io;

use model::{LogIndex, Offset};
use segment_log::{Log, ReadLogError, TruncateError};

use super::apply::Applied;
use super::checkpoint::{relying_on_settled, settled_end_of};
use super::machine::Machine;
use super::persist::PersistFailure;
use super::shared::StoredSnapshot;
use super::types::from_raft;
use crate::error::OpenGroupError;

/// Reads the newest usable state and the snapshot. Fails if no stored state reaches the log's first entry. Blocks.
pub(crate) fn recover(
    log: &Log,
    machine: Machine,
) -> Result<(Applied, Option<StoredSnapshot>), OpenGroupError> {
    let mut applied = Applied::new(machine);
    if applied.machine.keeps_log_from().is_none() {
        log.grow_segments_with_state();
    }
    // The checkpoint's bytes are freed before the snapshot's are read.
    if let Some(newest) = newest_checkpoint(log)? {
        applied.restore(&newest.bytes).map_err(contents)?;
        log.set_state_bytes(newest.bytes.len());
    }
    let SnapshotSearch { snapshot, lost } = stored_snapshot(log, applied.machine.keeps_log_from())?;
    if let Some(newer) = snapshot
        .as_ref()
        .filter(|snapshot| snapshot.position.last > applied.position.last)
    {
        cut_what_contradicts(log, newer)?;
        applied.restore(&newer.bytes).map_err(contents)?;
        log.set_state_bytes(newer.bytes.len());
    }
    let ends = log.ends();
    let next = applied.position.next();
    // Without a snapshot, openraft would build one from the applied state and purge records that other replicas still
    // serve.
    let keeps = applied.machine.keeps_log_from().is_some();
    let is_without = snapshot.is_none() && ends.purged.is_some() && keeps;
    // An interrupted repair stored another snapshot, but did not yet move the log start to it.
    let short = snapshot.as_ref().map(|snapshot| snapshot.position.next());
    let short = short.filter(|next| *next < ends.first_index);
    if next < ends.first_index || is_without || short.is_some() {
        let short = short.map(|next| format!("it ends before entry {next}"));
        return Err(OpenGroupError::StateLost {
            file: log.snapshot_file(),
            reason: lost.or(short).unwrap_or_else(|| {
                format!("there is no such file, and the newest checkpoint ends before entry {next}")
            }),
            first: ends.first_index,
        });
    }
    // The snapshot is at or above the log's first entry: openraft completes an interrupted purge.
    let deleted_below = snapshot
        .as_ref()
        .map_or(ends.first_offset, |it| it.deleted_below(log));
    applied.machine.purged_below(deleted_below);
    if let Some(settled) = log.settled() {
        let required = snapshot.as_ref().and_then(|it| settled_end_of(&it.bytes));
        settled.require(required.unwrap_or_default());
    }
    // The checks above guarantee the other ordering invariants.
    let crate::GroupEnds {
        log_start,
        high_watermark,
        ..
    } = applied.readable();
    if log_start > high_watermark {
        return Err(contents(format!(
            "its log start {log_start} lies above its high watermark {high_watermark}"
        )));
    }
    Ok((applied, snapshot))
}

/// Truncates entries that conflict with a snapshot stored just before a crash. A snapshot holds only committed entries.
/// So a different entry at its last index is uncommitted, as is an earlier entry of a later term, and everything after
/// those. openraft rejects such a log permanently, whereas it advances a log that merely ends before the snapshot.
fn cut_what_contradicts(log: &Log, snapshot: &StoredSnapshot) -> Result<(), OpenGroupError> {
    let Some(last) = snapshot.position.last else {
        return Ok(());
    };
    let last = from_raft(last).map_err(|source| OpenGroupError::Contents { source })?;
    let here = log.term_at(last.index);
    let other = here.filter(|here| *here != last.term).map(|_| last.index);
    let mut terms = log.terms().into_iter();
    let later = terms.find(|start| start.term > last.term && start.index <= last.index);
    let Some(from) = later.map(|start| start.index).or(other) else {
        return Ok(());
    };
    tracing::warn!(log = %log.path().display(), %from, snapshot = %last, "log conflicts with the snapshot, truncating");
    log.truncate_after(from.previous())
        .map_err(|error| not_cut(log, error))
}

fn not_cut(log: &Log, error: TruncateError) -> OpenGroupError {
    match error {
        TruncateError::Read(
            ref
            unread @ (ReadLogError::Damaged { ref file, .. } | ReadLogError::Io { ref file, .. }),
        ) if !unread.is_transient() => OpenGroupError::Damaged {
            file: file.clone(),
            source: io::Error::other(error),
        },
        error => stopped_by(log, error.into()),
    }
}

/// Classifies a failure to open: transient, repairable damage, or undecodable contents.
pub(crate) fn stopped_by(log: &Log, failure: PersistFailure) -> OpenGroupError {
    match (failure, log.damaged_files().into_iter().next()) {
        (PersistFailure::Transient(source), _) => OpenGroupError::UsedUp { source },
        (PersistFailure::Final(source), Some(file)) => OpenGroupError::Damaged { file, source },
        (PersistFailure::Final(source), None) => OpenGroupError::Contents { source },
    }
}

/// The result of looking for a group's snapshot.
#[derive(Default)]
struct SnapshotSearch {
    snapshot: Option<StoredSnapshot>,
    /// Why the snapshot is lost, if there was one and no checkpoint replaces it.
    lost: Option<String>,
}

impl SnapshotSearch {
    fn found(snapshot: StoredSnapshot) -> Self {
        Self {
            snapshot: Some(snapshot),
            lost: None,
        }
    }
}

/// Returns the snapshot, or why it is lost. The oldest checkpoint replaces a lost snapshot: the snapshot was made from
/// a checkpoint, which lives as long as the log's first segment. A later checkpoint is not used if records before it
/// are needed, because the log is purged up to the snapshot.
fn stored_snapshot(
    log: &Log,
    keeps_from: Option<Offset>,
) -> Result<SnapshotSearch, OpenGroupError> {
    let lost = match log.read_snapshot() {
        Ok(None) => return Ok(SnapshotSearch::default()),
        Ok(Some(bytes)) => {
            let snapshot = StoredSnapshot::read(bytes).ok_or_else(|| {
                contents("its snapshot is in a form that this version does not know")
            })?;
            return Ok(SnapshotSearch::found(snapshot));
        }
        Err(error) if error.is_loss() => error,
        Err(error) => return Err(error.into()),
    };
    let first = log.ends().first_index;
    let segments = log.segments();
    let keeps_from = keeps_from.map(|from| from.max(log.settled_end()));
    let is_needed = |base: LogIndex| {
        let mut before = segments.iter().filter(|segment| segment.base_index < base);
        base > first
            && keeps_from.is_some_and(|from| before.any(|segment| segment.end_offset > from))
    };
    for base in usable_bases(log)? {
        if let Some(mut snapshot) = checkpoint_of(log, base)?.filter(|_| !is_needed(base)) {
            // If the settled files end below this snapshot, their records were either deleted, as the log start will
            // show, or the files have lost their manifest.
            if log.settled().is_some() {
                snapshot.bytes = relying_on_settled(&snapshot.bytes);
            }
            tracing::error!(error = %lost, %base, "snapshot replaced by a checkpoint");
            log.write_snapshot(&snapshot.bytes)?;
            return Ok(SnapshotSearch::found(snapshot));
        }
    }
    // If nothing is purged, replaying the log rebuilds the state.
    Ok(SnapshotSearch {
        snapshot: None,
        lost: Some(lost.to_string()),
    })
}

fn newest_checkpoint(log: &Log) -> Result<Option<StoredSnapshot>, OpenGroupError> {
    for base in usable_bases(log)?.into_iter().rev() {
        if let Some(found) = checkpoint_of(log, base)? {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The bases of the checkpoints whose entries the log holds, in ascending order. A checkpoint beyond the log's end must
/// not be used, because openraft would wipe the log to close the gap.
fn usable_bases(log: &Log) -> Result<Vec<LogIndex>, OpenGroupError> {
    let first = log.ends().first_index;
    let mut bases = log.checkpoints()?;
    bases.retain(|base| *base >= first);
    Ok(bases)
}

/// The checkpoint at `base`, if it is intact and belongs to this log.
fn checkpoint_of(log: &Log, base: LogIndex) -> Result<Option<StoredSnapshot>, OpenGroupError> {
    let found = StoredSnapshot::at_base(log, base)?;
    let is_of_this_log = |found: &StoredSnapshot| {
        found.position.last.is_some_and(|last| {
            let term = log.term_at(LogIndex::new(last.index));
            last.index + 1 == base.get() && term.is_some_and(|t| t.get() == *last.leader_id)
        })
    };
    let usable = found.filter(is_of_this_log);
    if usable.is_none() {
        tracing::warn!(log = %log.path().display(), %base, "unusable checkpoint skipped");
    }
    Ok(usable)
}

fn contents(reason: impl Into<String>) -> OpenGroupError {
    OpenGroupError::Contents {
        source: io::Error::other(reason.into()),
    }
}
