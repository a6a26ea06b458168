//! Maps replica ids to broker ids for the hot path.

use std::collections::HashMap;
use std::sync::Arc;

use model::{BrokerId, ReplicaId};
use parking_lot::RwLock;

/// The broker id of each replica id, readable without the metadata's lock. The reconciler updates it.
#[derive(Clone, Debug, Default)]
pub(crate) struct BrokersByReplica(Arc<RwLock<HashMap<ReplicaId, BrokerId>>>);

impl BrokersByReplica {
    pub(crate) fn broker(&self, replica: ReplicaId) -> Option<BrokerId> {
        self.0.read().get(&replica).copied()
    }

    pub(crate) fn replace(&self, brokers: HashMap<ReplicaId, BrokerId>) {
        *self.0.write() = brokers;
    }
}
