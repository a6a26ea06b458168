//! Whether a replica is the only voter of its group, by its own log.

use model::ReplicaId;
use openraft::entry::RaftPayload;
use segment_log::Log;

use crate::raft::checkpoint::AppliedPosition;
use crate::raft::entry::for_each_from;
use crate::raft::persist::PersistFailure;

/// Whether the newest membership in the log, which is applied up to `applied`, has `replica` as its only voter. Blocks.
pub(crate) fn is_sole_voter(
    log: &Log,
    applied: &AppliedPosition,
    replica: ReplicaId,
) -> Result<bool, PersistFailure> {
    let mut members = applied.membership.membership().clone();
    for_each_from(log, applied.next(), |entry| {
        if let Some(newer) = entry.payload.get_membership() {
            members = newer;
        }
        Ok(())
    })?;
    let configs = members.get_joint_config();
    let is_alone = |voters: &std::collections::BTreeSet<u64>| voters.iter().eq([&replica.get()]);
    Ok(!configs.is_empty() && configs.iter().all(is_alone))
}
