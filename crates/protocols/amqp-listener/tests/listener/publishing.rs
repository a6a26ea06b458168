//! Publishing, returns and confirms.

use amqp_wire::{AmqpMethod, BasicProperties, FieldValue, RoutingKey};

use crate::methods::{
    Flag, ack, bind, bind_exchange, confirm_select, declare_exchange, declare_limited,
    declare_tiny, declare_typed, nack, publish, table, text,
};
use crate::stage::Stage;

#[tokio::test]
async fn a_message_arrives_as_it_was_sent_also_when_empty_or_in_many_frames() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.call(declare_exchange("x", "fanout", &[])).await;
    client.call(bind_exchange("x", "amq.fanout")).await;
    client.call(bind("q", "x", "")).await;
    let properties = BasicProperties {
        headers: Some(table(&[("n", FieldValue::I16(-1)), ("a", text("b"))])),
        user_id: Some("guest".into()),
        timestamp: Some(7),
        ..BasicProperties::default()
    };
    for (tag, bytes) in (1..).zip([0, 1, 1 << 20, 16 << 20]) {
        let body: Vec<_> = (0..251_u8).cycle().take(bytes).collect();
        client
            .send_message(publish("amq.fanout", "k", true), properties.clone(), &body)
            .await;
        let got = client.get("q", true).await.unwrap();
        let expected = AmqpMethod::BasicGetOk {
            delivery_tag: tag,
            redelivered: false,
            exchange: "amq.fanout".into(),
            routing_key: "k".into(),
            message_count: 0,
        };
        assert_eq!((got.method, got.properties), (expected, properties.clone()));
        assert!(got.body == body, "{bytes} bytes");
    }
}

#[tokio::test]
async fn channels_may_interleave_their_content() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.open_channel(2).await;
    for channel in [1, 2] {
        client.channel = channel;
        client.send_alone(publish("", "q", false)).await;
        client.send_header(60, 200_000).await;
        client.send_frame(3, &vec![channel as u8; 100_000]).await;
    }
    for channel in [2, 1] {
        client.channel = channel;
        client.send_frame(3, &vec![channel as u8; 100_000]).await;
        assert!(client.get("q", true).await.unwrap().body == vec![channel as u8; 200_000]);
    }
}

#[tokio::test]
async fn a_missing_or_internal_exchange_or_bad_properties_close_the_channel() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client
        .call(declare_exchange("inner", "fanout", &[Flag::Internal]))
        .await;
    for (exchange, expiration, user_id, code) in [
        ("missing", None, None, 404),
        ("inner", None, None, 403),
        ("", Some("abc".into()), None, 406),
        ("", None, Some("other".into()), 406),
    ] {
        let properties = BasicProperties {
            expiration,
            user_id,
            ..BasicProperties::default()
        };
        client
            .send_message(publish(exchange, "q", false), properties, b"")
            .await;
        let refusal = client.refusal().await;
        assert_eq!((refusal.code, refusal.ids), (code, (60, 40)), "{refusal:?}");
    }
    assert_eq!(client.depth("q").await, 0);
}

#[tokio::test]
async fn an_unroutable_message_is_confirmed_and_if_mandatory_returned_first() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(confirm_select()).await;
    client.send(publish("amq.direct", "k", false)).await;
    assert_eq!(client.next().await.method, ack(1, false));
    client
        .send_message(
            publish("amq.direct", "k", true),
            BasicProperties::default(),
            b"back",
        )
        .await;
    let returned = client.next().await;
    let expected = AmqpMethod::BasicReturn {
        reply_code: 312,
        reply_text: "NO_ROUTE".into(),
        exchange: "amq.direct".into(),
        routing_key: "k".into(),
    };
    assert_eq!((returned.method, returned.body), (expected, "back".into()));
    assert_eq!(client.next().await.method, ack(2, false));
}

#[tokio::test]
async fn confirms_count_from_their_selection_and_cover_many_messages_at_once() {
    const MESSAGES: u64 = 40_000;
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["before"]).await;
    client.call(confirm_select()).await;
    client.put("q", &vec!["x"; MESSAGES as usize]).await;
    let (mut confirmed, mut frames) = (0, 0);
    while confirmed < MESSAGES {
        let method = client.next().await.method;
        let AmqpMethod::BasicAck {
            delivery_tag,
            multiple,
        } = method
        else {
            panic!("{method:?}");
        };
        assert!(delivery_tag > confirmed);
        assert_eq!(multiple, delivery_tag > confirmed + 1);
        (confirmed, frames) = (delivery_tag, frames + 1);
    }
    assert!(frames < MESSAGES / 10, "{frames} confirms");
    assert_eq!(stage.counts("q").await.ready, MESSAGES + 1);
}

#[tokio::test]
async fn a_full_queue_nacks_or_without_confirms_drops() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_tiny("q")).await;
    client.put("q", &["kept", "dropped"]).await;
    client.call(confirm_select()).await;
    client.put("q", &["refused"]).await;
    assert_eq!(client.next().await.method, nack(1, false));
    assert_eq!(client.depth("q").await, 1);
}

#[tokio::test]
async fn any_other_message_that_is_not_stored_is_nacked_or_closes_the_connection() {
    let stage = Stage::open().await;
    let mut confirming = stage.client_of_q().await;
    let mut plain = stage.client().await;
    confirming.call(confirm_select()).await;
    confirming.put("q", &["a"]).await;
    assert_eq!(confirming.next().await.method, ack(1, false));
    // Too much space to block publishers, too little for these messages.
    stage.leave_free(19 << 20);
    let large = "x".repeat(16 << 20);
    confirming.put("q", &[&large]).await;
    assert_eq!(confirming.next().await.method, nack(2, false));
    plain.put("q", &[&large]).await;
    assert_eq!(plain.refusal().await.code, 506);
}

#[tokio::test]
async fn a_connection_that_closes_for_a_full_disk_uses_up_no_attempt() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_limited("q", 0)).await;
    client.put("q", &["held"]).await;
    client.get("q", false).await.unwrap();
    stage.leave_free(19 << 20);
    client.put("q", &[&"x".repeat(16 << 20)]).await;
    assert_eq!(client.refusal().await.code, 506);
    stage.wait_for_counts("q", 1, 0).await;
}

#[tokio::test]
async fn a_message_too_large_for_its_topic_closes_the_channel_with_the_reason() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("s", "stream")).await;
    let (topic, limit): (_, usize) = (model::TopicName::new("s").unwrap(), 1 << 20);
    let set = [("max.message.bytes".to_owned(), limit.to_string())].into();
    let updated = (stage.broker).update_topic(&topic, set, Default::default(), false);
    updated.await.unwrap();
    // The second fits the limit only without its record's framing.
    for (bytes, reason) in [
        (2 * limit, "max.message.bytes of topic 's'"),
        (limit - 8, "the limit is"),
    ] {
        client.call(confirm_select()).await;
        client.put("s", &[&"x".repeat(bytes), "later"]).await;
        let refusal = client.refusal().await;
        assert!(
            refusal.code == 406 && refusal.text.contains(reason),
            "{refusal:?}"
        );
    }
}

#[tokio::test]
async fn a_routing_key_in_latin_1_is_bound_routed_and_delivered_as_it_is() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    let key = RoutingKey::from_bytes(b"gr\xfcn");
    let [mut binding, mut message] = [bind("q", "amq.direct", ""), publish("amq.direct", "", true)];
    for method in [&mut binding, &mut message] {
        if let AmqpMethod::QueueBind { routing_key, .. }
        | AmqpMethod::BasicPublish { routing_key, .. } = method
        {
            routing_key.clone_from(&key);
        }
    }
    client.call(binding).await;
    client.send(message).await;
    let got = client.get("q", true).await.unwrap().method;
    assert!(
        matches!(&got, AmqpMethod::BasicGetOk { routing_key, .. } if *routing_key == key),
        "{got:?}"
    );
}
