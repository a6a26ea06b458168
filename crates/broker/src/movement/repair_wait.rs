//! Keeps the replicas that a move removes while its leader is damaged. A replica with a damaged settled file counts as
//! in sync, so the leaving ones may have the only good copy.

use std::time::Duration;

use model::Timestamp;
use replication::SettledEntry;

use super::MovingPartition;
use crate::Broker;

/// After this long without progress, no replica has the records. The move then ends, because only a sole replica can be
/// repaired offline.
const STALL_MAX: Duration = Duration::from_secs(3600);

/// The last progress of a repair that a move waits for.
pub(crate) struct RepairWait {
    /// The move's epoch, the leader's term, and its settled files.
    progress: (u64, model::Term, Vec<SettledEntry>),
    since: Timestamp,
}

/// Why a move whose members are as wanted must not end yet.
pub(super) fn problem(broker: &Broker, moving: &MovingPartition) -> Option<String> {
    let (group, placed) = (&moving.local.group, moving.topic.partition(moving.index)?);
    let files = group.log().settled()?;
    let damaged = files.damaged_file()?;
    if broker.brokers_of(&placed.removing).is_empty() {
        return None;
    }
    let holders = broker.brokers_of(placed.replicas.iter().chain(&placed.removing));
    let are_all_asked = !broker.unreachable().iter().any(|it| holders.contains(it));
    let progress = (moving.epoch, group.leader().1, files.entries());
    let (now, mut wait) = (broker.clock().now(), moving.local.repair_wait.lock());
    let stalled = wait
        .take()
        .filter(|it| are_all_asked && it.progress == progress);
    let since = stalled.map_or(now, |it| it.since);
    *wait = Some(Box::new(RepairWait { progress, since }));
    (now < since.plus(STALL_MAX)).then(|| {
        format!(
            "{} is damaged on the leader; the leaving replicas stay until it is repaired, or until that has failed for an hour with all their brokers running",
            damaged.display()
        )
    })
}
