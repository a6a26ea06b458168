//! A queue's arguments: what is refused, and what the others mean.

use std::time::Duration;

use model::{Timestamp, TopicName};
use queues::{DeadLetterPolicy, QueueOverflow, QueueSettings};
use topology::*;

use crate::fixture::*;

fn refusal(declaration: &QueueDeclaration) -> String {
    let error = declaration.wanted_storage().unwrap_err();
    assert_eq!(error.kind, TopologyErrorKind::InvalidArgument);
    error.text
}

fn of_type(name: &str) -> (&'static str, FieldValue) {
    ("x-queue-type", name.into())
}

fn on_topic(name: &str) -> (&'static str, FieldValue) {
    ("x-strandline-topic", name.into())
}

#[test]
fn invalid_values_are_refused_in_rabbitmqs_words() {
    let cases: [(_, FieldValue, _); 13] = [
        (
            "x-message-ttl",
            "1".into(),
            "\"expected integer, got longstr\"",
        ),
        ("x-message-ttl", (-1).into(), "{value_negative,-1}"),
        (
            "x-message-ttl",
            315_360_000_001.into(),
            "{value_too_large,315360000001}",
        ),
        ("x-expires", 0.into(), "{value_zero,0}"),
        (
            "x-max-length",
            FieldValue::F64(1.0),
            "\"expected integer, got double\"",
        ),
        ("x-max-priority", 256.into(), "{max_value_exceeded,256}"),
        ("x-overflow", "drop".into(), "invalid_overflow"),
        (
            "x-dead-letter-exchange",
            FieldValue::I32(133),
            "{unacceptable_type,signedint}",
        ),
        (
            "x-dead-letter-routing-key",
            "k".into(),
            "routing_key_but_no_dlx_defined",
        ),
        (
            "x-single-active-consumer",
            1.into(),
            "{unacceptable_type,long}",
        ),
        (
            "x-queue-type",
            "fast".into(),
            "\"unsupported queue type 'fast'\"",
        ),
        (
            "x-strandline-dead-letters",
            "forward".into(),
            "expected keep or discard",
        ),
        (
            "x-strandline-start",
            "latest".into(),
            "only possible with 'x-strandline-topic'",
        ),
    ];
    for (key, value, fault) in cases {
        let text = format!("invalid arg '{key}' for queue 'q' in vhost '/': {fault}");
        assert_eq!(refusal(&queue("q", &[(key, value)])), text);
    }
}

#[test]
fn arguments_of_another_queue_type_are_refused() {
    for (kind, key) in [
        ("classic", "x-delivery-limit"),
        ("quorum", "x-max-priority"),
        ("stream", "x-message-ttl"),
    ] {
        let text = format!(
            "invalid arg '{key}' for queue 'q' in vhost '/' of queue type rabbit_{kind}_queue"
        );
        assert_eq!(
            refusal(&queue("q", &[of_type(kind), (key, 1.into())])),
            text
        );
    }
    assert!(
        refusal(&queue("q", &[on_topic("t"), ("x-max-length", 1.into())]))
            .contains("not possible with")
    );
    assert!(refusal(&queue("q", &[on_topic("__strandline_queues")])).contains("reserved"));
}

#[test]
fn only_a_classic_queue_may_be_transient() {
    let quorum = || queue("q", &[of_type("quorum")]);
    for (mut declaration, property) in [
        (
            QueueDeclaration {
                is_durable: false,
                ..quorum()
            },
            "non-durable",
        ),
        (
            QueueDeclaration {
                is_auto_delete: true,
                ..quorum()
            },
            "auto-delete",
        ),
        (
            QueueDeclaration {
                owner: Some(owner(1)),
                ..quorum()
            },
            "exclusive-owner",
        ),
    ] {
        assert_eq!(
            refusal(&declaration),
            format!("invalid property '{property}' for queue 'q' in vhost '/'")
        );
        declaration.arguments = FieldTable::default();
        assert_eq!(declaration.wanted_storage(), Ok(WantedStorage::List));
    }
}

#[test]
fn arguments_become_settings() {
    let defined = Topology::default().add_queue(
        "q",
        &[
            ("x-max-priority", FieldValue::U8(255)),
            ("x-message-ttl", 0.into()),
            ("x-max-length", 2.into()),
            ("x-max-length-bytes", 3.into()),
            ("x-overflow", "reject-publish-dlx".into()),
            ("x-single-active-consumer", true.into()),
            ("x-expires", 4.into()),
            ("x-strandline-attempts", 5.into()),
            ("x-strandline-backoff", 6.into()),
            ("x-strandline-backoff-max", 1.into()),
            ("x-strandline-held-max", 7.into()),
            ("x-strandline-lease", 8.into()),
            ("x-strandline-dead-letters", "keep".into()),
        ],
    );
    let millis = Duration::from_millis;
    let settings = QueueSettings {
        priority_max: 255,
        message_ttl: Some(Duration::ZERO),
        length_max: Some(2),
        bytes_max: Some(3),
        overflow: QueueOverflow::RejectAndDeadLetter,
        failures_max: Some(5),
        backoff: millis(6),
        backoff_max: millis(6),
        held_max: Some(7),
        dead_letters: DeadLetterPolicy::Keep,
        is_single_active: true,
        is_auto_delete: false,
        unused_after: Some(millis(4)),
    };
    assert_eq!((&*defined.settings, defined.lease), (&settings, millis(8)));
    let plain = Topology::default().add_queue("q", &[]);
    assert_eq!(
        (&*plain.settings, plain.lease),
        (&QueueSettings::default(), millis(30_000))
    );
}

#[test]
fn a_quorum_queues_delivery_limit_counts_redeliveries() {
    for (key, value, failures_max) in [
        ("x-other", 0, Some(21)),
        ("x-delivery-limit", 0, Some(1)),
        ("x-delivery-limit", -1, None),
        ("x-delivery-limit", i64::MAX, Some(u32::MAX)),
        ("x-strandline-attempts", 50, Some(50)),
    ] {
        let defined = Topology::default().add_queue("q", &[of_type("quorum"), (key, value.into())]);
        assert_eq!(
            (defined.type_name(), defined.settings.failures_max),
            ("quorum", failures_max)
        );
    }
}

#[test]
fn a_streams_arguments_become_its_topics_configs() {
    let configs = |arguments: Entries| match queue("s", &[&[of_type("stream")], arguments].concat())
        .wanted_storage()
    {
        Ok(WantedStorage::Stream {
            topic,
            is_own: true,
            configs,
        }) => format!("{topic} {configs:?}"),
        other => panic!("{other:?}"),
    };
    assert_eq!(
        configs(&[]),
        r#"s {"max.message.bytes": "18874368", "retention.ms": "-1"}"#
    );
    let limited = [
        ("x-max-age", "2h".into()),
        ("x-max-length-bytes", 9.into()),
        ("x-stream-max-segment-size-bytes", 1.into()),
    ];
    assert_eq!(
        configs(&limited),
        r#"s {"max.message.bytes": "18874368", "retention.bytes": "9", "retention.ms": "7200000", "segment.bytes": "65536"}"#
    );
    for age in ["", "7", "0s", "-1s", "1w", "s"] {
        assert!(
            refusal(&queue("s", &[of_type("stream"), ("x-max-age", age.into())]))
                .ends_with("invalid_max_age")
        );
    }
    // Replicas take such a stream only in its stored form.
    let (_, text) = Topology::default().refusal(declare(queue("a b", &[of_type("stream")])));
    assert!(text.contains("x-strandline-topic"));
    let named = queue("a b", &[of_type("stream"), on_topic("t")]).wanted_storage();
    assert!(matches!(
        named,
        Ok(WantedStorage::Stream { is_own: false, .. })
    ));
}

#[test]
fn a_window_starts_where_its_first_declaration_says() {
    let since = WindowStart::Since(Timestamp::from_millis(3000));
    let mut topology = Topology::default();
    topology.add_queue("w", &[on_topic("t")]);
    for (key, value, start) in [
        ("x-other", FieldValue::Void, WindowStart::Earliest),
        ("x-strandline-start", "latest".into(), WindowStart::Latest),
        ("x-strandline-start", 3000.into(), since),
        ("x-strandline-start", FieldValue::Timestamp(3), since),
        (
            "x-strandline-start-ago",
            3000.into(),
            WindowStart::Ago(Duration::from_secs(3)),
        ),
    ] {
        let (declaration, topic) = (
            queue("w", &[on_topic("t"), (key, value)]),
            TopicName::new("t").unwrap(),
        );
        assert_eq!(
            declaration.wanted_storage(),
            Ok(WantedStorage::Window { topic, start })
        );
        assert!(topology.redeclared(&declaration).unwrap().is_some());
    }
    assert_eq!(topology.topic_queues().count(), 1);
}
