//! The consumer.

use std::time::Duration;

use anyhow::{Context, Result};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerGroupMetadata};
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::record::Record;
use crate::security::Callbacks;

const TIMEOUT: Duration = Duration::from_secs(30);
const RECORDS_MAX: usize = 1_000;

#[derive(Deserialize)]
pub struct ReaderSettings {
    topic: String,
    group: Option<String>,
    reset: String,
    protocol: String,
    isolation: Option<String>,
    fetch_bytes: Option<u32>,
}

pub struct Reader {
    consumer: BaseConsumer<Callbacks>,
}

impl Reader {
    /// Without a group it reads all partitions from the first offset.
    pub fn open(config: &ClientConfig, settings: &ReaderSettings) -> Result<Self> {
        let (topic, reset) = (settings.topic.as_str(), settings.reset.as_str());
        let group = settings.group.as_deref();
        let mut config = config.clone();
        if let Some(isolation) = &settings.isolation {
            config.set("isolation.level", isolation);
        }
        if let Some(bytes) = settings.fetch_bytes {
            config.set("max.partition.fetch.bytes", bytes.to_string());
        }
        config.set("enable.auto.commit", "false");
        config.set("check.crcs", "true");
        config.set(
            "auto.offset.reset",
            if reset == "none" { "error" } else { reset },
        );
        config.set("group.id", group.unwrap_or("none"));
        if settings.protocol == "consumer" {
            config.set("group.protocol", "consumer");
        } else {
            config
                .set("session.timeout.ms", "6000")
                .set("heartbeat.interval.ms", "500");
        }
        let consumer: BaseConsumer<_> = config.create_with_context(Callbacks::default())?;
        if group.is_some() {
            consumer.subscribe(&[topic])?;
        } else {
            let metadata = consumer.fetch_metadata(Some(topic), TIMEOUT)?;
            let mut assignment = TopicPartitionList::new();
            for partition in metadata
                .topics()
                .iter()
                .flat_map(|found| found.partitions())
            {
                assignment.add_partition_offset(topic, partition.id(), Offset::Offset(0))?;
            }
            consumer.assign(&assignment)?;
        }
        Ok(Self { consumer })
    }

    /// Waits for the first record only.
    pub fn poll(&self, max_wait_ms: u64) -> Value {
        let (mut records, mut errors) = (Vec::new(), Vec::new());
        let mut wait = Duration::from_millis(max_wait_ms);
        while let Some(polled) = self.consumer.poll(wait) {
            match polled {
                Ok(message) => records.push(Record::from(&message)),
                Err(error) => errors.push(crate::error_of(&error.into())),
            }
            wait = Duration::ZERO;
            if records.len() == RECORDS_MAX {
                break;
            }
        }
        json!({ "records": records, "errors": errors })
    }

    pub fn position(&self, topic: &str, partition: i32) -> Result<Value> {
        let positions = self.consumer.position()?;
        let found = positions.find_partition(topic, partition);
        let offset = found.and_then(|found| found.offset().to_raw());
        Ok(json!({ "offset": offset.filter(|&offset| offset >= 0) }))
    }

    pub fn group(&self) -> Result<ConsumerGroupMetadata> {
        self.consumer.group_metadata().context("it has no group")
    }

    pub fn commit(&self) -> Result<Value> {
        match self.consumer.commit_consumer_state(CommitMode::Sync) {
            // There was nothing new.
            Err(KafkaError::ConsumerCommit(RDKafkaErrorCode::NoOffset)) => {}
            other => other?,
        }
        Ok(Value::Null)
    }
}
