//! Finds leaders from the local replica and from gossip.

use model::{GroupId, PartitionIndex, ReplicaId, TopicName};
use replication::GroupStatus;

use crate::Broker;
use crate::cluster_gossip::LeaderView;

impl Broker {
    /// Whether a partition keeps its quorum when any one of its replicas fails.
    pub fn tolerates_replica_loss(&self, topic: &TopicName, partition: PartitionIndex) -> bool {
        self.state(|state| {
            let placed = state
                .topic_named(topic)
                .and_then(|it| it.partition(partition));
            placed.is_some_and(|placed| placed.replicas.len() >= 3)
        })
    }

    /// Whether a replica's broker is reachable. Check this for a leader, because followers without a quorum keep naming
    /// a leader that has died.
    pub fn is_replica_reachable(&self, leader: ReplicaId) -> bool {
        let broker = self.broker_of(leader);
        leader == self.replica() || broker.is_some_and(|broker| self.gossip.is_reachable(broker))
    }

    /// The leader's own view, local or gossiped; otherwise the leader that the local replica follows.
    pub fn leader_view(&self, topic: &TopicName, group: GroupId) -> Option<LeaderView> {
        let GroupId::Log { partition, .. } = group else {
            return self.gossip.leader(group);
        };
        let local = self.partitions.find(topic, partition).ok();
        let own = local.map(|found| found.partition.group.status());
        let gossiped = self.gossip.leader(group);
        // Ignore gossip from an older term, even if the new term has no leader yet.
        let is_over =
            |gossiped: &LeaderView| own.as_ref().is_some_and(|own| gossiped.term < own.term);
        newest(
            own.as_ref().and_then(of_status),
            gossiped.filter(|gossiped| !is_over(gossiped)),
        )
    }
}

/// The leader, term and in-sync set in a replica's status; `None` if the replica knows no leader.
pub(crate) fn of_status(status: &GroupStatus) -> Option<LeaderView> {
    Some(LeaderView {
        leader: status.leader?,
        term: status.term,
        in_sync: status.in_sync.clone(),
    })
}

/// Prefers the newer term, then the view with an in-sync set.
fn newest(own: Option<LeaderView>, gossiped: Option<LeaderView>) -> Option<LeaderView> {
    match (own, gossiped) {
        (Some(own), Some(gossiped)) => {
            let is_newer = gossiped.term > own.term;
            let knows_more = gossiped.term == own.term && own.in_sync.is_empty();
            Some(if is_newer || knows_more {
                gossiped
            } else {
                own
            })
        }
        (own, gossiped) => own.or(gossiped),
    }
}

#[cfg(test)]
mod tests {
    use model::Term;

    use super::*;

    fn view(leader: u64, term: u64, in_sync: &[u64]) -> Option<LeaderView> {
        Some(LeaderView {
            leader: ReplicaId::new(leader),
            term: Term::new(term).unwrap(),
            in_sync: in_sync.iter().copied().map(ReplicaId::new).collect(),
        })
    }

    #[test]
    fn the_newer_term_is_believed_and_in_one_term_the_leader_itself() {
        let old = view(0, 3, &[0]);
        let new = view(1, 4, &[]);
        assert_eq!(newest(old.clone(), new.clone()), new);
        assert_eq!(newest(new.clone(), old.clone()), new);
        let follower = view(1, 4, &[]);
        let leader = view(1, 4, &[1, 2]);
        assert_eq!(newest(follower, leader.clone()), leader);
        assert_eq!(newest(leader.clone(), new), leader);
        assert_eq!(newest(None, old.clone()), old);
        assert_eq!(newest(None, None), None);
    }
}
