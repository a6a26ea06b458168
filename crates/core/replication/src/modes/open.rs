//! Opens a group's files, or bootstraps a new group. Everything here blocks.

use std::io::ErrorKind;
use std::sync::Arc;

use model::batch::control::{self, ControlKind};
use model::{GroupId, LogIndex, Offset, ReplicaId, Term, Timestamp};
use segment_log::{Log, NoSpace, OpenLogError, ReadLogError};

use super::Newcomer;
use super::recovery::doubt::is_sole_voter;
use super::resume::resume;
use crate::error::OpenGroupError;
use crate::group::{GroupContext, OpenGroupSpec};
use crate::members::GroupStart;
use crate::raft::machine::Machine;
use crate::raft::membership;
use crate::raft::persist::PersistFailure;
use crate::raft::recover::{recover, stopped_by};
use crate::raft::shared::{GroupShared, GroupVotes};
use crate::raft::types::Vote;

/// A group whose files are open, before it has a Raft instance.
pub(super) struct OpenedGroup {
    pub(super) shared: Arc<GroupShared>,
    /// Whether the group starts hibernating, which it does if this replica is its only member and resumes as leader.
    pub(super) hibernates: bool,
}

/// Opens the log and recovers its state.
pub(super) fn open_shared(
    context: &GroupContext,
    opening: OpenGroupSpec,
    machine: Machine,
) -> Result<OpenedGroup, OpenGroupError> {
    let log = context
        .directory
        .open_log(&opening.path, opening.settings.clone());
    let log = log.map_err(|error| open_error(context, error))?;
    let opened = log.clone();
    let shared = open_contents(context, opening, machine, log);
    if shared.is_err() && opened.was_left_unsynced() {
        // The next open must learn of the unsynced tail too, because the vote may not have moved to a new term yet.
        opened.leave_unsynced();
    }
    shared
}

fn open_contents(
    context: &GroupContext,
    opening: OpenGroupSpec,
    machine: Machine,
    log: Log,
) -> Result<OpenedGroup, OpenGroupError> {
    if let GroupId::State(_) = opening.id {
        verify(&log)?;
    }
    let votes = GroupVotes {
        votes: context.votes.clone(),
        key: opening.key.into(),
    };
    let contents = |source| OpenGroupError::Contents { source };
    let mut vote = votes.votes.read(&votes.key).map_err(contents)?;
    let has_voted = vote.is_some();
    let is_untouched = log.ends().last.is_none() && !has_voted;
    if let GroupStart::Found(voters) = &opening.start
        && is_untouched
    {
        found(context, &log, voters)?;
    }
    let joins = opening.start == GroupStart::Join && log.ends().last.is_none();
    let disk = context.directory.disk().clone();
    let newcomer = Newcomer::open(disk, log.path(), joins).map_err(|source| {
        let path = log.path().to_owned();
        open_error(context, OpenLogError::Io { path, source })
    })?;
    if !has_voted && !newcomer.is_new() {
        refuse_forgotten_vote(&log)?;
    }
    let (mut applied, snapshot) = recover(&log, machine)?;
    let replica = context.settings.replica;
    let last_term = log.ends().last.map_or(0, |last| last.term.get());
    if vote.is_some_and(|vote| vote.leader_id.term < last_term) && !newcomer.is_new() {
        // Otherwise a leader of an earlier term could truncate committed entries.
        tracing::warn!(log = %log.path().display(), term = last_term, "the vote is older than the log and is raised: `votes` was cut short, unless the log was repaired from other replicas");
        enter_term(&log, &votes, last_term, replica)?;
        vote = Some(Vote::new(last_term, replica.get()));
    }
    let doubt = log.doubt();
    let may_lack_records = doubt.is_some() || log.was_left_unsynced();
    if may_lack_records {
        let is_alone = !newcomer.is_new()
            && is_sole_voter(&log, &applied.position, replica)
                .map_err(|failure| stopped_by(&log, failure))?;
        if let Some(led) = vote.filter(|vote| is_alone && vote.committed) {
            // Consumers may have read the lost records, so the records that replace them need a new term. The term is
            // saved now, so that this also holds if the broker crashes at this point.
            enter_term(&log, &votes, led.leader_id.term + 1, replica)?;
        }
        if let Some(since) = doubt {
            start_in_doubt(&log, since, has_voted, is_alone)?;
        }
    }
    // A state group never starts hibernating: it is used right after the start, and its watchers count the commands
    // applied since then.
    let may_hibernate =
        !may_lack_records && !newcomer.is_new() && matches!(opening.id, GroupId::Log { .. });
    let mut checkpoints = Vec::new();
    let hibernates = may_hibernate
        && resume(&log, vote, replica, &mut applied, &mut checkpoints)
            .map_err(|failure| stopped_by(&log, failure))?;
    let opened = log.clone();
    let shared = GroupShared::new(
        log,
        votes,
        context.clock.clone(),
        applied,
        snapshot,
        context.limits(),
        newcomer,
    );
    let shared = shared.map_err(|failure| stopped_by(&opened, failure))?;
    *shared.checkpoints.lock() = checkpoints;
    Ok(OpenedGroup {
        shared: Arc::new(shared),
        hibernates,
    })
}

/// Saves the replica's vote for itself in `term`.
fn enter_term(
    log: &Log,
    votes: &GroupVotes,
    term: u64,
    replica: ReplicaId,
) -> Result<(), OpenGroupError> {
    let next = Vote::new(term, replica.get());
    let committed = votes.votes.committed(&votes.key);
    let committed = committed.map_err(|source| OpenGroupError::Contents { source })?;
    loop {
        let saved = votes.votes.save(&votes.key, next, committed);
        match saved.map_err(PersistFailure::from) {
            Err(PersistFailure::Transient(_)) if log.release_ballast() => {}
            saved => return saved.map_err(|failure| stopped_by(log, failure)),
        }
    }
}

/// Fails if a replica without a stored vote has a leader's entry in its log. The vote for a term is saved before that
/// term's entries are appended, so the vote must have been lost.
fn refuse_forgotten_vote(log: &Log) -> Result<(), OpenGroupError> {
    match log.ends().last {
        Some(last) if last.term > Term::ZERO => Err(OpenGroupError::VoteLost {
            path: log.path().to_owned(),
            term: last.term,
        }),
        _ => Ok(()),
    }
}

/// Ends the doubt of a sole voter, or of a replica that never voted. Any other replica fails with `InDoubt`.
fn start_in_doubt(
    log: &Log,
    since: u64,
    has_voted: bool,
    is_alone: bool,
) -> Result<(), OpenGroupError> {
    // Nothing is ever acknowledged before a vote is saved.
    if has_voted && !is_alone {
        let state = "its log is being checked".to_owned();
        return Err(OpenGroupError::InDoubt { since, state });
    }
    if has_voted {
        tracing::warn!(log = %log.path().display(), since, end = %log.ends().end_offset, "the only voter starts after a power cut: records that it acknowledged on `page-cache` may be lost");
    }
    log.end_doubt()
        .map_err(|error| stopped_by(log, error.into()))
}

/// Verifies a state group's whole log. The log is small, and its old segments may be needed at any time.
fn verify(log: &Log) -> Result<(), OpenGroupError> {
    let damage = match log.verify(LogIndex::ZERO..log.ends().end_index) {
        Ok(damages) => damages.into_iter().next(),
        Err(error) if error.is_transient() => return Err(stopped_by(log, error.into())),
        Err(error) => return Err(unreadable(error, log)),
    };
    let Some(damage) = damage else { return Ok(()) };
    Err(OpenGroupError::Log(OpenLogError::Damaged {
        file: damage.file,
        byte: damage.byte,
        reason: damage.reason,
        first_missing: damage.missing.start,
        recorded_end: damage.missing.end,
    }))
}

fn unreadable(error: ReadLogError, log: &Log) -> OpenGroupError {
    let reason = error.to_string();
    let ends = log.ends();
    let (ReadLogError::Damaged { file, .. } | ReadLogError::Io { file, .. }) = error;
    OpenGroupError::Log(OpenLogError::Damaged {
        file,
        byte: 0,
        reason,
        first_missing: ends.first_index,
        recorded_end: ends.durable_index,
    })
}

/// Writes the initial membership entry. It must be byte-identical on every replica, because no leader replicates it.
fn found(context: &GroupContext, log: &Log, voters: &[ReplicaId]) -> Result<(), OpenGroupError> {
    let failed = |reason: String| OpenGroupError::Raft { reason };
    let members = membership::encode(&membership::of_voters(voters).map_err(failed)?);
    let never = Timestamp::from_millis(0);
    let mut first = control::encode(ControlKind::Membership, &members, never);
    first.stamp(Offset::ZERO, Term::ZERO);
    let appended = log.append(LogIndex::ZERO, vec![first], Box::new(drop));
    appended.map_err(|error| failed(error.to_string()))?;
    log.sync().map_err(|error| match error.is_final {
        true => failed(error.to_string()),
        false => OpenGroupError::NoSpace(no_space(context, log.path().to_owned())),
    })
}

/// Reports a full disk separately, because it is retryable.
fn open_error(context: &GroupContext, error: OpenLogError) -> OpenGroupError {
    match error {
        OpenLogError::Io { path, source } if source.kind() == ErrorKind::StorageFull => {
            OpenGroupError::NoSpace(no_space(context, path))
        }
        error => error.into(),
    }
}

fn no_space(context: &GroupContext, path: std::path::PathBuf) -> NoSpace {
    NoSpace {
        needed: 1,
        free: context.directory.disk().free_bytes().unwrap_or(0),
        kept_back: 0,
        path,
    }
}
