//! Chooses a partition's next leader. Pure.

use std::collections::HashMap;

use model::ReplicaId;

#[derive(Clone, Debug)]
pub(super) struct LeadershipInputs {
    /// The replica that leads.
    pub(super) here: ReplicaId,
    /// Whether a move is changing the partition's replicas.
    pub(super) is_moving: bool,
    /// The assigned replicas; the first is the preferred leader.
    pub(super) replicas: Vec<ReplicaId>,
    /// The in-sync replicas whose brokers are reachable and may lead.
    pub(super) able: Vec<ReplicaId>,
}

/// The preferred replica, if it is eligible, does not lead, and the partition is not moving.
pub(super) fn preferred_target(facts: &LeadershipInputs) -> Option<ReplicaId> {
    let preferred = *facts.replicas.first()?;
    let could = preferred != facts.here && facts.able.contains(&preferred) && !facts.is_moving;
    could.then_some(preferred)
}

/// The eligible replica that has received the fewest leaderships so far, according to `given`. Ties follow the order of
/// the replicas.
pub(super) fn transfer_target(
    facts: &LeadershipInputs,
    given: &HashMap<ReplicaId, u64>,
) -> Option<ReplicaId> {
    let rank = |replica: &ReplicaId| {
        let rank = facts.replicas.iter().position(|known| known == replica);
        rank.unwrap_or(usize::MAX)
    };
    let count = |replica: &ReplicaId| given.get(replica).copied().unwrap_or(0);
    let others = facts.able.iter().copied();
    others
        .filter(|replica| *replica != facts.here)
        .min_by_key(|replica| (count(replica), rank(replica), *replica))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[u64]) -> Vec<ReplicaId> {
        ids.iter().copied().map(ReplicaId::new).collect()
    }

    fn facts(here: u64, able: &[u64]) -> LeadershipInputs {
        LeadershipInputs {
            here: ReplicaId::new(here),
            is_moving: false,
            replicas: ids(&[0, 1, 2]),
            able: ids(able),
        }
    }

    #[test]
    fn leadership_drifts_to_the_preferred_replica_once_that_is_able() {
        assert_eq!(
            preferred_target(&facts(1, &[0, 1, 2])),
            Some(ReplicaId::new(0))
        );
        assert_eq!(preferred_target(&facts(1, &[1, 2])), None);
        assert_eq!(preferred_target(&facts(0, &[0, 1, 2])), None);
        let moving = LeadershipInputs {
            is_moving: true,
            ..facts(1, &[0, 1, 2])
        };
        assert_eq!(preferred_target(&moving), None);
    }

    #[test]
    fn leaderships_that_are_handed_on_are_spread() {
        let mut given = HashMap::new();
        for expected in [1, 2, 1, 2] {
            let to = transfer_target(&facts(0, &[0, 1, 2]), &given).unwrap();
            assert_eq!(to, ReplicaId::new(expected));
            *given.entry(to).or_default() += 1;
        }
        assert_eq!(transfer_target(&facts(0, &[0]), &given), None);
    }
}
