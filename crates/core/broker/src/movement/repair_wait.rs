//! Keeps a move from completing, and so from deleting the old replicas, while its leader has a damaged settled file.
//! Such a replica still counts as in sync, so the leaving replicas may have the only good copy. Only an operator's
//! offline repair gives the records up.

use std::sync::Arc;

use model::Offset;
use replication::process::blocking;
use replication::{ReadLogError, SettledFiles};
use tokio::time::Instant;

use super::{MovingPartition, STEP_WAIT_MAX};
use crate::Broker;

/// How far a leader has verified its settled files during one move.
#[derive(Default)]
pub(crate) struct RepairWait {
    epoch: u64,
    /// The settled files below this offset have been verified.
    verified_to: Offset,
}

/// Why a move must not complete yet, although the group already has its target members.
pub(super) async fn problem(broker: &Broker, moving: &MovingPartition) -> Option<String> {
    let files = moving.local.group.log().settled()?;
    let placed = moving.topic.partition(moving.index)?;
    if broker.brokers_of(&placed.removing).is_empty() {
        return None;
    }
    let earlier = moving.local.repair_wait.lock().take();
    let mut wait = earlier
        .filter(|it| it.epoch == moving.epoch)
        .unwrap_or_default();
    wait.epoch = moving.epoch;
    // A restart forgets known damage. If this replica will be the only one, verify its files again first.
    let problem = if placed.replicas.len() == 1 && !wait.verify(files).await {
        "the last replica's settled files are being checked".to_owned()
    } else {
        let damaged = files.damaged_file()?;
        let holders = broker.brokers_of(placed.replicas.iter().chain(&placed.removing));
        let away = broker.unreachable();
        let remedy = match holders.iter().find(|it| away.contains(it)) {
            Some(holder) => format!("start broker {holder}, which may have a good copy"),
            None => "if the leader logs that every replica is damaged there, reduce the topic to one replica, on a broker that had this partition before the move, stop that broker, and give the records up with `strand log repair`".to_owned(),
        };
        let damaged = damaged.display();
        format!(
            "{damaged} is damaged on the leader, so the leaving replicas stay until it is repaired; {remedy}"
        )
    };
    *moving.local.repair_wait.lock() = Some(wait);
    Some(problem)
}

impl RepairWait {
    /// Verifies further settled files for about `STEP_WAIT_MAX`; the files record any damage themselves. Returns
    /// whether all files are verified.
    async fn verify(&mut self, files: &Arc<SettledFiles>) -> bool {
        let from = self.verified_to;
        let until = Instant::now() + STEP_WAIT_MAX;
        for entry in files
            .entries()
            .into_iter()
            .filter(|it| it.end.offset > from)
        {
            let files = files.clone();
            match blocking(move || files.verify(&entry)).await {
                Ok(Ok(()) | Err(ReadLogError::Damaged { .. })) => {
                    self.verified_to = entry.end.offset
                }
                _ => return false,
            }
            if Instant::now() >= until {
                return false;
            }
        }
        true
    }
}
