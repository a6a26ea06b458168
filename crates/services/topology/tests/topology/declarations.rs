//! Declaring and deleting vhosts, queues, exchanges and bindings.

use model::PartitionIndex;
use queues::QueueNumber;
use topology::TopologyChange::{
    Bind, CreateVhost, DeclareExchange, DeleteQueues, DeleteVhost, Unbind,
};
use topology::TopologyErrorKind::*;
use topology::*;

use crate::fixture::*;

#[test]
fn paths_have_resource_names_that_cannot_collide() {
    assert_eq!(QueuePath::new("/", "a/b").resource_name(), "/queues/a/b");
    assert_eq!(ExchangePath::new("/", "").resource_name(), "/exchanges/");
    assert_eq!(
        QueuePath::new("a/%2F", "q").resource_name(),
        "/vhosts/a%2F%252F/queues/q"
    );
}

#[test]
fn queues_are_spread_over_the_logs_and_never_reuse_a_number() {
    let mut topology = with_queues(&["a", "b", "c", "d"]);
    let log = |log| QueueStorage::List {
        log: PartitionIndex::new(log),
    };
    let storages: Vec<_> = topology
        .queues("/", Some("a"))
        .map(|queue| queue.storage.clone())
        .collect();
    assert_eq!(storages, [log(2), log(3), log(0)]);

    let old = topology.get("d").number;
    topology.change(DeleteQueues(vec![old, old]));
    assert_eq!(
        topology.queue("/", "d").unwrap_err().text,
        "no queue 'd' in vhost '/'"
    );
    let new = topology.add_queue("d", &[]).number;
    assert!(!topology.apply(&DeleteQueues(vec![old])).unwrap().is_changed);
    let deleted = [old, new, QueueNumber(new.0 + 1)].map(|number| topology.was_deleted(number));
    assert_eq!(deleted, [true, false, false]);
}

#[test]
fn a_redeclaration_may_differ_in_widths_default_type_and_unknown_arguments() {
    let mut topology = Topology::default();
    let first = topology.add_queue(
        "q",
        &[("x-max-length", FieldValue::I8(5)), ("x-mine", 1.into())],
    );
    let again = queue(
        "q",
        &[
            ("x-queue-type", "classic".into()),
            ("x-max-length", 5.into()),
        ],
    );
    let outcome = TopologyOutcome {
        version: 1,
        is_changed: false,
        queue: Some(first.number),
    };
    assert_eq!(topology.apply(&declare(again)), Ok(outcome));
}

#[test]
fn a_redeclaration_may_omit_strandlines_own_arguments_except_the_topic() {
    let topic = ("x-strandline-topic", FieldValue::from("t"));
    let attempts = |count: i64| ("x-strandline-attempts", FieldValue::from(count));
    let mut topology = Topology::default();
    topology.add_queue("q", &[topic.clone(), attempts(5)]);
    let is_accepted = |arguments: Entries| topology.redeclared(&queue("q", arguments)).is_ok();
    assert!(!is_accepted(&[topic.clone(), attempts(6)]));
    assert!(!is_accepted(&[attempts(5)]));
    assert!(is_accepted(&[topic]));
}

#[test]
fn an_inequivalent_queue_is_refused_in_rabbitmqs_words() {
    let ttl = |millis: i64| ("x-message-ttl", FieldValue::from(millis));
    let mut topology = Topology::default();
    topology.add_queue("q", &[ttl(5)]);
    let same = || queue("q", &[ttl(5)]);
    for (declaration, key, difference) in [
        (
            QueueDeclaration {
                is_durable: false,
                ..same()
            },
            "durable",
            "'false' but current is 'true'",
        ),
        (
            QueueDeclaration {
                is_auto_delete: true,
                ..same()
            },
            "auto_delete",
            "'true' but current is 'false'",
        ),
        (
            queue("q", &[ttl(6)]),
            "x-message-ttl",
            "'6' but current is '5'",
        ),
        (
            queue("q", &[]),
            "x-message-ttl",
            "none but current is the value '5' of type 'long'",
        ),
        (
            queue("q", &[("x-queue-type", "quorum".into())]),
            "x-queue-type",
            "'quorum' but current is 'classic'",
        ),
        (
            queue("q", &[ttl(5), ("x-strandline-topic", "t".into())]),
            "x-strandline-topic",
            "the value 't' of type 'longstr' but current is none",
        ),
    ] {
        let text =
            format!("inequivalent arg '{key}' for queue 'q' in vhost '/': received {difference}");
        assert_eq!(topology.refusal(declare(declaration)), (Inequivalent, text));
    }
}

#[test]
fn an_exclusive_queue_is_redeclared_only_by_its_owner() {
    let owned = |name, owner| QueueDeclaration {
        owner,
        ..queue(name, &[])
    };
    let mut topology = with_queues(&["shared"]);
    topology.change(declare(owned("amq.gen-1", Some(owner(1)))));
    let number = topology.get("amq.gen-1").number;
    assert!(
        topology
            .redeclared(&owned("amq.gen-1", Some(owner(1))))
            .unwrap()
            .is_some()
    );
    for (name, other) in [
        ("amq.gen-1", Some(owner(2))),
        ("amq.gen-1", None),
        ("shared", Some(owner(1))),
    ] {
        assert_eq!(
            topology.redeclared(&owned(name, other)).unwrap_err().kind,
            Locked
        );
    }
    assert_eq!(topology.owners().collect::<Vec<_>>(), [owner(1)]);
    assert_eq!(topology.owned_by(owner(1)), [number]);
    topology.change(DeleteQueues(vec![number]));
    assert_eq!(topology.owners().count(), 0);
}

#[test]
fn predeclared_exchanges_can_be_redeclared_but_not_deleted_or_added_to() {
    let mut topology = Topology::default();
    let direct = |name| DeclareExchange(exchange(name, ExchangeKind::Direct, &[]));
    assert!(!topology.apply(&direct("amq.direct")).unwrap().is_changed);
    let default = "operation not permitted on the default exchange";
    for (change, text) in [
        (
            direct("amq.new"),
            "exchange name 'amq.new' contains reserved prefix 'amq.*'",
        ),
        (
            delete_exchange("amq.topic", false),
            "deletion of system exchange 'amq.topic' in vhost '/' not allowed",
        ),
        (direct(""), default),
        (delete_exchange("", false), default),
        (Bind(binding("", "q", "", &[])), default),
        (Unbind(binding("amq.topic", "@", "", &[])), default),
    ] {
        assert_eq!(topology.refusal(change), (Reserved, text.to_owned()));
    }
    let text = "inequivalent arg 'type' for exchange 'amq.topic' in vhost '/': received 'direct' but current is 'topic'";
    assert_eq!(topology.refusal(direct("amq.topic")).1, text);
}

#[test]
fn an_exchanges_arguments_are_checked_and_compared() {
    let mut topology = Topology::default();
    topology.add_exchange(
        "x",
        ExchangeKind::Fanout,
        &[("alternate-exchange", "a".into())],
    );
    let delayed = ExchangeKind::DelayedMessage;
    for (definition, kind) in [
        (exchange("x", ExchangeKind::Fanout, &[]), Inequivalent),
        (
            exchange(
                "y",
                ExchangeKind::Fanout,
                &[("alternate-exchange", 1.into())],
            ),
            InvalidArgument,
        ),
        (exchange("y", delayed, &[]), InvalidArgument),
        (
            exchange("y", delayed, &[("x-delayed-type", delayed.name().into())]),
            InvalidArgument,
        ),
    ] {
        assert_eq!(topology.refusal(DeclareExchange(definition)).0, kind);
    }
}

#[test]
fn a_binding_needs_both_ends_and_ignores_the_order_of_its_arguments() {
    let mut topology = with_queues(&["q"]);
    assert_eq!(
        topology.refusal(Bind(binding("x", "q", "", &[]))),
        (UnknownExchange, "no exchange 'x' in vhost '/'".into())
    );
    assert_eq!(
        topology
            .refusal(Bind(binding("amq.direct", "p", "", &[])))
            .0,
        UnknownQueue
    );
    assert!(
        !topology
            .apply(&Unbind(binding("x", "p", "", &[])))
            .unwrap()
            .is_changed
    );

    let (a, b) = (("a", FieldValue::from(1)), ("b", FieldValue::from(2)));
    topology.bind("amq.direct", "q", "k", &[a.clone(), b.clone()]);
    topology.bind("amq.direct", "q", "k", &[]);
    let swapped = binding("amq.direct", "q", "k", &[b, a]);
    assert!(!topology.apply(&Bind(swapped.clone())).unwrap().is_changed);
    topology.change(Unbind(swapped));
    let left = [binding("amq.direct", "q", "k", &[])];
    assert_eq!(topology.bindings_from(&left[0].source), left);
    assert_eq!(topology.bindings_to("/", &left[0].target), left);
}

#[test]
fn bindings_are_removed_with_either_end() {
    let mut topology = with_queues(&["q"]);
    topology.add_exchange("x", ExchangeKind::Fanout, &[]);
    topology.bind("amq.fanout", "@x", "", &[]);
    topology.bind("x", "q", "", &[]);
    assert_eq!(
        topology.refusal(delete_exchange("x", true)),
        (InUse, "exchange 'x' in vhost '/' in use".into())
    );
    topology.change(delete_exchange("x", false));
    assert_eq!(
        topology.bindings_from(&ExchangePath::new("/", "amq.fanout")),
        []
    );
    assert_eq!(
        topology.bindings_to("/", &BindingTarget::Queue("q".into())),
        []
    );

    topology.bind("amq.fanout", "q", "", &[]);
    topology.change(DeleteQueues(vec![topology.get("q").number]));
    topology.add_queue("q", &[]);
    assert_eq!(topology.reached(&message("amq.fanout", "", &[])), "");
}

#[test]
fn a_long_chain_of_auto_delete_exchanges_ends_with_its_last_binding() {
    let mut topology = with_queues(&["q"]);
    for link in 0..20_000 {
        let name = link.to_string();
        let definition = exchange(&name, ExchangeKind::Fanout, &[]);
        topology.change(DeclareExchange(ExchangeDefinition {
            is_auto_delete: true,
            ..definition
        }));
        let target = if link == 0 {
            "q".to_owned()
        } else {
            format!("@{}", link - 1)
        };
        topology.bind(&name, &target, "", &[]);
    }
    assert_eq!(topology.reached(&message("19999", "", &[])), "q");
    topology.bind("0", "q", "second", &[]);
    topology.change(Unbind(binding("0", "q", "", &[])));
    assert_eq!(topology.exchanges("/", None).count(), 20_007);
    topology.change(DeleteQueues(vec![topology.get("q").number]));
    assert_eq!(topology.exchanges("/", None).count(), 7);
}

#[test]
fn a_vhost_is_a_namespace_of_its_own_except_for_the_topics_of_streams() {
    let in_v = |name, arguments| QueueDeclaration {
        path: QueuePath::new("v", name),
        ..queue("", arguments)
    };
    let stream = [("x-queue-type", "stream".into())];
    let mut topology = with_queues(&["q"]);
    topology.add_queue("s", &stream);
    assert_eq!(topology.refusal(declare(in_v("q", &[]))).0, UnknownVhost);
    topology.change(CreateVhost("v".into()));
    topology.change(declare(in_v("q", &[])));
    assert_eq!(topology.refusal(declare(in_v("s", &stream))).0, OtherKind);
    let number = topology.queue("v", "q").unwrap().number;
    assert_eq!(
        topology.route("v", &message("", "q", &[])).unwrap()[0].queues[0].number,
        number
    );

    topology.change(DeleteVhost("v".into()));
    assert!(topology.was_deleted(number) && !topology.has_vhost("v"));
    assert_eq!(topology.reached(&message("", "q", &[])), "q");
    assert_eq!(topology.refusal(DeleteVhost("/".into())).0, Reserved);
}

#[test]
fn the_bindings_of_an_exchange_and_of_a_queue_are_read_in_steps() {
    let mut topology = with_queues(&["p", "q", "r"]);
    for key in ["", "a", "b"] {
        for queue in ["r", "p", "q"] {
            topology.bind("amq.direct", queue, key, &[]);
        }
    }
    topology.bind("amq.direct", "p", "a", &[("other", 1.into())]);
    let source = ExchangePath::new("/", "amq.direct");
    let (mut start, mut steps) = (
        Some(BindingStart::of_source(source.name.clone())),
        Vec::new(),
    );
    while start.is_some() {
        steps.push(topology.next_bindings_from("/", &mut start, 2));
    }
    assert_eq!(Vec::from_iter(steps.iter().map(Vec::len)), [2, 3, 2, 2, 1]);
    assert_eq!(steps.concat(), topology.bindings_from(&source));

    let target = BindingTarget::Queue("p".into());
    let (mut start, mut steps) = (Some(BindingStart::of_target(target.clone())), Vec::new());
    while start.is_some() {
        steps.push(topology.next_bindings_to("/", &mut start, 1));
    }
    assert_eq!(Vec::from_iter(steps.iter().map(Vec::len)), [1, 2, 1]);
    assert_eq!(steps.concat(), topology.bindings_to("/", &target));
}
