//! Opens the local replica of a state group (metadata, coordinator or topology). A damaged one is first repaired from
//! the reachable peers, without a timeout.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metadata::members::founding_voters;
use model::ReplicaId;
use replication::{GroupStart, OpenGroupError, Replication, StateGroup, StateMachine};

use crate::Formation;
use crate::cluster_gossip::ClusterGossip;

/// How often to check whether a repair has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A state group by its reserved number, and its name on the disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StateGroupId {
    pub(crate) number: u16,
    pub(crate) name: &'static str,
}

/// Opens a state group that was founded with the cluster.
///
/// # Errors
/// A text, naming file and byte where it is damaged and this broker is alone.
pub(crate) async fn open<M: StateMachine>(
    replication: &Arc<Replication>,
    gossip: &Arc<dyn ClusterGossip>,
    formation: Formation,
    id: StateGroupId,
) -> Result<StateGroup<M>, String> {
    let start = group_start(replication.settings().replica, formation);
    open_as(replication, gossip, formation, id, start).await
}

/// Like [`open`], for a group that begins as `start` says where it has no files here.
pub(crate) async fn open_as<M: StateMachine>(
    replication: &Arc<Replication>,
    gossip: &Arc<dyn ClusterGossip>,
    formation: Formation,
    id: StateGroupId,
    start: GroupStart,
) -> Result<StateGroup<M>, String> {
    loop {
        let opened = replication.open_state_group(id.number, id.name, M::default(), start.clone());
        match opened.await {
            Ok(group) => return Ok(group),
            Err(OpenGroupError::Repairing { .. }) => {}
            Err(error) if error.is_damage() && formation != Formation::Alone => {
                tracing::error!(group = id.name, %error, "what is kept here is damaged, and repaired from the other brokers");
                repair(replication, gossip, id, error.suspect()).await;
            }
            Err(error) => return Err(error.to_string()),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

async fn repair(
    replication: &Replication,
    gossip: &Arc<dyn ClusterGossip>,
    id: StateGroupId,
    suspect: Option<&Path>,
) {
    let gossip = gossip.clone();
    let others = Arc::new(move || gossip.replicas());
    let suspects = suspect.map(Path::to_owned).into_iter().collect();
    let begun = replication.repair_state_group(id.number, id.name, others, suspects);
    begun.await;
}

/// How the group begins where it has no files here.
fn group_start(replica: ReplicaId, formation: Formation) -> GroupStart {
    match formation {
        Formation::Alone => GroupStart::alone(replica),
        Formation::Founded {
            initial_brokers, ..
        } => {
            let voters = founding_voters(initial_brokers);
            match voters.contains(&replica) {
                true => GroupStart::Found(voters),
                false => GroupStart::Join,
            }
        }
        Formation::Joined { .. } => GroupStart::Join,
    }
}
