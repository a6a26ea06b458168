//! Creates topics over the Kafka protocol, with the same request for every kind of broker.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use kafka_wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kafka_wire::messages::incremental_alter_configs::{
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResource, IncrementalAlterableConfig,
};
use kafka_wire::messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic,
};
use kafka_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};

use crate::harness::wait_for;
use crate::wire::KafkaConnection;

/// Timeout for a new partition's leader election.
const LED_WITHIN: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const TOPIC_RESOURCE: i8 = 2;

/// Creates a topic with a replica on every broker, and waits until each partition has a leader.
pub(crate) fn create_topic(
    server: SocketAddr,
    name: &str,
    partitions: usize,
    configs: &[(&str, &str)],
) -> Result<()> {
    let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
    };
    let topic = CreatableTopic {
        name: name.to_owned(),
        num_partitions: i32::try_from(partitions)?,
        replication_factor: i16::try_from(listed_brokers(server)?)?,
        configs: configs.iter().map(config).collect(),
        ..CreatableTopic::default()
    };
    let mut broker = KafkaConnection::open(server)?;
    let created = broker.call(&CreateTopicsRequest {
        topics: vec![topic],
        ..CreateTopicsRequest::default()
    })?;
    let result = created.topics.first().context("no answer for the topic")?;
    let (code, message) = (result.error_code, &result.error_message);
    ensure!(code == 0, "cannot create {name}: error {code} {message:?}");
    let what = format!("the leaders of {name}");
    wait_for(&what, LED_WITHIN, POLL_INTERVAL, || {
        Ok(leaders(server, name).is_ok())
    })
}

/// Sets one config of a topic.
pub(crate) fn set_config(server: SocketAddr, topic: &str, name: &str, value: &str) -> Result<()> {
    let config = IncrementalAlterableConfig {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        ..IncrementalAlterableConfig::default()
    };
    let resource = IncrementalAlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.to_owned(),
        configs: vec![config],
    };
    let altered = KafkaConnection::open(server)?.call(&IncrementalAlterConfigsRequest {
        resources: vec![resource],
        validate_only: false,
    })?;
    let result = altered.responses.first().context("an empty response")?;
    let (code, message) = (result.error_code, &result.error_message);
    ensure!(code == 0, "cannot set {name}: error {code} {message:?}");
    Ok(())
}

/// The number of brokers in the server's metadata response.
pub(crate) fn listed_brokers(server: SocketAddr) -> Result<usize> {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        ..MetadataRequest::default()
    };
    let answer = KafkaConnection::open(server)?.call(&request)?;
    Ok(answer.brokers.len())
}

fn metadata(broker: &mut KafkaConnection, topic: &str) -> Result<MetadataResponse> {
    let topic = MetadataRequestTopic {
        name: Some(topic.to_owned()),
        ..MetadataRequestTopic::default()
    };
    broker.call(&MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: false,
        ..MetadataRequest::default()
    })
}

/// The partitions that each leader's address leads. Fails if one has no leader.
pub(crate) fn leaders(server: SocketAddr, topic: &str) -> Result<BTreeMap<SocketAddr, Vec<i32>>> {
    let answer = metadata(&mut KafkaConnection::open(server)?, topic)?;
    let mut led = BTreeMap::<_, Vec<_>>::new();
    for partition in answer.topics.iter().flat_map(|topic| &topic.partitions) {
        let leader = answer
            .brokers
            .iter()
            .find(|it| it.node_id == partition.leader_id);
        let leader = leader.with_context(|| format!("a partition of {topic} has no leader"))?;
        let address = SocketAddr::new(server.ip(), u16::try_from(leader.port)?);
        led.entry(address)
            .or_default()
            .push(partition.partition_index);
    }
    ensure!(!led.is_empty(), "{topic} is not listed");
    Ok(led)
}

/// The last stable offset of partition 0.
pub(crate) fn stable_offset(server: SocketAddr, topic: &str) -> Result<u64> {
    let partitions = vec![ListOffsetsPartition {
        timestamp: -1,
        ..Default::default()
    }];
    let request = ListOffsetsRequest {
        replica_id: -1,
        isolation_level: 1,
        topics: vec![ListOffsetsTopic {
            name: topic.to_owned(),
            partitions,
        }],
        ..Default::default()
    };
    let mut answer = KafkaConnection::open(server)?.call(&request)?;
    let found = answer
        .topics
        .pop()
        .and_then(|mut it| it.partitions.pop())
        .context("no partition")?;
    u64::try_from(found.offset).with_context(|| format!("error {}", found.error_code))
}
