//! Resumes a group that this replica led as sole member in the broker's last run, if its log has lost nothing but
//! transient entries. That needs no election and no Raft instance: its [writer](crate::modes::sole) opens at once.

use model::{LogIndex, ReplicaId};
use segment_log::Log;

use super::recovery::doubt::is_sole_voter;
use crate::raft::apply::{Applied, FrozenState};
use crate::raft::entry::for_each_from;
use crate::raft::persist::PersistFailure;
use crate::raft::types::Vote;

/// Whether the replica may keep leading in the term of its vote. If so, the whole log is committed and this function
/// applies it, and adds the state at each segment base that it passes to `checkpoints`, for the keeper to store.
/// Blocks.
pub(super) fn resume(
    log: &Log,
    vote: Option<Vote>,
    replica: ReplicaId,
    applied: &mut Applied,
    checkpoints: &mut Vec<(LogIndex, FrozenState)>,
) -> Result<bool, PersistFailure> {
    let ends = log.ends();
    let led = vote.zip(ends.last).is_some_and(|(vote, last)| {
        let leader = vote.leader_id;
        vote.committed && leader.voted_for == replica.get() && leader.term == last.term.get()
    });
    // A `page-cache` log with an unsynced tail may have lost entries.
    let is_whole = ends.durable_index == ends.end_index;
    let next = applied.position.next().max(ends.first_index);
    if !led || !is_whole || !is_sole_voter(log, &applied.position, replica)? {
        return Ok(false);
    }
    let bases = log.segment_bases().into_iter();
    let bases: Vec<_> = bases.filter(|base| *base > next).collect();
    for_each_from(log, next, |entry| {
        let index = LogIndex::new(entry.log_id.index);
        if bases.contains(&index) {
            checkpoints.push((index, applied.freeze()));
        }
        applied.apply(&entry).map(drop)
    })?;
    let members = applied.position.membership.membership();
    let is_uniform = members.get_joint_config().len() == 1;
    Ok(is_uniform && members.nodes().map(|(id, _)| *id).eq([replica.get()]))
}
