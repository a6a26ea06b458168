//! Simulated gossip between brokers. It arrives instantly unless the link is cut.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use broker::{BrokerAddress, BrokerLoad, ClusterGossip, LeaderView};
use model::{BrokerId, GroupId, ReplicaId};

use crate::network::Network;

/// The gossip of all brokers. Clones share state.
#[derive(Clone)]
pub(super) struct FakeGossip {
    network: Network,
    told: Arc<Mutex<BTreeMap<BrokerId, Told>>>,
}

/// A running broker's latest gossip.
#[derive(Clone)]
struct Told {
    replica: ReplicaId,
    leads: Vec<(GroupId, LeaderView)>,
    load: Option<BrokerLoad>,
}

impl FakeGossip {
    pub(super) fn new(network: Network) -> Self {
        Self {
            network,
            told: Arc::default(),
        }
    }

    /// Registers a broker, with no gossip yet.
    pub(super) fn join(&self, broker: BrokerId, replica: ReplicaId) -> Arc<dyn ClusterGossip> {
        let told = Told {
            replica,
            leads: Vec::new(),
            load: None,
        };
        self.told.lock().unwrap().insert(broker, told);
        Arc::new(GossipEndpoint {
            broker,
            gossip: self.clone(),
        })
    }

    pub(super) fn leave(&self, broker: BrokerId) {
        self.told.lock().unwrap().remove(&broker);
    }
}

/// One broker's view of the gossip.
struct GossipEndpoint {
    broker: BrokerId,
    gossip: FakeGossip,
}

impl GossipEndpoint {
    /// The gossip of all reachable brokers, including this one.
    fn heard(&self) -> Vec<(BrokerId, Told)> {
        let told = self.gossip.told.lock().unwrap();
        let Some(here) = told.get(&self.broker).map(|told| told.replica) else {
            return Vec::new();
        };
        let network = &self.gossip.network;
        let is_open = |there| here == there || !network.is_cut_between(here, there);
        let heard = told.iter().filter(|(_, told)| is_open(told.replica));
        heard
            .map(|(broker, told)| (*broker, told.clone()))
            .collect()
    }

    fn tell(&self, change: impl FnOnce(&mut Told)) {
        let mut told = self.gossip.told.lock().unwrap();
        // A broker that was just killed has no entry.
        if let Some(told) = told.get_mut(&self.broker) {
            change(told);
        }
    }
}

impl ClusterGossip for GossipEndpoint {
    fn leader(&self, group: GroupId) -> Option<LeaderView> {
        let views = self.heard().into_iter().flat_map(|(_, told)| told.leads);
        let views = views.filter(|(of, _)| *of == group).map(|(_, view)| view);
        views.max_by_key(|view| view.term)
    }

    fn is_reachable(&self, broker: BrokerId) -> bool {
        broker == self.broker || self.heard().iter().any(|(other, _)| *other == broker)
    }

    fn load(&self, broker: BrokerId) -> Option<BrokerLoad> {
        let heard = self.heard().into_iter();
        heard
            .filter(|(other, _)| *other == broker)
            .find_map(|(_, told)| told.load)
    }

    fn publish_load(&self, load: BrokerLoad) {
        self.tell(|told| told.load = Some(load));
    }

    fn publish_leaderships(&self, leads: Vec<(GroupId, LeaderView)>) {
        self.tell(|told| told.leads = leads);
    }

    fn forget(&self, group: GroupId) {
        let mut told = self.gossip.told.lock().unwrap();
        for told in told.values_mut() {
            told.leads.retain(|(of, _)| *of != group);
        }
    }

    fn brokers_changed(&self, _brokers: Vec<BrokerAddress>) {}

    fn replicas(&self) -> Vec<ReplicaId> {
        let others = self.heard().into_iter();
        let others = others.filter(|(broker, _)| *broker != self.broker);
        others.map(|(_, told)| told.replica).collect()
    }
}
