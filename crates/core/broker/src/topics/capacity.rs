//! Refuses partitions that a broker could not open, before they are created.

use std::collections::BTreeMap;

use metadata::ReplicaPlacement;
use model::{DiskHeadroom, ReplicaId, SpacePriority};

use crate::gossip::PLENTY_BYTES;
use crate::{Broker, ChangeError};

/// The disk space of an empty replica: its directory, a few small files, and the space that its log reserves.
const REPLICA_DISK_BYTES: u64 = 32 << 10;

impl Broker {
    /// Checks `new` partitions against each broker's reported limits, counting the pending placements in `coming`.
    pub(crate) fn check_capacity(
        &self,
        new: &[ReplicaPlacement],
        coming: &[ReplicaPlacement],
    ) -> Result<(), ChangeError> {
        let pending = count(coming.iter().flat_map(|placed| &placed.replicas));
        for (replica, added) in count(new.iter().flat_map(|placed| &placed.replicas)) {
            let Some(broker) = self.broker_of(replica) else {
                continue;
            };
            let writable = |headroom: DiskHeadroom| headroom.of(SpacePriority::Producing);
            let (limit, free) = if replica == self.replica() {
                (
                    Some(self.settings.replicas_max),
                    self.replication.measure_headroom().map(writable),
                )
            } else {
                let load = self.gossip.load(broker).unwrap_or_default();
                // A broker reports at most `PLENTY_BYTES` of headroom, so use its free bytes at that limit.
                let short = load.headroom.map(writable).filter(|it| *it < PLENTY_BYTES);
                (load.replicas_max, short.or(load.free_bytes))
            };
            let held = self.state(|state| state.placed_on(replica).replicas);
            let wanted = held + pending.get(&replica).unwrap_or(&0) + added;
            if let Some(limit) = limit.filter(|limit| wanted > *limit) {
                return Err(ChangeError::TooManyReplicas {
                    broker,
                    wanted,
                    limit,
                });
            }
            let needed = added * REPLICA_DISK_BYTES;
            if let Some(free) = free.filter(|free| needed > *free) {
                return Err(ChangeError::NoSpaceForReplicas {
                    broker,
                    needed,
                    free,
                });
            }
        }
        Ok(())
    }
}

fn count<'a>(replicas: impl Iterator<Item = &'a ReplicaId>) -> BTreeMap<ReplicaId, u64> {
    let mut counts = BTreeMap::new();
    replicas.for_each(|replica| *counts.entry(*replica).or_default() += 1);
    counts
}
