//! The limit of each consumer, and that of the channel.

use amqp_wire::AmqpMethod;

use crate::client::Client;
use crate::methods::{Flag, ack, cancel, consume, declare, declare_as, declare_typed, qos, text};
use crate::stage::Stage;

async fn receive(client: &mut Client, count: usize) {
    for _ in 0..count {
        client.next().await.delivery();
    }
}

#[tokio::test]
async fn a_later_limit_reaches_a_running_consumer() {
    for (queue, is_global) in [
        ("q", false),
        ("q", true),
        ("window", false),
        ("window", true),
    ] {
        let stage = Stage::open().await;
        let mut client = stage.client_of_q().await;
        client.call(declare_typed("t", "stream")).await;
        let over = [("x-strandline-topic", text("t"))];
        client
            .call(declare_as("window", &[Flag::Durable], &over))
            .await;
        client.call(consume(queue, "c")).await;
        client.call(qos(0, 2, is_global)).await;
        client.put(queue, &["x"; 10]).await;
        receive(&mut client, 2).await;
        stage.wait_for_counts(queue, 8, 2).await;
        client.call(qos(0, 5, is_global)).await;
        receive(&mut client, 3).await;
        stage.wait_for_counts(queue, 5, 5).await;
        client.call(qos(0, 1, is_global)).await;
        client.send(ack(4, true)).await;
        stage.wait_for_counts(queue, 5, 1).await;
        client.call(qos(0, 0, is_global)).await;
        receive(&mut client, 5).await;
    }
}

#[tokio::test]
async fn both_limits_hold_and_a_get_counts_for_neither() {
    let stage = Stage::open().await;
    let mut client = stage.client_of_q().await;
    client.put("q", &["x"; 10]).await;
    client.set_prefetch(2).await;
    client.call(qos(0, 3, true)).await;
    client.get("q", false).await.unwrap();
    for (tag, count) in [("a", 2), ("b", 1)] {
        client.call(consume("q", tag)).await;
        receive(&mut client, count).await;
    }
    client.call(cancel("a", false)).await;
    assert_eq!(client.depth("q").await, 6);
    client.send(ack(3, true)).await;
    receive(&mut client, 1).await;
    assert_eq!(client.depth("q").await, 5);
}

#[tokio::test]
async fn consumers_share_the_channels_limit_in_order_and_keep_nothing_from_other_workers() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client.call(qos(0, 2, true)).await;
    for queue in ["a", "b"] {
        client.call(declare(queue)).await;
        client.call(consume(queue, queue)).await;
    }
    let bodies = ["0", "1", "2", "3", "4"];
    client.put("a", &bodies).await;
    client.put("b", &bodies).await;
    let mut received = vec![client.next().await, client.next().await];
    let held = async || stage.counts("a").await.held + stage.counts("b").await.held;
    for tag in 1..=8 {
        if tag % 2 == 1 {
            crate::stage::eventually(async || held().await == 2).await;
        }
        client.round_trip().await;
        client.send(ack(tag, false)).await;
        received.push(client.next().await);
    }
    for queue in ["a", "b"] {
        let own = received.iter().filter(|one| {
            matches!(&one.method, AmqpMethod::BasicDeliver { consumer_tag, .. } if *consumer_tag == queue)
        });
        let own: Vec<_> = own
            .map(|one| (one.body.clone(), one.delivery().1))
            .collect();
        assert_eq!(own, bodies.map(|body| (body.into(), false)));
    }
}
