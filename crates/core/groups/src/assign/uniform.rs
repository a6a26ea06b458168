//! A sticky assignor that balances partition counts to within one.
//!
//! Members keep their previous target, and unassigned partitions go to the least loaded subscriber. Partitions then
//! move from the most loaded member to the least loaded subscriber while that improves the balance.

use std::collections::BTreeSet;

use model::{PartitionIndex, TopicId};

use super::{AssignmentSpec, MemberSpec, PartitionId, TargetAssignment, partitions};

/// The assignment under construction.
struct UniformAssignment<'a> {
    members: &'a [MemberSpec<'a>],
    /// By member index.
    assigned: Vec<BTreeSet<PartitionId>>,
    /// (partition count, member index), ascending.
    loads: BTreeSet<(usize, usize)>,
}

pub(super) fn assign(wishes: &AssignmentSpec<'_>) -> TargetAssignment {
    let mut free: BTreeSet<PartitionId> = wishes
        .topics
        .iter()
        .flat_map(|(topic, count)| partitions(*topic, *count))
        .collect();
    let keep = |wish: &MemberSpec<'_>| {
        let kept = wish.before.iter().copied();
        let kept = kept.filter(|of| wish.topics.contains(&of.topic) && free.remove(of));
        kept.collect::<BTreeSet<_>>()
    };
    let assigned: Vec<_> = wishes.members.iter().map(keep).collect();
    let loads = assigned.iter().map(BTreeSet::len);
    let mut shares = UniformAssignment {
        members: &wishes.members,
        loads: loads.enumerate().map(|(at, load)| (load, at)).collect(),
        assigned,
    };
    for partition in free {
        if let Some((_, to)) = shares.fewest(partition.topic) {
            shares.give(partition, to);
        }
    }
    while shares.even_out() {}
    let members = wishes.members.iter().map(|wish| wish.member.clone());
    members.zip(shares.assigned).collect()
}

impl UniformAssignment<'_> {
    /// The partition count and index of a topic's least loaded subscriber.
    fn fewest(&self, topic: TopicId) -> Option<(usize, usize)> {
        let subscribes = |at: usize| {
            self.members
                .get(at)
                .is_some_and(|m| m.topics.contains(&topic))
        };
        let mut loads = self.loads.iter().copied();
        loads.find(|(_, at)| subscribes(*at))
    }

    fn give(&mut self, partition: PartitionId, to: usize) {
        self.alter(to, |assigned| {
            assigned.insert(partition);
        });
    }

    fn alter(&mut self, at: usize, change: impl FnOnce(&mut BTreeSet<PartitionId>)) {
        if let Some(assigned) = self.assigned.get_mut(at) {
            self.loads.remove(&(assigned.len(), at));
            change(assigned);
            self.loads.insert((assigned.len(), at));
        }
    }

    /// Moves one partition off the most loaded member for which that improves the balance; false if there is none.
    fn even_out(&mut self) -> bool {
        let least_of_all = self.loads.first().map_or(0, |(load, _)| *load);
        let found = self.loads.iter().rev().find_map(|(load, from)| {
            let mut least = None;
            for of in one_of_each_topic(self.assigned.get(*from)?) {
                let Some((fewest, to)) = self.fewest(of.topic) else {
                    continue;
                };
                if fewest + 1 < *load {
                    least = least.into_iter().chain([(fewest, to, of)]).min();
                }
                // No member has fewer, so skip the other topics.
                if least.is_some_and(|(fewest, ..)| fewest == least_of_all) {
                    break;
                }
            }
            least.map(|(_, to, partition)| (*from, to, partition))
        });
        let Some((from, to, partition)) = found else {
            return false;
        };
        self.alter(from, |assigned| {
            assigned.remove(&partition);
        });
        self.give(partition, to);
        true
    }
}

/// One partition per topic; any would do, so it takes the last.
fn one_of_each_topic(assigned: &BTreeSet<PartitionId>) -> impl Iterator<Item = PartitionId> {
    std::iter::successors(assigned.last(), |last| {
        let first_of_topic = PartitionId {
            topic: last.topic,
            partition: PartitionIndex::new(0),
        };
        assigned.range(..first_of_topic).next_back()
    })
    .copied()
}
