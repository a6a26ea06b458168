//! Limits of size, memory, time and rate.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use amqp_wire::{AmqpMethod, BasicProperties, PROTOCOL_HEADER};
use broker::{ByteBudget, RequestMemoryPool};
use model::access::QuotaKey;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::methods::{consume_as, declare, declare_typed, publish};
use crate::stage::{PATIENCE, Stage, eventually};

#[tokio::test]
async fn a_body_above_the_limit_closes_the_channel_before_it_arrives() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    for bytes in [(16 << 20) + 1, u64::MAX] {
        client.send_alone(publish("", "q", false)).await;
        client.send_header(60, bytes).await;
        client.send_frame(3, b"the start").await;
        let refusal = client.refusal().await;
        assert_eq!((refusal.code, refusal.closes_connection), (406, false));
    }
}

#[tokio::test]
async fn a_transaction_is_limited_by_itself_and_with_all_others() {
    let (large, budget) = ("x".repeat(9 << 20), ByteBudget::new(12 << 20));
    let stage = Stage::open_with(|settings| settings.uncommitted = budget.clone()).await;
    let (mut first, mut second) = (stage.client_of_q().await, stage.client().await);
    for client in [&mut first, &mut second] {
        client.call(AmqpMethod::TxSelect).await;
    }
    first.put("q", &[&large]).await;
    first.round_trip().await;
    second.put("q", &[&large]).await;
    assert_eq!(second.refusal().await.code, 506);
    first.put("q", &[&large]).await;
    assert_eq!(first.refusal().await.code, 406);
    assert_eq!(budget.held(), 0);
}

#[tokio::test]
async fn only_received_bytes_take_memory_and_a_stalled_message_gives_it_up() {
    let pool = RequestMemoryPool::new(1 << 20, 2 << 20);
    let stage = Stage::open_with(|settings| {
        settings.arriving = pool.clone();
        settings.stall_max = Duration::from_secs(6);
    })
    .await;
    let (mut stalling, mut other) = (stage.client_of_q().await, stage.client().await);
    stalling.send_alone(publish("", "q", false)).await;
    stalling.send_header(60, 16 << 20).await;
    stalling.open_channel(2).await;
    assert!(pool.arrive().try_grow(1 << 20));
    let mut taken = pool.arrive();
    assert!(taken.try_grow(1 << 20));
    stalling.channel = 1;
    stalling.send_frame(3, &vec![0; 100_000]).await;
    eventually(async || pool.is_short()).await;
    let body = vec![0; 500_000];
    other
        .send_message(publish("", "q", false), BasicProperties::default(), &body)
        .await;
    assert_eq!(other.depth("q").await, 1);
    assert_eq!(stalling.rest().await, "");
}

#[tokio::test]
async fn a_consumer_that_does_not_read_keeps_its_unwritten_messages_in_the_queue() {
    const MESSAGES: u64 = 600;
    let stage = Stage::open().await;
    let (mut slow, mut other) = (stage.client_of_q().await, stage.client().await);
    let body = "x".repeat(100_000);
    other
        .put("q", &vec![body.as_str(); MESSAGES as usize])
        .await;
    other.reopen().await;
    slow.call(consume_as("q", "c", true, false, &[])).await;
    eventually(async || stage.counts("q").await.accepted_total > 0).await;
    other.call(declare("unaffected")).await;
    drop(slow);
    eventually(async || stage.counts("q").await.held == 0).await;
    let counts = stage.counts("q").await;
    assert_eq!(counts.ready + counts.accepted_total, MESSAGES);
    assert!(counts.ready > MESSAGES / 2, "{counts:?}");
    assert!(!other.get("q", true).await.unwrap().delivery().1);
}

#[tokio::test]
async fn a_full_disk_blocks_publishers_but_not_consumers() {
    let stage = Stage::open().await;
    let (mut publisher, mut consumer) = (stage.client_of_q().await, stage.client().await);
    publisher.put("q", &["before"]).await;
    assert_eq!(publisher.depth("q").await, 1);
    stage.leave_free(7 << 20);
    eventually(async || stage.queues.queues_blocked().is_some()).await;
    publisher.put("q", &["after"]).await;
    assert_eq!(publisher.next().await.method.name(), "connection.blocked");
    assert_eq!(consumer.get("q", true).await.unwrap().body, "before");
    assert_eq!(consumer.depth("q").await, 0);
    stage.leave_free(1 << 30);
    assert_eq!(
        publisher.next().await.method,
        AmqpMethod::ConnectionUnblocked
    );
    assert_eq!(publisher.depth("q").await, 1);
}

#[tokio::test]
async fn a_client_over_its_quota_is_paused() {
    for key in [QuotaKey::ProduceBytes, QuotaKey::FetchBytes] {
        let stage = Stage::open().await;
        let mut client = stage.client_of_q().await;
        stage.set_quota(key, 100_000.0).await;
        let body = "x".repeat(100_000);
        // The first messages may fit a burst allowance.
        let paused = async {
            for _ in 0..30 {
                let began = Instant::now();
                client.put("q", &[&body]).await;
                client.get("q", true).await.unwrap();
                if began.elapsed() > Duration::from_millis(700) {
                    return true;
                }
            }
            false
        };
        assert!(timeout(PATIENCE, paused).await.unwrap(), "{key:?}");
    }
}

#[tokio::test]
async fn a_new_connection_waits_for_the_debt_of_the_previous_one() {
    let stage = Stage::open().await;
    let mut first = stage.client_of_q().await;
    stage.set_quota(QuotaKey::ProduceBytes, 10_000.0).await;
    let began = Instant::now();
    first.put("q", &[&"x".repeat(25_000)]).await;
    stage.wait_for_counts("q", 1, 0).await;
    let mut second = stage.client().await;
    second.put("q", &["y"]).await;
    stage.wait_for_counts("q", 2, 0).await;
    assert!(began.elapsed() >= Duration::from_millis(1_400));
}

#[tokio::test]
async fn a_new_channel_waits_for_the_fetch_debt_of_the_previous_one() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.put("q", &[&"x".repeat(25_000), "y"]).await;
    stage.wait_for_counts("q", 2, 0).await;
    stage.set_quota(QuotaKey::FetchBytes, 10_000.0).await;
    let began = Instant::now();
    client.get("q", true).await.unwrap();
    client.reopen().await;
    client.get("q", true).await.unwrap();
    assert!(began.elapsed() >= Duration::from_millis(1_400));
}

#[tokio::test]
#[ignore = "long"]
async fn a_connection_has_at_most_ten_thousand_consumers() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    for channel in 2..=101 {
        client.open_channel(channel).await;
    }
    for tag in 0..100 {
        for channel in 2..=101 {
            client.channel = channel;
            client
                .send(consume_as("q", &tag.to_string(), true, false, &[]))
                .await;
        }
        for _ in 2..=101 {
            assert_eq!(client.next().await.method.name(), "basic.consume-ok");
        }
    }
    let refusal = client
        .refused(consume_as("q", "one more", true, false, &[]))
        .await;
    assert_eq!(refusal.code, 530);
}

#[tokio::test]
async fn the_stream_filters_of_a_connection_are_limited_in_bytes() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(declare_typed("s", "stream")).await;
    client.set_prefetch(1).await;
    // Each counts as 100 consumers.
    let filter = [("x-stream-filter", "x".repeat(99 << 10).into())];
    let filtering = |tag: u32| consume_as("s", &tag.to_string(), false, false, &filter);
    for tag in 0..100 {
        client.call(filtering(tag)).await;
    }
    assert_eq!(client.refused(filtering(100)).await.code, 530);
}

#[tokio::test]
async fn a_handshake_must_complete_in_time() {
    let stage = Stage::open_with(|settings| settings.stall_max = Duration::from_millis(200)).await;
    let mut client = stage.connect().await;
    client.write(b"AMQP").await;
    assert_eq!(client.rest().await, "");
}

#[tokio::test]
async fn endless_heartbeats_do_not_prolong_a_handshake() {
    let stage = Stage::open_with(|settings| settings.stall_max = Duration::from_millis(200)).await;
    let address = stage.address;
    let is_closed = spawn_blocking(move || {
        let heartbeats = [8_u8, 0, 0, 0, 0, 0, 0, 206].repeat(1 << 17);
        let (mut stream, began) = (TcpStream::connect(address).unwrap(), Instant::now());
        stream.write_all(&PROTOCOL_HEADER).unwrap();
        while began.elapsed() < PATIENCE {
            if stream.write_all(&heartbeats).is_err() {
                return true;
            }
        }
        false
    });
    assert!(is_closed.await.unwrap());
}

#[tokio::test]
async fn a_client_that_sends_but_does_not_read_loses_its_deliveries() {
    let stage = Stage::open_with(|settings| settings.stall_max = Duration::from_secs(2)).await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["a"]).await;
    client.get("q", false).await.unwrap();
    let body = vec![0; 12 << 20];
    // The first return is being written, the second fills the output, and the third waits.
    for _ in 0..3 {
        let returned = publish("", "missing", true);
        client
            .send_message(returned, BasicProperties::default(), &body)
            .await;
    }
    stage.wait_for_counts("q", 1, 0).await;
}
