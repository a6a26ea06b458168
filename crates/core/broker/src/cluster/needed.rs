//! Finds the replicas that a quorum depends on. Pure.

use model::ReplicaId;

/// The replicas without which too few would be in sync for a quorum. Empty if a group of this size can never spare a
/// replica, since waiting would not help.
///
/// Draining replicas stop in the order of their ids, so a draining replica does not count on draining ones with a lower
/// id. Otherwise two of them could count on each other and both stop, or both wait for ever. A replica that is not
/// draining counts on all in-sync replicas.
pub(super) fn needed<'a>(
    replicas: impl IntoIterator<Item = &'a ReplicaId>,
    size: usize,
    in_sync: &[ReplicaId],
    draining: &[ReplicaId],
) -> Vec<ReplicaId> {
    let quorum = size / 2 + 1;
    let is_needed = |replica: &&ReplicaId| {
        let drains = draining.contains(*replica);
        let goes_before =
            |other: &ReplicaId| drains && other < *replica && draining.contains(other);
        let others = in_sync.iter().filter(|other| other != replica);
        quorum < size && others.filter(|other| !goes_before(other)).count() < quorum
    };
    replicas.into_iter().filter(is_needed).copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn needed_of(size: u64, in_sync: &[u64]) -> Vec<u64> {
        needed_among(size, in_sync, &[])
    }

    fn needed_among(size: u64, in_sync: &[u64], draining: &[u64]) -> Vec<u64> {
        let ids = |ids: &[u64]| ids.iter().copied().map(ReplicaId::new).collect::<Vec<_>>();
        let replicas: Vec<_> = (0..size).map(ReplicaId::new).collect();
        let in_sync = ids(in_sync);
        let draining = ids(draining);
        let needed = needed(&replicas, replicas.len(), &in_sync, &draining).into_iter();
        needed.map(ReplicaId::get).collect()
    }

    #[test]
    fn a_replica_is_needed_where_the_others_in_sync_are_no_quorum() {
        assert_eq!(needed_of(3, &[0, 1, 2]), [0_u64; 0]);
        // The lagging replica may still stop.
        assert_eq!(needed_of(3, &[0, 1]), [0, 1]);
        assert_eq!(needed_of(3, &[]), [0, 1, 2]);
        assert_eq!(needed_of(5, &[0, 1, 2, 3]), [0_u64; 0]);
        assert_eq!(needed_of(5, &[0, 1, 2]), [0, 1, 2]);
        assert_eq!(needed_of(4, &[0, 1, 2]), [0, 1, 2]);
    }

    #[test]
    fn of_several_that_drain_one_goes_after_the_other() {
        assert_eq!(needed_among(3, &[0, 1, 2], &[0, 2]), [2]);
        assert_eq!(needed_among(5, &[0, 1, 2, 3, 4], &[0, 1, 4]), [4]);
    }

    #[test]
    fn the_replicas_beside_a_draining_one_are_judged_alike() {
        assert_eq!(needed_among(3, &[0, 1, 2], &[1]), [0_u64; 0]);
        assert_eq!(needed_among(3, &[0, 2], &[1]), [0, 2]);
    }

    #[test]
    fn groups_that_can_never_spare_a_replica_need_none() {
        assert_eq!(needed_of(1, &[0]), [0_u64; 0]);
        assert_eq!(needed_of(2, &[0]), [0_u64; 0]);
    }
}
