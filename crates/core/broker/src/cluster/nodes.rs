//! Lists the brokers and looks up topic ids. Nothing here visits partitions, so it stays cheap in a large cluster.

use metadata::format::FORMAT_VERSION;
use metadata::{BrokerAdminState, ClusterState};
use model::{BrokerId, ClusterId, TopicId, TopicName};
use replication::PEER_FORMAT;

use crate::Broker;
use crate::listeners::published;

/// A broker that Kafka's clients can connect to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaNode {
    /// The broker.
    pub id: BrokerId,
    /// The address of the broker's Kafka listener: `host:port`.
    pub address: String,
    /// The broker's failure domain, if the operator has set one.
    pub rack: Option<String>,
}

/// A broker that has not left the cluster.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterMember {
    pub id: BrokerId,
    /// The address of the broker's gRPC API: `host:port`.
    pub grpc_address: String,
    pub is_reachable: bool,
}

/// The newest formats that a broker reads.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewestFormats {
    pub metadata: u8,
    pub peer: u32,
}

impl Broker {
    /// The formats that a broker named in its handshake; `None` while it is not connected.
    pub fn formats_of(&self, broker: BrokerId) -> Option<NewestFormats> {
        if broker == self.settings.identity.broker {
            return Some(NewestFormats {
                metadata: FORMAT_VERSION,
                peer: PEER_FORMAT,
            });
        }
        Some(NewestFormats {
            metadata: self.gossip.metadata_format(broker)?,
            peer: self.gossip.peer_format(broker)?,
        })
    }

    /// The brokers that are not decommissioned, by id.
    pub fn cluster_members(&self) -> Vec<ClusterMember> {
        let here = self.settings.identity.broker;
        let known: Vec<_> = self.state(|state| state.brokers().cloned().collect());
        let known = known.into_iter();
        let staying = known.filter(|one| self.shown_state(one) != BrokerAdminState::Decommissioned);
        let members = staying.map(|one| ClusterMember {
            id: one.id,
            is_reachable: one.id == here || self.gossip.is_reachable(one.id),
            grpc_address: one.grpc_address,
        });
        members.collect()
    }

    /// The reachable brokers with a Kafka listener, by id. If fewer than half are reachable, this broker is probably
    /// the isolated one and lists all, so that clients can try another.
    ///
    /// `listener` selects the addresses; `None` means the first listener.
    pub fn kafka_nodes(&self, listener: Option<&str>) -> Vec<KafkaNode> {
        let here = self.settings.identity.broker;
        let nodes = self.all_kafka_nodes(listener);
        let is_there = |node: &KafkaNode| node.id == here || self.gossip.is_reachable(node.id);
        let there: Vec<_> = nodes
            .iter()
            .filter(|node| is_there(node))
            .cloned()
            .collect();
        match 2 * there.len() < nodes.len() {
            true => nodes,
            false => there,
        }
    }

    /// Like [`Broker::kafka_nodes`], but always includes unreachable brokers.
    pub fn all_kafka_nodes(&self, listener: Option<&str>) -> Vec<KafkaNode> {
        let here = self.settings.identity.broker;
        let node = |known: &metadata::BrokerRecord, state: &ClusterState| {
            Some(KafkaNode {
                id: known.id,
                address: match listener {
                    None => known.kafka_address.clone()?,
                    Some(name) if known.id == here => {
                        self.settings.kafka_listeners.get(name)?.clone()
                    }
                    Some(name) => published(state, known.id).remove(name)?.to_owned(),
                },
                rack: known.rack.clone(),
            })
        };
        // A decommissioned broker stays registered.
        let stays =
            |known: &&metadata::BrokerRecord| known.state != BrokerAdminState::Decommissioned;
        self.state(|state| {
            state
                .brokers()
                .filter(stays)
                .filter_map(|known| node(known, state))
                .collect()
        })
    }

    /// The addresses of all of a broker's listeners for Kafka's clients.
    pub fn kafka_addresses_of(&self, broker: BrokerId) -> Vec<String> {
        self.state(|state| {
            let first = state
                .broker(broker)
                .and_then(|known| known.kafka_address.clone());
            let further = published(state, broker).into_values().map(str::to_owned);
            first.into_iter().chain(further).collect()
        })
    }

    /// The broker that leads the cluster's metadata, as far as this one knows.
    pub fn controller(&self) -> Option<BrokerId> {
        self.broker_of(self.metadata.leader()?)
    }

    /// The cluster's id, once it has formed.
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.state(|state| state.cluster())
    }

    /// The name of the topic with this id; `None` if there is no such topic.
    pub fn topic_of_id(&self, id: TopicId) -> Option<TopicName> {
        self.state(|state| Some(state.topic(id)?.name().clone()))
    }

    /// The id of the topic that currently has this name.
    pub fn id_of_topic(&self, name: &TopicName) -> Option<TopicId> {
        self.state(|state| Some(state.topic_named(name)?.id()))
    }
}
