//! Rights whose effect is more than one error code.

use kafka_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use kafka_wire::messages::elect_leaders::ElectLeadersRequest;
use kafka_wire::messages::fetch::FetchRequest;
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::produce::ProduceRequest;
use kafka_wire::{ErrorCode, request_frame};
use model::TopicName;
use model::access::{AccessRule, Operation, PatternType, Resource};
use tokio::io::AsyncWriteExt;

use super::{GROUP, MISSING, TOPIC, allow, closed, existing, rule, update_rules};
use crate::stage::Stage;

const DENIED: i16 = ErrorCode::TopicAuthorizationFailed as i16;

fn exists(stage: &Stage, topic: &str) -> bool {
    let topic = TopicName::new(topic).unwrap();
    stage.broker.id_of_topic(&topic).is_some()
}

#[tokio::test]
async fn a_refusal_names_the_command_that_grants_the_right() {
    let stage = closed().await;
    let request = existing(&stage).await.produce();
    let mut response = stage.client().await.ask(&request, 12).await;
    let refused = response.responses.remove(0).partition_responses.remove(0);
    let message = refused.error_message.unwrap();
    assert!(
        message.contains("strand security allow anonymous write topic topic-a"),
        "{message}"
    );
}

#[tokio::test]
async fn a_refused_batch_without_acknowledgement_closes_the_connection() {
    let stage = closed().await;
    let mut client = stage.client().await;
    let request = ProduceRequest {
        acks: 0,
        ..existing(&stage).await.produce()
    };
    client.send(&request, 12).await;
    assert_eq!(client.next().await, None);
}

#[tokio::test]
async fn a_refused_fetch_does_not_wait_and_gains_nothing_by_a_replica_id() {
    let stage = closed().await;
    allow(&stage, Operation::ClusterAction, Resource::CLUSTER).await;
    let request = FetchRequest {
        replica_id: 1,
        min_bytes: 1,
        max_wait_ms: i32::MAX,
        ..existing(&stage).await.fetch()
    };
    let response = stage.client().await.ask(&request, 12).await;
    assert_eq!(response.responses[0].partitions[0].error_code, DENIED);
}

#[tokio::test]
async fn an_id_is_unknown_until_the_client_may_describe_its_topic() {
    let stage = closed().await;
    let mut client = stage.client().await;
    let request = existing(&stage).await.delete_topics_by_id();
    let hidden = client.ask(&request, 6).await.responses.remove(0);
    assert_eq!(hidden.error_code, i16::from(ErrorCode::UnknownTopicId));
    assert_eq!((hidden.name, hidden.error_message), (None, None));
    allow(&stage, Operation::Describe, Resource::topic(TOPIC)).await;
    assert_eq!(
        client.ask(&request, 6).await.responses[0].error_code,
        DENIED
    );
}

#[tokio::test]
async fn metadata_creates_a_topic_only_with_the_right_to_create_it() {
    let stage = closed().await;
    let mut client = stage.client().await;
    let topic = Resource::topic(MISSING.topic);
    allow(&stage, Operation::Describe, topic).await;
    assert_eq!(
        client.ask(&MISSING.metadata(), 12).await.topics[0].error_code,
        DENIED
    );
    assert!(!exists(&stage, MISSING.topic));
    allow(&stage, Operation::Create, topic).await;
    assert_eq!(
        client.ask(&MISSING.metadata(), 12).await.topics[0].error_code,
        0
    );
}

#[tokio::test]
async fn producing_creates_a_topic_only_with_the_right_to_create_it() {
    let stage = closed().await;
    let mut client = stage.client().await;
    let topic = Resource::topic(MISSING.topic);
    allow(&stage, Operation::Write, topic).await;
    client.ask(&MISSING.produce(), 12).await;
    assert!(!exists(&stage, MISSING.topic));
    allow(&stage, Operation::Create, topic).await;
    client.ask(&MISSING.produce(), 12).await;
    assert!(exists(&stage, MISSING.topic));
}

#[tokio::test]
async fn a_created_topic_is_reported_without_configs_unless_the_client_may_describe_them() {
    let stage = closed().await;
    allow(&stage, Operation::Create, Resource::CLUSTER).await;
    let mut client = stage.client().await;
    let created = client
        .ask(&MISSING.create_topics(), 7)
        .await
        .topics
        .remove(0);
    assert_eq!(
        (created.error_code, created.topic_config_error_code),
        (0, DENIED)
    );
    assert_eq!(created.configs, Some(Vec::new()));
}

#[tokio::test]
async fn a_pattern_needs_the_right_to_describe_every_topic_that_it_can_match() {
    let stage = closed().await;
    let mut client = stage.client().await;
    allow(&stage, Operation::Read, Resource::group(GROUP)).await;
    allow(&stage, Operation::Describe, Resource::topic(TOPIC)).await;
    let join = ConsumerGroupHeartbeatRequest {
        member_epoch: 0,
        subscribed_topic_names: None,
        subscribed_topic_regex: Some("topic-.*".to_owned()),
        ..existing(&stage).await.consumer_group_heartbeat()
    };
    assert_eq!(client.ask(&join, 1).await.error_code, DENIED);
    let prefixed = AccessRule {
        pattern: PatternType::Prefixed,
        ..rule(Operation::Describe, Resource::topic("topic-"))
    };
    update_rules(&stage, vec![prefixed], Vec::new()).await;
    assert_eq!(client.ask(&join, 1).await.error_code, 0);
}

#[tokio::test]
async fn authorized_operations_are_the_clients_own() {
    let stage = closed().await;
    allow(&stage, Operation::Read, Resource::topic(TOPIC)).await;
    let request = MetadataRequest {
        include_cluster_authorized_operations: true,
        include_topic_authorized_operations: true,
        ..existing(&stage).await.metadata()
    };
    let response = stage.client().await.ask(&request, 10).await;
    let expected = (1 << Operation::Read.code()) | (1 << Operation::Describe.code());
    assert_eq!(response.topics[0].topic_authorized_operations, expected);
    assert_eq!(response.cluster_authorized_operations, 0);
}

#[tokio::test]
async fn the_client_id_of_forwarded_requests_grants_nothing() {
    let stage = closed().await;
    let mut client = stage.client().await;
    let frame = request_frame(&ElectLeadersRequest::default(), 2, 1, "strandline-broker").unwrap();
    client.stream.write_all(&frame.concat()).await.unwrap();
    let response = client.answer::<ElectLeadersRequest>(2, 1).await;
    assert_eq!(
        response.error_code,
        i16::from(ErrorCode::ClusterAuthorizationFailed)
    );
}

#[tokio::test]
async fn a_client_without_the_right_is_refused_by_id_too_and_learns_no_name() {
    let stage = closed().await;
    let (names, mut client) = (existing(&stage).await, stage.client().await);
    let fetched = client.ask(&names.fetch(), 13).await;
    assert_eq!(fetched.responses[0].partitions[0].error_code, DENIED);
    let produced = client.ask(&names.produce(), 13).await;
    let refused = &produced.responses[0].partition_responses[0];
    assert_eq!(
        (refused.error_code, &refused.error_message),
        (DENIED, &None)
    );
}
