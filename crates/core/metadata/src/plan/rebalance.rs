//! Rebalances in three steps, each with minimal movement: replicas across racks, replicas across brokers, then
//! preferred leaders.
//!
//! Only active, reachable brokers participate; replicas on a draining broker stay. Moving partitions count at their
//! target and are not changed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use model::{BrokerId, PartitionIndex, ReplicaId, TopicId};

use crate::command::PartitionReassignment;
use crate::placement::Candidate;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    /// Plans the moves that balance the cluster, never to or from the brokers in `avoid`. No replica moves to a broker
    /// that has as many as `replicas_max` allows it.
    pub fn plan_rebalance(
        &self,
        avoid: &BTreeSet<BrokerId>,
        replicas_max: BTreeMap<ReplicaId, u64>,
    ) -> Result<Vec<PartitionReassignment>, MetadataRefusal> {
        self.formed()?;
        let mut balance = Balance {
            replicas_max,
            ..Balance::of(self, avoid)
        };
        balance.spread_over_racks();
        balance.even_replicas();
        balance.even_leaders(usize::MAX);
        Ok(balance.changes())
    }

    /// Balances preferred leaders in up to `at_most` steps without moving replicas. Skips the brokers in `avoid` and
    /// partitions with a replica on one: a founder that has not opened the group yet could no longer vote after a
    /// completed change.
    pub fn plan_even_leaders(
        &self,
        avoid: &BTreeSet<BrokerId>,
        at_most: usize,
    ) -> Vec<PartitionReassignment> {
        let mut balance = Balance::of(self, avoid);
        let mut partitions = std::mem::take(&mut balance.partitions);
        partitions.retain(|one| {
            one.replicas
                .iter()
                .all(|r| balance.broker_index(*r).is_some())
        });
        balance.partitions = partitions;
        balance.even_leaders(at_most);
        balance.changes()
    }
}

/// A partition that may be moved.
struct Movable {
    topic: TopicId,
    index: PartitionIndex,
    epoch: u64,
    before: Vec<ReplicaId>,
    replicas: Vec<ReplicaId>,
}

/// The participating brokers and the movable partitions.
struct Balance {
    brokers: Vec<Candidate>,
    /// The racks of all brokers, participating or not.
    racks: Vec<(ReplicaId, String)>,
    partitions: Vec<Movable>,
    /// The known limits.
    replicas_max: BTreeMap<ReplicaId, u64>,
}

impl Balance {
    fn of(state: &ClusterState, avoid: &BTreeSet<BrokerId>) -> Self {
        let mut bearers = state.placement_candidates(avoid);
        bearers.retain(|bearer| !bearer.is_avoided);
        let rack = |broker: &crate::BrokerRecord| Some((broker.replica, broker.rack.clone()?));
        let mut partitions = Vec::new();
        for topic in state.topics() {
            for (index, partition) in (0..).zip(topic.partitions()) {
                if !partition.is_moving() {
                    partitions.push(Movable {
                        topic: topic.id(),
                        index: PartitionIndex::new(index),
                        epoch: partition.epoch,
                        before: partition.replicas.clone(),
                        replicas: partition.replicas.clone(),
                    });
                }
            }
        }
        Self {
            brokers: bearers,
            racks: state.brokers().filter_map(rack).collect(),
            partitions,
            replicas_max: BTreeMap::new(),
        }
    }

    fn is_full(&self, broker: &Candidate) -> bool {
        let limit = self.replicas_max.get(&broker.replica);
        limit.is_some_and(|limit| broker.replicas >= *limit)
    }

    fn changes(self) -> Vec<PartitionReassignment> {
        let changed = self.partitions.into_iter();
        let changed = changed.filter(|partition| partition.replicas != partition.before);
        changed
            .map(|partition| PartitionReassignment {
                topic: partition.topic,
                partition: partition.index,
                epoch: partition.epoch,
                replicas: partition.replicas,
            })
            .collect()
    }

    /// Moves replicas that share a rack to racks that lack the partition.
    fn spread_over_racks(&mut self) {
        for at in 0..self.partitions.len() {
            while let Some((index, to)) = self.better_rack(at) {
                self.move_replica(at, index, to);
            }
        }
    }

    /// Finds a replica that shares its rack, and the least loaded broker on a rack that lacks the partition.
    fn better_rack(&self, at: usize) -> Option<(usize, usize)> {
        let replicas = &self.partitions.get(at)?.replicas;
        let shares = |replica: &ReplicaId| {
            let rack = self.rack_of(*replica);
            let same = |other: &&ReplicaId| rack.is_some() && self.rack_of(**other) == rack;
            replicas.iter().filter(same).count() > 1
        };
        // Pick the last one, to keep the preferred leader if possible.
        let takes_part = |replica: &ReplicaId| self.broker_index(*replica).is_some();
        let index = replicas
            .iter()
            .rposition(|replica| shares(replica) && takes_part(replica))?;
        let is_new = |bearer: &Candidate| {
            let rack = bearer.rack.as_deref();
            let taken = |other: &ReplicaId| match rack {
                Some(_) => self.rack_of(*other) == rack,
                None => *other == bearer.replica,
            };
            !replicas.iter().any(taken) && !self.is_full(bearer)
        };
        let free = self.brokers.iter().enumerate().filter(|(_, b)| is_new(b));
        let (to, _) = free.min_by_key(|(_, bearer)| (bearer.replicas, bearer.replica))?;
        Some((index, to))
    }

    /// Moves replicas from the most to the least loaded brokers while two differ by more than one.
    fn even_replicas(&mut self) {
        while let Some((at, index, to)) = self.next_replica_move() {
            self.move_replica(at, index, to);
        }
    }

    fn next_replica_move(&self) -> Option<(usize, usize, usize)> {
        let mut by_load: Vec<usize> = (0..self.brokers.len()).collect();
        by_load.sort_by_key(|at| self.brokers.get(*at).map(|b| (b.replicas, b.replica)));
        for from in by_load.iter().rev() {
            for to in &by_load {
                let (source, target) = (self.brokers.get(*from)?, self.brokers.get(*to)?);
                if source.replicas < target.replicas + 2 {
                    break;
                }
                if !self.is_full(target)
                    && let Some((at, index)) = self.movable_between(source, target)
                {
                    return Some((at, index, *to));
                }
            }
        }
        None
    }

    /// Finds a partition that can move between two brokers, preferably one whose preferred leader is not `from`.
    fn movable_between(&self, from: &Candidate, to: &Candidate) -> Option<(usize, usize)> {
        let mut leading = None;
        for (at, partition) in self.partitions.iter().enumerate() {
            let replicas = &partition.replicas;
            let index = replicas.iter().position(|r| *r == from.replica);
            let Some(index) = index else { continue };
            if replicas.contains(&to.replica) || !self.racks_allow(replicas, index, to) {
                continue;
            }
            if index > 0 {
                return Some((at, index));
            }
            leading = leading.or(Some((at, index)));
        }
        leading
    }

    /// Whether the move keeps the partition on at least as many racks.
    fn racks_allow(&self, replicas: &[ReplicaId], index: usize, to: &Candidate) -> bool {
        let others = || {
            let others = replicas.iter().enumerate().filter(|(at, _)| *at != index);
            others.filter_map(|(_, replica)| self.rack_of(*replica))
        };
        let is_taken = |rack: Option<&str>| rack.is_some_and(|rack| others().any(|o| o == rack));
        let left = replicas.get(index).and_then(|from| self.rack_of(*from));
        is_taken(left) || !is_taken(to.rack.as_deref())
    }

    /// Shifts preferred leaderships, along chains if needed, while two brokers differ by more than one.
    fn even_leaders(&mut self, at_most: usize) {
        let mut by_lead: Vec<usize> = (0..self.brokers.len()).collect();
        for _ in 0..at_most {
            let leaders = |at: &usize| self.brokers.get(*at).map_or(0, |b| b.leaders);
            by_lead.sort_by_key(leaders);
            let ends = by_lead.first().zip(by_lead.last());
            if ends.is_none_or(|(least, most)| leaders(least) + 2 > leaders(most)) {
                return;
            }
            let edges = self.edges();
            let mut from = by_lead.iter().rev();
            let chains = from.find_map(|from| self.chain_from(*from, &edges));
            let Some(chain) = chains else { return };
            for (partition, to) in chain {
                self.prefer(partition, to);
            }
        }
    }

    /// The shortest chain of partitions that shifts one preferred leadership from `from` to a broker with at least two
    /// fewer.
    fn chain_from(
        &self,
        from: usize,
        edges: &[Vec<(usize, usize)>],
    ) -> Option<Vec<(usize, usize)>> {
        let most = self.brokers.get(from)?.leaders;
        let mut came_by: Vec<Option<(usize, usize)>> = vec![None; self.brokers.len()];
        let mut waiting = VecDeque::from([from]);
        while let Some(at) = waiting.pop_front() {
            for (partition, to) in edges.get(at)? {
                if *to == from || came_by.get(*to)?.is_some() {
                    continue;
                }
                *came_by.get_mut(*to)? = Some((at, *partition));
                if self.brokers.get(*to)?.leaders + 2 <= most {
                    return trace(&came_by, from, *to);
                }
                waiting.push_back(*to);
            }
        }
        None
    }

    /// For each broker, the (partition, broker) pairs it can shift a preferred leadership to, one per target broker.
    fn edges(&self) -> Vec<Vec<(usize, usize)>> {
        let mut seen = BTreeSet::new();
        let mut edges = vec![Vec::new(); self.brokers.len()];
        for (partition, movable) in self.partitions.iter().enumerate() {
            let Some((first, others)) = movable.replicas.split_first() else {
                continue;
            };
            let Some(from) = self.broker_index(*first) else {
                continue;
            };
            for to in others.iter().filter_map(|other| self.broker_index(*other)) {
                if seen.insert((from, to))
                    && let Some(edges) = edges.get_mut(from)
                {
                    edges.push((partition, to));
                }
            }
        }
        edges
    }

    fn prefer(&mut self, partition: usize, to: usize) {
        let Some(replica) = self.brokers.get(to).map(|bearer| bearer.replica) else {
            return;
        };
        let Some(movable) = self.partitions.get_mut(partition) else {
            return;
        };
        let first = movable.replicas.first().copied();
        if let Some(index) = movable.replicas.iter().position(|r| *r == replica) {
            movable.replicas.swap(0, index);
        }
        let from = first.and_then(|first| self.broker_index(first));
        if let Some(from) = from.and_then(|from| self.brokers.get_mut(from)) {
            from.leaders -= 1;
        }
        if let Some(to) = self.brokers.get_mut(to) {
            to.leaders += 1;
        }
    }

    fn move_replica(&mut self, partition: usize, index: usize, to: usize) {
        let Some(arrives) = self.brokers.get(to).map(|bearer| bearer.replica) else {
            return;
        };
        let replicas = self.partitions.get_mut(partition);
        let Some(slot) = replicas.and_then(|movable| movable.replicas.get_mut(index)) else {
            return;
        };
        let leaves = std::mem::replace(slot, arrives);
        let leads = u64::from(index == 0);
        if let Some(from) = self
            .broker_index(leaves)
            .and_then(|at| self.brokers.get_mut(at))
        {
            from.replicas -= 1;
            from.leaders -= leads;
        }
        if let Some(to) = self.brokers.get_mut(to) {
            to.replicas += 1;
            to.leaders += leads;
        }
    }

    /// The index of a replica in `brokers`, which is sorted by replica id.
    fn broker_index(&self, replica: ReplicaId) -> Option<usize> {
        let by_replica = |bearer: &Candidate| bearer.replica;
        self.brokers.binary_search_by_key(&replica, by_replica).ok()
    }

    fn rack_of(&self, replica: ReplicaId) -> Option<&str> {
        let found = self.racks.iter().find(|(known, _)| *known == replica);
        found.map(|(_, rack)| rack.as_str())
    }
}

/// Reconstructs a chain as (partition, target broker) steps, in order.
fn trace(
    came_by: &[Option<(usize, usize)>],
    from: usize,
    to: usize,
) -> Option<Vec<(usize, usize)>> {
    let mut chain = Vec::new();
    let mut at = to;
    while at != from {
        let (before, partition) = (*came_by.get(at)?)?;
        chain.push((partition, at));
        at = before;
    }
    chain.reverse();
    Some(chain)
}

#[cfg(test)]
mod tests;
