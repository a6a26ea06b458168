//! The memory of all connections together.

use std::time::Duration;

use amqp_listener::AmqpMemory;
use amqp_wire::AmqpMethod;

use crate::methods::{consume, consume_as, declare, get};
use crate::stage::{Stage, eventually};

async fn with_channel_memory(bytes: usize) -> (Stage, AmqpMemory) {
    let memory = AmqpMemory::new(bytes);
    let stage = Stage::open_with(|settings| settings.channels = memory.clone()).await;
    (stage, memory)
}

#[tokio::test]
async fn the_channels_of_all_connections_are_limited_together() {
    let (stage, memory) = with_channel_memory(10 << 10).await;
    let (first, mut second) = (stage.client().await, stage.client().await);
    second.channel = 2;
    let refusal = second.refused(AmqpMethod::ChannelOpen).await;
    assert_eq!(refusal.code, 506);
    assert!(
        refusal.text.ends_with("raise request_bytes_max"),
        "{}",
        refusal.text
    );
    drop((first, second));
    eventually(async || memory.used() == 0).await;
}

#[tokio::test]
async fn the_consumers_of_all_connections_are_limited_together() {
    let (stage, memory) = with_channel_memory(14 << 10).await;
    let (mut first, mut second) = (stage.client_of_q().await, stage.client().await);
    first.call(consume("q", "c")).await;
    assert_eq!(second.refused(consume("q", "c")).await.code, 506);
    drop((first, second));
    eventually(async || memory.used() == 0).await;
}

#[tokio::test]
async fn a_channel_that_holds_many_deliveries_gets_no_more_while_memory_is_used_up() {
    let memory = AmqpMemory::new(64 << 10);
    let stage = Stage::open_with(|settings| settings.in_flight = memory.clone()).await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["x"; 1_100]).await;
    client.reopen().await;
    client.call(consume("q", "c")).await;
    for _ in 0..1_000 {
        client.next().await.delivery();
    }
    client.send(get("q", false)).await;
    let refusal = loop {
        if let AmqpMethod::ChannelClose { reply_text, .. } = client.next().await.method {
            break reply_text;
        }
    };
    assert!(refusal.contains("acknowledge some first"), "{refusal}");
}

#[tokio::test]
async fn clients_that_do_not_read_make_way_once_the_output_memory_is_used_up() {
    let memory = AmqpMemory::new(1 << 20);
    let stage = Stage::open_with(|settings| {
        settings.output = memory.clone();
        settings.stall_max = Duration::from_secs(12);
    })
    .await;
    let (mut idle, mut other) = (stage.client_of_q().await, stage.client().await);
    other.call(declare("p")).await;
    other.put("p", &["small"]).await;
    other.put("q", &[&"x".repeat(16 << 20)]).await;
    stage.wait_for_counts("q", 1, 0).await;
    idle.send(consume_as("q", "c", false, false, &[])).await;
    eventually(async || memory.is_used_up()).await;
    assert_eq!(other.get("p", true).await.unwrap().body, "small");
    assert!(!memory.is_used_up());
    stage.wait_for_counts("q", 1, 0).await;
}
