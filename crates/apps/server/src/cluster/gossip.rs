//! Exchanges leadership, load and reachability with other brokers over the peer network.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use broker::{BrokerAddress, BrokerLoad, ClusterGossip, LeaderView};
use model::{BrokerId, GroupId, ReplicaId, Term, TopicId};
use parking_lot::Mutex;
use peers::{GossipedLoad, GroupLeadership, PeerNetwork, RegisteredBroker, ReportedLeadership};
use tokio::time::Instant;

use super::policy::metadata_format;

/// Maximum age of the cached set of reachable brokers.
const REACHABLE_AGE_MAX: Duration = Duration::from_millis(100);

/// How long gossip about an unknown topic is kept: the local metadata may lag.
const UNKNOWN_TOPIC_TTL: Duration = Duration::from_secs(60);

/// Implements [`ClusterGossip`] on the peer network.
pub(crate) struct PeerGossip {
    network: Arc<PeerNetwork>,
    /// The last published term of each group that this broker leads.
    published: Mutex<BTreeMap<GroupId, Term>>,
    reachable: Mutex<Option<(Instant, HashSet<BrokerId>)>>,
}

impl PeerGossip {
    pub(crate) fn new(network: Arc<PeerNetwork>) -> Self {
        Self {
            network,
            published: Mutex::default(),
            reachable: Mutex::default(),
        }
    }

    fn find_reachable(&self) -> HashSet<BrokerId> {
        let here = self.network.settings().broker;
        let peers = self.network.peers().into_iter();
        let connected = peers.filter(|peer| peer.connected);
        connected
            .map(|peer| peer.hello.broker)
            .chain([here])
            .collect()
    }
}

impl ClusterGossip for PeerGossip {
    fn leader(&self, group: GroupId) -> Option<LeaderView> {
        let ReportedLeadership {
            leadership,
            disconnected_for: gone_for,
            ..
        } = self.network.leaders().leader_of(group)?;
        if gone_for.is_some() {
            return None;
        }
        Some(LeaderView {
            leader: leadership.leader?,
            term: Term::new(leadership.term).unwrap_or(Term::MAX),
            in_sync: leadership.in_sync,
        })
    }

    fn is_reachable(&self, broker: BrokerId) -> bool {
        let mut known = self.reachable.lock();
        let now = Instant::now();
        let is_old = |at: &Instant| now.duration_since(*at) > REACHABLE_AGE_MAX;
        if known.as_ref().is_none_or(|(at, _)| is_old(at)) {
            *known = Some((now, self.find_reachable()));
        }
        known
            .as_ref()
            .is_some_and(|(_, reachable)| reachable.contains(&broker))
    }

    fn metadata_format(&self, broker: BrokerId) -> Option<u8> {
        let mut peers = self.network.peers().into_iter();
        let peer = peers.find(|peer| peer.connected && peer.hello.broker == broker)?;
        Some(metadata_format(&peer.hello))
    }

    fn peer_format(&self, broker: BrokerId) -> Option<u32> {
        let mut peers = self.network.peers().into_iter();
        let peer = peers.find(|peer| peer.connected && peer.hello.broker == broker)?;
        Some(peer.hello.peer_format)
    }

    fn is_authenticated(&self, broker: BrokerId) -> bool {
        broker == self.network.settings().broker || self.network.is_authenticated(broker)
    }

    fn load(&self, broker: BrokerId) -> Option<BrokerLoad> {
        let numbers = self.network.leaders().load_of(broker)?.load;
        Some(BrokerLoad {
            disk_bytes: numbers.disk_bytes,
            replicas: numbers.replicas,
            leaders: numbers.leaders,
            is_leaving: numbers.draining,
            replicas_max: numbers.replicas_max,
            free_bytes: numbers.free_bytes,
            headroom: numbers.headroom,
            is_queue_memory_full: numbers.is_queue_memory_full,
        })
    }

    fn publish_load(&self, load: BrokerLoad) {
        self.network.leaders().publish_load(GossipedLoad {
            disk_bytes: load.disk_bytes,
            replicas: load.replicas,
            leaders: load.leaders,
            draining: load.is_leaving,
            replicas_max: load.replicas_max,
            free_bytes: load.free_bytes,
            headroom: load.headroom,
            is_queue_memory_full: load.is_queue_memory_full,
        });
    }

    fn publish_leaderships(&self, leads: Vec<(GroupId, LeaderView)>) {
        let table = self.network.leaders();
        let mut before = {
            let now = leads.iter().map(|(group, view)| (*group, view.term));
            std::mem::replace(&mut *self.published.lock(), now.collect())
        };
        for (group, view) in leads {
            before.remove(&group);
            let leadership = GroupLeadership {
                term: view.term.get(),
                leader: Some(view.leader),
                in_sync: view.in_sync,
            };
            table.publish(group, leadership);
        }
        for (group, term) in before {
            let leadership = GroupLeadership {
                term: term.get(),
                leader: None,
                in_sync: Vec::new(),
            };
            table.publish(group, leadership);
        }
    }

    fn forget(&self, group: GroupId) {
        self.published.lock().remove(&group);
        self.network.leaders().forget_everywhere(group);
    }

    fn forget_all_but(&self, topics: &HashSet<TopicId>) {
        let exists = |group| match group {
            GroupId::Log { topic, .. } => topics.contains(&topic),
            GroupId::State(_) => true,
        };
        self.network.leaders().sweep(UNKNOWN_TOPIC_TTL, exists);
    }

    fn brokers_changed(&self, brokers: Vec<BrokerAddress>) {
        let (left, stay): (Vec<_>, Vec<_>) = brokers.into_iter().partition(|known| known.has_left);
        let left = left.into_iter().map(|known| known.broker);
        self.network.addresses().register_left(left);
        let registered = stay.into_iter().map(|known| RegisteredBroker {
            broker: known.broker,
            replica: known.replica,
            peer_address: known.peer_address,
        });
        self.network.addresses().register(registered);
        self.network.recheck();
    }

    fn replicas(&self) -> Vec<ReplicaId> {
        let here = self.network.settings().broker;
        let peers = self.network.peers().into_iter();
        let others = peers.filter(|peer| peer.connected && peer.hello.broker != here);
        let members = others.filter_map(|peer| peer.hello.status.member());
        members.map(|member| member.replica).collect()
    }
}
