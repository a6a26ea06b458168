//! The rights that depend on what a queue or a message leads to.

use model::access::Operation::{Describe, Read, Write};
use model::access::ResourceType::Topic;
use rpc::v1;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::queue_client::QueueClient;

use super::{Client, FOUND, change, open_stage, rule, set_rules};
use crate::exchanges::{binding, published};
use crate::queues::{entry, list, of_q, window};
use crate::stage::{Stage, reason, reason_in};

/// A closed cluster with these queues, each bound to `amq.fanout`.
async fn closed_with(queues: Vec<v1::CreateQueueRequest>) -> Stage {
    let stage = open_stage(&[]).await;
    for queue in queues {
        let (vhost, binding) = (String::new(), binding("amq.fanout", &queue.name, ""));
        stage.create_queue(queue).await.unwrap();
        let mut exchanges = ExchangeClient::new(stage.channel.clone());
        exchanges
            .bind(v1::BindRequest { vhost, binding })
            .await
            .unwrap();
    }
    change(&stage, broker::AccessChange::SetClosed(true)).await;
    stage
}

async fn publish(client: &Client, exchange: &str, message: v1::PublishEntry) -> v1::PublishResult {
    let request = client.request(v1::PublishRequest {
        vhost: String::new(),
        exchange: exchange.to_owned(),
        messages: vec![message],
    });
    let answer = ExchangeClient::new(client.routes.clone())
        .publish(request)
        .await;
    answer.unwrap().into_inner().results.remove(0)
}

#[tokio::test]
async fn a_window_gives_no_access_to_its_topic() {
    let stage = closed_with(vec![window("q", FOUND)]).await;
    let mut rules = vec![
        rule(Read, Topic, "/queues/q"),
        rule(Write, Topic, "/queues/q"),
    ];
    set_rules(&stage, &rules).await;
    let app = Client::app(&stage);
    let mut api = QueueClient::new(app.routes.clone());
    let send = || app.request(of_q!(SendRequest, messages: vec![entry("v")]));
    assert_eq!(
        reason(api.take(app.request(of_q!(TakeRequest))).await),
        "NOT_ALLOWED"
    );
    assert_eq!(reason(api.send(send()).await), "NOT_ALLOWED");
    assert_eq!(
        reason_in(publish(&app, "", published("q")).await.error),
        "NOT_ALLOWED"
    );
    rules.extend([rule(Read, Topic, FOUND), rule(Write, Topic, FOUND)]);
    set_rules(&stage, &rules).await;
    api.take(app.request(of_q!(TakeRequest))).await.unwrap();
    api.send(send()).await.unwrap();
    assert_eq!(publish(&app, "", published("q")).await.error, None);
}

#[tokio::test]
async fn routes_and_bindings_name_only_what_the_caller_may_describe() {
    let stage = closed_with(
        ["q", "hidden"]
            .map(|name| list(name, Default::default()))
            .into(),
    )
    .await;
    let rules = [
        rule(Write, Topic, "/exchanges/amq.fanout"),
        rule(Describe, Topic, "/queues/q"),
    ];
    set_rules(&stage, &rules).await;
    let app = Client::app(&stage);
    let result = publish(&app, "amq.fanout", published("")).await;
    assert_eq!((result.routed, result.queues), (2, vec!["q".to_owned()]));
    let mut api = ExchangeClient::new(app.routes.clone());
    let listed = api
        .list_bindings(app.request(v1::ListBindingsRequest::default()))
        .await;
    assert_eq!(
        listed.unwrap().into_inner().bindings,
        [binding("amq.fanout", "q", "").unwrap()]
    );
    let explain = app.request(v1::ExplainRouteRequest {
        exchange: "amq.fanout".to_owned(),
        ..Default::default()
    });
    assert_eq!(
        api.explain_route(explain)
            .await
            .unwrap()
            .into_inner()
            .hops
            .len(),
        1
    );
    for name in ["hidden", "missing"] {
        assert_eq!(
            reason_in(publish(&app, "", published(name)).await.error),
            "NOT_ALLOWED"
        );
    }
    for (user, expected) in [("app", ""), ("boss", "INVALID_FIELD")] {
        let mut signed = published("");
        signed.properties.get_or_insert_default().user_id = Some(user.to_owned());
        assert_eq!(
            reason_in(publish(&app, "amq.fanout", signed).await.error),
            expected
        );
    }
}

#[tokio::test]
async fn a_stream_ends_when_its_right_goes_and_the_message_stays_unseen() {
    let stage = closed_with(vec![list("q", Default::default())]).await;
    set_rules(&stage, &[rule(Read, Topic, "/queues/q")]).await;
    let (app, admin) = (Client::app(&stage), Client::admin(&stage));
    let mut api = QueueClient::new(stage.routes.clone());
    let request = Some(v1::receive_request::Request::Start(of_q!(ReceiveStart)));
    let start = app.request(tokio_stream::once(v1::ReceiveRequest { request }));
    let mut responses = api.receive(start).await.unwrap().into_inner();
    set_rules(&stage, &[rule(Read, Topic, "elsewhere")]).await;
    api.send(admin.request(of_q!(SendRequest, messages: vec![entry("v")])))
        .await
        .unwrap();
    let ended = loop {
        match responses.message().await {
            Ok(response) => assert_eq!(response.unwrap().messages, []),
            Err(status) => break v1::Error::from_status(&status),
        }
    };
    assert_eq!(ended.reason, "NOT_ALLOWED");
    let take = admin.request(of_q!(TakeRequest, max_wait_ms: crate::queues::WAIT_MS));
    let taken = api.take(take).await.unwrap().into_inner().messages;
    assert_eq!((taken[0].attempt, taken[0].redelivered), (1, false));
}
