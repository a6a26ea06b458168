//! Groups the parts of a request by target broker.

use super::ForwardTarget;

/// The parts of a request that go to one broker.
#[derive(Debug)]
pub struct TargetParts<T> {
    /// `None` for the local broker.
    pub target: Option<ForwardTarget>,
    /// The parts, each with its index in the request.
    pub parts: Vec<(usize, T)>,
}

/// Groups the parts of a request; their order within a group stays.
pub fn groups<T>(
    parts: Vec<T>,
    target: impl Fn(&T) -> Option<ForwardTarget>,
) -> Vec<TargetParts<T>> {
    let mut groups: Vec<TargetParts<T>> = Vec::new();
    for (index, part) in parts.into_iter().enumerate() {
        let target = target(&part);
        match groups.iter_mut().find(|group| group.target == target) {
            Some(group) => group.parts.push((index, part)),
            None => groups.push(TargetParts {
                target,
                parts: vec![(index, part)],
            }),
        }
    }
    groups
}

impl<T: Clone> TargetParts<T> {
    /// Clones the parts without their indexes.
    pub(crate) fn cloned_parts(&self) -> Vec<T> {
        self.parts.iter().map(|(_, part)| part.clone()).collect()
    }

    pub(crate) fn indexes(&self) -> impl Iterator<Item = usize> {
        self.parts.iter().map(|(index, _)| *index)
    }
}

#[cfg(test)]
mod tests {
    use model::BrokerId;

    use super::*;

    #[test]
    fn each_broker_is_asked_once_and_every_part_keeps_its_index() {
        let target = |number: &u32| {
            (!number.is_multiple_of(3)).then(|| ForwardTarget {
                broker: BrokerId::new(number % 3),
                address: String::new(),
            })
        };
        let groups = groups(vec![3, 1, 4, 2, 9], target);
        let shape: Vec<_> = groups
            .iter()
            .map(|group| {
                (
                    group.target.as_ref().map(|to| to.broker.get()),
                    group.cloned_parts(),
                )
            })
            .collect();
        assert_eq!(
            shape,
            [
                (None, vec![3, 9]),
                (Some(1), vec![1, 4]),
                (Some(2), vec![2])
            ]
        );
        assert_eq!(groups[1].indexes().collect::<Vec<_>>(), [1, 2]);
    }
}
