//! Stored bytes, and what holds after any sequence of changes.

use queues::QueueNumber;
use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use topology::TopologyChange::*;
use topology::*;

use crate::fixture::*;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// One of each kind, and each has an effect.
fn examples() -> Vec<TopologyChange> {
    vec![
        CreateVhost("v".into()),
        DeleteVhost("v".into()),
        declare(QueueDeclaration {
            owner: Some(owner(3)),
            ..queue("q", &[("x-expires", FieldValue::U8(9))])
        }),
        declare(share_queue("g", "t")),
        declare(queue("s", &[("x-queue-type", "stream".into())])),
        declare(queue("d", &[])),
        DeleteQueues(vec![QueueNumber(4)]),
        DeclareExchange(exchange(
            "x",
            ExchangeKind::DelayedMessage,
            &[("x-delayed-type", "topic".into())],
        )),
        DeclareExchange(exchange("y", ExchangeKind::Fanout, &[])),
        Bind(binding("x", "q", "#", &[("a", true.into())])),
        Bind(binding("x", "@y", "k", &[])),
        Unbind(binding("x", "@y", "k", &[])),
        delete_exchange("y", true),
        SetPolicy(policy("o", "", &[("expires", FieldValue::U8(1))])),
        DeletePolicy {
            vhost: "/".into(),
            name: "o".into(),
        },
        SetPolicy(policy("p", "q", &[("dead-letter-exchange", "x".into())])),
        share_configs(
            "g",
            &[("errors.deadletterqueue.topic.name", "d")],
            &["share.isolation.level"],
        ),
    ]
}

fn example_topology() -> Topology {
    let mut topology = Topology::default();
    examples()
        .into_iter()
        .for_each(|change| topology.change(change));
    topology
}

#[test]
fn changes_and_snapshots_have_their_golden_bytes() {
    let mut lines: Vec<_> = examples()
        .iter()
        .map(|change| hex(&change.encode()))
        .collect();
    let snapshot = example_topology().encode();
    let first_version = [&[1], &snapshot[1..]].concat();
    assert_eq!(Topology::decode(&first_version).unwrap().encode(), snapshot);
    lines.push(hex(&first_version));
    assert_eq!(
        lines,
        include_str!("golden.txt").lines().collect::<Vec<_>>()
    );
}

#[test]
fn answers_have_their_golden_bytes() {
    let accepted = Ok(TopologyOutcome {
        version: 300,
        is_changed: true,
        queue: Some(QueueNumber(7)),
    });
    let refused = Err(TopologyError {
        kind: TopologyErrorKind::OverLimit,
        text: "no".into(),
    });
    for (answer, bytes) in [
        (accepted, &b"\x01\x00\xac\x02\x01\x01\x07"[..]),
        (refused, b"\x01\x01\x0a\x02no"),
    ] {
        assert_eq!(encode_topology_answer(&answer), bytes);
        assert_eq!(decode_topology_answer(bytes), Some(answer));
    }
}

#[test]
fn truncated_extended_and_newer_bytes_are_refused() {
    let check = |bytes: &[u8], decodes: fn(&[u8]) -> bool| {
        assert!(decodes(bytes));
        assert!((0..bytes.len()).all(|length| !decodes(&bytes[..length])));
        assert!(!decodes(&[bytes, &[0]].concat()));
        assert!(!decodes(&[&[3], &bytes[1..]].concat()));
    };
    for change in examples() {
        check(&change.encode(), |bytes| {
            TopologyChange::decode(bytes).is_ok()
        });
    }
    check(&example_topology().encode(), |bytes| {
        Topology::decode(bytes).is_ok()
    });
    check(&example_topology().encode(), |bytes| {
        Topology::check(bytes).is_ok()
    });
}

#[test]
#[ignore = "long"]
fn a_damaged_snapshot_is_refused_or_usable() {
    let (mut rng, snapshot) = (seeded(), example_topology().encode());
    for _ in 0..2000 {
        let mut damaged = snapshot.to_vec();
        damaged[rng.random_range(0..snapshot.len())] =
            *[0, 1, 2, b'q', b'x', 255].choose(&mut rng).unwrap();
        if let Ok(mut topology) = Topology::decode(&damaged) {
            for change in [
                delete_exchange("x", false),
                DeleteQueues((0..6).map(QueueNumber).collect()),
            ] {
                let _ = topology.apply(&change);
                assert_eq!(
                    Topology::decode(&topology.encode()).unwrap().encode(),
                    topology.encode()
                );
            }
        }
    }
}

fn random_change(rng: &mut StdRng, topology: &Topology) -> TopologyChange {
    let mut pick = |names: &[&'static str]| *names.choose(rng).unwrap();
    let (vhost, name, source) = (
        pick(&["/", "/", "v"]),
        pick(&["a", "b", "c"]),
        pick(&["x", "y", "z"]),
    );
    let (target, key) = (
        pick(&["a", "b", "c", "@x", "@y", "@z"]),
        pick(&["", "k", "#"]),
    );
    let arguments = [(pick(&["x-expires", "x-max-length"]), FieldValue::from(1))];
    let arguments = &arguments[..rng.random_range(0..2)];
    let path = ExchangePath::new(vhost, source);
    let bound = ExchangeBinding {
        source: path.clone(),
        ..binding("", target, key, arguments)
    };
    match rng.random_range(0..40) {
        0..3 => CreateVhost("v".into()),
        3 => DeleteVhost("v".into()),
        4..9 => declare(QueueDeclaration {
            path: QueuePath::new(vhost, name),
            owner: rng.random_bool(0.3).then(|| owner(1)),
            ..queue("", arguments)
        }),
        9 => declare(share_queue(name, source)),
        10..12 => DeleteQueues(
            topology
                .queues(vhost, None)
                .map(|queue| queue.number)
                .filter(|_| rng.random())
                .collect(),
        ),
        12..17 => {
            let kind = *[
                ExchangeKind::Topic,
                ExchangeKind::Headers,
                ExchangeKind::DelayedMessage,
            ]
            .choose(rng)
            .unwrap();
            let definition = exchange("", kind, &[("x-delayed-type", "direct".into())]);
            DeclareExchange(ExchangeDefinition {
                path,
                is_auto_delete: rng.random(),
                ..definition
            })
        }
        17 => DeleteExchange {
            path,
            if_unused: rng.random(),
        },
        18..30 => Bind(bound),
        30..35 => Unbind(
            topology
                .bindings_from(&path)
                .choose(rng)
                .cloned()
                .unwrap_or(bound),
        ),
        35..37 => {
            let definition = [
                ("max-length", rng.random_range(0..3).into()),
                ("alternate-exchange", source.into()),
            ];
            SetPolicy(TopologyPolicy {
                vhost: vhost.into(),
                ..policy(name, "[abx]", &definition)
            })
        }
        37 => DeletePolicy {
            vhost: vhost.into(),
            name: name.into(),
        },
        38 => share_configs(name, &[("share.delivery.count.limit", "3")], &[]),
        _ => share_configs(name, &[], &["share.delivery.count.limit"]),
    }
}

/// A snapshot rebuilds all indexes and totals, so equality with it also checks those.
#[test]
#[ignore = "long"]
fn random_changes_are_predictable_idempotent_and_survive_a_snapshot() {
    let (mut rng, mut topology) = (seeded(), Topology::default());
    for _ in 0..3000 {
        let change = random_change(&mut rng, &topology);
        assert_eq!(
            TopologyChange::decode(&change.encode()).as_ref(),
            Ok(&change)
        );
        let (before, predicted) = (topology.clone(), topology.answer_without_change(&change));
        let answer = topology.apply(&change);
        if let Some(predicted) = predicted {
            assert_eq!((predicted, &topology), (answer, &before));
        } else {
            let outcome = answer.unwrap();
            assert!(outcome.is_changed && outcome.version == before.version() + 1);
            assert_eq!(
                topology.apply(&change),
                Ok(TopologyOutcome {
                    is_changed: false,
                    ..outcome
                })
            );
            assert_eq!(
                Topology::decode(&topology.encode()).as_ref(),
                Ok(&topology),
                "{change:?}"
            );
        }
    }
}

#[test]
fn only_hash_exchanges_and_the_settings_of_vhosts_have_the_second_format() {
    assert!(!examples().iter().any(TopologyChange::needs_second_format));
    let declared = |kind, arguments| DeclareExchange(exchange("h", kind, arguments));
    let delayed = [("x-delayed-type", "x-modulus-hash".into())];
    let settings = VhostSettings {
        description: "d".into(),
        tags: vec!["t".into()],
        has_quorum_default: true,
    };
    for (change, start) in [
        (
            declared(ExchangeKind::ConsistentHash, &[]),
            "0204012f01680601000000",
        ),
        (
            declared(ExchangeKind::ModulusHash, &[]),
            "0204012f01680701000000",
        ),
        (
            declared(ExchangeKind::DelayedMessage, &delayed),
            "0204012f016805",
        ),
        (ConfigureVhost("/".into(), settings), "020b012f016401017401"),
    ] {
        let bytes = change.encode();
        assert!(hex(&bytes).starts_with(start), "{}", hex(&bytes));
        let mut topology = Topology::default();
        topology.change(TopologyChange::decode(&bytes).unwrap());
        let snapshot = topology.encode();
        assert_eq!(snapshot[0], 2);
        assert_eq!(Topology::decode(&snapshot), Ok(topology));
    }
}
