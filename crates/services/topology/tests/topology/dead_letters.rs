//! How a dead letter is rewritten, and where it goes.

use std::time::{Duration, Instant};

use bytes::Bytes;
use model::Timestamp;
use model::batch::RecordHeader;
use queues::DeathReason::{self, DeliveryLimit, Expired, Overflow, Rejected};
use topology::*;

use crate::fixture::*;

fn forwarding(topology: &mut Topology, name: &str, next: &str) {
    topology.add_queue(
        name,
        &[
            ("x-dead-letter-exchange", "".into()),
            ("x-dead-letter-routing-key", next.into()),
        ],
    );
}

/// Lets the message die in its first queue.
fn die(topology: &Topology, routed: &[Publication], reason: DeathReason) -> Vec<Publication> {
    let now = Timestamp::from_millis(7_500);
    topology
        .route_dead(&routed[0].queues[0], &record_of(&routed[0]), reason, now)
        .unwrap_or_default()
}

fn delivered(routed: &[Publication]) -> AmqpMessage {
    AmqpMessage::from_record(&record_of(&routed[0]), "any")
}

/// Queue, reason and count of each entry.
fn history(routed: &[Publication]) -> Vec<String> {
    let Some(FieldValue::Array(deaths)) = headers_of(&delivered(routed)).get("x-death") else {
        panic!("no x-death");
    };
    let summary = |death: &FieldValue| match death {
        FieldValue::Table(death) => ["queue", "reason", "count"]
            .map(|key| death.get(key).unwrap().to_string())
            .join(" "),
        other => panic!("{other:?}"),
    };
    deaths.iter().map(summary).collect()
}

#[test]
fn a_dead_letter_records_its_death_and_loses_its_expiration_and_other_keys() {
    let mut topology = with_queues(&["dead", "copy"]);
    forwarding(&mut topology, "q", "dead");
    topology.bind("amq.direct", "q", "k", &[]);
    let mine = [("mine", 1.into()), ("x-strandline-delay", 5.into())];
    let mut properties = BasicProperties {
        headers: Some(table(
            &[
                &mine[..],
                &[("CC", texts(&["copy"])), ("BCC", texts(&["blind"]))],
            ]
            .concat(),
        )),
        expiration: Some("100".into()),
        priority: Some(3),
        ..BasicProperties::default()
    };
    let routed = topology
        .route("/", &message_with("amq.direct", "k", &properties))
        .unwrap();
    let dead = die(&topology, &routed, Expired);
    assert_eq!(
        (
            names(&dead).as_str(),
            dead[0].ttl,
            dead[0].priority,
            dead[0].delay.as_millis()
        ),
        ("dead", None, 3, 0)
    );

    let death = table(&[
        ("count", 1.into()),
        ("reason", "expired".into()),
        ("queue", "q".into()),
        ("time", FieldValue::Timestamp(7)),
        ("exchange", "amq.direct".into()),
        ("routing-keys", texts(&["k", "copy"])),
        ("original-expiration", "100".into()),
    ]);
    let added = [
        ("x-death", FieldValue::Array(vec![death.into()])),
        ("x-first-death-exchange", "amq.direct".into()),
        ("x-last-death-exchange", "amq.direct".into()),
        ("x-first-death-queue", "q".into()),
        ("x-last-death-queue", "q".into()),
        ("x-first-death-reason", "expired".into()),
        ("x-last-death-reason", "expired".into()),
    ];
    properties.headers = Some(table(&[&mine[..], &added].concat()));
    properties.expiration = None;
    assert_eq!(delivered(&dead), message_with("", "dead", &properties));
}

#[test]
fn without_a_new_key_a_dead_letter_keeps_all_its_keys() {
    let mut topology = with_queues(&["a", "b", "c"]);
    topology.add_queue("q", &[("x-dead-letter-exchange", "dlx".into())]);
    let routed = topology
        .route(
            "/",
            &message("", "q", &[("CC", texts(&["cc"])), ("BCC", texts(&["bcc"]))]),
        )
        .unwrap();
    assert_eq!(die(&topology, &routed, Rejected), []);
    let internal = ExchangeDefinition {
        is_internal: true,
        ..exchange("dlx", ExchangeKind::Direct, &[])
    };
    topology.change(TopologyChange::DeclareExchange(internal));
    [("a", "q"), ("b", "cc"), ("c", "bcc")]
        .iter()
        .for_each(|(name, key)| topology.bind("dlx", name, key, &[]));
    let dead = die(&topology, &routed, Rejected);
    assert_eq!(names(&dead), "a b c");
    assert_eq!(
        (
            headers_of(&delivered(&dead)).get("BCC"),
            dead[0].headers.len()
        ),
        (None, 1)
    );
}

#[test]
fn a_cycle_continues_only_while_consumers_reject() {
    let mut topology = Topology::default();
    forwarding(&mut topology, "work", "wait");
    forwarding(&mut topology, "wait", "work");
    let mut routed = topology
        .route(
            "/",
            &message("", "work", &[("x-death", "not an array".into())]),
        )
        .unwrap();
    for reason in [Rejected, Expired, Rejected, Expired, Rejected] {
        routed = die(&topology, &routed, reason);
    }
    assert_eq!(history(&routed), ["work rejected 3", "wait expired 2"]);
    routed = die(&topology, &routed, Overflow);
    assert_eq!(
        history(&routed),
        ["wait maxlen 1", "work rejected 3", "wait expired 2"]
    );
    let headers = headers_of(&delivered(&routed));
    assert_eq!(
        ["x-first-death-queue", "x-last-death-queue"]
            .map(|key| headers.get(key).unwrap().to_string()),
        ["work", "wait"]
    );
    assert_eq!(die(&topology, &routed, DeliveryLimit), []);
}

#[test]
fn a_kafka_record_keeps_its_key_value_and_headers_as_a_dead_letter() {
    let mut topology = with_queues(&["dead"]);
    let window = topology.add_queue(
        "w",
        &[
            ("x-strandline-topic", "t".into()),
            ("x-dead-letter-exchange", "amq.fanout".into()),
        ],
    );
    topology.add_queue("same-topic", &[("x-strandline-topic", "t".into())]);
    topology.add_queue("s", &[("x-queue-type", "stream".into())]);
    ["dead", "same-topic", "s"]
        .iter()
        .for_each(|name| topology.bind("amq.fanout", name, "", &[]));
    let headers = vec![
        record_header("CC", Some("text")),
        record_header("null", None),
        record_header("a", Some("1")),
    ];
    let original = [Publication {
        queues: vec![window],
        key: Some("key".into()),
        headers,
        ..Publication::default()
    }];
    let dead = die(&topology, &original, DeliveryLimit);
    assert_eq!(names(&dead), "dead s");
    assert_eq!(history(&dead), ["w delivery_limit 1"]);
    for publication in &dead {
        assert_eq!(
            (&publication.key, &publication.value),
            (&original[0].key, &None)
        );
        assert_eq!(publication.headers[1..4], original[0].headers);
    }
    assert_eq!(dead[1].headers.len(), 10);
    assert!(dead[1].headers.contains(&record_header(
        "x-last-death-reason",
        Some("delivery_limit")
    )));
}

#[test]
fn a_publishers_deaths_are_counted_on_but_are_no_cycle() {
    let mut topology = with_queues(&["work"]);
    forwarding(&mut topology, "long", "short");
    forwarding(&mut topology, "short", "work");
    let mut properties = Bytes::new();
    for attempt in 1..=3 {
        let retry = AmqpMessage {
            properties,
            ..message("", "long", &[])
        };
        let routed = topology.route("/", &retry).unwrap();
        let routed = die(&topology, &die(&topology, &routed, Expired), Expired);
        let expected = ["short", "long"].map(|queue| format!("{queue} expired {attempt}"));
        assert_eq!(
            (names(&routed), history(&routed)),
            ("work".into(), expected.into())
        );
        properties = delivered(&routed).properties;
    }
}

#[test]
fn a_cycle_through_a_delayed_exchange_ends() {
    let mut topology = Topology::default();
    let inner = [("x-delayed-type", "fanout".into())];
    topology.add_exchange("later", ExchangeKind::DelayedMessage, &inner);
    topology.add_queue("first", &[("x-dead-letter-exchange", "later".into())]);
    forwarding(&mut topology, "second", "first");
    topology.bind("later", "second", "", &[]);
    let published = message("", "first", &[("x-delay", 5.into())]);
    let mut routed = topology.route("/", &published).unwrap();
    for expected in ["amq.delayed.later", "second", ""] {
        routed = die(&topology, &routed, Expired);
        assert_eq!(names(&routed), expected);
    }
}

#[test]
fn a_rejection_that_an_older_broker_has_forwarded_is_no_cycle() {
    let mut topology = Topology::default();
    for (name, next) in [("work", "long"), ("long", "short"), ("short", "work")] {
        forwarding(&mut topology, name, next);
    }
    let routed = topology.route("/", &message("", "long", &[])).unwrap();
    let at_work = die(&topology, &die(&topology, &routed, Expired), Expired);
    let mut rejected = die(&topology, &at_work, Rejected);
    let deaths = at_work[0].headers.iter().find(|it| it.key == "amqp-deaths");
    rejected[0].headers.push(deaths.unwrap().clone());
    let routed = die(&topology, &rejected, Expired);
    assert_eq!(names(&routed), "short");
    assert_eq!(names(&die(&topology, &routed, Expired)), "work");
}

#[test]
fn a_producers_long_list_of_deaths_takes_no_quadratic_time() {
    let mut topology = Topology::default();
    forwarding(&mut topology, "first", "second");
    forwarding(&mut topology, "second", "first");
    let mut routed = topology.route("/", &message("", "first", &[])).unwrap();
    let names = (0..12_000).map(|number: u32| (number.to_string(), FieldValue::Void));
    routed[0].headers.push(RecordHeader {
        key: "amqp-deaths".into(),
        value: Some(FieldTable::from_iter(names).as_bytes().clone()),
    });
    let began = Instant::now();
    let dead = die(&topology, &routed, Expired);
    assert!(began.elapsed() < Duration::from_secs(3));
    assert_eq!(history(&dead), ["first expired 1"]);
    assert_eq!(die(&topology, &dead, Expired), []);
}
