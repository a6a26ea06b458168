//! The service `Exchange`.

use queue_service::{QueueConnectionDetails, QueueConnectionEvent};
use rpc::v1;
use rpc::v1::amqp_value::Kind;
use rpc::v1::exchange_client::ExchangeClient;
use tonic::Status;
use tonic::transport::Channel;

use crate::queues::{amqp, list, texts};
use crate::stage::{Stage, reason, reason_in};

fn api(stage: &Stage) -> ExchangeClient<Channel> {
    ExchangeClient::new(stage.channel.clone())
}

pub(crate) fn exchange(name: &str, kind: &str) -> v1::CreateExchangeRequest {
    v1::CreateExchangeRequest {
        vhost: String::new(),
        exchange: Some(v1::ExchangeInfo {
            name: name.to_owned(),
            r#type: kind.to_owned(),
            ..Default::default()
        }),
    }
}

pub(crate) fn binding(source: &str, queue: &str, key: &str) -> Option<v1::BindingInfo> {
    Some(v1::BindingInfo {
        source: source.to_owned(),
        destination: Some(v1::Destination {
            name: queue.to_owned(),
            is_exchange: false,
        }),
        key: key.to_owned(),
        ..Default::default()
    })
}

pub(crate) fn published(key: &str) -> v1::PublishEntry {
    v1::PublishEntry {
        routing_key: key.to_owned(),
        properties: None,
        body: "body".into(),
    }
}

async fn bind(stage: &Stage, binding: Option<v1::BindingInfo>) -> Result<bool, Status> {
    let vhost = String::new();
    let bound = api(stage).bind(v1::BindRequest { vhost, binding }).await;
    Ok(bound?.into_inner().created)
}

async fn publish(
    stage: &Stage,
    exchange: &str,
    messages: Vec<v1::PublishEntry>,
) -> Result<Vec<v1::PublishResult>, Status> {
    let request = v1::PublishRequest {
        vhost: String::new(),
        exchange: exchange.to_owned(),
        messages,
    };
    Ok(api(stage).publish(request).await?.into_inner().results)
}

/// The queue `q`, bound to the topic exchange `events` by `order.*`.
async fn bound_stage() -> Stage {
    let stage = Stage::with_queue(Default::default()).await;
    api(&stage)
        .create_exchange(exchange("events", "topic"))
        .await
        .unwrap();
    assert!(
        bind(&stage, binding("events", "q", "order.*"))
            .await
            .unwrap()
    );
    stage
}

#[tokio::test]
async fn a_published_message_arrives_with_its_envelope() {
    let stage = bound_stage().await;
    let properties = v1::AmqpProperties {
        content_type: Some("text/plain".to_owned()),
        headers: [("tries".to_owned(), amqp(Kind::Integer(3)))].into(),
        ..Default::default()
    };
    let with = |properties| v1::PublishEntry {
        properties: Some(properties),
        ..published("order.new")
    };
    let expiring = v1::AmqpProperties {
        expiration: Some("soon".to_owned()),
        ..Default::default()
    };
    let messages = vec![with(properties.clone()), published("other"), with(expiring)];
    let results = publish(&stage, "events", messages).await.unwrap();
    let shown = results
        .into_iter()
        .map(|one| (one.routed, one.queues.concat(), reason_in(one.error)));
    let expected = [(1, "q", ""), (0, "", ""), (0, "", "INVALID_AMQP_ARGUMENT")];
    let expected =
        expected.map(|(routed, queues, reason)| (routed, queues.to_owned(), reason.to_owned()));
    assert_eq!(shown.collect::<Vec<_>>(), expected);

    let mut taken = stage.take(9).await;
    assert_eq!(texts(&taken), ["body"]);
    let message = taken.remove(0).message.unwrap();
    let envelope = v1::AmqpEnvelope {
        exchange: "events".to_owned(),
        routing_key: "order.new".to_owned(),
        properties: Some(properties),
    };
    assert_eq!(message.amqp, Some(envelope));
    assert!(
        message
            .record
            .unwrap()
            .headers
            .iter()
            .all(|header| header.key != "amqp")
    );
    assert_eq!(
        reason(publish(&stage, "missing", vec![published("")]).await),
        "UNKNOWN_EXCHANGE"
    );
    assert_eq!(
        publish(&stage, "", vec![published("q")]).await.unwrap()[0].queues,
        ["q"]
    );
}

#[tokio::test]
async fn explaining_a_route_publishes_nothing_and_follows_an_unbind() {
    let stage = bound_stage().await;
    let request = v1::ExplainRouteRequest {
        exchange: "events".to_owned(),
        routing_key: "order.new".to_owned(),
        ..Default::default()
    };
    let mut api = api(&stage);
    let hops = api
        .explain_route(request.clone())
        .await
        .unwrap()
        .into_inner()
        .hops;
    assert_eq!((hops.len(), &*hops[0].key), (1, "order.*"));
    assert_eq!(hops[0].destination.as_ref().unwrap().name, "q");
    assert_eq!(stage.counts().await.ready, 0);
    for expected in [true, false] {
        let (vhost, binding) = (String::new(), binding("events", "q", "order.*"));
        let unbound = api.unbind(v1::UnbindRequest { vhost, binding }).await;
        assert_eq!(unbound.unwrap().into_inner().removed, expected);
    }
    assert_eq!(
        api.explain_route(request).await.unwrap().into_inner().hops,
        []
    );
}

#[tokio::test]
async fn exchanges_are_created_described_listed_and_deleted() {
    let stage = bound_stage().await;
    let mut api = api(&stage);
    let again = api.create_exchange(exchange("events", "topic")).await;
    assert!(!again.unwrap().into_inner().created);
    for (name, kind, expected) in [
        ("events", "fanout", "DECLARED_DIFFERENTLY"),
        ("new", "magic", "INVALID_FIELD"),
        ("amq.new", "", "RESERVED_NAME"),
    ] {
        assert_eq!(
            reason(api.create_exchange(exchange(name, kind)).await),
            expected
        );
    }
    assert_eq!(
        reason(bind(&stage, binding("events", "missing", "")).await),
        "UNKNOWN_QUEUE"
    );
    let (vhost, exchange) = (String::new(), "events".to_owned());
    let described = api
        .describe_exchange(v1::DescribeExchangeRequest { vhost, exchange })
        .await;
    let described = described.unwrap().into_inner();
    assert_eq!(described.exchange.unwrap().r#type, "topic");
    assert_eq!(
        described.bindings,
        [binding("events", "q", "order.*").unwrap()]
    );

    let mut request = v1::ListExchangesRequest {
        page_size: 1,
        ..Default::default()
    };
    let mut names = Vec::new();
    while names.is_empty() || !request.page_token.is_empty() {
        let page = api
            .list_exchanges(request.clone())
            .await
            .unwrap()
            .into_inner();
        names.extend(page.exchanges.into_iter().map(|one| one.name));
        request.page_token = page.next_page_token;
    }
    assert_eq!(
        (&*names[0], &*names[1], &*names[names.len() - 1]),
        ("", "amq.direct", "events")
    );

    let delete = |if_unused| v1::DeleteExchangeRequest {
        vhost: String::new(),
        exchange: "events".to_owned(),
        if_unused,
    };
    assert_eq!(
        reason(api.delete_exchange(delete(true)).await),
        "STILL_IN_USE"
    );
    api.delete_exchange(delete(false)).await.unwrap();
    assert_eq!(
        reason(api.delete_exchange(delete(false)).await),
        "UNKNOWN_EXCHANGE"
    );
}

#[tokio::test]
async fn pages_of_bindings_continue_within_and_across_exchanges() {
    let stage = bound_stage().await;
    for key in ["a", "b", "c", "d", "e"] {
        bind(&stage, binding("amq.direct", "q", key)).await.unwrap();
    }
    let to_q = binding("", "q", "").unwrap().destination;
    for destination in [None, to_q] {
        let mut request = v1::ListBindingsRequest {
            destination,
            page_size: 2,
            ..Default::default()
        };
        let mut keys = Vec::new();
        for _ in 0..3 {
            let page = api(&stage)
                .list_bindings(request.clone())
                .await
                .unwrap()
                .into_inner();
            keys.extend(page.bindings.into_iter().map(|one| one.key));
            request.page_token = page.next_page_token;
        }
        keys.sort();
        assert_eq!(keys, ["a", "b", "c", "d", "e", "order.*"]);
        assert_eq!(request.page_token, "");
    }
}

#[tokio::test]
async fn removing_listed_bindings_skips_no_other() {
    let stage = bound_stage().await;
    for (key, number) in [("a", 1), ("a", 2), ("a", 3), ("1:2:é", 1)] {
        let mut binding = binding("amq.direct", "q", key).unwrap();
        binding.arguments = [("n".to_owned(), amqp(Kind::Integer(number)))].into();
        bind(&stage, Some(binding)).await.unwrap();
    }
    let mut request = v1::ListBindingsRequest {
        page_size: 1,
        ..Default::default()
    };
    for key in ["1:2:é", "a", "a", "a", "order.*"] {
        let mut page = api(&stage)
            .list_bindings(request.clone())
            .await
            .unwrap()
            .into_inner();
        assert_eq!(page.bindings[0].key, key);
        let (vhost, binding) = (String::new(), page.bindings.pop());
        api(&stage)
            .unbind(v1::UnbindRequest { vhost, binding })
            .await
            .unwrap();
        request.page_token = page.next_page_token;
    }
    assert_eq!(request.page_token, "");
}

#[tokio::test]
async fn a_vhost_has_its_own_queues_and_policies() {
    let stage = Stage::open().await;
    let (mut api, shop) = (api(&stage), || "shop".to_owned());
    api.create_vhost(v1::CreateVhostRequest { name: shop() })
        .await
        .unwrap();
    let listed = api.list_vhosts(v1::ListVhostsRequest {}).await;
    assert_eq!(listed.unwrap().into_inner().vhosts, ["/", "shop"]);
    let policy = v1::PolicyInfo {
        name: "short".to_owned(),
        pattern: "^q".to_owned(),
        apply_to: "queues".to_owned(),
        priority: 1,
        definition: [("max-length".to_owned(), amqp(Kind::Integer(7)))].into(),
    };
    let set = v1::SetPolicyRequest {
        vhost: shop(),
        policy: Some(policy.clone()),
    };
    api.set_policy(set).await.unwrap();
    let listed = api
        .list_policies(v1::ListPoliciesRequest { vhost: shop() })
        .await;
    assert_eq!(listed.unwrap().into_inner().policies, [policy]);
    for (vhost, expected) in [(shop(), Some(7)), (String::new(), None)] {
        let request = v1::CreateQueueRequest {
            vhost,
            ..list("q", Default::default())
        };
        let queue = stage.create_queue(request).await.unwrap().queue.unwrap();
        assert_eq!(queue.options.unwrap().max_length, expected);
    }
    let delete = v1::DeletePolicyRequest {
        vhost: shop(),
        name: "short".to_owned(),
    };
    api.delete_policy(delete.clone()).await.unwrap();
    assert_eq!(reason(api.delete_policy(delete).await), "UNKNOWN_POLICY");
    let delete = v1::DeleteVhostRequest { name: shop() };
    api.delete_vhost(delete.clone()).await.unwrap();
    assert_eq!(reason(api.delete_vhost(delete).await), "UNKNOWN_VHOST");
}

#[tokio::test]
async fn a_listed_connection_can_be_closed() {
    let stage = Stage::open().await;
    let mut connection = stage.queues.open_queue_connection(QueueConnectionDetails {
        user: "app".to_owned(),
        ..Default::default()
    });
    let listed = api(&stage)
        .list_connections(v1::ListConnectionsRequest::default())
        .await;
    let listed = listed.unwrap().into_inner().connections.remove(0);
    assert_eq!(listed.user, "app");
    let close = |id| v1::CloseConnectionRequest {
        broker: None,
        id,
        reason: "upgrade".to_owned(),
    };
    assert_eq!(
        reason(api(&stage).close_connection(close(-1)).await),
        "UNKNOWN_CONNECTION"
    );
    api(&stage)
        .close_connection(close(listed.id))
        .await
        .unwrap();
    let event = connection.next().await;
    assert!(matches!(event, QueueConnectionEvent::Close { reason } if reason == "upgrade"));
}
