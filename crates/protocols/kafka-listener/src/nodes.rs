//! Broker addresses for responses.

use broker::{Broker, KafkaNode};
use kafka_wire::messages::current_leader::{LeaderIdAndEpoch, NodeEndpoint};
use model::{BrokerId, Term};

use crate::call::KafkaRequestContext;
use crate::numbers;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Node {
    pub(crate) id: i32,
    pub(crate) host: String,
    pub(crate) port: i32,
    pub(crate) rack: Option<String>,
}

impl Node {
    fn of(known: KafkaNode) -> Option<Self> {
        let (host, port) = known.address.rsplit_once(':')?;
        let bare = host
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'));
        Some(Self {
            id: known.id.get().cast_signed(),
            host: bare.unwrap_or(host).to_owned(),
            port: port.parse::<u16>().ok()?.into(),
            rack: known.rack,
        })
    }
}

/// The reachable brokers.
pub(crate) fn all(call: &KafkaRequestContext) -> Vec<Node> {
    let known = call
        .broker
        .kafka_nodes(call.listener.as_deref())
        .into_iter();
    known.filter_map(Node::of).collect()
}

/// The brokers that [`all`] leaves out.
pub(crate) fn fenced(call: &KafkaRequestContext, reachable: &[Node]) -> Vec<Node> {
    let known = call.broker.all_kafka_nodes(call.listener.as_deref());
    let known = known.into_iter().filter_map(Node::of);
    known.filter(|node| !reachable.contains(node)).collect()
}

/// The endpoints of the leaders that a response names.
pub(crate) fn endpoints(
    broker: &Broker,
    listener: Option<&str>,
    leaders: &[BrokerId],
) -> Vec<NodeEndpoint> {
    if leaders.is_empty() {
        return Vec::new();
    }
    let mut known = broker.kafka_nodes(listener);
    known.retain(|node| leaders.contains(&node.id));
    let endpoint = |node: Node| NodeEndpoint {
        node_id: node.id,
        host: node.host,
        port: node.port,
        rack: node.rack,
    };
    known
        .into_iter()
        .filter_map(Node::of)
        .map(endpoint)
        .collect()
}

/// A partition's leader and its epoch, as far as they are known.
pub(crate) fn leader(known: Option<(BrokerId, Term)>) -> LeaderIdAndEpoch {
    LeaderIdAndEpoch {
        leader_id: numbers::wire_broker(known.map(|(leader, _)| leader)),
        leader_epoch: numbers::wire_epoch(known.map(|(_, epoch)| epoch)),
    }
}
