//! Opens the local replica of a state group (the metadata or a service's). A replica that is damaged or in doubt is
//! first restored from the reachable peers, without a timeout.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use metadata::members::founding_voters;
use model::ReplicaId;
use replication::{
    GroupStart, OpenGroupError, OtherReplicas, Replication, StateGroup, StateMachine,
};

use crate::cluster_gossip::ClusterGossip;
use crate::{Broker, Formation};

/// How often to check whether a repair has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Identifies a state group by its reserved number and its name.
#[derive(Clone, Copy, Debug)]
pub struct StateGroupId {
    /// Unique among all state groups: 0 is the metadata, 1 to 3 the coordinators, 4 the topology.
    pub number: u16,
    /// The group's name in the data directory and in log messages.
    pub name: &'static str,
}

impl Broker {
    /// Opens the local replica of a service's state group. `founders` are the group's first voters, or `None` for a
    /// group that was founded with the cluster.
    ///
    /// # Errors
    /// Why the group cannot be opened. For damage on a standalone broker, the error names the file and byte.
    pub async fn open_state_group<M: StateMachine>(
        &self,
        id: StateGroupId,
        founders: Option<Vec<ReplicaId>>,
    ) -> Result<StateGroup<M>, OpenGroupError> {
        let formation = self.settings.formation;
        open(&self.replication, &self.gossip, formation, id, founders).await
    }
}

/// Like [`Broker::open_state_group`], but usable before the `Broker` exists.
pub(super) async fn open<M: StateMachine>(
    replication: &Arc<Replication>,
    gossip: &Arc<dyn ClusterGossip>,
    formation: Formation,
    id: StateGroupId,
    founders: Option<Vec<ReplicaId>>,
) -> Result<StateGroup<M>, OpenGroupError> {
    let start = group_start(replication.settings().replica, formation, founders);
    let gossip = gossip.clone();
    let others: OtherReplicas = Arc::new(move || gossip.replicas());
    loop {
        let opened = replication.open_state_group(id.number, id.name, M::default(), start.clone());
        match opened.await {
            Ok(group) => return Ok(group),
            Err(OpenGroupError::Repairing { .. }) => {}
            Err(OpenGroupError::InDoubt { since, .. }) if formation != Formation::Alone => {
                replication.readmit_state_group(id.number, id.name, others.clone(), since);
            }
            Err(error) if error.is_damage() && formation != Formation::Alone => {
                tracing::error!(group = id.name, %error, "what is kept here is damaged, and repaired from the other brokers");
                let suspects = error.suspect().map(Path::to_owned).into_iter().collect();
                replication
                    .repair_state_group(id.number, id.name, others.clone(), suspects)
                    .await;
            }
            Err(error) => return Err(error),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Whether this replica founds the group or joins it, if it has no files yet.
fn group_start(
    replica: ReplicaId,
    formation: Formation,
    founders: Option<Vec<ReplicaId>>,
) -> GroupStart {
    let founders = match (founders, formation) {
        (Some(founders), _) => founders,
        (None, Formation::Alone) => return GroupStart::alone(replica),
        (
            None,
            Formation::Founded {
                initial_brokers, ..
            },
        ) => founding_voters(initial_brokers),
        (None, Formation::Joined { .. }) => Vec::new(),
    };
    // A founder's replacement disk has another replica id, so it joins like a broker that is added later.
    match founders.contains(&replica) {
        true => GroupStart::Found(founders),
        false => GroupStart::Join,
    }
}
