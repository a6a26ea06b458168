//! Validates a received append before it enters Raft, where every error is fatal. No disk I/O.

use model::batch::control::{self, ControlKind};
use model::batch::{Batch, BatchError};
use model::planted::Bug;
use model::{LogId, LogIndex, Offset, Term};
use thiserror::Error;

use super::apply::REPAIR_FENCE;
use super::entry;
use super::proposal::LogStartChange;
use super::types::{RaftLogEntry, RaftLogId, from_raft};
use super::wire::Append;
use crate::{CleaningOrder, answer};

/// Limits on one append; a single larger entry is allowed.
const ENTRIES_MAX: usize = 4096;
const BYTES_MAX: u64 = 16 << 20;

/// Why an append was refused as a whole.
#[derive(Debug, Error, PartialEq, Eq)]
pub(crate) enum AppendRefusal {
    #[error(
        "the append is under the vote of replica {candidate} in term {term}, its sender is {from}"
    )]
    NotOfTheLeader {
        from: u64,
        candidate: u64,
        term: u64,
    },
    #[error(
        "the append holds {entries} entries of {bytes} bytes; the limits are {ENTRIES_MAX} and {BYTES_MAX}"
    )]
    TooLarge { entries: usize, bytes: u64 },
    #[error("entry {index}: {error}")]
    Unsound { index: u64, error: BatchError },
    #[error("entry {index} has no offsets and is none of Raft's own")]
    Empty { index: u64 },
    #[error(
        "entry {index} has term {found:?}, it must be {least} or later and not above the leader's {most}"
    )]
    WrongTerm {
        index: u64,
        least: u64,
        found: Option<u64>,
        most: u64,
    },
    #[error("entry {index} must have the base offset {expected}, it has {found}")]
    WrongOffset {
        index: u64,
        expected: Offset,
        found: Offset,
    },
    #[error("internal entry {index} is malformed or from a newer version: {reason}")]
    Malformed { index: u64, reason: String },
    #[error(
        "the state of the log's queues was rebuilt by `strand log repair` at entry {index}; the log is replicated once its start has passed that entry"
    )]
    Repaired { index: u64 },
    #[error("entry {index} of term {found} contradicts what is committed here up to {committed}")]
    ContradictsCommitted {
        index: u64,
        found: u64,
        committed: u64,
    },
}

pub(crate) trait LocalLog {
    /// The term of the entry at `index`, if the local log has it.
    fn term_at(&self, index: LogIndex) -> Option<Term>;
    /// The last entry known to be committed. Nothing up to it is ever truncated.
    fn committed(&self) -> Option<RaftLogId>;
}

/// The index of the first entry of an append.
pub(crate) fn first_index(append: &Append) -> u64 {
    append.prev.map_or(0, |prev| prev.index + 1)
}

/// Runs the checks that need no local log, and converts the batches to entries.
pub(crate) fn entries(append: &Append, from: u64) -> Result<Vec<RaftLogEntry>, AppendRefusal> {
    let leader = append.vote.leader_id;
    if !append.vote.committed || leader.voted_for != from {
        return Err(AppendRefusal::NotOfTheLeader {
            from,
            candidate: leader.voted_for,
            term: leader.term,
        });
    }
    let batches = &append.batches;
    let bytes = batches.iter().map(|batch| batch.total_bytes() as u64).sum();
    if batches.len() > 1 && (batches.len() > ENTRIES_MAX || bytes > BYTES_MAX) {
        let entries = batches.len();
        return Err(AppendRefusal::TooLarge { entries, bytes });
    }
    let mut least = append.prev.map_or(0, |prev| *prev.leader_id);
    let mut offset = None;
    let mut entries = Vec::with_capacity(batches.len());
    for (index, batch) in (first_index(append)..).zip(batches) {
        let header = batch.header();
        let sound = match Bug::SkipFollowerChecks.is_planted() {
            true => Ok(()),
            false => batch.check_crc(),
        };
        sound.map_err(|error| AppendRefusal::Unsound { index, error })?;
        let found = header.term().map(Term::get);
        let in_order = found.filter(|term| (least..=leader.term).contains(term));
        least = in_order.ok_or(AppendRefusal::WrongTerm {
            index,
            least,
            found,
            most: leader.term,
        })?;
        let expected = offset.unwrap_or(header.base_offset());
        check_offset(index, batch, expected)?;
        offset = Some(header.end_offset());
        check_contents(index, batch)?;
        let entry = entry::from_batch(LogIndex::new(index), batch.clone());
        entries.push(entry.map_err(|error| malformed(index, error.to_string()))?);
    }
    Ok(entries)
}

pub(crate) fn check_offset(
    index: u64,
    batch: &Batch,
    expected: Offset,
) -> Result<(), AppendRefusal> {
    let found = batch.header().base_offset();
    if found == expected {
        return Ok(());
    }
    Err(AppendRefusal::WrongOffset {
        index,
        expected,
        found,
    })
}

/// Refuses an entry that would fail when it is applied.
fn check_contents(index: u64, batch: &Batch) -> Result<(), AppendRefusal> {
    let header = batch.header();
    if !header.is_internal() {
        // A repair leaves batches without records in place of lost ones.
        let has_offsets = header.record_count() >= 0 && header.last_offset_delta() >= 0;
        return has_offsets
            .then_some(())
            .ok_or(AppendRefusal::Empty { index });
    }
    let decoded = control::decode(batch);
    let (kind, payload) = decoded.map_err(|error| malformed(index, error.to_string()))?;
    if kind == ControlKind::Answer && payload == REPAIR_FENCE {
        return Err(AppendRefusal::Repaired { index });
    }
    let makes_sense = match kind {
        // A membership's payload is checked later, when the batch is converted to an entry.
        ControlKind::Blank | ControlKind::Membership | ControlKind::Command => true,
        ControlKind::Answer => answer::decode(&payload).is_some(),
        ControlKind::Clean => CleaningOrder::decode(&payload[..]).is_some(),
        ControlKind::LogStart => LogStartChange::decode(&payload).is_some(),
    };
    let refusal = || malformed(index, format!("the payload of a {kind:?}"));
    makes_sense.then_some(()).ok_or_else(refusal)
}

fn malformed(index: u64, reason: String) -> AppendRefusal {
    AppendRefusal::Malformed { index, reason }
}

/// How a validated append joins the local log.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Junction {
    /// The local log lacks the entry before the append, so Raft answers with a conflict.
    Gap,
    /// The local log already has every entry.
    Nothing,
    /// Position of the first new entry; the local log is truncated from its index.
    At(usize),
}

/// Finds where the append joins the local log. Fails if it conflicts with a committed entry.
pub(crate) fn junction(
    append: &Append,
    entries: &[RaftLogEntry],
    local: &impl LocalLog,
) -> Result<Junction, AppendRefusal> {
    let committed = local.committed();
    let is_here = |id: RaftLogId| {
        let wanted = from_raft(id).ok();
        let here = local.term_at(LogIndex::new(id.index));
        let same = here.is_some() && here == wanted.map(|LogId { term, .. }| term);
        match committed.filter(|committed| id.index <= committed.index) {
            // A purged entry has no term to compare, but it was committed, so it counts as matching.
            Some(_) if same || here.is_none() => Ok(true),
            Some(committed) => Err(AppendRefusal::ContradictsCommitted {
                index: id.index,
                found: *id.leader_id,
                committed: committed.index,
            }),
            None => Ok(same),
        }
    };
    if let Some(prev) = append.prev
        && !is_here(prev)?
    {
        return Ok(Junction::Gap);
    }
    for (at, entry) in entries.iter().enumerate() {
        if !is_here(entry.log_id)? {
            return Ok(Junction::At(at));
        }
    }
    Ok(Junction::Nothing)
}

#[cfg(test)]
mod tests;
