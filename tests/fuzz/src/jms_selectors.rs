//! JMS selectors, as the text of an Erlang term. A selector and its negation never both accept a message.

use topology::{
    AmqpMessage, BasicProperties, BindingTarget, ExchangeBinding, ExchangeDefinition, ExchangeKind,
    ExchangePath, FieldTable, FieldValue, Topology, TopologyChange,
};

/// A valid selector with every kind of term.
pub const SEED: &[u8] = br#"{'or',{'like',{'ident',<<"s">>},<<"_!%%">>,<<"!">>},{'and',{'not_in',{'ident',<<"s">>},[<<>>]},{'between',{'/',{'ident',<<"n">>},-2},1.5E-3,{'-',7}}}}."#;

/// One input.
pub fn run(data: &[u8]) {
    if accepts(data) == Some(true) {
        let term = data
            .trim_ascii_end()
            .strip_suffix(b".")
            .expect("a selector ends with a dot");
        assert_ne!(accepts(&[b"{'not',", term, b"}."].concat()), Some(true));
    }
}

/// `None` if the selector is refused.
fn accepts(selector: &[u8]) -> Option<bool> {
    let path = ExchangePath::new("/", "jms");
    let mut topology = Topology::default();
    let declare = TopologyChange::DeclareExchange(ExchangeDefinition {
        path: path.clone(),
        kind: ExchangeKind::JmsTopic,
        is_durable: true,
        is_auto_delete: false,
        is_internal: false,
        arguments: FieldTable::default(),
    });
    topology.apply(&declare).expect("the exchange is valid");
    let selector = FieldValue::Text(selector.to_vec().into());
    let bind = TopologyChange::Bind(ExchangeBinding {
        source: path,
        target: BindingTarget::Exchange("amq.fanout".into()),
        key: "".into(),
        arguments: FieldTable::from_iter([("rjms_erlang_selector", selector)]),
    });
    topology.apply(&bind).ok()?;
    let headers = [
        ("s", "5% off".into()),
        ("n", i64::MIN.into()),
        ("b", true.into()),
    ];
    let properties = BasicProperties {
        headers: Some(FieldTable::from_iter(headers)),
        ..BasicProperties::default()
    };
    let message = AmqpMessage {
        exchange: "jms".into(),
        properties: properties.encode(),
        ..AmqpMessage::default()
    };
    let steps = topology
        .explain_route("/", &message)
        .expect("the message is valid");
    Some(!steps.is_empty())
}
