//! Creates topics over the Kafka protocol, with the same request for every kind of broker.

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use kafka_wire::messages::create_topics::{
    CreatableTopic, CreatableTopicConfig, CreateTopicsRequest,
};
use kafka_wire::messages::metadata::{MetadataRequest, MetadataRequestTopic, MetadataResponse};

use crate::wire::KafkaConnection;

/// Timeout for a new partition's leader election.
const LED_WITHIN: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Creates a topic of one partition, and waits until it has a leader.
pub(crate) fn create_topic(server: SocketAddr, name: &str, configs: &[(&str, &str)]) -> Result<()> {
    let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
        name: (*name).to_owned(),
        value: Some((*value).to_owned()),
    };
    let topic = CreatableTopic {
        name: name.to_owned(),
        num_partitions: 1,
        replication_factor: 1,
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
    let deadline = Instant::now() + LED_WITHIN;
    while !is_led(&metadata(&mut broker, name)?) {
        if Instant::now() >= deadline {
            bail!("{name} has no leader within {LED_WITHIN:?}");
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Whether the server's metadata response lists at least one broker.
pub(crate) fn is_ready(server: SocketAddr) -> Result<bool> {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        ..MetadataRequest::default()
    };
    let answer = KafkaConnection::open(server)?.call(&request)?;
    Ok(!answer.brokers.is_empty())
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

fn is_led(metadata: &MetadataResponse) -> bool {
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    let mut led = partitions.map(|partition| partition.error_code == 0 && partition.leader_id >= 0);
    led.next().unwrap_or(false)
}
