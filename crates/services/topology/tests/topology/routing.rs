//! Which queues a message reaches.

use std::time::Duration;

use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use topology::*;

use crate::fixture::*;

#[test]
fn direct_default_and_fanout_exchanges_reach_each_queue_once() {
    let mut topology = with_queues(&["a", "b", "c"]);
    for (target, key) in [("b", "k"), ("a", "k"), ("a", "l"), ("c", "kk")] {
        topology.bind("amq.direct", target, key, &[]);
        topology.bind("amq.fanout", target, key, &[]);
    }
    for (exchange, key, reached) in [
        ("amq.direct", "k", "a b"),
        ("amq.direct", "", ""),
        ("amq.fanout", "z", "a b c"),
        ("", "c", "c"),
        ("", "z", ""),
    ] {
        assert_eq!(topology.reached(&message(exchange, key, &[])), reached);
    }
    assert_eq!(topology.route("/", &message("", "z", &[])), Ok(Vec::new()));
}

#[test]
fn cc_and_bcc_are_further_keys_and_consumers_see_only_cc() {
    let topology = with_queues(&["a", "b", "c", "d"]);
    let cc = ("CC", texts(&["b", "a", "missing"]));
    let routed = topology
        .route(
            "/",
            &message("", "a", &[cc.clone(), ("BCC", texts(&["c", "b"]))]),
        )
        .unwrap();
    assert_eq!(names(&routed), "a b c");
    assert_eq!(routed[0].headers.len(), 1);
    assert_eq!(
        AmqpMessage::from_record(&record_of(&routed[0]), "a"),
        message("", "a", &[cc])
    );
}

#[test]
fn invalid_messages_are_refused() {
    use TopologyErrorKind::{InvalidArgument, Reserved, UnknownExchange};
    let topology = with_queues(&["q"]);
    let expiring = |text: &'static str| {
        message_with(
            "",
            "q",
            &BasicProperties {
                expiration: Some(text.into()),
                ..Default::default()
            },
        )
    };
    for (refused, kind, text) in [
        (
            message("x", "", &[]),
            UnknownExchange,
            "no exchange 'x' in vhost '/'",
        ),
        (
            message("amq.rabbitmq.trace", "", &[]),
            Reserved,
            "cannot publish to internal exchange",
        ),
        (
            expiring("abc"),
            InvalidArgument,
            "invalid expiration 'abc': no_integer",
        ),
        (
            expiring(""),
            InvalidArgument,
            "invalid expiration '': no_integer",
        ),
        (
            expiring("10x"),
            InvalidArgument,
            "invalid expiration '10x': {leftover_string,\"x\"}",
        ),
        (
            expiring("-1"),
            InvalidArgument,
            "invalid expiration '-1': {value_negative,-1}",
        ),
        (
            expiring("315360000001"),
            InvalidArgument,
            "invalid expiration '315360000001': {value_too_large",
        ),
        (
            message("", "q", &[("CC", 0.into())]),
            InvalidArgument,
            "invalid message: {unacceptable_type_in_header,\"CC\",long}",
        ),
        (
            message("", "q", &[("x-strandline-delay", (-1).into())]),
            InvalidArgument,
            "invalid header",
        ),
        (
            message("", &"k".repeat(256), &[]),
            InvalidArgument,
            "the routing key has 256 bytes",
        ),
        (
            AmqpMessage {
                properties: vec![0x80, 0].into(),
                ..message("", "q", &[])
            },
            InvalidArgument,
            "malformed",
        ),
    ] {
        let error = topology.route("/", &refused).unwrap_err();
        assert!(
            error.kind == kind && error.text.starts_with(text),
            "{error:?}"
        );
    }
}

fn naive_match(pattern: &[&str], key: &[&str]) -> bool {
    match pattern.split_first() {
        None => key.is_empty(),
        Some((&"#", rest)) => (0..=key.len()).any(|taken| naive_match(rest, &key[taken..])),
        Some((word, rest)) => {
            !key.is_empty() && [key[0], "*"].contains(word) && naive_match(rest, &key[1..])
        }
    }
}

fn words(key: &str) -> Vec<&str> {
    key.split('.').filter(|_| !key.is_empty()).collect()
}

/// Its words sort before and after the dot, and include each other.
fn random_key(rng: &mut StdRng) -> String {
    let vocabulary = [
        "a", "a", "b", "a-", "ab", "é", "", "*", "*", "#", "#", "#a", "a#",
    ];
    let words: Vec<_> = (0..rng.random_range(0..5))
        .map(|_| *vocabulary.choose(rng).unwrap())
        .collect();
    words.join(".")
}

#[test]
fn random_topic_patterns_match_as_a_naive_matcher_says() {
    let mut rng = seeded();
    let queues = ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"];
    for _ in 0..300 {
        let mut topology = with_queues(&queues);
        let patterns = queues.map(|name| (name, random_key(&mut rng)));
        patterns
            .iter()
            .for_each(|(name, pattern)| topology.bind("amq.topic", name, pattern, &[]));
        for _ in 0..40 {
            let keys = [random_key(&mut rng), random_key(&mut rng)];
            let matching = patterns.iter().filter(|(_, pattern)| {
                keys.iter()
                    .any(|key| naive_match(&words(pattern), &words(key)))
            });
            let expected: Vec<_> = matching.map(|(name, _)| *name).collect();
            let published = message("amq.topic", &keys[0], &[("CC", texts(&[&keys[1]]))]);
            assert_eq!(
                topology.reached(&published),
                expected.join(" "),
                "{keys:?} {patterns:?}"
            );
        }
    }
}

#[test]
fn a_pattern_of_many_hashes_needs_no_backtracking() {
    let mut topology = with_queues(&["q"]);
    topology.bind("amq.topic", "q", &format!("{}b", "#.a.".repeat(60)), &[]);
    let key = |last| format!("{}{last}", "a.".repeat(127));
    assert_eq!(topology.reached(&message("amq.topic", &key("c"), &[])), "");
    assert_eq!(topology.reached(&message("amq.topic", &key("b"), &[])), "q");
}

#[test]
fn a_headers_exchange_knows_every_form_of_x_match() {
    let modes = ["all", "all-with-x", "any", "any-with-x"];
    let mut topology = with_queues(&modes);
    for mode in modes {
        let arguments = [
            ("x-match", mode.into()),
            ("n", 1.into()),
            ("present", FieldValue::Void),
            ("x-k", "v".into()),
        ];
        topology.bind("amq.headers", mode, "ignored", &arguments);
    }
    let (n, present, x) = (
        ("n", FieldValue::I16(1)),
        ("present", FieldValue::from("?")),
        ("x-k", FieldValue::from("v")),
    );
    for (headers, reached) in [
        (vec![], ""),
        (
            vec![("n", "1".into()), ("x-match", "any-with-x".into())],
            "",
        ),
        (vec![x.clone()], "any-with-x"),
        (vec![n.clone()], "any any-with-x"),
        (vec![n.clone(), present.clone()], "all any any-with-x"),
        (vec![n, present, x], "all all-with-x any any-with-x"),
    ] {
        assert_eq!(
            topology.reached(&message("amq.headers", "", &headers)),
            reached
        );
    }
    topology.bind("amq.match", "all", "", &[]);
    topology.bind("amq.match", "any", "", &[("x-match", "any".into())]);
    assert_eq!(topology.reached(&message("amq.match", "", &[])), "all");
    for mode in [23.into(), "some".into()] {
        let change = TopologyChange::Bind(binding("amq.match", "all", "", &[("x-match", mode)]));
        assert!(
            topology
                .refusal(change)
                .1
                .starts_with("Invalid x-match field")
        );
    }
}

#[test]
fn loops_of_bindings_and_alternates_end() {
    let mut topology = with_queues(&["a", "b"]);
    topology.add_exchange(
        "x",
        ExchangeKind::Direct,
        &[("alternate-exchange", "y".into())],
    );
    topology.add_exchange(
        "y",
        ExchangeKind::Direct,
        &[("alternate-exchange", "x".into())],
    );
    for (source, target, key) in [
        ("x", "@x", "loop"),
        ("x", "@y", "loop"),
        ("y", "@x", "loop"),
        ("y", "a", "loop"),
        ("y", "b", "other"),
    ] {
        topology.bind(source, target, key, &[]);
    }
    // A binding that leads nowhere still keeps a message from the alternate.
    topology.bind("x", "@amq.fanout", "lost", &[]);
    topology.bind("y", "b", "lost", &[]);
    let reached =
        ["loop", "other", "none", "lost"].map(|key| topology.reached(&message("x", key, &[])));
    assert_eq!(reached, ["a", "b", "", ""]);

    let step = |exchange: &str, target, key: &str| RouteStep {
        exchange: exchange.into(),
        target,
        key: key.into(),
        is_alternate: key.is_empty(),
        delay: None,
    };
    let steps = [
        step("x", BindingTarget::Exchange("y".into()), ""),
        step("y", BindingTarget::Queue("b".into()), "other"),
    ];
    assert_eq!(
        topology
            .explain_route("/", &message("x", "other", &[]))
            .unwrap(),
        steps
    );
}

#[test]
fn a_delayed_exchange_holds_a_message_and_routes_it_when_due() {
    let mut topology = with_queues(&["a", "b"]);
    topology.add_exchange(
        "later",
        ExchangeKind::DelayedMessage,
        &[("x-delayed-type", "direct".into())],
    );
    topology.bind("amq.fanout", "@later", "", &[]);
    topology.bind("later", "a", "k", &[]);
    for delay in [0.into(), (-5).into(), FieldValue::Void] {
        assert_eq!(
            topology.reached(&message("later", "k", &[("x-delay", delay)])),
            "a"
        );
    }
    let delay = ("x-delay", FieldValue::I32(1500));
    let published = message(
        "amq.fanout",
        "k",
        &[delay.clone(), ("BCC", texts(&["blind"]))],
    );
    let wait = Duration::from_millis(1500);
    let delays: Vec<_> = topology
        .explain_route("/", &published)
        .unwrap()
        .iter()
        .map(|step| step.delay)
        .collect();
    assert_eq!(delays, [None, Some(wait)]);

    let held = topology.route("/", &published).unwrap().remove(0);
    let hidden = &held.queues[0];
    assert_eq!(
        (held.delay, hidden.settings.message_ttl),
        (wait, Some(Duration::ZERO))
    );
    assert_eq!(
        hidden.storage,
        QueueStorage::List {
            log: model::PartitionIndex::new(3)
        }
    );
    assert_eq!(topology.queues("/", None).count(), 2);
    topology.bind("later", "b", "blind", &[]);
    let due = topology
        .route_dead(
            hidden,
            &record_of(&held),
            queues::DeathReason::Expired,
            Default::default(),
        )
        .unwrap();
    assert_eq!(
        (names(&due).as_str(), due[0].delay),
        ("a b", Duration::ZERO)
    );
    assert_eq!(
        AmqpMessage::from_record(&record_of(&due[0]), "a"),
        message("amq.fanout", "k", &[delay])
    );

    assert!(
        !topology
            .apply(&TopologyChange::DeleteQueues(vec![hidden.number]))
            .unwrap()
            .is_changed
    );
    topology.change(delete_exchange("later", false));
    assert!(topology.was_deleted(hidden.number));
}
