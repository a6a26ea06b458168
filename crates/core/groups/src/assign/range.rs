//! Splits each topic into one range per subscriber; the first ranges take the remainder. Source: Kafka's
//! `RangeAssignor`.

use super::{AssignmentSpec, TargetAssignment, partitions};

pub(super) fn assign(wishes: &AssignmentSpec<'_>) -> TargetAssignment {
    let members = wishes.members.iter();
    let mut assignment: TargetAssignment = members
        .map(|wish| (wish.member.clone(), Default::default()))
        .collect();
    for (topic, count) in wishes.topics {
        let subscribers = wishes.members.iter();
        let subscribers: Vec<_> = subscribers
            .filter(|wish| wish.topics.contains(topic))
            .collect();
        let mut left = partitions(*topic, *count);
        let mut rest = *count as usize;
        for (index, wish) in subscribers.iter().enumerate() {
            let share = rest.div_ceil(subscribers.len() - index);
            rest -= share;
            if let Some(assigned) = assignment.get_mut(wish.member) {
                assigned.extend(left.by_ref().take(share));
            }
        }
    }
    assignment
}
