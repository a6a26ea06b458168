//! What the proposing broker decides, and what a rehearsal foresees.

use queues::QueueOverflow;
use topology::TopologyChange::{Bind, CreateVhost, DeclareExchange, SetPolicy};
use topology::TopologyErrorKind::{Inequivalent, InvalidArgument, UnknownQueue};
use topology::*;

use crate::fixture::*;

fn typed(name: &str, kind: &str, more: Entries) -> QueueDeclaration {
    queue(name, &[&[("x-queue-type", kind.into())], more].concat())
}

fn verdict(topology: &Topology, declaration: &QueueDeclaration) -> Result<bool, TopologyErrorKind> {
    let admitted = topology.admit_queue(declaration).map_err(|it| it.kind)?;
    Ok(matches!(admitted, QueueAdmission::New(..)))
}

fn set(topology: &mut Topology, given: &TopologyPolicy) {
    topology.change(SetPolicy(given.clone()).in_stored_form().unwrap());
    assert!(topology.policies("/").contains(given));
}

#[test]
fn a_redeclaration_may_omit_the_type_and_the_consumer_timeout_but_is_validated() {
    let mut topology = Topology::default();
    let timeout = [("x-consumer-timeout", 5.into())];
    admit(&mut topology, &typed("q", "quorum", &timeout));
    for (again, expected) in [
        (queue("q", &[]), Ok(false)),
        (typed("q", "quorum", &[]), Ok(false)),
        (typed("q", "classic", &timeout), Err(Inequivalent)),
        (queue("q", &[("x-max-length", 1.into())]), Err(Inequivalent)),
        (
            queue("q", &[("x-max-priority", 1.into())]),
            Err(InvalidArgument),
        ),
    ] {
        assert_eq!(verdict(&topology, &again), expected, "{again:?}");
    }
}

#[test]
fn own_arguments_that_would_have_no_effect_are_refused_and_foreign_ones_are_named() {
    let topology = Topology::default();
    let keep = ("x-strandline-dead-letters", FieldValue::from("keep"));
    for arguments in [
        vec![("x-strandline-atempts", 1.into())],
        vec![("x-strandline-declared", FieldTable::default().into())],
        vec![keep, ("x-dead-letter-exchange", "x".into())],
    ] {
        let refused = verdict(&topology, &queue("q", &arguments));
        assert_eq!(refused, Err(InvalidArgument), "{arguments:?}");
    }
    let foreign = typed(
        "q",
        "classic",
        &[("x-ttl", 1.into()), ("x-expires", 1.into())],
    );
    assert_eq!(verdict(&topology, &foreign), Ok(true));
    assert_eq!(foreign.unused_arguments(), ["x-ttl"]);
}

#[test]
fn a_stream_takes_any_name_in_any_vhost_and_keeps_its_arguments() {
    let mut topology = Topology::default();
    topology.change(CreateVhost("other".into()));
    let long = "x".repeat(255);
    let mut topics = std::collections::BTreeSet::new();
    for name in [
        "plain",
        "app:events",
        "app/events",
        "ü",
        "..",
        "__strandline",
        &long,
    ] {
        for vhost in ["/", "other"] {
            let aged = |age: &str| QueueDeclaration {
                path: QueuePath::new(vhost, name),
                ..typed(name, "stream", &[("x-max-age", age.into())])
            };
            let Ok(QueueAdmission::New(_, WantedStorage::Stream { configs, .. })) =
                topology.admit_queue(&aged("1s"))
            else {
                panic!("{name} is refused");
            };
            assert_eq!(configs["retention.ms"], "1000");
            let stream = admit(&mut topology, &aged("1s"));
            assert!(topics.insert(stream.own_topic().unwrap().to_string()));
            assert_eq!(stream.declared_arguments(), aged("1s").arguments);
            assert_eq!(verdict(&topology, &aged("1s")), Ok(false));
            assert_eq!(verdict(&topology, &aged("2s")), Err(Inequivalent));
        }
    }
    assert!(
        topics.contains("plain") && topics.contains("app_events-528413cd"),
        "{topics:?}"
    );
}

#[test]
fn a_deleted_stream_is_declared_again_beside_its_namesake_of_another_vhost() {
    let mut topology = Topology::default();
    topology.change(CreateVhost("other".into()));
    let stream = typed("s", "stream", &[]);
    let namesake = QueueDeclaration {
        path: QueuePath::new("other", "s"),
        ..stream.clone()
    };
    let first = admit(&mut topology, &stream);
    let second = admit(&mut topology, &namesake);
    topology.change(TopologyChange::DeleteQueues(vec![first.number]));
    let again = admit(&mut topology, &stream);
    assert_ne!(again.own_topic().unwrap(), second.own_topic().unwrap());
}

#[test]
fn a_new_quorum_queue_has_the_default_priority_4_and_its_overflow_yields_to_a_policy() {
    let mut topology = Topology::default();
    set(
        &mut topology,
        &policy("p", "", &[("overflow", "reject-publish".into())]),
    );
    let drop_head = [("x-overflow", "drop-head".into())];
    let quorum = admit(&mut topology, &typed("quorum", "quorum", &drop_head));
    let classic = admit(&mut topology, &queue("classic", &drop_head));
    assert_eq!(quorum.settings.overflow, QueueOverflow::Reject);
    assert_eq!(classic.settings.overflow, QueueOverflow::DropHead);

    admit(
        &mut topology,
        &queue("ranked", &[("x-max-priority", 9.into())]),
    );
    topology.change(declare(typed("stored", "quorum", &[])));
    for name in ["quorum", "classic", "ranked", "stored"] {
        topology.bind("amq.fanout", name, "", &[]);
    }
    let records = |priority| -> Vec<_> {
        let properties = BasicProperties {
            priority,
            ..BasicProperties::default()
        };
        let routed = topology.route("/", &message_with("amq.fanout", "", &properties));
        let routed = routed.unwrap().into_iter();
        routed
            .map(|one| format!("{}: {}", one.priority, names(std::slice::from_ref(&one))))
            .collect()
    };
    assert_eq!(records(None), ["4: classic quorum", "0: ranked stored"]);
    assert_eq!(records(Some(1)), ["1: classic quorum ranked stored"]);
}

#[test]
fn keys_for_mirroring_and_for_group_size_keep_a_policy_from_the_other_type() {
    for (key, expected) in [
        ("ha-mode", ["typed", "next"]),
        ("ha-sync-mode", ["typed", "next"]),
        ("target-group-size", ["next", "typed"]),
    ] {
        let mut topology = with_queues(&["classic"]);
        admit(&mut topology, &typed("quorum", "quorum", &[]));
        set(
            &mut topology,
            &policy("next", "", &[("max-length", 1.into())]),
        );
        let given = TopologyPolicy {
            priority: 1,
            ..policy(
                "typed",
                "",
                &[(key, "all".into()), ("message-ttl", 1.into())],
            )
        };
        topology.change(SetPolicy(given.clone()));
        assert_eq!(topology.untyped_policies().count(), 1);
        set(&mut topology, &given);
        assert_eq!(topology.untyped_policies().count(), 0);
        let applied = ["classic", "quorum"].map(|name| topology.get(name).policy.clone().unwrap());
        assert_eq!(applied, expected.map(Into::into), "{key}");
    }
}

#[test]
fn the_usual_look_arounds_spare_the_names_that_they_spare_in_pcre() {
    let all = [
        "a.amq.b",
        "amq.gen",
        "orders.dlq",
        "orders.dlq.old",
        "orders.new",
        "x.dlq",
    ];
    for (pattern, expected) in [
        (
            r".*(?<!\.dlq)$",
            "a.amq.b amq.gen orders.dlq.old orders.new",
        ),
        (r"^orders.*(?<!dlq|old)$", "orders.new"),
        (
            r"^(?!amq\.).*(?<!(dlq))$",
            "a.amq.b orders.dlq.old orders.new",
        ),
        (r"^orders\.(?!dlq)", "orders.new"),
        (r"^orders\.(?!dlq$).*d", "orders.dlq.old"),
        (
            r"^((?!amq\.).)*$",
            "orders.dlq orders.dlq.old orders.new x.dlq",
        ),
    ] {
        let mut topology = with_queues(&all);
        set(
            &mut topology,
            &policy("p", pattern, &[("max-length", 1.into())]),
        );
        let matched = all
            .iter()
            .filter(|name| topology.get(name).policy.is_some());
        let matched: Vec<_> = matched.copied().collect();
        assert_eq!(matched.join(" "), expected, "{pattern}");
    }
    for pattern in [
        "^a+(?!b)",
        "^(a(?!b))",
        "a|b(?<!c)$",
        "(?i)a(?<!b)$",
        "(?<=a)b",
    ] {
        let given = policy("p", pattern, &[("max-length", 1.into())]);
        let (_, text) = Topology::default().refusal(SetPolicy(given).in_stored_form().unwrap());
        assert!(text.contains(pattern), "{text}");
    }
}

#[test]
fn a_policy_for_streams_is_refused() {
    let addressed = TopologyPolicy {
        apply_to: "streams".to_owned(),
        ..policy("p", "", &[("max-length-bytes", 1.into())])
    };
    for given in [addressed, policy("p", "", &[("max-age", "1D".into())])] {
        let refusal = given.in_stored_form().unwrap_err();
        assert!(refusal.text.contains("strand topic alter"), "{refusal}");
    }
}

#[test]
fn only_a_delivery_limit_from_an_argument_or_a_policy_is_chosen() {
    let mut topology = Topology::default();
    set(
        &mut topology,
        &policy("p", "^policy", &[("delivery-limit", 3.into())]),
    );
    let attempts = ("x-strandline-attempts", FieldValue::from(5));
    let by_default = ("x-strandline-defaults", "x-strandline-attempts".into());
    for (declaration, expected) in [
        (typed("default", "quorum", &[]), false),
        (typed("policy", "quorum", &[]), true),
        (
            typed("argument", "quorum", &[("x-delivery-limit", 3.into())]),
            true,
        ),
        (
            typed("endless", "quorum", &[("x-delivery-limit", (-1).into())]),
            false,
        ),
        (queue("grpc", &[attempts.clone(), by_default]), false),
        (queue("attempts", &[attempts]), true),
    ] {
        let number = admit(&mut topology, &declaration).number;
        let is_chosen = topology.has_chosen_delivery_limit(number);
        assert_eq!(is_chosen, expected, "{declaration:?}");
    }
}

#[test]
fn a_rehearsal_sees_what_exists_and_what_it_has_tried() {
    let mut real = with_queues(&["old"]);
    real.add_exchange("matching", ExchangeKind::Headers, &[]);
    real.bind("amq.direct", "old", "", &[]);
    let mut rehearsal = TopologyRehearsal::default();
    let mut declare = |declaration: QueueDeclaration| {
        let wanted = rehearsal
            .admit_queue(&real, &declaration)
            .map_err(|it| it.kind)?;
        if wanted.is_some() {
            rehearsal.add_queue(&declaration).unwrap();
        }
        Ok(wanted.is_some())
    };
    assert_eq!(declare(queue("old", &[])), Ok(false));
    assert_eq!(declare(typed("old", "quorum", &[])), Err(Inequivalent));
    assert_eq!(declare(queue("new", &[])), Ok(true));
    assert_eq!(declare(typed("new", "quorum", &[])), Err(Inequivalent));
    assert_eq!(declare(typed("bad", "other", &[])), Err(InvalidArgument));
    let bad_match = [("x-match", "some".into())];
    for (change, expected) in [
        (
            DeclareExchange(exchange("x", ExchangeKind::Topic, &[])),
            Ok(true),
        ),
        (
            DeclareExchange(exchange("matching", ExchangeKind::Topic, &[])),
            Err(Inequivalent),
        ),
        (Bind(binding("amq.direct", "old", "", &[])), Ok(false)),
        (Bind(binding("x", "old", "", &[])), Ok(true)),
        (Bind(binding("x", "@matching", "", &[])), Ok(true)),
        (Bind(binding("matching", "new", "", &[])), Ok(true)),
        (
            Bind(binding("matching", "new", "", &bad_match)),
            Err(InvalidArgument),
        ),
        (Bind(binding("x", "bad", "", &[])), Err(UnknownQueue)),
        (
            SetPolicy(policy("p", "(?<=a)", &[("max-length", 1.into())])),
            Err(InvalidArgument),
        ),
    ] {
        let found = rehearsal.create(&real, change.clone());
        assert_eq!(found.map_err(|it| it.kind), expected, "{change:?}");
    }
}

#[test]
fn a_vhosts_default_type_applies_to_new_durable_lists_without_one() {
    let mut topology = with_queues(&["old"]);
    let settings = VhostSettings {
        has_quorum_default: true,
        ..VhostSettings::default()
    };
    topology.change(TopologyChange::ConfigureVhost("/".into(), settings));
    let exclusive = QueueDeclaration {
        owner: Some(owner(1)),
        ..queue("exclusive", &[])
    };
    for (declaration, expected) in [
        (queue("new", &[]), "quorum"),
        (
            queue("typed", &[("x-queue-type", "classic".into())]),
            "classic",
        ),
        (
            queue("window", &[("x-strandline-topic", "t".into())]),
            "classic",
        ),
        (exclusive, "classic"),
    ] {
        assert_eq!(admit(&mut topology, &declaration).type_name(), expected);
    }
    for name in ["old", "new"] {
        let again = topology.admit_queue(&queue(name, &[]));
        assert_eq!(again, Ok(QueueAdmission::Existing(topology.get(name))));
    }
}

#[test]
fn a_stream_takes_a_consumer_timeout_which_replicas_do_not_see() {
    let mut topology = Topology::default();
    for name in ["plain", "app:events"] {
        let timed = |timeout| typed(name, "stream", &[("x-consumer-timeout", timeout)]);
        assert_eq!(
            verdict(&topology, &timed("soon".into())),
            Err(InvalidArgument)
        );
        let stream = admit(&mut topology, &timed(5.into()));
        assert_eq!(stream.declared.arguments.get("x-consumer-timeout"), None);
        assert_eq!(stream.declared_arguments(), timed(5.into()).arguments);
        assert_eq!(verdict(&topology, &timed(5.into())), Ok(false));
        assert_eq!(verdict(&topology, &typed(name, "stream", &[])), Ok(false));
    }
}

#[test]
fn only_with_the_defaults_of_amqp_is_a_letter_without_a_route_dropped() {
    let own = || ("x-strandline-defaults", FieldValue::from(""));
    let strategy = |name: &str| ("x-dead-letter-strategy", FieldValue::from(name));
    for (arguments, keeps) in [
        (vec![], false),
        (vec![("x-overflow", "drop-head".into())], false),
        (vec![strategy("at-least-once")], true),
        (vec![own()], true),
        (vec![own(), strategy("at-most-once")], false),
    ] {
        let mut topology = Topology::default();
        let queue = admit(&mut topology, &typed("q", "quorum", &arguments));
        assert_eq!(
            topology.keeps_unroutable_letters(&queue),
            keeps,
            "{arguments:?}"
        );
    }
}

#[test]
fn a_refusal_says_in_plain_words_what_is_valid() {
    let mut topology = Topology::default();
    for (key, value, end) in [
        (
            "x-message-ttl",
            FieldValue::I64(691_200_000_000),
            "0 ms to 10 years (315360000000 ms), not 691200000000",
        ),
        ("x-max-priority", 256.into(), "from 0 to 255, not 256"),
        ("x-max-length", "9".into(), "an integer of at least 0"),
        ("x-dead-letter-exchange", 1.into(), "expected text"),
        (
            "x-overflow",
            "drop".into(),
            "reject-publish, reject-publish-dlx",
        ),
        (
            "x-dead-letter-routing-key",
            "k".into(),
            "it needs 'x-dead-letter-exchange'",
        ),
        (
            "x-max-age",
            "1h".into(),
            "the type classic does not take it",
        ),
    ] {
        let refusal = topology.admit_queue(&queue("a: b", &[(key, value)]));
        let text = refusal.unwrap_err().in_plain_words();
        assert!(text.contains(key) && text.ends_with(end), "{text}");
    }
    let change = SetPolicy(policy("p", "", &[("expires", 0.into())]));
    let text = topology.apply(&change).unwrap_err().in_plain_words();
    assert!(
        text.ends_with("'expires': expected 1 ms to 10 years (315360000000 ms), not 0"),
        "{text}"
    );
}
