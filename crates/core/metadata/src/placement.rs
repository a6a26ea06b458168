//! Places the replicas of new partitions: across racks, then on the least loaded brokers.
//!
//! The algorithm is greedy and deterministic. The first replica, the preferred leader, goes to the broker with the
//! fewest preferred leaderships. Each further one goes to a rack that lacks the partition, if any, and there to the
//! broker with the fewest replicas. Avoided brokers (draining, or unreachable from the caller) come last. A hash of the
//! topic id breaks ties, so topics created concurrently on several brokers do not all pick the same ones.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use model::{BrokerId, ReplicaId, TopicId};

use crate::replication_factor::ReplicationFactor;
use crate::state::ClusterState;
use crate::topic::ReplicaPlacement;

/// A broker that may receive replicas, with its current load.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    pub replica: ReplicaId,
    /// Chosen only if there are too few other candidates.
    pub is_avoided: bool,
    /// A broker without a rack counts as its own rack.
    pub rack: Option<String>,
    /// Number of partitions with this preferred leader.
    pub leaders: u64,
    pub replicas: u64,
}

/// Placement inputs that are not in the replicated state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlacementHints {
    /// Brokers to choose only if there are too few others.
    pub avoid: BTreeSet<BrokerId>,
    /// Placements that are proposed but not yet applied.
    pub pending: Vec<ReplicaPlacement>,
}

impl ClusterState {
    /// Lists the brokers that are not being decommissioned, with their load. Marks those draining or in `avoid` as
    /// avoided.
    pub fn placement_candidates(&self, avoid: &BTreeSet<BrokerId>) -> Vec<Candidate> {
        let mut candidates: Vec<Candidate> = self
            .staying_brokers()
            .map(|broker| Candidate {
                replica: broker.replica,
                is_avoided: !broker.state.may_lead() || avoid.contains(&broker.id),
                rack: broker.rack.clone(),
                leaders: self.placed_on(broker.replica).leaders,
                replicas: self.placed_on(broker.replica).replicas,
            })
            .collect();
        candidates.sort_unstable_by_key(|candidate| candidate.replica);
        candidates
    }
}

/// Adds a partition to the load of `candidates`, which must be sorted by replica id.
pub(crate) fn add_load(candidates: &mut [Candidate], replicas: &[ReplicaId]) {
    for (index, replica) in replicas.iter().enumerate() {
        let found = candidates.binary_search_by_key(replica, |c| c.replica);
        if let Some(bearer) = found.ok().and_then(|at| candidates.get_mut(at)) {
            bearer.replicas += 1;
            bearer.leaders += u64::from(index == 0);
        }
    }
}

/// Places `partitions` partitions of a topic, of `replication_factor` replicas each. `None` if there are fewer
/// candidates than replicas.
pub fn place(
    topic: TopicId,
    mut candidates: Vec<Candidate>,
    partitions: u32,
    replication_factor: ReplicationFactor,
) -> Option<Vec<ReplicaPlacement>> {
    let wanted = usize::from(replication_factor.get());
    if candidates.len() < wanted {
        return None;
    }
    let one = |_| place_one(topic, &mut candidates, wanted);
    Some((0..partitions).map(one).collect())
}

fn place_one(topic: TopicId, candidates: &mut [Candidate], wanted: usize) -> ReplicaPlacement {
    let mut chosen: Vec<usize> = Vec::with_capacity(wanted);
    while chosen.len() < wanted {
        let leads = chosen.is_empty();
        let best = candidates
            .iter()
            .enumerate()
            .filter(|(at, _)| !chosen.contains(at))
            .min_by_key(|(_, candidate)| {
                let rack_taken = chosen
                    .iter()
                    .filter_map(|at| candidates.get(*at))
                    .filter(|other| other.rack.is_some() && other.rack == candidate.rack)
                    .count();
                let leaders = if leads { candidate.leaders } else { 0 };
                // On a tie, put the follower on the broker with the most leaders, since the next leader goes elsewhere.
                let follows = Reverse(if leads { 0 } else { candidate.leaders });
                (
                    candidate.is_avoided,
                    leaders,
                    rack_taken,
                    candidate.replicas,
                    follows,
                    tie_breaker(topic, candidate.replica),
                )
            })
            .map(|(at, _)| at);
        let Some(best) = best else { break };
        if let Some(candidate) = candidates.get_mut(best) {
            candidate.replicas += 1;
            candidate.leaders += u64::from(leads);
        }
        chosen.push(best);
    }
    let replicas = chosen
        .iter()
        .filter_map(|at| candidates.get(*at))
        .map(|candidate| candidate.replica)
        .collect();
    ReplicaPlacement { replicas }
}

/// FNV-1a (Fowler, Noll, Vo) of the replica and the topic: the same in every version.
fn tie_breaker(topic: TopicId, replica: ReplicaId) -> u64 {
    let replica = replica.get().to_le_bytes();
    let bytes = replica.iter().chain(topic.as_bytes());
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

#[cfg(test)]
mod tests;
