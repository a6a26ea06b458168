//! The topology's answers, snapshots and changes. The changes follow each other, each after its length as one byte.

use topology::{
    AmqpMessage, Topology, TopologyChange, decode_topology_answer, encode_topology_answer,
};

/// One input.
pub fn run(data: &[u8]) {
    if let Some(answer) = decode_topology_answer(data) {
        assert_eq!(
            decode_topology_answer(&encode_topology_answer(&answer)),
            Some(answer)
        );
    }
    let mut topology = Topology::decode(data).unwrap_or_default();
    let mut rest = data;
    while let Some((length, after)) = rest.split_first() {
        let encoded;
        (encoded, rest) = after.split_at(after.len().min(usize::from(*length)));
        if let Ok(change) = TopologyChange::decode(encoded) {
            assert_eq!(
                TopologyChange::decode(&change.encode()).as_ref(),
                Ok(&change)
            );
            let is_changed = topology
                .apply(&change)
                .is_ok_and(|outcome| outcome.is_changed);
            let again = topology
                .answer_without_change(&change)
                .expect("a change is idempotent");
            assert!(again.is_ok() || !is_changed);
        }
    }
    for exchange in topology.exchanges("/", None) {
        let message = AmqpMessage {
            exchange: exchange.path.name.to_string().into(),
            routing_key: "a.b".into(),
            ..AmqpMessage::default()
        };
        assert_eq!(topology.route("/", &message).is_ok(), !exchange.is_internal);
    }
    let snapshot = topology.encode();
    let again = Topology::decode(&snapshot).expect("what was written can be read");
    assert_eq!(again.encode(), snapshot);
}

/// An input whose changes declare an exchange, bind it and delete it.
pub fn seed() -> Vec<u8> {
    let path = topology::ExchangePath::new("/", "x");
    let changes = [
        TopologyChange::DeclareExchange(topology::ExchangeDefinition {
            path: path.clone(),
            kind: topology::ExchangeKind::Topic,
            is_durable: true,
            is_auto_delete: true,
            is_internal: false,
            arguments: [("alternate-exchange", "x".into())].into_iter().collect(),
        }),
        TopologyChange::Bind(topology::ExchangeBinding {
            source: topology::ExchangePath::new("/", "amq.topic"),
            target: topology::BindingTarget::Exchange("x".into()),
            key: "#.b".into(),
            arguments: topology::FieldTable::default(),
        }),
        TopologyChange::DeleteExchange {
            path,
            if_unused: true,
        },
    ];
    let encoded = changes.iter().map(TopologyChange::encode);
    encoded
        .flat_map(|bytes| [&[bytes.len() as u8][..], &bytes].concat())
        .collect()
}
