//! Every method of a closed cluster, called with no rights, with exactly its rights, and with one missing.

use model::access::{Operation, ResourceType};
use prost::Message;
use prost_types::FileDescriptorSet;
use tonic::Code;
use tonic::body::Body;
use tonic::codegen::http;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tower::ServiceExt;

use super::calls::{Call, all};
use super::{Client, FOUND, closed_stage, rule, set_rules};
use crate::stage::reason;

/// Neither a topic nor a group.
const MISSING: &str = "never";

fn is_refusal(call: &Call, answer: &str) -> bool {
    match call.method {
        "list_topics"
        | "list_groups"
        | "list_queues"
        | "list_queue_summaries"
        | "list_transactions"
        | "list_exchanges"
        | "list_bindings"
        | "list_subjects"
        | "list_topic_summaries"
        | "list_group_summaries" => !answer.contains(FOUND),
        "encode_values" => !answer.contains("EncodeValuesResponse"),
        "decode_records" => !answer.contains("\"7\""),
        // The handler was reached, and objects to the client's certificate.
        "create_session" => !answer.contains("login by password"),
        _ => answer.contains("\"NOT_ALLOWED\"") || answer.contains("\"NOT_PROVEN\""),
    }
}

/// The answer without the name and the time of its sample. The lines are sorted, since maps print in any order.
fn without(name: &str, answer: &str) -> Vec<String> {
    let mut lines: Vec<_> = answer
        .lines()
        .filter(|line| !line.contains("as_of_ms"))
        .map(|line| line.replace("not found", "missing").replace(name, "NAME"))
        .collect();
    lines.sort();
    lines
}

#[test]
fn the_table_calls_every_method() {
    let files = FileDescriptorSet::decode(rpc::FILE_DESCRIPTOR_SET)
        .unwrap()
        .file;
    let services = files.iter().flat_map(|file| &file.service);
    let methods = services.flat_map(|service| &service.method);
    let mut served: Vec<_> = methods.map(|method| method.name().to_lowercase()).collect();
    let mut called: Vec<_> = all()
        .iter()
        .map(|call| call.method.replace('_', ""))
        .collect();
    served.sort();
    called.sort();
    assert_eq!(called, served);
}

#[tokio::test]
async fn a_user_without_the_right_gets_the_same_refusal_for_existing_and_missing_names() {
    let stage = closed_stage(&[]).await;
    set_rules(
        &stage,
        &[rule(Operation::Read, ResourceType::Topic, "elsewhere")],
    )
    .await;
    let app = Client::app(&stage);
    for call in all().iter().filter(|call| !call.needs.is_empty()) {
        let existing = (call.run)(app.clone(), FOUND).await;
        let missing = (call.run)(app.clone(), MISSING).await;
        assert!(is_refusal(call, &existing), "{}: {existing}", call.method);
        assert!(
            !existing.contains("NOT_PROVEN"),
            "{}: {existing}",
            call.method
        );
        assert_eq!(
            without(FOUND, &existing),
            without(MISSING, &missing),
            "{}",
            call.method
        );
    }
    assert_eq!(stage.broker.describe_cluster().topics, 1);
}

#[tokio::test]
async fn the_listed_rights_suffice_and_each_of_them_is_needed() {
    let stage = closed_stage(&[]).await;
    let app = Client::app(&stage);
    for call in all() {
        let needs = call.needs.iter();
        let rules: Vec<_> = needs
            .map(|(operation, kind)| kind.rule(*operation))
            .collect();
        for index in 0..rules.len() {
            let mut fewer = rules.clone();
            let lacking = fewer.remove(index);
            set_rules(&stage, &fewer).await;
            let answer = (call.run)(app.clone(), FOUND).await;
            assert!(
                is_refusal(&call, &answer),
                "{} without `{lacking}`: {answer}",
                call.method
            );
        }
        set_rules(&stage, &rules).await;
        let answer = (call.run)(app.clone(), FOUND).await;
        assert!(!is_refusal(&call, &answer), "{}: {answer}", call.method);
    }
}

#[tokio::test]
async fn an_anonymous_client_gets_only_health_checks() {
    let stage = closed_stage(&[]).await;
    let anonymous = Client::with(&stage, None);
    for call in all() {
        let answer = (call.run)(anonymous.clone(), FOUND).await;
        assert!(
            answer.contains("\"NOT_PROVEN\""),
            "{}: {answer}",
            call.method
        );
    }
    // Over a real connection, for which nothing supplies an origin.
    let mut reflection = ServerReflectionClient::new(stage.channel.clone());
    let requests = tokio_stream::once(ServerReflectionRequest::default());
    assert_eq!(
        reason(reflection.server_reflection_info(requests).await),
        "NOT_PROVEN"
    );
    let mut health = HealthClient::new(stage.channel.clone());
    health.check(HealthCheckRequest::default()).await.unwrap();
}

#[tokio::test]
async fn an_unknown_method_is_unimplemented_for_everybody() {
    let stage = closed_stage(&[]).await;
    for client in [Client::admin(&stage), Client::with(&stage, None)] {
        for path in ["/strandline.v1.Topic/Peek", "/strandline.v1.Peek/Peek"] {
            let request = http::Request::post(path).extension(client.origin.clone());
            let request = request.body(Body::empty()).unwrap();
            let response = client.routes.clone().oneshot(request).await.unwrap();
            let status = tonic::Status::from_header_map(response.headers()).unwrap();
            assert_eq!(status.code(), Code::Unimplemented, "{path}");
        }
    }
}
