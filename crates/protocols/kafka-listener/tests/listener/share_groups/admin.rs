//! Offsets, configs and deletion of share groups.

use kafka_wire::ErrorCode;
use kafka_wire::messages::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
};
use kafka_wire::messages::consumer_group_heartbeat::ConsumerGroupHeartbeatRequest;
use kafka_wire::messages::delete_groups::DeleteGroupsRequest;
use kafka_wire::messages::delete_share_group_offsets::{
    DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequestTopic,
};
use kafka_wire::messages::delete_topics::DeleteTopicsRequest;
use kafka_wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use kafka_wire::messages::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource, IncrementalAlterableConfig,
};
use kafka_wire::messages::list_config_resources::ListConfigResourcesRequest;
use kafka_wire::messages::list_groups::ListGroupsRequest;

use super::member::{ACCEPT, GROUP, Member, REJECT, heartbeat};
use super::{produce, two_members};
use crate::stage::{Client, Stage};

const GROUP_CONFIGS: i8 = 32;
const HAS_MEMBERS: i16 = ErrorCode::NonEmptyGroup as i16;

pub(super) async fn set_config(client: &mut Client, name: &str, value: &str) -> i16 {
    let request = IncrementalAlterConfigsRequest {
        resources: vec![IncrementalAlterConfigsResource {
            resource_type: GROUP_CONFIGS,
            resource_name: GROUP.to_owned(),
            configs: vec![IncrementalAlterableConfig {
                name: name.to_owned(),
                config_operation: 0,
                value: Some(value.to_owned()),
            }],
        }],
        validate_only: false,
    };
    client.ask(&request, 1).await.responses[0].error_code
}

/// Each partition's start offset and lag.
pub(super) async fn offsets(client: &mut Client) -> Vec<(i64, i64)> {
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![DescribeShareGroupOffsetsRequestGroup {
            group_id: GROUP.to_owned(),
            topics: None,
        }],
    };
    let group = client.ask(&request, 1).await.groups.remove(0);
    assert_eq!(group.error_code, 0, "{group:?}");
    let partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|one| (one.start_offset, one.lag)).collect()
}

/// The error code of the request, or else of the partition.
async fn reset(client: &mut Client, start_offset: i64) -> i16 {
    let request = AlterShareGroupOffsetsRequest {
        group_id: GROUP.to_owned(),
        topics: vec![AlterShareGroupOffsetsRequestTopic {
            topic_name: "t".to_owned(),
            partitions: vec![AlterShareGroupOffsetsRequestPartition {
                partition_index: 0,
                start_offset,
            }],
        }],
    };
    let response = client.ask(&request, 0).await;
    let topic = response.responses.first();
    topic.map_or(response.error_code, |topic| topic.partitions[0].error_code)
}

async fn delete_offsets(client: &mut Client) -> i16 {
    let topic_name = "t".to_owned();
    let request = DeleteShareGroupOffsetsRequest {
        group_id: GROUP.to_owned(),
        topics: vec![DeleteShareGroupOffsetsRequestTopic { topic_name }],
    };
    let response = client.ask(&request, 0).await;
    let topic = response.responses.first();
    topic.map_or(response.error_code, |topic| topic.error_code)
}

async fn delete_group(client: &mut Client) -> i16 {
    let groups_names = vec![GROUP.to_owned()];
    let response = client.ask(&DeleteGroupsRequest { groups_names }, 2).await;
    response.results[0].error_code
}

#[tokio::test]
async fn offsets_change_only_while_the_group_is_empty() {
    let (stage, mut a, mut b) = two_members(5).await;
    let client = &mut stage.client().await;
    assert_eq!(a.fetch(4).await.len(), 4);
    assert_eq!(
        a.acknowledge(&[(0, 1, &[ACCEPT]), (3, 3, &[ACCEPT])]).await,
        0
    );
    assert_eq!(offsets(client).await, [(2, 2)]);
    assert_eq!(reset(client, 1).await, HAS_MEMBERS);
    assert_eq!(delete_offsets(client).await, HAS_MEMBERS);
    assert_eq!(delete_group(client).await, HAS_MEMBERS);
    a.leave().await;
    b.leave().await;
    assert_eq!(reset(client, -2).await, ErrorCode::InvalidRequest as i16);
    assert_eq!(reset(client, 1).await, 0);
    assert_eq!(offsets(client).await, [(1, 4)]);
    assert_eq!(b.fetch(2).await, [(1, 1), (2, 1)]);
    assert_eq!(delete_offsets(client).await, 0);
    assert_eq!(offsets(client).await, []);
    let again = delete_offsets(client).await;
    assert_eq!(again, ErrorCode::UnknownTopicOrPartition as i16);
}

#[tokio::test]
async fn a_member_that_joins_while_dead_letters_are_awaited_keeps_its_offsets() {
    let (stage, mut a, mut b) = two_members(1).await;
    let (client, joiner) = (
        &mut stage.client_of("dead", 1).await,
        &mut stage.client().await,
    );
    assert_eq!(
        set_config(client, "errors.deadletterqueue.topic.name", "dead").await,
        0
    );
    stage
        .broker
        .delete_topic(&broker_fixture::name("dead"))
        .await
        .unwrap();
    assert_eq!(a.fetch(1).await.len(), 1);
    assert_eq!(a.acknowledge(&[(0, 0, &[REJECT])]).await, 0);
    a.leave().await;
    b.leave().await;
    let (deleted, _) = tokio::join!(delete_offsets(client), async {
        offsets(joiner).await;
        heartbeat(joiner, "c", 0).await
    });
    assert_eq!(deleted, HAS_MEMBERS);
}

#[tokio::test]
async fn a_share_group_keeps_its_name_until_it_is_deleted_with_its_queues() {
    let stage = Stage::open().await;
    let client = &mut stage.client_of("t", 1).await;
    assert_eq!(reset(client, 0).await, 0);
    let listed = client.ask(&ListGroupsRequest::default(), 5).await.groups;
    let (kind, state) = (&*listed[0].group_type, &*listed[0].group_state);
    assert_eq!((kind, state), ("share", "Empty"));
    let consumer = ConsumerGroupHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: "c".to_owned(),
        subscribed_topic_names: Some(vec!["t".to_owned()]),
        ..ConsumerGroupHeartbeatRequest::default()
    };
    let other_kind = ErrorCode::GroupIdNotFound as i16;
    assert_eq!(client.ask(&consumer, 1).await.error_code, other_kind);
    assert_eq!(delete_group(client).await, 0);
    assert!(
        stage
            .queues
            .topology(|known| known.share_groups().is_empty())
    );
    assert_eq!(client.ask(&consumer, 1).await.error_code, 0);
    assert_eq!(heartbeat(client, "a", 0).await.error_code, other_kind);
}

#[tokio::test]
async fn configs_are_checked_and_apply_to_a_later_group() {
    const RESET: &str = "share.auto.offset.reset";
    let stage = Stage::open().await;
    let client = &mut stage.client_of("t", 1).await;
    for (name, value) in [(RESET, "soon"), ("share.unknown", "1")] {
        let code = set_config(client, name, value).await;
        assert_eq!(code, ErrorCode::InvalidConfig as i16);
    }
    assert!(!stage.queues.queues_enabled());
    produce(client, 1).await;
    assert_eq!(set_config(client, RESET, "by_duration:PT1H").await, 0);
    let describe = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: GROUP_CONFIGS,
            resource_name: GROUP.to_owned(),
            configuration_keys: Some(vec![RESET.into(), "share.delivery.count.limit".into()]),
        }],
        ..DescribeConfigsRequest::default()
    };
    let configs = client.ask(&describe, 4).await.results.remove(0).configs;
    let shown = configs
        .iter()
        .map(|one| (one.value.as_deref(), one.config_source));
    assert_eq!(
        Vec::from_iter(shown),
        [(Some("by_duration:PT1H"), 8), (Some("5"), 5)]
    );
    let resource_types = vec![GROUP_CONFIGS];
    let list = ListConfigResourcesRequest { resource_types };
    let listed = client.ask(&list, 1).await.config_resources;
    assert_eq!(listed[0].resource_name, GROUP);
    assert_eq!(Member::join(&stage, "a").await.fetch(10).await, [(0, 1)]);
}

#[tokio::test]
async fn a_recreated_topic_gets_a_new_queue() {
    let (stage, mut a, _) = two_members(3).await;
    assert_eq!(a.fetch(10).await.len(), 3);
    let delete = DeleteTopicsRequest {
        topic_names: vec!["t".to_owned()],
        ..DeleteTopicsRequest::default()
    };
    assert_eq!(a.client.ask(&delete, 5).await.responses[0].error_code, 0);
    let client = &mut stage.client_of("t", 1).await;
    let mut again = Member::join(&stage, "a").await;
    assert_ne!(again.topic_id, a.topic_id);
    produce(client, 1).await;
    assert_eq!(again.fetch(10).await, [(0, 1)]);
}
