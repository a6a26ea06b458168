//! Which policy applies, and how it combines with arguments.

use std::time::Duration;

use queues::{DeadLetterPolicy, QueueSettings};
use rand::Rng;
use topology::TopologyChange::{DeletePolicy, SetPolicy};
use topology::*;

use crate::fixture::*;

fn length(name: &str, pattern: &str) -> TopologyPolicy {
    policy(name, pattern, &[("max-length", 1.into())])
}

fn delete(name: &str) -> TopologyChange {
    DeletePolicy {
        vhost: "/".into(),
        name: name.into(),
    }
}

#[test]
fn the_lower_limit_applies_and_other_arguments_override_the_policy() {
    let mut topology = Topology::default();
    let definition = [
        ("message-ttl", 10.into()),
        ("max-length", 10.into()),
        ("dead-letter-exchange", "theirs".into()),
        ("dead-letter-routing-key", "k".into()),
    ];
    topology.change(SetPolicy(policy("p", "", &definition)));
    let arguments = [
        ("x-message-ttl", 20.into()),
        ("x-max-length", 5.into()),
        ("x-dead-letter-exchange", "mine".into()),
    ];
    let defined = topology.add_queue("q", &arguments);
    let settings = QueueSettings {
        message_ttl: Some(Duration::from_millis(10)),
        length_max: Some(5),
        dead_letters: DeadLetterPolicy::Forward,
        ..QueueSettings::default()
    };
    assert_eq!(*defined.settings, settings);
    let target = DeadLetterTarget::Exchange {
        name: "mine".into(),
        routing_key: Some("k".into()),
    };
    assert_eq!(defined.dead_letter_target, Some(target));
}

#[test]
fn a_change_revises_only_the_queues_that_it_affects() {
    let mut topology = with_queues(&["a1", "b1"]);
    topology.bind("amq.fanout", "a1", "", &[]);
    topology.change(SetPolicy(length("p", "^a")));
    assert_eq!(
        [topology.get("a1").revision, topology.get("b1").revision],
        [2, 1]
    );
    let routed = topology
        .route("/", &message("amq.fanout", "", &[]))
        .unwrap();
    assert_eq!(routed[0].queues[0].settings.length_max, Some(1));
    assert_eq!(
        topology.queue_by_number(routed[0].queues[0].number),
        Some(&routed[0].queues[0])
    );

    topology.change(delete("p"));
    let reverted = topology.get("a1");
    assert_eq!(
        (
            reverted.revision,
            reverted.settings.length_max,
            &reverted.policy
        ),
        (3, None, &None)
    );
}

#[test]
fn the_highest_priority_that_fits_the_queues_type_applies() {
    let mut topology = with_queues(&["classic"]);
    topology.add_queue("quorum", &[("x-queue-type", "quorum".into())]);
    for added in [
        length("b", "."),
        length("a", "."),
        TopologyPolicy {
            priority: 1,
            ..policy("limit", ".", &[("delivery-limit", 2.into())])
        },
        TopologyPolicy {
            priority: 2,
            apply_to: "exchanges".into(),
            ..length("x", ".")
        },
    ] {
        topology.change(SetPolicy(added));
    }
    assert_eq!(topology.get("classic").policy.as_deref(), Some("a"));
    let quorum = topology.get("quorum");
    assert_eq!(
        (quorum.settings.failures_max, quorum.settings.length_max),
        (Some(3), None)
    );
}

#[test]
fn a_pattern_may_start_with_a_negative_look_ahead() {
    let names = ["amq.gen-1", "tmp1", "work1", "work"];
    let mut topology = with_queues(&names);
    topology.change(SetPolicy(length("p", r"^(?!(amq\.)|tmp).*\d")));
    assert_eq!(
        names.map(|name| topology.get(name).policy.is_some()),
        [false, false, true, false]
    );
}

#[test]
fn a_policy_gives_an_exchange_an_alternate_unless_it_has_one() {
    let mut topology = with_queues(&["q"]);
    topology.bind("amq.fanout", "q", "", &[]);
    topology.add_exchange("x1", ExchangeKind::Direct, &[]);
    topology.change(SetPolicy(policy(
        "p",
        "",
        &[("alternate-exchange", "amq.fanout".into())],
    )));
    topology.add_exchange("x2", ExchangeKind::Direct, &[]);
    topology.add_exchange(
        "x3",
        ExchangeKind::Direct,
        &[("alternate-exchange", "amq.direct".into())],
    );
    topology.add_queue("own", &[]);
    topology.bind("amq.direct", "own", "", &[]);
    let reached = |topology: &Topology| {
        ["x1", "x2", "x3", ""].map(|name| topology.reached(&message(name, "", &[])))
    };
    assert_eq!(reached(&topology), ["q", "q", "own", ""]);
    topology.change(delete("p"));
    assert_eq!(reached(&topology), ["", "", "own", ""]);
}

#[test]
fn invalid_policies_are_refused() {
    let mut topology = Topology::default();
    for (invalid, fault) in [
        (length("p", "("), "regular expression"),
        (length("p", "^(?!a)b|c"), "regular expression"),
        (length("p", "(a{1000}){1000}"), "regular expression"),
        (length("p", &"a".repeat(1025)), "at most 1024"),
        (
            TopologyPolicy {
                apply_to: "topics".into(),
                ..length("p", "")
            },
            "apply-to",
        ),
        (policy("p", "", &[]), "empty"),
        (
            policy("p", "", &[("max-lenght", 1.into())]),
            "'max-lenght' is not a recognised",
        ),
        (
            policy("p", "", &[("strandline-topic", "t".into())]),
            "not a recognised",
        ),
        (policy("p", "", &[("expires", 0.into())]), "{value_zero,0}"),
    ] {
        let (kind, text) = topology.refusal(SetPolicy(invalid));
        assert!(
            kind == TopologyErrorKind::InvalidArgument && text.contains(fault),
            "{text}"
        );
    }
}

#[test]
fn a_policy_that_is_kept_from_topics_matches_every_list_and_no_window() {
    let mut topology = with_queues(&["classic"]);
    topology.add_queue("quorum", &[("x-queue-type", "quorum".into())]);
    topology.add_queue("window", &[("x-strandline-topic", "t".into())]);
    let given = policy("p", "", &[("dead-letter-exchange", "mine".into())]);
    let mut kept = given.clone();
    kept.keep_from_topics();
    for (set, reaches_topics) in [(given.clone(), true), (kept, false)] {
        let change = TopologyChange::SetPolicy(set).in_stored_form().unwrap();
        assert_eq!(change.needs_second_format(), !reaches_topics);
        topology.change(change);
        let has_policy = |name| topology.get(name).policy.is_some();
        assert_eq!(
            ["classic", "quorum", "window"].map(has_policy),
            [true, true, reaches_topics]
        );
        assert_eq!(topology.policies("/"), std::slice::from_ref(&given));
        assert_eq!(topology.untyped_policies().count(), 0);
    }
}

/// A restored topology derives the settings of all queues and exchanges at its first change, as earlier versions always do.
#[test]
fn visiting_only_the_matching_queues_gives_the_same_revisions() {
    let mut random = seeded();
    let mut topology = with_queues(&["a", "ab", "b"]);
    topology.add_queue("ac", &[("x-queue-type", "quorum".into())]);
    topology.add_exchange("ax", ExchangeKind::Fanout, &[]);
    for _ in 0..100 {
        let name = random.random_range(0..4).to_string();
        let pattern = ["^a", "b", "x|c", "^(?!a)", ""][random.random_range(0..5)];
        let definition = match random.random_range(0..3) {
            0 => ("alternate-exchange", name.as_str().into()),
            1 => ("delivery-limit", 1.into()),
            _ => ("max-length", random.random_range(1..3_i64).into()),
        };
        let change = match random.random_range(0..4) {
            0 => delete(&name),
            priority => SetPolicy(TopologyPolicy {
                priority,
                ..policy(&name, pattern, &[definition])
            }),
        };
        let mut restored = Topology::decode(&topology.encode()).unwrap();
        assert_eq!(topology.apply(&change), restored.apply(&change));
        assert_eq!(topology, restored);
    }
}
