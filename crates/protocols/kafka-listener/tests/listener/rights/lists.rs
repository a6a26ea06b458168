//! Lists leave out what the client may not describe.

use broker::AccessChange;
use kafka_wire::ErrorCode;
use kafka_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use kafka_wire::messages::describe_log_dirs::DescribeLogDirsRequest;
use kafka_wire::messages::describe_topic_partitions::DescribeTopicPartitionsRequest;
use kafka_wire::messages::list_groups::ListGroupsRequest;
use kafka_wire::messages::metadata::MetadataRequest;
use kafka_wire::messages::offset_fetch::OffsetFetchRequest;
use model::access::{Operation, Resource};

use super::requests::Names;
use super::{GROUP, TOPIC, allow, change, commit, create, existing};
use crate::stage::Stage;

const HIDDEN: &str = "topic-hidden";

/// Two topics and two groups with offsets of both. The client may describe one of each.
async fn half_hidden() -> Stage {
    let stage = Stage::open().await;
    for topic in [TOPIC, HIDDEN] {
        let id = create(&stage, topic).await;
        for group in [GROUP, "group-hidden"] {
            commit(&stage, &Names { topic, id, group }).await;
        }
    }
    allow(&stage, Operation::Describe, Resource::topic(TOPIC)).await;
    allow(&stage, Operation::Describe, Resource::group(GROUP)).await;
    change(&stage, AccessChange::SetClosed(true)).await;
    stage
}

#[track_caller]
fn assert_shows_only(name: &str, response: &impl std::fmt::Debug) {
    let shown = format!("{response:?}");
    assert!(shown.contains(name) && !shown.contains("hidden"), "{shown}");
}

#[tokio::test]
async fn lists_of_topics_and_their_cursors_leave_out_hidden_ones() {
    let stage = half_hidden().await;
    let mut client = stage.client().await;
    assert_shows_only(TOPIC, &client.ask(&MetadataRequest::default(), 12).await);
    let first_page = DescribeTopicPartitionsRequest {
        response_partition_limit: 1,
        ..DescribeTopicPartitionsRequest::default()
    };
    assert_shows_only(TOPIC, &client.ask(&first_page, 0).await);
    let all_offsets = OffsetFetchRequest {
        group_id: GROUP.to_owned(),
        ..OffsetFetchRequest::default()
    };
    assert_shows_only(TOPIC, &client.ask(&all_offsets, 7).await);
    allow(&stage, Operation::Describe, Resource::CLUSTER).await;
    assert_shows_only(
        TOPIC,
        &client.ask(&DescribeLogDirsRequest::default(), 4).await,
    );
}

#[tokio::test]
async fn all_groups_are_listed_only_with_the_right_to_describe_the_cluster() {
    let stage = half_hidden().await;
    let mut client = stage.client().await;
    assert_shows_only(GROUP, &client.ask(&ListGroupsRequest::default(), 5).await);
    allow(&stage, Operation::Describe, Resource::CLUSTER).await;
    let listed = client.ask(&ListGroupsRequest::default(), 5).await;
    assert_eq!(listed.groups.len(), 2);
}

#[tokio::test]
async fn a_group_that_consumes_a_hidden_topic_is_refused_without_naming_it() {
    let stage = Stage::open().await;
    let names = existing(&stage).await;
    let mut client = stage.client().await;
    let join = ConsumerGroupHeartbeatRequest {
        member_epoch: 0,
        ..names.consumer_group_heartbeat()
    };
    assert_eq!(client.ask(&join, 1).await.error_code, 0);
    allow(&stage, Operation::Describe, Resource::group(GROUP)).await;
    change(&stage, AccessChange::SetClosed(true)).await;
    let refused = client.ask(&names.consumer_group_describe(), 1).await;
    assert_eq!(
        refused.groups[0].error_code,
        i16::from(ErrorCode::TopicAuthorizationFailed)
    );
    assert!(!format!("{refused:?}").contains(TOPIC), "{refused:?}");
    allow(&stage, Operation::Describe, Resource::topic(TOPIC)).await;
    assert_shows_only(
        TOPIC,
        &client.ask(&names.consumer_group_describe(), 1).await,
    );
}
