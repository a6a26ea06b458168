//! The API in front of canned gRPC responses. `tests/amqp` has it in front of brokers.

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::http::{Extensions, Request, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use prost::Message;
use rpc::v1;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

use crate::api::LISTS_MAX;
use crate::{ManagementApi, ManagementSettings};

/// A sender who passes its own checks of rights. The methods without a response here are not allowed.
fn api(responses: Vec<(&'static str, Vec<u8>)>) -> Arc<ManagementApi> {
    api_with_stalled(responses, None)
}

/// With `stalled`, each call of ListQueues is reported there and never answered.
fn api_with_stalled(
    mut responses: Vec<(&'static str, Vec<u8>)>,
    stalled: Option<UnboundedSender<()>>,
) -> Arc<ManagementApi> {
    let allowed = v1::CheckOwnAccessResponse {
        allowed: vec![true],
    };
    responses.push(("CheckOwnAccess", allowed.encode_to_vec()));
    responses.push(("WhoAmI", Vec::new()));
    let services = Router::new().fallback(move |uri: Uri| async move {
        if let Some(stalled) = stalled.filter(|_| uri.path().ends_with("ListQueues")) {
            stalled.send(()).unwrap();
            std::future::pending::<()>().await;
        }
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

async fn ask(api: &Arc<ManagementApi>, method: &str, path: &str, body: &str) -> Response {
    let request = Request::builder()
        .method(method)
        .uri(format!("/api/{path}"))
        .header("host", "localhost");
    let request = request.body(Body::from(body.to_owned())).unwrap();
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

#[tokio::test]
async fn a_body_of_many_small_objects_is_refused_before_it_is_parsed() {
    let api = api(Vec::new());
    let arguments = |objects| format!(r#"{{"a":[{}0]}}"#, r#"{"":0},"#.repeat(objects));
    let queue = |objects| format!(r#"{{"name":"q","arguments":{}}}"#, arguments(objects));
    let file = |queues, objects| {
        format!(
            r#"{{"queues":[{}]}}"#,
            vec![queue(objects); queues].join(",")
        )
    };
    for (method, path, body) in [
        ("PUT", "queues/%2F/q", queue(100_000)),
        ("POST", "definitions", file(1, 100_000)),
        ("POST", "definitions", file(100, 1_000)),
        ("POST", "definitions", file(50_000, 10)),
    ] {
        let (status, text) = read(ask(&api, method, path, &body).await).await;
        assert_eq!(
            (status.as_u16(), text.contains("so many objects")),
            (413, true),
            "{text}"
        );
    }
}

#[tokio::test]
async fn definitions_in_utf_16_are_measured_as_their_text() {
    let objects = r#"{"":0},"#.repeat(100_000);
    let text = format!(
        "\u{feff}{{\"queues\":[{{\"name\":\"\\\"\",\"arguments\":{{\"a\":[{objects}0]}}}}]}}"
    );
    let body = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let request = Request::post("/api/definitions").header("host", "localhost");
    let request = request.body(Body::from(body)).unwrap();
    let response = api(Vec::new())
        .respond(Extensions::new(), false, request)
        .await;
    assert_eq!(response.status(), StatusCode::PAYLOAD_TOO_LARGE);
}

#[tokio::test]
async fn definitions_come_as_a_form_too_and_a_vhosts_protection_is_reported() {
    let api = api(vec![("CreateVhost", Vec::new()), ("ListUsers", Vec::new())]);
    let file = r#"{"vhosts": [{"name": "v", "metadata": {"protected_from_deletion": true}}]}"#;
    let form =
        format!("--b\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n{file}\r\n--b--");
    let request = Request::post("/api/definitions")
        .header("host", "localhost")
        .header("content-type", "multipart/form-data; boundary=b");
    let request = request.body(Body::from(form)).unwrap();
    let (status, text) = read(api.respond(Extensions::new(), false, request).await).await;
    assert_eq!(status, StatusCode::OK, "{text}");
    assert!(
        text.contains(r#""kind":"deletion_protections","names":["v"]"#),
        "{text}"
    );
}

#[tokio::test]
async fn a_feature_flag_has_the_fields_that_rabbitmqadmin_requires() {
    let (_, text) = read(ask(&api(Vec::new()), "GET", "feature-flags", "").await).await;
    let flags: serde_json::Value = text.parse().unwrap();
    for field in [
        "name",
        "state",
        "desc",
        "doc_url",
        "stability",
        "provided_by",
    ] {
        assert!(flags[0][field].is_string(), "{field}");
    }
}

#[tokio::test]
async fn few_lists_are_built_at_once_and_other_requests_pass_them() {
    let (stalled, mut begun) = unbounded_channel();
    let api = api_with_stalled(Vec::new(), Some(stalled));
    for _ in 0..200 {
        let api = api.clone();
        tokio::spawn(async move { ask(&api, "GET", "queues/%2F", "").await });
    }
    for _ in 0..LISTS_MAX {
        begun.recv().await.unwrap();
    }
    let other = ask(&api, "GET", "cluster-name", "").await;
    assert_eq!(other.status(), StatusCode::OK);
    assert!(begun.is_empty());
}
