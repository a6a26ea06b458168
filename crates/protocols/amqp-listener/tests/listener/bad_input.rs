//! Frames that break the protocol close their connection, and nothing else.

use amqp_wire::{AmqpMethod, FramePayload};

use crate::methods::{declare, publish, qos};
use crate::stage::Stage;

const METHOD: u8 = 1;
const HEADER: u8 = 2;
const BODY: u8 = 3;
const HEARTBEAT: u8 = 8;

#[tokio::test]
async fn a_frame_may_exceed_frame_max_by_eight_bytes() {
    let stage = Stage::open().await;
    for (payload, is_taken) in [(8192, true), (8193, false)] {
        let mut client = stage.connect().await;
        client.frame_max = 8192;
        let mut client = client.opened_as("guest", "guest").await;
        client.call(declare("q")).await;
        client.send_alone(publish("", "q", false)).await;
        client.send_header(60, payload as u64).await;
        client.send_frame(BODY, &vec![7; payload]).await;
        match is_taken {
            true => assert_eq!(client.get("q", true).await.unwrap().body.len(), payload),
            false => assert_eq!(client.refusal().await.code, 501),
        }
    }
}

#[tokio::test]
async fn malformed_and_misplaced_frames_get_their_codes() {
    let stage = Stage::open().await;
    let header = [0, 60, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0];
    let cases: [(&str, u16, u8, &[u8], u16); 9] = [
        ("heartbeat on a channel", 1, HEARTBEAT, &[], 505),
        ("header without a method", 1, HEADER, &header, 505),
        ("body without a method", 1, BODY, &[1], 505),
        ("content on channel 0", 0, BODY, &[1], 505),
        ("unknown frame type", 1, 0, &[], 501),
        ("truncated method", 1, METHOD, &[0, 50, 0, 10, 0], 501),
        (
            "name that is no UTF-8",
            1,
            METHOD,
            &[0, 50, 0, 30, 0, 0, 1, 255, 0],
            501,
        ),
        ("unknown method", 1, METHOD, &[0, 50, 0, 99], 540),
        ("a broker's method", 1, METHOD, &[0, 50, 0, 21], 503),
    ];
    for (what, channel, kind, payload, code) in cases {
        let mut client = stage.client().await;
        client.channel = channel;
        client.send_frame(kind, payload).await;
        let refusal = client.refusal().await;
        assert_eq!(
            (refusal.code, refusal.closes_connection),
            (code, true),
            "{what}"
        );
    }
    stage.client_of_q().await.close().await;
}

#[tokio::test]
async fn content_must_follow_its_method_in_order_and_in_the_announced_size() {
    let stage = Stage::open().await;
    let select: &[u8] = &[0, 90, 0, 10];
    let unknown_property: &[u8] = &[0, 60, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];
    for (header_class, kind, payload, code) in [
        (None, METHOD, select, 505),
        (None, BODY, select, 505),
        (None, HEADER, unknown_property, 501),
        (Some(50), BODY, select, 505),
        (Some(60), METHOD, select, 505),
        (Some(60), BODY, select, 501),
    ] {
        let mut client = stage.client().await;
        client.send_alone(publish("", "q", false)).await;
        if let Some(class) = header_class {
            client.send_header(class, 3).await;
        }
        client.send_frame(kind, payload).await;
        assert_eq!(client.refusal().await.code, code, "{header_class:?} {kind}");
    }
}

#[tokio::test]
async fn a_bad_frame_end_closes_the_socket_after_the_reason() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.write(&[HEARTBEAT, 0, 0, 0, 0, 0, 0, 0]).await;
    assert_eq!(client.refusal().await.code, 501);
    assert_eq!(
        client.frame().await.map(|frame| frame.payload),
        None::<FramePayload>
    );
}

#[tokio::test]
async fn what_rabbitmq_does_not_implement_closes_the_connection() {
    let stage = Stage::open().await;
    let immediate = AmqpMethod::BasicPublish {
        exchange: "".into(),
        routing_key: "q".into(),
        mandatory: false,
        immediate: true,
    };
    for method in [
        immediate,
        qos(1, 0, false),
        AmqpMethod::ChannelFlow { active: false },
        AmqpMethod::BasicRecover { requeue: false },
    ] {
        let ids = method.ids();
        let refusal = stage.client().await.refused(method).await;
        assert_eq!(
            (refusal.code, refusal.ids, refusal.closes_connection),
            (540, ids, true)
        );
    }
}

#[tokio::test]
async fn a_client_that_has_not_logged_in_may_send_only_small_frames() {
    let stage = Stage::open().await;
    let mut client = stage.connect().await;
    client.log_in("PLAIN", vec![0_u8; 9000]).await;
    assert_eq!(client.refusal().await.code, 501);
}
