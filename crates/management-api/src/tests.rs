//! The API in front of canned gRPC responses. `tests/amqp` has it in front of brokers.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Extensions, Request, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use prost::Message;
use rpc::v1;

use crate::{ManagementApi, ManagementSettings};

/// A sender who passes its own checks of rights. The methods without a response here are not allowed.
fn api(mut responses: Vec<(&'static str, Vec<u8>)>) -> Arc<ManagementApi> {
    let allowed = v1::CheckOwnAccessResponse {
        allowed: vec![true],
    };
    responses.push(("CheckOwnAccess", allowed.encode_to_vec()));
    responses.push(("WhoAmI", Vec::new()));
    let services = Router::new().fallback(move |uri: Uri| async move {
        let found = responses.iter().find(|(rpc, _)| uri.path().ends_with(rpc));
        let Some((_, message)) = found else {
            return [("grpc-status", "7")].into_response();
        };
        let length = (message.len() as u32).to_be_bytes();
        let frame = [&[0][..], &length[..], &message[..]].concat();
        ([("grpc-status", "0")], frame).into_response()
    });
    let settings = ManagementSettings {
        host_names: Vec::new(),
        cluster_name: "test".to_owned(),
        broker: 0,
        requires_tls: false,
        listeners: Vec::new(),
        alarm: Box::new(|| None),
        certificate_left: Box::new(|| None),
        is_ready: Box::new(|| true),
    };
    Arc::new(ManagementApi::new(settings, services.into()))
}

async fn ask(api: &Arc<ManagementApi>, method: &str, path: &str, body: &'static str) -> Response {
    let request = Request::builder()
        .method(method)
        .uri(format!("/api/{path}"))
        .header("host", "localhost");
    let request = request.body(Body::from(body)).unwrap();
    api.clone().respond(Extensions::new(), false, request).await
}

async fn read(response: Response) -> (StatusCode, String) {
    let status = response.status();
    let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
    (status, String::from_utf8(body.into()).unwrap())
}

/// The response of ListQueues with so many queues under the policy `p`.
fn queues_under_a_policy(count: usize) -> (&'static str, Vec<u8>) {
    let queue = v1::QueueInfo {
        vhost: "/".to_owned(),
        name: "q".to_owned(),
        policy: "p".to_owned(),
        counts: Some(Default::default()),
        ..Default::default()
    };
    let listed = v1::ListQueuesResponse {
        queues: vec![queue; count],
        ..Default::default()
    };
    ("ListQueues", listed.encode_to_vec())
}

#[tokio::test]
async fn a_sender_who_may_not_read_policies_gets_queues_without_their_definitions() {
    let api = api(vec![queues_under_a_policy(1)]);
    let path = "queues/%2F?columns=policy,effective_policy_definition";
    let answer = read(ask(&api, "GET", path, "").await).await;
    assert_eq!(answer, (StatusCode::OK, r#"[{"policy":"p"}]"#.to_owned()));
}

#[tokio::test]
async fn a_policy_counts_towards_the_size_of_a_list_with_each_of_its_queues() {
    let kind = Some(v1::amqp_value::Kind::Text("x".repeat(60_000)));
    let mut listed = v1::ListPoliciesResponse {
        policies: vec![v1::PolicyInfo {
            name: "p".to_owned(),
            definition: [("ha-params".to_owned(), v1::AmqpValue { kind })].into(),
            ..Default::default()
        }],
        ..Default::default()
    };
    let kind = Some(v1::amqp_value::Kind::Text("x".repeat(1 << 20)));
    listed.policies.push(v1::PolicyInfo {
        name: "unused".to_owned(),
        definition: [("ha-params".to_owned(), v1::AmqpValue { kind })].into(),
        ..Default::default()
    });
    for (count, query, status, words) in [
        (1, "", 200, "ha-params"),
        (600, "", 400, "more than 32 MiB"),
        (600, "?page=1&page_size=40", 200, "ha-params"),
        (600, "?columns=policy", 200, r#"{"policy":"p"}"#),
    ] {
        let policies = ("ListPolicies", listed.encode_to_vec());
        let api = api(vec![queues_under_a_policy(count), policies]);
        let (found, text) = read(ask(&api, "GET", &format!("queues/%2F{query}"), "").await).await;
        assert_eq!((found.as_u16(), text.contains(words)), (status, true));
    }
}

#[tokio::test]
async fn definitions_are_not_imported_into_a_vhost_that_cannot_exist() {
    let (api, file) = (api(Vec::new()), r#"{"queues": [{"name": "q"}]}"#);
    for vhost in [String::new(), "v".repeat(256)] {
        let response = ask(&api, "POST", &format!("definitions/{vhost}/"), file).await;
        assert_eq!(response.status(), StatusCode::NOT_FOUND);
    }
}
