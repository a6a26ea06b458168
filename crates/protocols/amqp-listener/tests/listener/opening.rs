//! The handshake, heartbeats, channel numbers, and the ways in which a connection ends.

use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, FieldValue, FramePayload, PROTOCOL_HEADER};
use queue_service::TopologyChange;

use crate::client::FRAME_MAX;
use crate::methods::{
    Flag, close_channel, close_connection, consume, declare, declare_as, passive,
};
use crate::stage::{Stage, eventually};

const GUEST: &str = "\0guest\0guest";

#[tokio::test]
async fn another_protocol_header_gets_ours() {
    let stage = Stage::open().await;
    for header in [
        b"AMQP\x00\x01\x00\x00",
        b"AMQP\x01\x01\x00\x09",
        b"GET / HT",
    ] {
        let mut client = stage.connect().await;
        client.write(header).await;
        assert_eq!(client.rest().await, PROTOCOL_HEADER.to_vec());
    }
}

#[tokio::test]
async fn the_greeting_names_the_version_and_the_capabilities_that_clients_require() {
    let stage = Stage::open().await;
    let start = stage.connect().await.log_in("PLAIN", GUEST).await;
    let AmqpMethod::ConnectionStart {
        server_properties,
        mechanisms,
        ..
    } = start
    else {
        panic!("expected connection.start");
    };
    assert_eq!(mechanisms, "PLAIN AMQPLAIN ANONYMOUS");
    let found = ["product", "version", "strandline_version"]
        .map(|key| server_properties.get(key).unwrap().to_string());
    assert_eq!(found, ["Strandline", "4.2.0", env!("CARGO_PKG_VERSION")]);
    let Some(FieldValue::Table(capabilities)) = server_properties.get("capabilities") else {
        panic!("{server_properties:?}");
    };
    for name in ["publisher_confirms", "basic.nack", "direct_reply_to"] {
        assert_eq!(capabilities.get(name), Some(FieldValue::Bool(true)));
    }
}

#[tokio::test]
async fn connecting_does_not_switch_queues_on() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    assert_eq!(client.refused(passive("q")).await.code, 404);
    client.close().await;
    assert!(!stage.queues.queues_enabled());
}

#[tokio::test]
async fn an_unknown_vhost_or_limits_beyond_ours_are_not_allowed() {
    let stage = Stage::open().await;
    for (frame_max, channel_max, vhost, culprit) in [
        (FRAME_MAX, 1, "other", (10, 40)),
        (4095, 1, "/", (10, 31)),
        (FRAME_MAX + 1, 1, "/", (10, 31)),
        (0, 1, "/", (10, 31)),
        (FRAME_MAX, 2048, "/", (10, 31)),
        (FRAME_MAX, 0, "/", (10, 31)),
    ] {
        let mut client = stage.connect().await;
        client.log_in("PLAIN", GUEST).await;
        client.frame_max = frame_max;
        client.tune(channel_max, vhost).await;
        let refusal = client.refusal().await;
        assert_eq!((refusal.code, refusal.ids), (530, culprit), "{refusal:?}");
    }
}

#[tokio::test]
async fn the_smallest_frame_limit_of_the_specification_is_allowed() {
    let stage = Stage::open().await;
    let mut client = stage.connect().await;
    client.frame_max = 4096;
    let mut client = client.opened_as("guest", "guest").await;
    client.call(declare("q")).await;
    let body = "x".repeat(10_000);
    client.put("q", &[&body]).await;
    assert_eq!(client.get("q", true).await.unwrap().body, body);
}

#[tokio::test]
async fn frames_after_a_connection_close_are_dropped_without_a_reset() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.channel = 0;
    client.call(close_connection()).await;
    client.channel = 1;
    for _ in 0..20 {
        client.put("q", &["late"; 100]).await;
        tokio::task::yield_now().await;
    }
    assert!(client.rest().await.is_empty());
    assert_eq!(stage.counts("q").await.ready, 0);
}

#[tokio::test]
async fn vhosts_are_separate_and_deleting_one_closes_its_connections() {
    let stage = Stage::open().await;
    let _other = stage.client_of_q().await;
    let create = TopologyChange::CreateVhost("v".into());
    stage.queues.change_topology(create).await.unwrap();
    let mut client = stage.connect().await;
    client.log_in("PLAIN", GUEST).await;
    let mut client = client.opened("v").await;
    let refusal = client.refused(passive("q")).await;
    assert_eq!(refusal.text, "NOT_FOUND - no queue 'q' in vhost 'v'");
    let delete = TopologyChange::DeleteVhost("v".into());
    stage.queues.change_topology(delete).await.unwrap();
    assert_eq!(client.refusal().await.code, 320);
}

#[tokio::test]
async fn heartbeats_are_sent_and_a_client_that_misses_two_is_dropped() {
    let stage = Stage::open().await;
    let mut client = stage.connect().await;
    client.heartbeat = 1;
    let mut client = client.opened_as("guest", "guest").await;
    let opened = Instant::now();
    let mut last_sent = opened;
    // Any frame counts as a sign of life.
    while opened.elapsed() < Duration::from_secs(3) {
        assert_eq!(
            client.frame().await.unwrap().payload,
            FramePayload::Heartbeat
        );
        last_sent = Instant::now();
        client.round_trip().await;
    }
    while let Some(frame) = client.frame().await {
        assert_eq!(frame.payload, FramePayload::Heartbeat);
        assert!(last_sent.elapsed() < Duration::from_secs(10));
    }
    assert!(last_sent.elapsed() >= Duration::from_secs(2));
}

#[tokio::test]
async fn a_channel_must_be_opened_exactly_once_and_within_the_limit() {
    let stage = Stage::open().await;
    for (channel, method, code) in [
        (2, declare("q"), 504),
        (0, declare("q"), 504),
        (1, AmqpMethod::ChannelOpen, 504),
        (2048, AmqpMethod::ChannelOpen, 530),
    ] {
        let mut client = stage.client().await;
        client.channel = channel;
        let refusal = client.refused(method).await;
        assert_eq!((refusal.code, refusal.closes_connection), (code, true));
    }
}

#[tokio::test]
async fn a_closed_channel_drops_all_until_its_close_ok_and_others_go_on() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.send(passive("missing")).await;
    assert_eq!(client.next().await.method.name(), "channel.close");
    client.put("q", &["dropped"]).await;
    client.send(declare("dropped")).await;
    client.open_channel(2).await;
    assert_eq!(client.depth("q").await, 0);
    assert_eq!(client.refused(passive("dropped")).await.code, 404);
    client.channel = 1;
    // The client's own close has crossed the broker's.
    assert_eq!(
        client.call(close_channel()).await,
        AmqpMethod::ChannelCloseOk
    );
    client.send(AmqpMethod::ChannelCloseOk).await;
    client.open_channel(1).await;
}

#[tokio::test]
async fn close_ok_follows_the_stored_messages_and_the_deletion_of_exclusive_queues() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client
        .call(declare_as("mine", &[Flag::Exclusive], &[]))
        .await;
    client.put("q", &["x"; 1000]).await;
    client.close().await;
    assert!(stage.queues.topology(|all| all.queue("/", "mine").is_err()));
    assert_eq!(stage.counts("q").await.ready, 1000);
}

#[tokio::test]
async fn a_lost_connection_still_publishes_and_loses_its_exclusive_queues() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client
        .call(declare_as("mine", &[Flag::Exclusive], &[]))
        .await;
    client.put("q", &["x"; 1000]).await;
    drop(client);
    stage.wait_for_counts("q", 1000, 0).await;
    eventually(async || stage.queues.topology(|all| all.queue("/", "mine").is_err())).await;
}

#[tokio::test]
async fn an_operator_or_a_shutdown_forces_connections_to_close() {
    let stage = Stage::open().await;
    let mut first = stage.client().await;
    let (number, details) = stage.queues.queue_connections().remove(0);
    assert_eq!((&*details.user, &*details.vhost), ("guest", "/"));
    assert!(stage.queues.close_queue_connection(number, "enough"));
    assert_eq!(first.refusal().await.text, "CONNECTION_FORCED - enough");
    let mut second = stage.client_of_q().await;
    second.put("q", &["a"]).await;
    second.call(consume("q", "c")).await;
    second.next().await.delivery();
    stage.stop.send_replace(true);
    assert_eq!(second.refusal().await.code, 320);
    assert_eq!(stage.counts("q").await.ready, 1);
}
