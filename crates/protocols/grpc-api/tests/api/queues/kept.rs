//! What a queue keeps under its defaults: held messages, dead letters, and large messages.

use broker_fixture::eventually;
use rpc::v1;
use rpc::v1::amqp_value::Kind;

use super::{amqp, list, of_q, texts};
use crate::stage::{Stage, reason};

async fn reject(stage: &Stage, taken: Vec<v1::LeasedMessage>) {
    let leases = taken.into_iter().map(|it| it.lease).collect();
    let request = of_q!(RejectRequest, leases: leases);
    stage.queues().reject(request).await.unwrap();
}

#[tokio::test]
async fn a_queue_with_a_held_message_or_a_dead_letter_is_not_empty() {
    let stage = Stage::with_queue(Default::default()).await;
    let (mut api, if_empty) = (stage.queues(), of_q!(DeleteQueueRequest, if_empty: true));
    stage.send_values(&["a"]).await;
    let taken = stage.take(1).await;
    let refusal = api.delete_queue(if_empty.clone()).await.unwrap_err();
    assert!(refusal.message().contains("1 held and 0 dead"), "{refusal}");
    reject(&stage, taken).await;
    assert_eq!(
        reason(api.delete_queue(if_empty.clone()).await),
        "STILL_IN_USE"
    );
    let all = of_q!(DeleteDeadLettersRequest, all: true);
    api.delete_dead_letters(all).await.unwrap();
    // From this format on, the queue's log checks the condition too.
    stage.broker.require_format(15).await.unwrap();
    api.delete_queue(if_empty.clone()).await.unwrap();
    assert_eq!(reason(api.delete_queue(if_empty).await), "UNKNOWN_QUEUE");
}

#[tokio::test]
async fn a_dead_letter_waits_for_its_route_even_if_every_default_is_overridden() {
    let stage = Stage::with_queue(v1::QueueOptions {
        attempts: Some(2),
        backoff_ms: Some(1),
        backoff_max_ms: Some(1),
        dead_letter_exchange: Some(String::new()),
        dead_letter_routing_key: Some("later".to_owned()),
        ..Default::default()
    })
    .await;
    stage.send_values(&["a"]).await;
    reject(&stage, stage.take(1).await).await;
    // A deletion first waits for the forwarder.
    let if_empty = of_q!(DeleteQueueRequest, if_empty: true);
    assert_eq!(
        reason(stage.queues().delete_queue(if_empty).await),
        "STILL_IN_USE"
    );
    stage
        .create_queue(list("later", Default::default()))
        .await
        .unwrap();
    let take = v1::TakeRequest {
        queue: "later".to_owned(),
        max_messages: 1,
        max_wait_ms: super::WAIT_MS,
        ..Default::default()
    };
    let taken = stage.queues().take(take).await.unwrap().into_inner();
    assert_eq!(texts(&taken.messages), ["a"]);
    eventually("it leaves", async || stage.counts().await.dead == 0).await;
}

#[tokio::test]
async fn a_redrive_fills_a_queue_to_its_limit_and_says_that_letters_stay() {
    let stage = Stage::with_queue(v1::QueueOptions {
        max_length: Some(2),
        ..Default::default()
    })
    .await;
    stage.send_values(&["a", "b", "c", "d", "e"]).await;
    stage.take(2).await;
    let (mut api, all) = (stage.queues(), of_q!(RedriveRequest, all: true));
    let refusal = api.redrive(all.clone()).await.unwrap_err();
    assert!(refusal.message().contains("redrove 2 of"), "{refusal}");
    assert_eq!(reason(api.redrive(all.clone()).await), "QUEUE_FULL");
    assert_eq!(texts(&stage.take(9).await), ["a", "b"]);
    assert_eq!(api.redrive(all).await.unwrap().into_inner().messages, 1);
}

#[tokio::test]
async fn a_stream_takes_a_large_message_and_a_consumer_timeout() {
    let stage = Stage::open().await;
    let arguments = [
        ("x-queue-type", Kind::Text("stream".to_owned())),
        ("x-consumer-timeout", Kind::Integer(60_000)),
    ];
    let stream = v1::CreateQueueRequest {
        arguments: arguments
            .map(|(key, kind)| (key.to_owned(), amqp(kind)))
            .into(),
        ..list("q", Default::default())
    };
    stage.create_queue(stream).await.unwrap();
    stage.send_values(&[&"x".repeat(2_000_000)]).await;
}

#[tokio::test]
async fn a_refused_value_is_explained_without_the_terms_of_rabbitmq() {
    let options = v1::QueueOptions {
        message_ttl_ms: Some(691_200_000_000),
        ..Default::default()
    };
    let refusal = Stage::open()
        .await
        .create_queue(list("q", options))
        .await
        .unwrap_err();
    assert!(refusal.message().contains("to 10 years"), "{refusal}");
}
