//! Messages as records, and records as messages.

use std::time::Duration;

use bytes::Bytes;
use model::batch::RecordHeader;
use topology::*;

use crate::fixture::*;

#[test]
fn a_list_gets_the_properties_byte_for_byte() {
    // Headers with the types `L` and `t` in forms that an encoder would not write; priority 7; expiration "25".
    let properties = b"\x29\x00\0\0\0\x0f\x01aL\0\0\0\0\0\0\0\x01\x01bt\x05\x07\x0225";
    let published = AmqpMessage {
        properties: Bytes::from_static(properties),
        ..message("amq.direct", "k", &[])
    };
    let mut topology = with_queues(&["q"]);
    topology.bind("amq.direct", "q", "k", &[]);
    let routed = topology.route("/", &published).unwrap();
    let expected = Publication {
        queues: vec![topology.get("q")],
        value: Some("body".into()),
        headers: vec![RecordHeader {
            key: "amqp".into(),
            value: Some([&b"\x0aamq.direct\x01k"[..], properties].concat().into()),
        }],
        priority: 7,
        ttl: Some(Duration::from_millis(25)),
        is_transient: true,
        ..Publication::default()
    };
    assert_eq!(routed, [expected]);
    assert!(AmqpMessage::is_in(&record_of(&routed[0])));
    assert_eq!(
        AmqpMessage::from_record(&record_of(&routed[0]), "other"),
        published
    );
}

#[test]
fn only_topics_get_copies_of_text_headers_and_each_topic_one_record() {
    let mut topology = with_queues(&["list"]);
    topology.add_queue("s", &[("x-queue-type", "stream".into())]);
    topology.add_queue("w", &[("x-strandline-topic", "s".into())]);
    topology.add_queue("x", &[("x-strandline-topic", "t".into())]);
    ["list", "s", "w", "x"]
        .iter()
        .for_each(|name| topology.bind("amq.fanout", name, "", &[]));
    let headers = [
        ("text", "v".into()),
        ("amqp", "mine".into()),
        ("x-strandline-delay", 9.into()),
    ];
    let published = message("amq.fanout", "k", &headers);
    let routed = topology.route("/", &published).unwrap();
    assert_eq!([names(&routed[..1]), names(&routed[1..])], ["list", "s x"]);
    assert_eq!(
        (routed[0].headers.len(), routed[0].delay.as_millis()),
        (1, 9)
    );
    assert_eq!(routed[1].headers[1..], [record_header("text", Some("v"))]);
    assert_eq!(
        (&routed[1].key, &routed[1].partition_key, routed[1].delay),
        (&None, &Some("k".into()), Duration::ZERO)
    );
    assert_eq!(
        AmqpMessage::from_record(&record_of(&routed[1]), "s"),
        published
    );

    let keyed = topology
        .route("/", &message("", "s", &[("x-partition-key", "p".into())]))
        .unwrap();
    assert_eq!(
        [&keyed[0].key, &keyed[0].partition_key],
        [&Some("p".into()); 2]
    );
}

#[test]
fn a_kafka_record_is_a_message_from_the_default_exchange() {
    let record = record_of(&Publication {
        key: Some("key".into()),
        value: Some("body".into()),
        headers: vec![record_header("a", Some("1")), record_header("null", None)],
        ..Publication::default()
    });
    let headers = [
        ("a", "1".into()),
        ("null", FieldValue::Void),
        ("x-partition-key", "key".into()),
    ];
    assert_eq!(
        AmqpMessage::from_record(&record, "q"),
        message("", "q", &headers)
    );

    let bare = AmqpMessage::from_record(&record_of(&Publication::default()), &"é".repeat(200));
    assert_eq!(
        bare,
        AmqpMessage {
            body: Bytes::new(),
            ..message("", &"é".repeat(127), &[])
        }
    );
}

#[test]
fn no_record_becomes_a_message_that_a_consumer_cannot_decode() {
    let valid = b"\x01x\x01k\x80\x00\x01t";
    let mut values: Vec<_> = (0..valid.len())
        .map(|length| valid[..length].to_vec())
        .collect();
    values.extend([b"\x01\xff\x00\0\0".to_vec(), vec![b'a'; 200_000]]);
    for value in values {
        let headers = vec![
            RecordHeader {
                key: "amqp".into(),
                value: Some(value.into()),
            },
            record_header("a", Some("1")),
        ];
        let record = record_of(&Publication {
            headers,
            ..Publication::default()
        });
        assert!(!AmqpMessage::is_in(&record));
        let read = AmqpMessage::from_record(&record, "q");
        assert!(read.properties.len() < 1000);
        assert_eq!(headers_of(&read).get("a"), Some("1".into()));
    }
}

#[test]
fn keys_that_are_not_utf8_match_as_latin_1_and_keep_their_bytes() {
    let mut topology = with_queues(&["a", "b", "c"]);
    for (queue, key) in [("a", "grün.*"), ("b", "ä"), ("c", "ö")] {
        topology.bind("amq.topic", queue, key, &[]);
    }
    let copy = |key: &'static [u8]| FieldValue::Array(vec![FieldValue::Text(key.into())]);
    let published = AmqpMessage {
        routing_key: [&b"gr\xfcn."[..], &[0xff; 250]].concat().into(),
        ..message(
            "amq.topic",
            "",
            &[("CC", copy(b"\xe4")), ("BCC", copy(b"\xf6"))],
        )
    };
    let routed = topology.route("/", &published).unwrap();
    assert_eq!(names(&routed), "a b c");
    let mut record = record_of(&routed[0]);
    let delivered = AmqpMessage::from_record(&record, "a");
    assert_eq!(delivered.routing_key, published.routing_key);
    // A reader that knows only the first header still finds the properties.
    record.headers.truncate(1);
    let read = AmqpMessage::from_record(&record, "a");
    assert_eq!(read.properties, delivered.properties);
    assert!(read.routing_key.starts_with("grün.ÿ".as_bytes()));
}

#[test]
fn a_copy_key_or_a_delay_that_cannot_be_followed_is_refused() {
    let mut topology = Topology::default();
    topology.add_queue("s", &[("x-queue-type", "stream".into())]);
    let inner = [("x-delayed-type", "fanout".into())];
    topology.add_exchange("later", ExchangeKind::DelayedMessage, &inner);
    for (exchange, header) in [
        ("", ("CC", FieldValue::Array(vec![7.into()]))),
        ("", ("BCC", texts(&[&"k".repeat(256)]))),
        ("", ("x-strandline-delay", 9.into())),
        ("later", ("x-delay", "soon".into())),
        ("later", ("x-delay", i64::MAX.into())),
    ] {
        let name = header.0;
        let refusal = topology.route("/", &message(exchange, "s", &[header]));
        assert!(refusal.unwrap_err().text.contains(name), "{name}");
    }
    let elsewhere = message("", "s", &[("x-delay", "soon".into())]);
    assert_eq!(topology.reached(&elsewhere), "s");
}

#[test]
fn the_headers_of_a_record_that_do_not_fit_a_frame_are_counted() {
    let large = RecordHeader {
        key: "large".into(),
        value: Some(vec![0; 121 << 10].into()),
    };
    let record = record_of(&Publication {
        value: Some("body".into()),
        headers: vec![large, record_header("a", Some("1"))],
        ..Publication::default()
    });
    let headers = [
        ("a", "1".into()),
        ("x-strandline-omitted-headers", FieldValue::I64(1)),
    ];
    assert_eq!(
        AmqpMessage::from_record(&record, "q"),
        message("", "q", &headers)
    );
}
