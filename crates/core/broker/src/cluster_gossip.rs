//! The interface to gossip between brokers, outside Raft: leaderships, reachability and load.

use std::collections::HashSet;

use metadata::format::FORMAT_VERSION;
use model::{BrokerId, DiskHeadroom, GroupId, ReplicaId, Term, TopicId};
use replication::PEER_FORMAT;

/// What gossip says about other brokers. It may be stale; only a group's leader is authoritative.
pub trait ClusterGossip: Send + Sync + 'static {
    /// A group's last reported leader; `None` if there is no report or its sender has disconnected.
    fn leader(&self, group: GroupId) -> Option<LeaderView>;

    /// Always true for this broker.
    fn is_reachable(&self, broker: BrokerId) -> bool;

    /// The newest version of the metadata's format that another broker reads; `None` where it is not connected.
    fn metadata_format(&self, broker: BrokerId) -> Option<u8> {
        self.is_reachable(broker).then_some(FORMAT_VERSION)
    }

    /// The newest peer format that another broker reads; `None` where it is not connected.
    fn peer_format(&self, broker: BrokerId) -> Option<u32> {
        self.is_reachable(broker).then_some(PEER_FORMAT)
    }

    /// Whether all streams with another broker are authenticated by the cluster key.
    fn is_authenticated(&self, _broker: BrokerId) -> bool {
        true
    }

    /// A broker's last reported load.
    fn load(&self, broker: BrokerId) -> Option<BrokerLoad>;

    /// Publishes this broker's load.
    fn publish_load(&self, load: BrokerLoad);

    /// Publishes the complete list of this broker's leaderships.
    fn publish_leaderships(&self, leads: Vec<(GroupId, LeaderView)>);

    /// Drops the gossip about a deleted group.
    fn forget(&self, group: GroupId);

    /// Drops old gossip about topics that are not in the given set. Such gossip can arrive after a topic's deletion.
    fn forget_all_but(&self, _topics: &HashSet<TopicId>) {}

    /// Updates the brokers to connect to.
    fn brokers_changed(&self, brokers: Vec<BrokerAddress>);

    /// The replica ids that reachable peers report; available before the metadata is.
    fn replicas(&self) -> Vec<ReplicaId> {
        Vec::new()
    }
}

/// A group's leader and in-sync set.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderView {
    pub leader: ReplicaId,
    pub term: Term,
    /// The in-sync voters, including the leader.
    pub in_sync: Vec<ReplicaId>,
}

/// A broker's load.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BrokerLoad {
    /// The size of all the broker's logs, in bytes.
    pub disk_bytes: u64,
    /// How many partitions have a replica on the broker.
    pub replicas: u64,
    /// How many partitions the broker leads.
    pub leaders: u64,
    /// Whether the broker is transferring its leaderships because it drains or stops.
    pub is_leaving: bool,
    /// The most replicas that the broker accepts; `None` from older versions.
    pub replicas_max: Option<u64>,
    /// The free bytes on the broker's disk; `None` from older versions.
    pub free_bytes: Option<u64>,
    /// How many bytes each priority may still write to the broker's disk; `None` from older versions.
    pub headroom: Option<DiskHeadroom>,
    /// Whether the messages waiting in the broker's queues have reached their memory budget.
    pub is_queue_memory_full: bool,
}

/// A broker's ids and peer address.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerAddress {
    pub broker: BrokerId,
    pub replica: ReplicaId,
    /// The address that other brokers connect to: `host:port`.
    pub peer_address: String,
    /// Whether the broker is fully decommissioned.
    pub has_left: bool,
}

/// The implementation for a standalone broker.
#[derive(Clone, Copy, Debug)]
pub struct NoGossip {
    /// The only broker there is.
    pub broker: BrokerId,
}

impl ClusterGossip for NoGossip {
    fn leader(&self, _group: GroupId) -> Option<LeaderView> {
        None
    }

    fn is_reachable(&self, broker: BrokerId) -> bool {
        broker == self.broker
    }

    fn load(&self, _broker: BrokerId) -> Option<BrokerLoad> {
        None
    }

    fn publish_load(&self, _load: BrokerLoad) {}

    fn publish_leaderships(&self, _leads: Vec<(GroupId, LeaderView)>) {}

    fn forget(&self, _group: GroupId) {}

    fn brokers_changed(&self, _brokers: Vec<BrokerAddress>) {}
}
