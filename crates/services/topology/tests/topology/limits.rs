//! The topology is bounded.

use topology::TopologyChange::{Bind, CreateVhost, DeleteQueues, SetPolicy};
use topology::TopologyErrorKind::{InvalidArgument, OverLimit};
use topology::*;

use crate::fixture::*;

/// How many of the changes are accepted before one is over a limit.
fn accepted(topology: &mut Topology, change: impl Fn(String) -> TopologyChange) -> usize {
    let refused = (0..200_000)
        .find_map(|count: usize| Some((count, topology.apply(&change(count.to_string())).err()?)));
    let (count, error) = refused.unwrap();
    assert_eq!(error.kind, OverLimit, "{error}");
    count
}

#[test]
fn counts_are_limited() {
    let fresh = Topology::default;
    assert_eq!(accepted(&mut fresh(), |name| CreateVhost(name.into())), 999);
    let configs =
        |name: String| share_configs(&name, &[("share.auto.offset.reset", "earliest")], &[]);
    assert_eq!(accepted(&mut fresh(), configs), 10_000);
    assert_eq!(
        accepted(&mut fresh(), |name| SetPolicy(policy(
            &name,
            "x",
            &[("expires", 1.into())]
        ))),
        1000
    );
    let fanout =
        |name: String| TopologyChange::DeclareExchange(exchange(&name, ExchangeKind::Fanout, &[]));
    assert_eq!(accepted(&mut fresh(), fanout), 99_993);
}

#[test]
fn arguments_are_limited_singly_and_together() {
    let padded = |bytes| table(&[("padding", FieldValue::Bytes(vec![0; bytes].into()))]);
    let with = |name: &str, arguments| {
        declare(QueueDeclaration {
            arguments,
            ..queue(name, &[])
        })
    };
    let mut topology = Topology::default();
    assert_eq!(topology.refusal(with("q", padded(65_536))).0, OverLimit);
    let arguments = padded(65_500);
    assert_eq!(
        accepted(&mut topology, |name| with(&name, arguments.clone())),
        2048
    );
    topology.change(DeleteQueues(vec![topology.get("0").number]));
    topology.change(with("0", arguments));
}

#[test]
fn names_must_fit_amqp() {
    let (mut topology, long) = (with_queues(&["q"]), "n".repeat(256));
    for change in [
        declare(queue("", &[])),
        declare(queue(&long, &[])),
        declare(queue(
            "p",
            &[("x-dead-letter-exchange", long.as_str().into())],
        )),
        CreateVhost("".into()),
        Bind(binding("amq.direct", "q", &long, &[])),
    ] {
        assert_eq!(topology.refusal(change).0, InvalidArgument);
    }
}

#[test]
#[ignore = "long"]
fn the_work_of_routing_a_message_is_limited() {
    let names = |prefix: &str| -> Vec<_> { (0..5000).map(|at| format!("{prefix}{at}")).collect() };
    let (wanted, sent) = (names("a"), names("b"));
    let mut arguments: Vec<_> = wanted
        .iter()
        .map(|name| (name.as_str(), FieldValue::Void))
        .collect();
    arguments.push(("x-match", "any".into()));
    let headers: Vec<_> = sent
        .iter()
        .map(|name| (name.as_str(), FieldValue::Void))
        .collect();
    let like = format!(
        r#"{{like,{{ident,<<"h">>}},<<"%{}b">>,no_escape}}."#,
        "a".repeat(1000)
    );
    let keys = (0..400).map(|at| format!("{}{at}", "a.".repeat(120)).as_str().into());

    let mut topology = with_queues(&["q"]);
    topology.add_exchange("jms", ExchangeKind::JmsTopic, &[]);
    topology.bind("amq.headers", "q", "", &arguments);
    topology.bind(
        "jms",
        "q",
        "",
        &[("rjms_erlang_selector", like.as_str().into())],
    );
    topology.bind("amq.topic", "q", &format!("{}b", "#.a.".repeat(60)), &[]);
    for costly in [
        message("amq.headers", "", &headers),
        message("jms", "", &[("h", "a".repeat(50_000).as_str().into())]),
        message(
            "amq.topic",
            "",
            &[("CC", FieldValue::Array(keys.collect()))],
        ),
    ] {
        assert_eq!(topology.route("/", &costly).unwrap_err().kind, OverLimit);
    }
    let cheap = message("amq.headers", "", &[("a4999", 1.into())]);
    assert_eq!(topology.reached(&cheap), "q");
}

#[test]
#[ignore = "long"]
fn a_proposer_limits_the_memory_of_all_patterns() {
    let set = |name: usize, pattern| {
        SetPolicy(policy(&name.to_string(), pattern, &[("expires", 1.into())]))
    };
    let mut topology = Topology::default();
    topology.admit_pattern(&set(0, "x{3000}")).unwrap();
    (0..240).for_each(|name| topology.change(set(name, "x{3000}")));
    let refusal = topology.admit_pattern(&set(999, "x{3000}")).unwrap_err();
    assert_eq!(refusal.kind, OverLimit);
    topology.admit_pattern(&set(0, "x")).unwrap();
}

#[test]
fn a_proposer_limits_the_partitions_of_all_windows() {
    let mut topology = Topology::default();
    let [first, _] =
        ["a", "b"].map(|name| topology.add_queue(name, &[("x-strandline-topic", "t".into())]));
    let (_, topic) = first.topic().unwrap();
    let admit = |topology: &Topology| topology.topic_readers().admit(topic, &|_| 250_000);
    assert_eq!(admit(&topology).unwrap_err().kind, OverLimit);
    topology.change(DeleteQueues(vec![first.number]));
    admit(&topology).unwrap();
}
