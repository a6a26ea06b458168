//! Exchanges that select one binding by a hash.

use topology::ExchangeKind::{ConsistentHash, ModulusHash};
use topology::TopologyChange::*;
use topology::*;

use crate::fixture::*;

/// The exchange `h`, bound to the queues `a`, `b` and `c` with these keys.
fn hashing(kind: ExchangeKind, arguments: Entries, keys: [&str; 3]) -> Topology {
    let mut topology = with_queues(&["a", "b", "c", "d"]);
    topology.add_exchange("h", kind, arguments);
    for (queue, key) in ["a", "b", "c"].into_iter().zip(keys) {
        topology.bind("h", queue, key, &[]);
    }
    topology
}

/// The queues of the routing keys from 0 on, one letter each.
fn chosen(topology: &Topology, keys: u32) -> String {
    (0..keys)
        .map(|key| topology.reached(&message("h", &key.to_string(), &[])))
        .collect()
}

#[test]
fn the_choice_never_changes_between_versions() {
    let topology = hashing(ConsistentHash, &[], ["1", "2", "3"]);
    assert_eq!(
        chosen(&topology, 40),
        "bccbacccbbbbabbacbcaccbbcccbbabcccbbbccc"
    );
}

#[test]
fn each_key_reaches_one_queue_in_proportion_to_the_weights() {
    for (kind, keys, expected) in [
        (ConsistentHash, ["1", "2", "3"], [1000, 2000, 3000]),
        (ModulusHash, ["1", "", "any"], [2000; 3]),
    ] {
        let all = chosen(&hashing(kind, &[], keys), 6000);
        assert_eq!(all.len(), 6000);
        for (queue, expected) in ['a', 'b', 'c'].into_iter().zip(expected) {
            let found = all.matches(queue).count();
            assert!(found.abs_diff(expected) < 120, "{queue} has {found}");
        }
    }
}

#[test]
fn a_change_of_bindings_moves_only_the_share_of_its_queue() {
    let mut topology = hashing(ConsistentHash, &[], ["5", "5", "5"]);
    let before = chosen(&topology, 500);
    topology.bind("h", "a", "2", &[]);
    assert_eq!(chosen(&topology, 500), before);
    topology.bind("h", "d", "5", &[]);
    let after = chosen(&topology, 500);
    assert!(after.contains('d'));
    assert!(
        before
            .chars()
            .zip(after.chars())
            .all(|(old, new)| old == new || new == 'd')
    );
    topology.change(Unbind(binding("h", "d", "5", &[])));
    assert_eq!(chosen(&topology, 500), before);
}

#[test]
fn a_header_or_a_property_takes_the_place_of_the_routing_key() {
    let expected = chosen(&hashing(ConsistentHash, &[], ["1"; 3]), 30);
    for (argument, part) in [
        ("hash-header", "customer"),
        ("hash-property", "message_id"),
        ("hash-property", "correlation_id"),
        ("hash-property", "timestamp"),
    ] {
        let topology = hashing(ConsistentHash, &[(argument, part.into())], ["1"; 3]);
        let reached = (0..30_u8).map(|value| {
            let mut properties = BasicProperties::default();
            match part {
                "customer" => properties.headers = Some(table(&[(part, FieldValue::U8(value))])),
                "message_id" => properties.message_id = Some(value.to_string().into()),
                "correlation_id" => properties.correlation_id = Some(value.to_string().into()),
                _ => properties.timestamp = Some(value.into()),
            }
            topology.reached(&message_with("h", "same", &properties))
        });
        assert_eq!(reached.collect::<String>(), expected, "{part}");
        let without = chosen(&topology, 30);
        assert_eq!(without, without[..1].repeat(30), "{part}");
    }
}

#[test]
fn a_key_that_is_no_weight_and_arguments_that_name_no_part_are_refused() {
    let mut topology = hashing(ConsistentHash, &[], ["1"; 3]);
    for key in ["", "0", "-1", "1.5", "orders", "4294967296"] {
        let (_, text) = topology.refusal(Bind(binding("h", "d", key, &[])));
        assert!(text.contains("weight"), "{key}: {text}");
    }
    for arguments in [
        &[("hash-property", "app_id".into())][..],
        &[("hash-header", true.into())],
        &[
            ("hash-header", "a".into()),
            ("hash-property", "timestamp".into()),
        ],
    ] {
        let (kind, _) = topology.refusal(DeclareExchange(exchange("x", ConsistentHash, arguments)));
        assert_eq!(kind, TopologyErrorKind::InvalidArgument);
    }
}
