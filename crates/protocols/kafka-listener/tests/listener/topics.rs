//! Topics: created, shown, configured, deleted, and never taken for one another.

use kafka_wire::ErrorCode;
use kafka_wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kafka_wire::messages::delete_topics::DeleteTopicsRequest;
use kafka_wire::messages::describe_configs::{DescribeConfigsRequest, DescribeConfigsResource};
use kafka_wire::messages::elect_leaders::{ElectLeadersRequest, ElectLeadersTopicPartitions};
use kafka_wire::messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource, IncrementalAlterableConfig,
};
use kafka_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic};

use crate::stage::{Client, Stage, batch};

const TOPIC: i8 = 2;

async fn id_of(client: &mut Client, name: &str) -> [u8; 16] {
    let topic = MetadataRequestTopic {
        name: Some(name.to_owned()),
        ..MetadataRequestTopic::default()
    };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        ..MetadataRequest::default()
    };
    let topics = client.ask(&request, 12).await.topics;
    assert_eq!(topics[0].error_code, 0, "{topics:?}");
    topics[0].topic_id
}

#[tokio::test]
async fn a_reader_of_a_deleted_topic_gets_no_records_of_its_successor() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let old = id_of(&mut client, "t").await;
    client.produce("t", batch(&["old", "old"]).to_bytes()).await;
    let mut reader = stage.client().await;
    let request = FetchRequest {
        max_wait_ms: 10_000,
        min_bytes: 1,
        topics: vec![FetchTopic {
            topic_id: old,
            partitions: vec![FetchPartition {
                fetch_offset: 2,
                partition_max_bytes: 1 << 20,
                ..FetchPartition::default()
            }],
            ..FetchTopic::default()
        }],
        ..FetchRequest::default()
    };
    let waits = reader.send(&request, 13).await;
    let delete = DeleteTopicsRequest {
        topic_names: vec!["t".to_owned()],
        ..DeleteTopicsRequest::default()
    };
    assert_eq!(client.ask(&delete, 5).await.responses[0].error_code, 0);
    client
        .produce("t", batch(&["new", "new", "new"]).to_bytes())
        .await;
    let answer = reader.answer::<FetchRequest>(13, waits).await;
    let partition = &answer.responses[0].partitions[0];
    assert_eq!(
        partition.error_code,
        i16::from(ErrorCode::UnknownTopicId),
        "{answer:?}"
    );
    assert_ne!(id_of(&mut client, "t").await, old);
}

/// Creates a topic of one partition, and returns the error code.
async fn create(client: &mut Client, name: &str, configs: &[(&str, &str)]) -> i16 {
    let configs = configs.iter().map(|(name, value)| CreatableTopicConfig {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
    });
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.to_owned(),
            num_partitions: 1,
            replication_factor: -1,
            configs: configs.collect(),
            ..CreatableTopic::default()
        }],
        ..CreateTopicsRequest::default()
    };
    client.ask(&request, 7).await.topics[0].error_code
}

#[tokio::test]
async fn kafkas_internal_topics_are_not_created() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let unknown = i16::from(ErrorCode::UnknownTopicOrPartition);
    for name in ["__consumer_offsets", "__transaction_state"] {
        let refused = create(&mut client, name, &[]).await;
        assert_eq!(refused, i16::from(ErrorCode::InvalidTopicException));
        let written = client.produce(name, batch(&["a"]).to_bytes()).await;
        assert_eq!(written.error_code, unknown);
        let request = MetadataRequest {
            topics: Some(vec![MetadataRequestTopic {
                name: Some(name.to_owned()),
                ..MetadataRequestTopic::default()
            }]),
            ..MetadataRequest::default()
        };
        assert_eq!(client.ask(&request, 12).await.topics[0].error_code, unknown);
    }
}

#[tokio::test]
async fn one_broker_takes_the_configs_that_applications_declare_for_any_cluster() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let configs = [("min.insync.replicas", "2"), ("retention.bytes", "-2")];
    assert_eq!(create(&mut client, "t", &configs).await, 0);
    let set = configs.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let topic = broker_fixture::name("t");
    let updated = (stage.broker).update_topic(&topic, set.into(), [].into(), false);
    updated.await.unwrap();
    let written = client.produce("t", batch(&["a"]).to_bytes()).await;
    assert_eq!(written.error_code, 0);
}

#[tokio::test]
async fn configs_are_set_shown_with_their_source_and_given_back() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let alter =
        |config_operation, name: &str, value: Option<&str>| IncrementalAlterConfigsRequest {
            resources: vec![IncrementalAlterConfigsResource {
                resource_type: TOPIC,
                resource_name: "t".to_owned(),
                configs: vec![IncrementalAlterableConfig {
                    name: name.to_owned(),
                    config_operation,
                    value: value.map(str::to_owned),
                }],
            }],
            ..IncrementalAlterConfigsRequest::default()
        };
    let describe = DescribeConfigsRequest {
        resources: vec![DescribeConfigsResource {
            resource_type: TOPIC,
            resource_name: "t".to_owned(),
            configuration_keys: Some(vec!["retention.ms".to_owned()]),
        }],
        include_synonyms: true,
        ..DescribeConfigsRequest::default()
    };
    let set = client.ask(&alter(0, "retention.ms", Some("1000")), 1).await;
    assert_eq!(set.responses[0].error_code, 0, "{set:?}");
    let shown = client
        .ask(&describe, 4)
        .await
        .results
        .remove(0)
        .configs
        .remove(0);
    assert_eq!(
        (shown.value.as_deref(), shown.config_source),
        (Some("1000"), 1)
    );
    let synonyms: Vec<_> = shown.synonyms.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(synonyms, ["retention.ms", "log.retention.ms"]);
    let mut all = describe.clone();
    all.resources[0].configuration_keys = Some(Vec::new());
    assert!(client.ask(&all, 4).await.results[0].configs.len() > 1);
    for _ in 0..2 {
        // Also where it is not set.
        let back = client.ask(&alter(1, "retention.ms", None), 1).await;
        assert_eq!(back.responses[0].error_code, 0, "{back:?}");
    }
    let shown = client
        .ask(&describe, 4)
        .await
        .results
        .remove(0)
        .configs
        .remove(0);
    assert_eq!(
        (shown.value.as_deref(), shown.config_source),
        (Some("604800000"), 5)
    );
    let appended = client
        .ask(&alter(2, "cleanup.policy", Some("compact")), 1)
        .await;
    assert_eq!(appended.responses[0].error_code, 0, "{appended:?}");
    let (mut other, list) = (
        stage.client().await,
        "leader.replication.throttled.replicas",
    );
    for partition in 0..50 {
        let [first, second] =
            [1, 2].map(|broker| alter(2, list, Some(&format!("{partition}:{broker}"))));
        tokio::join!(client.ask(&first, 1), other.ask(&second, 1));
    }
    all.resources[0].configuration_keys = Some(vec![list.to_owned()]);
    let shown = client.ask(&all, 4).await.results[0].configs.remove(0).value;
    assert_eq!(shown.unwrap().split(',').count(), 100);
    let unknown = client.ask(&alter(0, "retention.years", Some("7")), 1).await;
    assert_eq!(
        unknown.responses[0].error_code,
        i16::from(ErrorCode::InvalidConfig)
    );
}

#[tokio::test]
async fn a_topic_is_created_where_it_is_asked_for_unless_the_client_forbids_it() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let ask = |allow_auto_topic_creation| MetadataRequest {
        topics: Some(vec![MetadataRequestTopic {
            name: Some("t".to_owned()),
            ..MetadataRequestTopic::default()
        }]),
        allow_auto_topic_creation,
        ..MetadataRequest::default()
    };
    for version in [4, 9, 13] {
        let missing = client.ask(&ask(false), version).await;
        let unknown = i16::from(ErrorCode::UnknownTopicOrPartition);
        assert_eq!(missing.topics[0].error_code, unknown);
    }
    let created = client.ask(&ask(true), 9).await.topics.remove(0);
    assert_eq!((created.error_code, created.partitions.len()), (0, 1));
    assert_eq!(created.partitions[0].leader_id, 0);
}

#[tokio::test]
async fn an_id_under_many_names_is_described_once() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let topic_id = id_of(&mut client, "t").await;
    let topics = ["", "a", "b"].map(|name| MetadataRequestTopic {
        topic_id,
        name: Some(name.to_owned()),
    });
    let request = MetadataRequest {
        topics: Some(topics.to_vec()),
        ..MetadataRequest::default()
    };
    assert_eq!(client.ask(&request, 12).await.topics.len(), 1);
}

#[tokio::test]
#[ignore = "long"]
async fn invented_names_get_a_bounded_number_of_configs() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let names = || (0..=10_000).map(|number| number.to_string());
    let topics = names().map(|name| CreatableTopic {
        name,
        num_partitions: 1,
        replication_factor: 1,
        ..CreatableTopic::default()
    });
    let validate = CreateTopicsRequest {
        topics: topics.collect(),
        validate_only: true,
        ..CreateTopicsRequest::default()
    };
    let topics = client.ask(&validate, 7).await.topics;
    assert!(topics.iter().all(|topic| topic.error_code == 0));
    let with_configs = topics.iter().filter(|topic| topic.configs != Some(vec![]));

    let groups = names().map(|resource_name| DescribeConfigsResource {
        resource_type: 32,
        resource_name,
        configuration_keys: None,
    });
    let describe = DescribeConfigsRequest {
        resources: groups.collect(),
        ..DescribeConfigsRequest::default()
    };
    let groups = client.ask(&describe, 4).await.results;
    let described = groups.iter().filter(|group| group.error_code == 0);
    assert_eq!((with_configs.count(), described.count()), (10_000, 10_000));
}

#[tokio::test]
async fn an_election_keeps_a_long_name_once_for_all_its_partitions() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    // A copy for each partition would take 3 GB.
    let long = "x".repeat(30_000);
    let named = [("t", 2), (&*long, 100_000), ("t", 1)];
    let named = named.map(|(topic, count)| ElectLeadersTopicPartitions {
        topic: topic.to_owned(),
        partitions: (0..count).collect(),
    });
    let request = ElectLeadersRequest {
        topic_partitions: Some(named.to_vec()),
        ..ElectLeadersRequest::default()
    };
    let results = client.ask(&request, 2).await.replica_election_results;
    let codes = results[0].partition_result.iter().map(|one| one.error_code);
    let expected = [
        ErrorCode::ElectionNotNeeded,
        ErrorCode::UnknownTopicOrPartition,
    ];
    assert_eq!(Vec::from_iter(codes), expected.map(i16::from));
    assert_eq!(results[1].partition_result.len(), 100_000);
}
