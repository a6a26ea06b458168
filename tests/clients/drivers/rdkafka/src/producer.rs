//! The producer.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use futures_executor::block_on;
use rdkafka::consumer::ConsumerGroupMetadata;
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord, Producer};
use rdkafka::{ClientConfig, Offset, TopicPartitionList};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::record::{Record, to_bytes};
use crate::security::Callbacks;

const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Deserialize)]
pub struct SenderSettings {
    acks: String,
    codec: String,
    idempotent: bool,
    transactional_id: Option<String>,
}

pub struct Sender {
    producer: FutureProducer<Callbacks>,
    callbacks: Callbacks,
}

impl Sender {
    pub fn open(config: &ClientConfig, settings: &SenderSettings) -> Result<Self> {
        let mut config = config.clone();
        config.set("acks", &settings.acks);
        config.set("compression.type", &settings.codec);
        config.set("enable.idempotence", settings.idempotent.to_string());
        if let Some(id) = &settings.transactional_id {
            config.set("transactional.id", id);
        }
        let callbacks = Callbacks::default();
        let producer: FutureProducer<_> = config.create_with_context(callbacks.clone())?;
        if settings.transactional_id.is_some() {
            producer.init_transactions(TIMEOUT)?;
        }
        Ok(Self {
            producer,
            callbacks,
        })
    }

    /// Sends all, then waits for all.
    pub fn send(&self, topic: &str, records: &[Record]) -> Result<Value> {
        let sent: Vec<_> = records
            .iter()
            .map(|record| self.send_one(topic, record))
            .collect::<Result<_>>()?;
        while self.producer.in_flight_count() > 0 {
            self.callbacks.check_login()?;
            thread::sleep(Duration::from_millis(2));
        }
        let mut offsets = Vec::new();
        for delivery in sent {
            let delivery = block_on(delivery)?.map_err(|(error, _)| error)?;
            // Without acks there is none.
            offsets.push(Some(delivery.offset).filter(|&offset| offset >= 0));
        }
        Ok(json!({ "offsets": offsets }))
    }

    pub fn begin_transaction(&self) -> Result<Value> {
        self.producer.begin_transaction()?;
        Ok(Value::Null)
    }

    pub fn send_offsets(
        &self,
        topic: &str,
        offset: i64,
        group: &ConsumerGroupMetadata,
    ) -> Result<Value> {
        let mut offsets = TopicPartitionList::new();
        offsets.add_partition_offset(topic, 0, Offset::Offset(offset))?;
        self.producer
            .send_offsets_to_transaction(&offsets, group, TIMEOUT)?;
        Ok(Value::Null)
    }

    pub fn end_transaction(&self, commit: bool) -> Result<Value> {
        if commit {
            self.producer.commit_transaction(TIMEOUT)?;
        } else {
            self.producer.abort_transaction(TIMEOUT)?;
        }
        Ok(Value::Null)
    }

    fn send_one(&self, topic: &str, record: &Record) -> Result<DeliveryFuture> {
        let key = record.key.as_deref().map(to_bytes);
        let value = record.value.as_deref().map(to_bytes);
        let mut headers = OwnedHeaders::new();
        for (name, value) in &record.headers {
            let value = value.as_deref().map(to_bytes);
            headers = headers.insert(Header {
                key: name,
                value: value.as_ref(),
            });
        }
        let message = FutureRecord {
            topic,
            partition: Some(record.partition),
            payload: value.as_ref(),
            key: key.as_ref(),
            timestamp: record.timestamp,
            headers: Some(headers),
        };
        Ok(self
            .producer
            .send_result(message)
            .map_err(|(error, _)| error)?)
    }
}
