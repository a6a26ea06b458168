//! What Kafka's tools set takes effect or is refused, also where MirrorMaker copies it from Kafka 4.4.

use kafka_wire::ErrorCode;
use kafka_wire::messages::create_topics::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kafka_wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource, IncrementalAlterableConfig,
};
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use model::TopicName;

use crate::stage::{Client, Stage};

const TOPIC: (i8, &str) = (2, "t");
const INVALID_CONFIG: i16 = ErrorCode::InvalidConfig as i16;

/// Sets configs, and deletes those without a value. Returns the error code and message.
async fn alter(
    client: &mut Client,
    (resource_type, name): (i8, &str),
    configs: &[(&str, Option<&str>)],
    validate_only: bool,
) -> (i16, String) {
    let configs = configs
        .iter()
        .map(|(name, value)| IncrementalAlterableConfig {
            name: (*name).to_owned(),
            config_operation: value.is_none().into(),
            value: value.map(str::to_owned),
        });
    let request = IncrementalAlterConfigsRequest {
        resources: vec![IncrementalAlterConfigsResource {
            resource_type,
            resource_name: name.to_owned(),
            configs: configs.collect(),
        }],
        validate_only,
    };
    let answer = client.ask(&request, 1).await.responses.remove(0);
    (answer.error_code, answer.error_message.unwrap_or_default())
}

fn topic(configs: &[(&str, Option<&str>)]) -> CreatableTopic {
    let configs = configs.iter().map(|(name, value)| CreatableTopicConfig {
        name: (*name).to_owned(),
        value: value.map(str::to_owned),
    });
    CreatableTopic {
        name: "t".to_owned(),
        num_partitions: 2,
        replication_factor: -1,
        configs: configs.collect(),
        ..CreatableTopic::default()
    }
}

async fn create(client: &mut Client, topic: CreatableTopic) -> i16 {
    let request = CreateTopicsRequest {
        topics: vec![topic],
        ..CreateTopicsRequest::default()
    };
    client.ask(&request, 7).await.topics[0].error_code
}

fn value(stage: &Stage, name: &str) -> String {
    let configs = stage
        .broker
        .topic(&TopicName::new("t").unwrap())
        .unwrap()
        .configs;
    configs
        .into_iter()
        .find(|one| one.name == name)
        .unwrap()
        .value
}

#[tokio::test]
async fn a_topic_of_kafka_is_created_and_synced_and_reports_the_limit_in_force() {
    let stage = Stage::open().await;
    let client = &mut stage.client().await;
    let large = ("max.message.bytes", Some("104857600"));
    let dead_letters = ("errors.deadletterqueue.group.enable", Some("true"));
    assert_eq!(create(client, topic(&[large, dead_letters])).await, 0);
    assert_eq!(value(&stage, large.0), "67108864");

    let sync = [
        large,
        ("retention.ms", Some("86400000")),
        (dead_letters.0, None),
        ("max.decompressed.message.bytes", None),
        ("segment.ms", None),
    ];
    assert_eq!(alter(client, TOPIC, &sync, false).await, (0, String::new()));
    assert_eq!(value(&stage, "retention.ms"), "86400000");

    let limit = |bytes| [("max.decompressed.message.bytes", Some(bytes))];
    assert_eq!(alter(client, TOPIC, &limit("2147483639"), false).await.0, 0);
    let (code, reason) = alter(client, TOPIC, &limit("1000"), false).await;
    assert_eq!(code, INVALID_CONFIG);
    assert!(reason.contains("without decompressing"), "{reason}");
}

#[tokio::test]
async fn a_config_without_effect_is_taken_and_its_documentation_says_so() {
    let stage = Stage::open().await;
    let client = &mut stage.client().await;
    let configs = [
        ("durability", Some("page-cache")),
        ("flush.messages", Some("1")),
    ];
    assert_eq!(create(client, topic(&configs)).await, 0);
    let request = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: TOPIC.0,
            resource_name: TOPIC.1.to_owned(),
            configuration_keys: Some(vec!["flush.messages".to_owned()]),
        }],
        include_documentation: true,
        ..DescribeConfigsRequest::default()
    };
    let mut described = client.ask(&request, 4).await.results.remove(0);
    let text = described.configs.remove(0).documentation.unwrap();
    assert!(text.contains("`page-cache` ignores this limit"), "{text}");
}

#[tokio::test]
async fn fields_that_cannot_take_effect_are_refused() {
    let stage = Stage::open().await;
    let client = &mut stage.client().await;
    assert_eq!(
        create(client, topic(&[("retention.ms", None)])).await,
        INVALID_CONFIG
    );
    let assigned = |num_partitions| CreatableTopic {
        num_partitions,
        assignments: vec![CreatableReplicaAssignment {
            partition_index: 0,
            broker_ids: vec![0],
        }],
        ..topic(&[])
    };
    assert_eq!(
        create(client, assigned(2)).await,
        ErrorCode::InvalidRequest as i16
    );
    assert_eq!(create(client, assigned(1)).await, 0);

    let request = ListOffsetsRequest {
        topics: vec![ListOffsetsTopic {
            name: "t".to_owned(),
            partitions: vec![ListOffsetsPartition {
                timestamp: -6,
                ..ListOffsetsPartition::default()
            }],
        }],
        ..ListOffsetsRequest::default()
    };
    let found = client.ask(&request, 9).await.topics.remove(0);
    assert_eq!(
        found.partitions[0].error_code,
        ErrorCode::UnsupportedVersion as i16
    );
}

#[tokio::test]
async fn validating_a_throttle_gives_the_verdict_of_setting_it() {
    let stage = Stage::open().await;
    let client = &mut stage.client().await;
    let throttle = [("leader.replication.throttled.rate", Some("1000"))];
    for (broker, is_known) in [("0", true), ("9", false)] {
        let checked = alter(client, (4, broker), &throttle, true).await;
        assert_eq!(checked.0 == 0, is_known, "{checked:?}");
        assert_eq!(checked, alter(client, (4, broker), &throttle, false).await);
    }
}
