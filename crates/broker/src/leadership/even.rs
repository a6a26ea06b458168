//! Sees that the brokers are preferred to lead equally often: topics come and go, and what is preferred stays. Only the
//! order of replicas changes; leadership then drifts there.

use metadata::command::Reassignment;
use model::GroupId;
use replication::process::blocking;

use crate::Broker;
use crate::neighbours::LeaderView;

/// How many steps are taken at a time.
const STEPS_MAX: usize = 32;

impl Broker {
    /// Takes some steps, where this broker leads the metadata.
    pub(super) async fn even_preferences(&self) {
        if !self.metadata.status().serves {
            return;
        }
        let avoid = self.unreachable();
        let state = self.state(Clone::clone);
        // With many partitions it takes a while.
        let planned = blocking(move || state.plan_even_leaders(&avoid, STEPS_MAX)).await;
        let mut moves = planned.unwrap_or_default();
        moves.retain(|one| self.is_in_sync(one));
        if moves.is_empty() {
            return;
        }
        tracing::info!(
            partitions = moves.len(),
            "other replicas are preferred to lead, so that brokers lead equally often"
        );
        if let Err(error) = self.propose_moves(moves, false).await {
            tracing::debug!(%error, "other replicas are not preferred yet");
        }
    }

    /// Whether every replica follows: one that has yet to found the group with the others could not vote in it any more once
    /// the change was completed.
    fn is_in_sync(&self, change: &Reassignment) -> bool {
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
