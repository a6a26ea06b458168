//! Direct reply-to.

use amqp_wire::{AmqpMethod, BasicProperties};

use crate::methods::{cancel, consume, consume_as, passive, publish};
use crate::stage::Stage;

const REPLY_QUEUE: &str = "amq.rabbitmq.reply-to";

fn consume_replies(tag: &str) -> AmqpMethod {
    consume_as(REPLY_QUEUE, tag, true, false, &[])
}

fn request() -> BasicProperties {
    BasicProperties {
        reply_to: Some(REPLY_QUEUE.into()),
        ..BasicProperties::default()
    }
}

#[tokio::test]
async fn a_reply_reaches_the_requester_only_by_its_whole_address() {
    let stage = Stage::open().await;
    let (mut requester, mut server) = (stage.client_of_q().await, stage.client().await);
    requester.call(consume_replies("r")).await;
    requester
        .send_message(publish("", "q", false), request(), b"")
        .await;
    server.call(consume("q", "c")).await;
    let address = server.next().await.properties.reply_to.unwrap();
    let address = str::from_utf8(&address).unwrap();
    let guessed = format!("{}xxxxx", &address[..address.len() - 5]);
    server.put(&guessed, &["forged"]).await;
    server.put(address, &["answer"]).await;
    assert_eq!(requester.next().await.body, "answer");
    server.call(passive(address)).await;
    assert_eq!(server.refused(passive(&guessed)).await.code, 404);
    requester.call(cancel("r", false)).await;
    server.send(publish("", address, true)).await;
    assert_eq!(server.next().await.method.name(), "basic.return");
}

#[tokio::test]
async fn a_request_needs_one_reply_consumer_without_acknowledgements() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    client
        .send_message(publish("", "q", false), request(), b"")
        .await;
    assert_eq!(client.refusal().await.code, 406);
    assert_eq!(client.refused(consume(REPLY_QUEUE, "r")).await.code, 406);
    client.call(consume_replies("first")).await;
    assert_eq!(client.refused(consume_replies("second")).await.code, 406);
}

#[tokio::test]
async fn a_reply_counts_against_the_budget_until_it_is_written() {
    let stage = Stage::open().await;
    let (mut requester, mut server) = (stage.client_of_q().await, stage.client().await);
    requester.call(consume_replies("r")).await;
    requester
        .send_message(publish("", "q", false), request(), b"")
        .await;
    server.call(consume("q", "c")).await;
    let address = server.next().await.properties.reply_to.unwrap();
    let reply = publish("", str::from_utf8(&address).unwrap(), true);
    let (plain, body) = (BasicProperties::default, vec![0; 12 << 20]);
    server.send_message(reply.clone(), plain(), &body).await;
    server.round_trip().await;
    server.send_message(reply.clone(), plain(), &body).await;
    assert_eq!(server.next().await.method.name(), "basic.return");
    assert_eq!(requester.next().await.body.len(), body.len());
    server.send_message(reply, plain(), &body).await;
    assert_eq!(requester.next().await.body.len(), body.len());
}
