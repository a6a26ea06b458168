//! Chooses the voters and learners of the metadata group.
//!
//! There are five voters with five or more brokers, three with three or four; otherwise every broker votes. The voters
//! are the lowest-numbered brokers that are not being decommissioned, and the rest are learners. An initial broker
//! counts before it registers, because the group was founded with it.

use std::collections::BTreeSet;

use model::{BrokerId, ReplicaId};

use crate::broker::BrokerAdminState;
use crate::state::ClusterState;

/// The target membership of the cluster's state groups.
#[allow(missing_docs)]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetadataMembers {
    pub voters: BTreeSet<ReplicaId>,
    pub learners: BTreeSet<ReplicaId>,
}

const fn voters_of(brokers: usize) -> usize {
    match brokers {
        0..3 => brokers,
        3 | 4 => 3,
        _ => 5,
    }
}

/// The voters that the metadata group of a cluster of `initial_brokers` is founded with.
pub fn founding_voters(initial_brokers: u32) -> Vec<ReplicaId> {
    let voters = voters_of(usize::try_from(initial_brokers).unwrap_or(usize::MAX));
    (0..voters as u64).map(ReplicaId::new).collect()
}

impl ClusterState {
    /// The metadata group's target membership; empty before the cluster has formed. Replicas in `barred` neither vote
    /// nor count towards the number of voters: promoting an unreachable learner would block.
    pub fn metadata_members(&self, barred: &BTreeSet<ReplicaId>) -> MetadataMembers {
        let founders = founding_voters(self.formed.map_or(0, |formed| formed.initial_brokers));
        let absent = self.absent_brokers().map(|broker| {
            let replica = ReplicaId::new(u64::from(broker.get()));
            // An unregistered non-founder never replaces a voter: the change would block until it starts.
            (broker, replica, founders.contains(&replica))
        });
        let known = self.brokers().filter_map(|broker| {
            let may_vote = !broker.state.is_leaving() && !barred.contains(&broker.replica);
            // A decommissioned broker stays a learner while reachable: only so does it learn its state, which it is
            // queried for.
            let is_gone = broker.state == BrokerAdminState::Decommissioned
                && barred.contains(&broker.replica);
            (!is_gone).then_some((broker.id, broker.replica, may_vote))
        });
        let mut all: Vec<(BrokerId, ReplicaId, bool)> = known.chain(absent).collect();
        all.sort_unstable_by_key(|(broker, _, may_vote)| (!may_vote, *broker));
        let voters = voters_of(all.iter().filter(|(_, _, may_vote)| *may_vote).count());
        let replica = |(_, replica, _): &(_, ReplicaId, _)| *replica;
        MetadataMembers {
            voters: all.iter().take(voters).map(replica).collect(),
            learners: all.iter().skip(voters).map(replica).collect(),
        }
    }

    /// Initial brokers that have not registered yet.
    pub(crate) fn absent_brokers(&self) -> impl Iterator<Item = BrokerId> {
        let mut initial = self.formed.map_or(0, |formed| formed.initial_brokers);
        if initial == 1 && !self.brokers.is_empty() {
            // A single-broker cluster may use any broker id; that broker registers first.
            initial = 0;
        }
        let initial = (0..initial).map(BrokerId::new);
        initial.filter(|broker| !self.brokers.contains_key(broker))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apply::tests::{cluster_of, form, register};
    use crate::command::Command;
    use crate::limits::ClusterLimits;

    fn ids(replicas: &BTreeSet<ReplicaId>) -> Vec<u64> {
        replicas.iter().map(|replica| replica.get()).collect()
    }

    fn members(state: &ClusterState) -> (Vec<u64>, Vec<u64>) {
        members_without(state, &[])
    }

    fn members_without(state: &ClusterState, barred: &[u64]) -> (Vec<u64>, Vec<u64>) {
        let barred = barred.iter().copied().map(ReplicaId::new).collect();
        let members = state.metadata_members(&barred);
        (ids(&members.voters), ids(&members.learners))
    }

    #[test]
    fn three_vote_or_five_where_there_are_five() {
        for (brokers, voters) in [(1, 1), (2, 2), (3, 3), (4, 3), (5, 5), (9, 5)] {
            let (voting, learning) = members(&cluster_of(brokers));
            assert_eq!(voting, (0..voters).collect::<Vec<_>>());
            assert_eq!(learning, (voters..u64::from(brokers)).collect::<Vec<_>>());
            let founding = founding_voters(u32::from(brokers));
            assert_eq!(founding.len() as u64, voters);
        }
    }

    #[test]
    fn unregistered_initial_brokers_count() {
        let mut state = ClusterState::new();
        assert_eq!(members(&state), (vec![], vec![]));
        state.apply(&form(3, ClusterLimits::default())).unwrap();
        assert_eq!(members(&state), (vec![0, 1, 2], vec![]));
        state.apply(&register(1, 1, 1)).unwrap();
        assert_eq!(members(&state), (vec![0, 1, 2], vec![]));
    }

    #[test]
    fn an_unregistered_broker_never_replaces_a_voter() {
        let mut state = ClusterState::new();
        state.apply(&form(4, ClusterLimits::default())).unwrap();
        for broker in 0..3 {
            state.apply(&register(broker, broker as u8, 1)).unwrap();
        }
        assert_eq!(members(&state), (vec![0, 1, 2], vec![3]));
        let leave = Command::DecommissionBroker(BrokerId::new(0));
        state.apply(&leave).unwrap();
        assert_eq!(members(&state), (vec![1, 2], vec![0, 3]));
    }

    #[test]
    fn barred_replicas_become_learners_and_the_voter_count_stays_odd() {
        let mut state = cluster_of(5);
        assert_eq!(members_without(&state, &[1]), (vec![0, 2, 3], vec![1, 4]));
        let leave = Command::DecommissionBroker(BrokerId::new(0));
        state.apply(&leave).unwrap();
        assert_eq!(members_without(&state, &[0, 3]), (vec![1, 2, 4], vec![3]));
        assert_eq!(members_without(&state, &[1, 2, 3, 4]).0, Vec::<u64>::new());
    }

    #[test]
    fn a_lone_broker_may_have_any_number() {
        let mut state = ClusterState::new();
        state.apply(&form(1, ClusterLimits::default())).unwrap();
        assert_eq!(members(&state), (vec![0], vec![]));
        state.apply(&register(5, 5, 1)).unwrap();
        assert_eq!(members(&state), (vec![1], vec![]));
    }

    #[test]
    fn a_replaced_disk_votes_under_its_new_id_and_a_decommissioned_broker_stops_voting() {
        let mut state = cluster_of(4);
        state.apply(&register(1, 10, 1)).unwrap();
        assert_eq!(members(&state), (vec![0, 2, 4], vec![3]));
        let leave = Command::DecommissionBroker(BrokerId::new(0));
        state.apply(&leave).unwrap();
        // It hosted no replicas, so it is decommissioned at once. It stays a learner while it runs.
        assert_eq!(members(&state), (vec![2, 3, 4], vec![0]));
        assert_eq!(members_without(&state, &[0]), (vec![2, 3, 4], vec![]));
    }
}
