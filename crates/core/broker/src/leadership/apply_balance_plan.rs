//! Periodically proposes the preferred-leader plan of the `metadata` crate. The balancing algorithm is there
//! (`ClusterState::plan_even_leaders`), not here.
//!
//! The plan only reorders replicas; each leader later transfers to the new preferred replica.

use metadata::command::PartitionReassignment;
use model::GroupId;
use replication::process::blocking;

use crate::Broker;
use crate::cluster_gossip::LeaderView;

/// The most steps in one plan.
const STEPS_MAX: usize = 32;

impl Broker {
    /// Proposes the plan's changes for fully in-sync partitions, if this broker leads the metadata.
    pub(super) async fn apply_leader_balance_plan(&self) {
        if !self.metadata.status().serves {
            return;
        }
        let avoid = self.unreachable();
        let state = self.state(Clone::clone);
        // Planning is slow with many partitions.
        let planned = blocking(move || state.plan_even_leaders(&avoid, STEPS_MAX)).await;
        let mut moves = planned.unwrap_or_default();
        moves.retain(|one| self.is_in_sync(one));
        if moves.is_empty() {
            return;
        }
        tracing::info!(
            partitions = moves.len(),
            "changing preferred leaders to balance leadership"
        );
        if let Err(error) = self.propose_moves(moves, false).await {
            tracing::debug!(%error, "preferred leaders not changed, the next pass retries");
        }
    }

    /// Whether every replica is in sync. A replica that has not yet bootstrapped the group could not vote in it after
    /// the change completes.
    fn is_in_sync(&self, change: &PartitionReassignment) -> bool {
        let topic = self.state(|state| state.topic(change.topic).cloned());
        let group = GroupId::Log {
            topic: change.topic,
            partition: change.partition,
        };
        let view = topic.and_then(|topic| self.leader_view(topic.name(), group));
        let follows = |view: LeaderView| change.replicas.iter().all(|r| view.in_sync.contains(r));
        view.is_some_and(follows)
    }
}
