//! Gossip between the brokers of one test.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use broker::{BrokerAddress, BrokerLoad, ClusterGossip, LeaderView};
use model::{BrokerId, GroupId, ReplicaId};
use parking_lot::Mutex;

/// Delivers all gossip to all brokers immediately.
#[derive(Default)]
pub(super) struct FakeGossip {
    leaders: Mutex<HashMap<GroupId, (BrokerId, LeaderView)>>,
    loads: Mutex<HashMap<BrokerId, BrokerLoad>>,
    gone: Mutex<HashSet<BrokerId>>,
    /// The brokers that are connected without the cluster key.
    pub(super) plain: Mutex<HashSet<BrokerId>>,
    replicas: Mutex<HashMap<BrokerId, ReplicaId>>,
}

impl FakeGossip {
    pub(super) fn of(self: &Arc<Self>, broker: BrokerId) -> Arc<dyn ClusterGossip> {
        Arc::new(GossipEndpoint {
            broker,
            gossip: self.clone(),
        })
    }

    pub(super) fn set_gone(&self, broker: BrokerId, is_gone: bool) {
        if is_gone {
            self.gone.lock().insert(broker);
            self.leaders
                .lock()
                .retain(|_, (teller, _)| *teller != broker);
        } else {
            self.gone.lock().remove(&broker);
        }
    }
}

struct GossipEndpoint {
    broker: BrokerId,
    gossip: Arc<FakeGossip>,
}

impl ClusterGossip for GossipEndpoint {
    fn leader(&self, group: GroupId) -> Option<LeaderView> {
        let leaders = self.gossip.leaders.lock();
        leaders.get(&group).map(|(_, view)| view.clone())
    }

    fn is_reachable(&self, broker: BrokerId) -> bool {
        !self.gossip.gone.lock().contains(&broker)
    }

    fn is_authenticated(&self, broker: BrokerId) -> bool {
        !self.gossip.plain.lock().contains(&broker)
    }

    fn load(&self, broker: BrokerId) -> Option<BrokerLoad> {
        self.gossip.loads.lock().get(&broker).copied()
    }

    fn publish_load(&self, load: BrokerLoad) {
        self.gossip.loads.lock().insert(self.broker, load);
    }

    fn publish_leaderships(&self, leads: Vec<(GroupId, LeaderView)>) {
        if self.gossip.gone.lock().contains(&self.broker) {
            return;
        }
        let mut leaders = self.gossip.leaders.lock();
        leaders.retain(|_, (teller, _)| *teller != self.broker);
        for (group, view) in leads {
            let known = leaders.get(&group);
            if known.is_none_or(|(_, known)| known.term <= view.term) {
                leaders.insert(group, (self.broker, view));
            }
        }
    }

    fn forget(&self, group: GroupId) {
        self.gossip.leaders.lock().remove(&group);
    }

    fn brokers_changed(&self, brokers: Vec<BrokerAddress>) {
        let known = brokers
            .into_iter()
            .map(|known| (known.broker, known.replica));
        self.gossip.replicas.lock().extend(known);
    }

    fn replicas(&self) -> Vec<ReplicaId> {
        let gone = self.gossip.gone.lock();
        let known = self.gossip.replicas.lock();
        let others = known
            .iter()
            .filter(|(broker, _)| **broker != self.broker && !gone.contains(broker));
        others.map(|(_, replica)| *replica).collect()
    }
}
