//! Opens the local replica of a state group (the metadata or a service's). One that is damaged or in doubt is
//! first restored from the reachable peers, without a timeout.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metadata::members::founding_voters;
use model::ReplicaId;
use replication::{GroupStart, OpenGroupError, Replication, StateGroup, StateMachine};

use crate::cluster_gossip::ClusterGossip;
use crate::{Broker, Formation};

/// How often to check whether a repair has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A state group by its reserved number and its name.
#[derive(Clone, Copy, Debug)]
pub struct StateGroupId {
    /// Unique among all state groups: 0 is the metadata, 1 to 3 the coordinators, 4 the topology.
    pub number: u16,
    /// Its name on the disk and in the log.
    pub name: &'static str,
}

impl Broker {
    /// Opens the local replica of a service's state group. `founders` are its first voters, unless it was founded with
    /// the cluster.
    ///
    /// # Errors
    /// A text, naming file and byte where it is damaged and this broker is alone.
    pub async fn open_state_group<M: StateMachine>(
        &self,
        id: StateGroupId,
        founders: Option<Vec<ReplicaId>>,
    ) -> Result<StateGroup<M>, String> {
        let formation = self.settings.formation;
        let start = match founders {
            None => group_start(self.replica(), formation),
            Some(founders) if founders.contains(&self.replica()) => GroupStart::Found(founders),
            // A founder's replacement disk has another replica id, so it joins like a broker that is added later.
            Some(_) => GroupStart::Join,
        };
        open_as(&self.replication, &self.gossip, formation, id, start).await
    }
}

/// Opens a state group that was founded with the cluster.
///
/// # Errors
/// A text, naming file and byte where it is damaged and this broker is alone.
pub(super) async fn open<M: StateMachine>(
    replication: &Arc<Replication>,
    gossip: &Arc<dyn ClusterGossip>,
    formation: Formation,
    id: StateGroupId,
) -> Result<StateGroup<M>, String> {
    let start = group_start(replication.settings().replica, formation);
    open_as(replication, gossip, formation, id, start).await
}

/// Like [`open`], for a group that begins as `start` says where it has no files here.
async fn open_as<M: StateMachine>(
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
            Err(OpenGroupError::InDoubt { since, .. }) if formation != Formation::Alone => {
                let gossip = gossip.clone();
                let others = Arc::new(move || gossip.replicas());
                replication.readmit_state_group(id.number, id.name, others, since);
            }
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
