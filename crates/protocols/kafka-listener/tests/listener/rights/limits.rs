//! What refused requests may cost the broker and other clients.

use kafka_wire::ErrorCode;
use kafka_wire::messages::find_coordinator::FindCoordinatorRequest;
use model::access::{FindingKind, Operation, QuotaKey, Resource};

use super::{MISSING, TOPIC, allow, closed, existing};
use crate::stage::{Stage, batch, produce_request};
use crate::throttling::limit;
use crate::users::{add_user, log_in_scram};

/// Looks for the coordinators of 1,500 groups, and returns how many errors have a message.
async fn messages(stage: &Stage, group: fn(usize) -> String) -> usize {
    let request = FindCoordinatorRequest {
        coordinator_keys: (0..1_500).map(group).collect(),
        ..FindCoordinatorRequest::default()
    };
    let found = stage.client().await.ask(&request, 4).await.coordinators;
    assert_eq!(found.len(), 1_500);
    let errors = found.iter().filter(|one| one.error_code != 0);
    errors.filter(|one| one.error_message.is_some()).count()
}

fn numbered(number: usize) -> String {
    format!("group-number-{number}")
}

#[tokio::test]
async fn only_the_first_refusals_of_a_request_are_explained() {
    let stage = closed().await;
    assert_eq!(messages(&stage, numbered).await, 100);
    assert_eq!(messages(&stage, |_| String::new()).await, 1_000);
}

#[tokio::test]
async fn an_open_cluster_reports_only_the_first_refusals_of_a_request() {
    let stage = Stage::open().await;
    add_user(&stage, "app").await;
    messages(&stage, numbered).await;
    let findings = stage.broker.findings().findings.into_iter();
    let refusals = findings.filter(|finding| finding.kind == FindingKind::NotAllowed);
    assert_eq!(refusals.count(), 100);
}

#[tokio::test]
async fn a_refused_produce_request_has_each_message_once() {
    let stage = closed().await;
    let mut request = produce_request(TOPIC, -1, vec![batch(&["a"]).to_bytes(); 3]);
    request.topic_data.push(request.topic_data[0].clone());
    for (transactional_id, expected) in [(None, 2), (Some("id".to_owned()), 1)] {
        request.transactional_id = transactional_id;
        let topics = stage.client().await.ask(&request, 12).await.responses;
        let answers = topics.iter().flat_map(|topic| &topic.partition_responses);
        assert!(answers.clone().all(|answer| answer.error_code != 0));
        let explained = answers.filter(|answer| answer.error_message.is_some());
        assert_eq!(explained.count(), expected);
    }
}

#[tokio::test]
async fn refused_batches_do_not_use_up_the_quota_of_a_client_id() {
    let stage = closed().await;
    allow(&stage, Operation::Write, Resource::topic(TOPIC)).await;
    limit(&stage, QuotaKey::ProduceBytes, 1_000.0).await;
    let large = batch(&[&"x".repeat(50_000)]).to_bytes();
    let mut request = produce_request(MISSING.topic, -1, vec![large]);
    let mut client = stage.client().await;
    assert_eq!(client.ask(&request, 12).await.throttle_time_ms, 0);
    let allowed = existing(&stage).await.produce();
    request.topic_data.extend(allowed.topic_data);
    assert_eq!(client.ask(&request, 12).await.throttle_time_ms, 0);
}

#[tokio::test]
async fn a_client_that_is_not_admitted_uses_up_no_quota() {
    let stage = closed().await;
    add_user(&stage, "app").await;
    limit(&stage, QuotaKey::FetchBytes, 0.001).await;
    stage.client().await.ask(&MISSING.fetch(), 12).await;
    let mut app = stage.client().await;
    assert_eq!(log_in_scram(&mut app, "app", 2).await.error_code, 0);
    // A client in debt would get no topics.
    assert_eq!(app.ask(&MISSING.fetch(), 12).await.responses.len(), 1);
}

#[tokio::test]
async fn old_clients_change_topics_until_the_longest_throttle_time() {
    let stage = Stage::open().await;
    let names = existing(&stage).await;
    // Each partition costs 100 seconds.
    limit(&stage, QuotaKey::TopicChanges, 0.01).await;
    let mut client = stage.client().await;
    let created = client.ask(&MISSING.create_topics(), 5).await;
    assert!(created.topics[0].error_code == 0 && created.throttle_time_ms > 0);
    let refused = i16::from(ErrorCode::PolicyViolation);
    let mut client = stage.client().await;
    let extended = client.ask(&names.create_partitions(), 2).await;
    assert_eq!(extended.results[0].error_code, refused);
    let deleted = stage.client().await.ask(&names.delete_topics(), 4).await;
    assert_eq!(deleted.responses[0].error_code, refused);
}

#[tokio::test]
async fn only_the_first_errors_of_a_response_are_explained() {
    let stage = Stage::open().await;
    let mut client = stage.client_of(TOPIC, 1).await;
    let explained = |response: &dyn std::fmt::Debug| {
        format!("{response:?}")
            .matches("error_message: Some")
            .count()
    };
    let names = Vec::from_iter((0..1_500).map(numbered));
    let (mut classic, mut consumer) =
        (MISSING.describe_groups(), MISSING.consumer_group_describe());
    (classic.groups, consumer.group_ids) = (names.clone(), names);
    let mut reassign = MISSING.alter_reassignments();
    reassign.topics[0].partitions[0].replicas = Some(vec![0]);
    reassign.topics = vec![reassign.topics[0].clone(); 1_500];
    let produce = produce_request(TOPIC, -1, vec![vec![0; 40].into(); 1_500]);
    let counts = [
        explained(&client.ask(&classic, 6).await),
        explained(&client.ask(&consumer, 1).await),
        explained(&client.ask(&reassign, 0).await),
        explained(&client.ask(&produce, 12).await),
    ];
    assert_eq!(counts, [1_000; 4]);
}
